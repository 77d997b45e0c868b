import { useMemo, useState } from 'preact/hooks'
import type { MeshHistory, MeshState, PeerSample, PeerVitals } from '../../api/api-types.ts'
import { sparklinesOf } from '../drawings/sparklines.ts'
import type { MeshSnapshot, PeerSnapshot } from '../model/mesh-snapshot.ts'
import { bytes, clock, plural, shortName, took } from '../model/format.ts'
import { classes, el, percent, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'
import type { Player } from '../parts/player.ts'
import { slider } from '../parts/slider.ts'
import { table, type Column } from '../parts/table.ts'

/**
 * Above this many peers, the leader, unhealthy peers and the busiest come first. The others are shown on request.
 */
const ROWS_MAX = 20
/** Maximum distance between the playhead and the sample shown for it. */
const NEAR_MS = 3_000
const EXPLAIN =
  'Each row is a process of the mesh. The strip shows its last minutes: the area is its CPU use, a line above it means that it was the leader, ' +
  'a dotted one that it was gone. Drag the slider to go back in time.'

interface Row extends PeerSnapshot {
  /** Undefined for a past time. */
  vitals: PeerVitals | undefined
  load: Omit<PeerSample, 'timeMs'> | undefined
  isDraining: boolean
}

export interface PeersProps {
  mesh: MeshState
  history: MeshHistory
  moment: MeshSnapshot
  player: Player
  startMs: number
}

export function PeersPanel(props: PeersProps): Child {
  const {
    history,
    moment: { copies, peers },
    player: { atMs, isAtEnd, seek, button },
    startMs,
  } = props
  const [wanted, setWanted] = useState('')
  const [showsAll, showAll] = useState(false)
  const strips = useMemo(() => sparklinesOf(history, startMs), [history])
  const all = rowsOf(props)
  const left = percent(Math.max(0, atMs - startMs) / (history.nowMs - startMs))
  const strip = (picture: Child): Child =>
    el('div', picture, !isAtEnd && el('i.playhead', { style: { left } }))
  const columns: Column<Row>[] = [
    ['Peer', nameCell],
    [
      `Last ${took(history.nowMs - startMs).replace(/\.\d| 00 s/, '')}`,
      ({ peerId, load }) => [
        strip(strips.ofPeer(peerId)),
        el('span.spoken', load !== undefined && `${load.cpuCores.toFixed(1)} cores busy`),
      ],
      'strip',
    ],
    ['Tasks', tasksCell, 'num wide'],
    ['Memory', ({ load }) => bytes(load?.rssBytes), 'num wide'],
    ['Holds', ({ load }) => bytes(load?.usedBytes), 'num'],
    ['Disk free', ({ vitals }) => (vitals === undefined ? '–' : diskCell(vitals, all)), 'num wide'],
  ]
  const time = isAtEnd ? 'now' : clock(atMs)
  const lacking =
    copies.underReplicated > 0
      ? plural(copies.underReplicated, 'partition')
      : copies.isShort
        ? 'too few peers'
        : 'none'
  const foot = [
    el(
      'tr',
      el('th', { scope: 'row' }, 'Under-replicated'),
      el('td.strip', strip(strips.underReplicated)),
      el('td.num', { colspan: 4 }, peers.length === 0 ? '–' : lacking),
    ),
    el(
      'tr',
      el('td', button),
      el('td.strip', slider([startMs, history.nowMs], atMs, time, seek)),
      el('td.num', { colspan: 4 }, time),
    ),
  ]
  const beside = [
    !isAtEnd &&
      el(
        'span.quiet',
        `as they were at ${time} `,
        el('button.link', { onClick: () => seek(Infinity) }, 'back to now'),
      ),
    all.length > ROWS_MAX &&
      el('input.far', {
        type: 'search',
        placeholder: `Find among ${all.length}`,
        'aria-label': 'Find a peer',
        onInput: ({ currentTarget }) => setWanted(currentTarget.value),
      }),
  ]
  const found = all.length > ROWS_MAX ? notableFirst(all.filter(({ name }) => name.includes(wanted))) : all
  const rows = showsAll ? found : found.slice(0, ROWS_MAX)
  return panel(
    { title: 'Peers', kind: 'of-peers', explain: EXPLAIN, beside },
    table(rows, columns, {
      kind: classes('peers', all.length > 12 && 'dense'),
      keyOf: ({ peerId }) => peerId,
      foot,
    }),
    found.length > ROWS_MAX &&
      el(
        'p.quiet',
        `${rows.length} of ${found.length} peers `,
        el('button.link', { onClick: () => showAll(!showsAll) }, showsAll ? 'show fewer' : 'show all'),
      ),
  )
}

function rowsOf({ mesh, history, moment, player: { atMs, isAtEnd } }: PeersProps): Row[] {
  const reported = new Map(mesh.peers.map(({ peerId, vitals }) => [peerId, vitals]))
  const sampled = new Map(history.peers.map(({ peerId, samples }) => [peerId, samples]))
  const draining = new Set(mesh.members.filter(member => member.draining).map(({ peerId }) => peerId))
  return moment.peers.map(peer => {
    if (peer.state !== 'up') return { ...peer, vitals: undefined, load: undefined, isDraining: false }
    const vitals = isAtEnd ? reported.get(peer.peerId) : undefined
    const load = isAtEnd
      ? vitals && { ...vitals, usedBytes: vitals.store.usedBytes }
      : sampled.get(peer.peerId)?.find(({ timeMs }) => timeMs >= atMs && timeMs < atMs + NEAR_MS)
    return { ...peer, vitals, load, isDraining: isAtEnd && draining.has(peer.peerId) }
  })
}

function notableFirst(rows: readonly Row[]): Row[] {
  const rank = ({ state, leads, isDraining }: Row): number =>
    leads ? 0 : state !== 'up' || isDraining ? 1 : 2
  // Whole cores, so that idle peers do not change places at each update.
  const cores = ({ load }: Row): number => Math.round(load?.cpuCores ?? 0)
  return rows.toSorted((a, b) => rank(a) - rank(b) || cores(b) - cores(a))
}

function nameCell({ name, state, leads, isDraining, temporary = false }: Row): Child {
  const level = state === 'up' || temporary ? 'ok' : state === 'gone' ? 'bad' : 'warn'
  const doing = state === 'up' ? classes(leads && 'leads', isDraining && 'draining') : state
  const role = [temporary && 'temporary', doing].filter(Boolean).join(', ')
  return el(
    'div.peer',
    el('i.light', { class: classes(level, temporary && 'temporary') }),
    el('b', { title: name }, shortName(name, 13)),
    ' ',
    el('span.role', { class: level }, role),
  )
}

/** A peer accepts more tasks than it has workers, so that none of these waits for the next. */
function tasksCell({ load, vitals }: Row): Child {
  if (load === undefined || vitals === undefined) return load?.runningTasks ?? '–'
  const { runningTasks, workers } = vitals
  const waiting = runningTasks - workers
  return [Math.min(runningTasks, workers), el('small', `/${workers}`, waiting > 0 && `, ${waiting} waiting`)]
}

function diskCell({ space, store: { freeBytes, diskBytes, disk } }: PeerVitals, all: readonly Row[]): Child {
  const sharing = all.filter(({ vitals }) => disk !== undefined && vitals?.store.disk === disk).length
  const title = `of ${bytes(diskBytes)}${sharing > 1 ? `, shared by ${sharing} peers` : ''}`
  return el(
    'span.disk',
    { title, class: classes(space !== 'ok' && 'low') },
    bytes(freeBytes),
    diskBytes !== undefined && el('i', el('i', { style: { width: percent(1 - freeBytes / diskBytes) } })),
  )
}
