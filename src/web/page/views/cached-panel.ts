import type { CachedDataset, MeshState } from '../../api/api-types.ts'
import { bytes, plural, shorten, whole } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'
import { useApi } from '../parts/hooks.ts'
import { scrolling, table, type Column } from '../parts/table.ts'
import { namesOf } from './view-props.ts'

const REFRESH_MS = 2_000
const EXPLAIN =
  'cache() and persist() keep the partitions of a dataset on the peers that computed them. Later jobs read them there instead of computing them again.'

/** Lists cached datasets with their sizes and locations. */
export function CachedPanel({ mesh, nowMs }: { mesh: MeshState; nowMs: number }): Child {
  const isLed = mesh.leader !== undefined
  const { answer, error } = useApi('cached', isLed ? [] : undefined, Math.floor(nowMs / REFRESH_MS))
  const without = !isLed
    ? 'Only a leader knows what is cached, and the mesh has none.'
    : (error?.message ?? (answer === undefined ? 'Asking the leader …' : undefined))
  const head = { title: 'Cached datasets', explain: EXPLAIN, kind: 'cached' }
  if (answer === undefined || answer.length === 0)
    return panel({ ...head, beside: el('span.quiet', without ?? 'Nothing is cached.') })
  const rows = table(answer, columnsOf(namesOf(mesh)), {
    kind: 'cached',
    keyOf: ({ fingerprint }) => fingerprint,
  })
  return panel(head, scrolling('Sizes and peers', rows))
}

function columnsOf(nameOf: (peerId: string) => string): Column<CachedDataset>[] {
  const size = (count: number): string => (count === 0 ? '–' : bytes(count))
  const peersOf = ({ peers = [] }: CachedDataset): Child =>
    el(
      'ul.holders',
      peers.map(({ peerId, partitions, memoryBytes, diskBytes }) =>
        el(
          'li',
          { title: plural(partitions, 'partition') },
          nameOf(peerId),
          ' ',
          el('span.quiet', bytes(memoryBytes + diskBytes)),
        ),
      ),
    )
  return [
    [
      'Dataset',
      dataset => [
        // A new leader learns the name with the next job that uses the dataset.
        shorten(dataset.label, 80) || `unnamed ${dataset.fingerprint.slice(0, 8)}`,
        dataset.callSite !== undefined && el('small', dataset.callSite),
        peersOf(dataset),
      ],
    ],
    [
      'Partitions',
      ({ partitions, partitionsTotal }) => [
        whole(partitions),
        partitionsTotal !== undefined && el('small', `/${whole(partitionsTotal)}`),
      ],
      'num',
    ],
    ['Memory', ({ memoryBytes }) => size(memoryBytes), 'num'],
    ['Disk', ({ diskBytes }) => size(diskBytes), 'num'],
  ]
}
