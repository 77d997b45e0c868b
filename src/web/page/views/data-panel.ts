import { h } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { Ring } from '../drawings/ring.ts'
import type { MeshSnapshot } from '../model/mesh-snapshot.ts'
import { newReplicas, type Partition } from '../model/partitions.ts'
import { clock, listed, plural, whole } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { empty, panel, sign } from '../parts/frames.ts'
import type { ViewProps } from './view-props.ts'

/** How long a new replica is highlighted. */
const FRESH_MS = 5_000
const NONE: Partition[] = []
const EXPLAIN =
  'A file is split into partitions. Each is hashed to a slot on the ring, and the peers that own the slot store its replicas. ' +
  'Point at a dot or a square to see them. Hollow squares are on peers that are gone; green ones were just made.'

/** The ring with the replicas of all files, and controls for keyboards and screen readers. */
export function DataPanel({
  mesh,
  moment,
  placements,
  atMs,
}: Pick<ViewProps, 'mesh' | 'placements'> & { moment: MeshSnapshot; atMs: number }): Child {
  const [{ path, index }, choose] = useState<{ path?: string | undefined; index?: number }>({})
  const [placed, before] = [atMs, atMs - FRESH_MS].map(
    timeMs => placements.findLast(each => each.atMs <= timeMs) ?? placements[0],
  )
  const { partitions = NONE, total = 0 } = placed ?? {}
  const fresh = useMemo(() => newReplicas(before?.partitions ?? NONE, partitions), [before, partitions])
  const options = useMemo(
    () =>
      [...new Set(partitions.map(each => each.path))].map(value =>
        el('option', { key: value, value }, value),
      ),
    [partitions],
  )
  const own = partitions.filter(each => each.path === path)
  const chosen = own.find(each => each.index === index)
  const replicas = new Map(mesh.peers.map(({ peerId, vitals }) => [peerId, vitals?.store.blocks]))
  const peers = moment.peers.map(peer => ({ ...peer, amount: replicas.get(peer.peerId) ?? 0 }))
  const step = (label: string, text: string, to: number): Child =>
    el(
      'button',
      { 'aria-label': label, onClick: () => choose({ path, index: (to + own.length) % own.length }) },
      sign(text),
    )
  const shownPath = own[0]?.path
  const stepper = el(
    'div.stepper',
    el(
      'select',
      {
        'aria-label': 'File',
        value: shownPath ?? '',
        onChange: ({ currentTarget }) => choose({ path: currentTarget.value }),
      },
      el('option', { value: '' }, 'All files'),
      options,
    ),
    own.length > 0 && [
      step('Previous partition', '‹', (index ?? 0) - 1),
      step('Next partition', '›', (index ?? -1) + 1),
      el(
        'output',
        chosen === undefined
          ? plural(own.length, 'partition')
          : `partition ${chosen.index} is on ${listed(chosen.holders)}`,
      ),
    ],
  )
  const remarks = [
    partitions.length < total && `the first ${whole(partitions.length)} partitions`,
    placed !== undefined &&
      placed.atMs > atMs &&
      `replicas as at ${clock(placed.atMs)}, when this page was opened`,
  ]
  return panel(
    {
      title: 'Where the data is',
      explain: EXPLAIN,
      beside: el('span.quiet', remarks.filter(Boolean).join('; ')),
    },
    h(Ring, {
      peers,
      partitions,
      note: [whole(total), total === 1 ? 'partition' : 'partitions'],
      path: shownPath,
      chosen: chosen?.id,
      onChoose: choose,
      fresh,
    }),
    mesh.files.blocks === 0
      ? empty('Put a file into the mesh, and its replicas appear here.', 'shoal fs put FILE /')
      : stepper,
  )
}
