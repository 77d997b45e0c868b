import { ShoalError } from '../../../base/errors.ts'
import { encodeRows } from '../../../rows/index.ts'
import { combined, deferred, steps, VALUES, zipped } from '../builders.ts'
import { builtin, type Lineage, type Probe } from '../lineage.ts'
import type { Operand } from '../operand.ts'

/** Operators that depend on the positions of elements. */

/** Pairs [element, global index]. With several partitions, a job counts all but the last. */
export function zipWithIndex({ lineage: parent }: Operand): Lineage {
  const label = 'zipWithIndex'
  return deferred([parent], label, async probe => {
    const offsets = await counted(probe, parent, true)
    const fn = builtin('indexFrom', [], [offsets.map(([start]) => start)])
    return steps(parent, label, [{ op: 'mapPartitions', fn }])
  })
}

/** Pairs [element, k·n + i] of the k-th element of partition i of n: no job. */
export function zipWithUniqueId({ lineage: parent }: Operand): Lineage {
  const label = 'zipWithUniqueId'
  return deferred([parent], label, async probe => {
    const fn = builtin('uniqueIds', [], [probe.partitions(parent)])
    return steps(parent, label, [{ op: 'mapPartitions', fn }])
  })
}

/**
 * Pairs elements with equal global indexes, partitioned like the left side. Two jobs count the partitions. The right
 * side is then shuffled, in order, to align with the left, and both are zipped.
 */
export function zipByIndex({ lineage: left }: Operand, { lineage: right }: Operand): Lineage {
  const label = 'zipByIndex'
  return deferred([left, right], label, async probe => {
    const lefts = await counted(probe, left, false)
    const rights = await counted(probe, right, false)
    const [here, there] = [lefts.at(-1)?.[1] ?? 0, rights.at(-1)?.[1] ?? 0]
    if (here !== there) {
      throw new ShoalError(
        'ZIP_LENGTHS',
        { left: here, right: there },
        `zipByIndex(): the left RDD has ${here} elements, the right one ${there}`,
      )
    }
    if (lefts.length === 0) return left
    const placed = builtin('placesFirst', [], [rights.map(([start]) => start)])
    // An index belongs to the first partition whose last index is not below it.
    const bounds = encodeRows(lefts.slice(0, -1).map(([, end]) => end - 1))
    const partitions = lefts.length
    const partitioner = { kind: 'range', partitions, bounds, ascending: true } as const
    const aligned = combined(
      steps(right, label, [{ op: 'mapPartitions', fn: placed }]),
      label,
      { kind: 'given', partitions, partitioner },
      { kind: 'none' },
    )
    return zipped([left, steps(aligned, label, [VALUES])], label, builtin('zip'))
  })
}

/** The range [start, end) of global indexes of each partition. `startsOnly` skips counting the last one. */
async function counted(probe: Probe, parent: Lineage, startsOnly: boolean): Promise<[number, number][]> {
  const partitions = probe.partitions(parent)
  const wanted = Array.from({ length: startsOnly ? Math.max(0, partitions - 1) : partitions }, (_, i) => i)
  const counts = await probe.run(parent, { kind: 'count' }, 'counting', wanted)
  let end = 0
  return counts.map(([count]) => {
    const start = end
    end += (count ?? 0) as number
    return [start, end]
  })
}
