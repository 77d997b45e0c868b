import type { NodeId } from '../plan/plan.ts'

/**
 * What the log knows of the shuffles that a detached job has read. A scheduler notices a map output that changes only within its
 * term and run; with this record, later ones notice it too. A version is a hash of the checksums of all map outputs of a shuffle.
 */
export type ShuffleRecord =
  /**
   * No task has begun to write a part. Each shuffle has the last term that read it. In `changedIn`, tasks have read two versions
   * of one, and only the scheduler of that term knows which of their outputs are outdated.
   */
  | { is: 'mapping'; read: Record<NodeId, { version: number; term: number }>; changedIn?: number }
  /** All parts are computed from these versions, in whichever run. */
  | { is: 'writing'; versions: Record<NodeId, number> }

/** The inputs of tasks that wait to be launched. */
export interface ShuffleReads {
  shuffles: { node: NodeId; version: number }[]
  writesParts: boolean
}

export type ReadVerdict =
  | { type: 'admit'; record: ShuffleRecord }
  /** Existing map outputs may derive from another version. No part depends on them yet, so the job starts a new run. */
  | { type: 'rerun' }
  | { type: 'refuse'; node: NodeId }

/** Whether tasks of this term may read these versions. */
export function judgeReads(
  record: ShuffleRecord = { is: 'mapping', read: {} },
  { shuffles, writesParts }: ShuffleReads,
  term: number,
): ReadVerdict {
  if (record.is === 'writing') {
    // A change in an earlier stage matters only if it reaches the last one.
    const changed = writesParts && shuffles.find(({ node, version }) => record.versions[node] !== version)
    return changed ? { type: 'refuse', node: changed.node } : { type: 'admit', record }
  }
  const read = { ...record.read }
  let { changedIn } = record
  if (changedIn !== undefined && changedIn !== term) return { type: 'rerun' }
  for (const { node, version } of shuffles) {
    const known = read[node]
    read[node] = { version, term }
    if (known === undefined || known.version === version) continue
    if (known.term !== term) return { type: 'rerun' }
    changedIn = term
  }
  if (!writesParts)
    return { type: 'admit', record: { is: 'mapping', read, ...(changedIn !== undefined && { changedIn }) } }
  const versions = Object.fromEntries(shuffles.map(({ node, version }) => [node, version]))
  return { type: 'admit', record: { is: 'writing', versions } }
}
