const MIB = 2 ** 20

/** Where the planner changes its ways. No answer depends on it. */
export interface SqlTuning {
  /** A query that reads less of its tables runs in one task: a cut would cost more than it brings. @default 16 MiB */
  wholeBytes: number
  /** A larger side of a join is cut by its key, where a rule allows it, rather than sent to all tasks. @default 64 MiB */
  broadcastBytes: number
  /** So many partial groups are merged by one task. @default 100_000 */
  mergeRows: number
  /** The memory of a task, by which steps are sized. It does not change what tasks get. @default the least that a peer has for each worker */
  taskBytes?: number
  /** Tasks of a step. @default by the size of its input and the workers of the mesh */
  parts?: number
  /** Tables that are stored in the order of a key are joined and grouped by ranges of it. @default true */
  ranges: boolean
  /** Plans for few bytes between peers, not for the least processor time. @default whether the peers are on several machines */
  network?: boolean
  /** Over a network, a join that would move more than this part of its tables' size runs on fewer workers. @default 0.68 */
  joinBudget: number
  /** Steps that the session has run before, over the same files, do not run again. @default true */
  reuse: boolean
}

export const TUNING: SqlTuning = {
  wholeBytes: 16 * MIB,
  broadcastBytes: 64 * MIB,
  mergeRows: 100_000,
  ranges: true,
  // With what protocols add, and the error of estimates, that is three quarters.
  joinBudget: 0.68,
  reuse: true,
}

/** Of the columns that a task reads. Each builds the tables of its joins anew, and a peer's death costs no more than the most. */
export const PART_BYTES = { min: 4 * MIB, max: 512 * MIB } as const

/** To write a byte into an exchange and read it there costs about as much as to read so many in place. */
export const SHUFFLE_COST = 3

/** DuckDB keeps a file open for each bucket. */
export const BUCKETS_MAX = 256

/** What a task that writes an exchange needs in memory for each bucket. */
export const BUCKET_BYTES = 2 * MIB
