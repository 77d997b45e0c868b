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
 * Above this many peers, only the leader, unhealthy peers and the busiest are listed. A search field finds the others.
 */
const ROWS_MAX = 100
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
    moment: { copies },
    player: { atMs, isAtEnd, seek, button },
    startMs,
  } = props
  const [wanted, setWanted] = useState('')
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
    [
      'Tasks',
      ({ load, vitals }) => [
        load?.runningTasks ?? '–',
        vitals !== undefined && el('small', `/${vitals.workers}`),
      ],
      'num wide',
    ],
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
      el('td.num', { colspan: 4 }, lacking),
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
  const rows = all.length > ROWS_MAX ? foremost(all.filter(({ name }) => name.includes(wanted))) : all
  return panel(
    { title: 'Peers', kind: 'of-peers', explain: EXPLAIN, beside },
    table(rows, columns, {
      kind: classes('peers', all.length > 12 && 'dense'),
      keyOf: ({ peerId }) => peerId,
      foot,
    }),
  )
}

function rowsOf({ mesh, history, moment, player: { atMs, isAtEnd } }: PeersProps): Row[] {
  return moment.peers.map(peer => {
    const isIt = ({ peerId }: { peerId: string }): boolean => peerId === peer.peerId && peer.state === 'up'
    const vitals = isAtEnd ? mesh.peers.find(isIt)?.vitals : undefined
    const load = isAtEnd
      ? vitals && { ...vitals, usedBytes: vitals.store.usedBytes }
      : history.peers.find(isIt)?.samples.find(({ timeMs }) => timeMs >= atMs && timeMs < atMs + NEAR_MS)
    return { ...peer, vitals, load, isDraining: isAtEnd && mesh.members.find(isIt)?.draining === true }
  })
}

function foremost(rows: readonly Row[]): Row[] {
  const weight = ({ state, leads, load }: Row): number =>
    state !== 'up' || leads ? Number.MAX_SAFE_INTEGER : (load?.cpuCores ?? 0)
  const shown = new Set(rows.toSorted((a, b) => weight(b) - weight(a)).slice(0, ROWS_MAX))
  return rows.filter(row => shown.has(row))
}

function nameCell({ name, state, leads, isDraining }: Row): Child {
  const level = state === 'up' ? 'ok' : state === 'gone' ? 'bad' : 'warn'
  const role = state === 'up' ? classes(leads && 'leads', isDraining && 'draining') : state
  return el(
    'div.peer',
    el('i.light', { class: level }),
    el('b', { title: name }, shortName(name, 13)),
    ' ',
    el('span.role', { class: level }, role),
  )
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
