import type { Placement, StageView } from '../../api/api-types.ts'

/** A stored partition, as the ring draws it. */
export interface Partition {
  id: string
  path: string
  index: number
  slot: number
  /** Position on the ring, from 0 to 1. */
  turn: number
  holders: string[]
}

export function partitionsOf(placement: Placement | undefined): Partition[] {
  if (placement === undefined) return []
  return placement.files.flatMap(({ path, places }) =>
    places.map(({ slot, holders }, index) => ({
      id: partitionId(path, index),
      path,
      index,
      slot,
      turn: slot / placement.slots,
      holders,
    })),
  )
}

/** `ID@PEER` of the replicas in `now` but not in `before`. */
export function newReplicas(before: readonly Partition[], now: readonly Partition[]): Set<string> {
  const replicas = (all: readonly Partition[]): string[] =>
    all.flatMap(({ id, holders }) => holders.map(holder => `${id}@${holder}`))
  const old = new Set(replicas(before))
  return new Set(replicas(now).filter(replica => !old.has(replica)))
}

/**
 * The id of the stored partition that a task reads. Events name the files of a stage and how many tasks read each, so it is known
 * only where files and tasks line up.
 */
export function inputOf(
  { reads = [], tasks }: StageView,
  task: number,
  placement: Placement | undefined,
): string | undefined {
  if (reads.reduce((sum, { partitions }) => sum + partitions, 0) !== tasks) return undefined
  let index = task
  for (const { path, partitions } of reads) {
    if (index < partitions) {
      const stored = placement?.files.find(file => file.path === path)?.partitions
      return stored === 1 || stored === partitions ? partitionId(path, index % stored) : undefined
    }
    index -= partitions
  }
  return undefined
}

function partitionId(path: string, index: number): string {
  return `${path}#${index}`
}
