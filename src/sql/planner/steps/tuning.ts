const MIB = 2 ** 20

/** The planner's thresholds. They never affect results. */
export interface SqlTuning {
  /**
   * A query that reads less runs in one task, because distributing it would not pay. One that reads a few times as much
   * may run on fewer peers.
   * @default 16 MiB
   */
  wholeBytes: number
  /**
   * The broadcast join threshold: a larger join side is shuffled where possible. With many tasks, it falls to as little
   * as a sixteenth of this. Above it, sorts and windows are partitioned too.
   * @default 64 MiB
   */
  broadcastBytes: number
  /** The maximum number of partial groups that a single task merges. @default 100_000 */
  mergeRows: number
  /** The task memory assumed for planning. It does not change actual limits. @default the smallest memory per worker */
  taskBytes?: number
  /** The number of tasks in a step. @default the workers of the mesh, adjusted so that each task reads 4 to 512 MiB */
  parts?: number
  /** Tables that are stored in the order of a key are joined and grouped by ranges of it. @default true */
  ranges: boolean
  /**
   * Each task of a GROUP BY scans the whole table and keeps its share of the keys, instead of a shuffle.
   * @default if there are many groups, the tasks' peers hold all rows, and `parts` is not set
   */
  groupsByFilter?: boolean
  /** Plans count the time of bytes that move between peers. @default whether the peers are on several machines */
  network?: boolean
  /**
   * What a join may move between machines, as a fraction of its tables' size. Beyond it, fewer workers run it.
   * @default 0.68
   */
  joinBudget: number
  /** Reuses the output of a step that this connection recently ran over the same files. @default true */
  reuse: boolean
  /** A small query first runs in the process that plans it, without a job. @default true on a mesh, false for `createLocal` */
  shortPath?: boolean
}

/** The defaults of the planner's thresholds. */
export const TUNING: SqlTuning = {
  wholeBytes: 16 * MIB,
  broadcastBytes: 64 * MIB,
  mergeRows: 100_000,
  ranges: true,
  // With protocol overhead and estimation error, this comes to three quarters.
  joinBudget: 0.68,
  reuse: true,
}

/** Input bytes per task. `min` amortizes building the join tables, and `max` bounds the work lost with a peer. */
export const PART_BYTES = { min: 4 * MIB, max: 512 * MIB } as const

/** The nanoseconds that the cost model charges. They are fixed, so that a query's plan is too. Bytes are stored bytes. */
export const PRICES = {
  /** Scanning a row. */
  scanRow: 10,
  /** Scanning a byte. */
  scanByte: 5,
  /** A scan takes at least this for each byte that its values have in memory, however well they compress. */
  decodeByte: 1,
  /** Starting the reader of a range of keys that has its own filter. */
  scanRange: 600_000,
  /** Adding a row to a join's hash table. */
  buildRow: 50,
  /** Adding a byte to it. */
  buildByte: 5,
  /** Writing a row to a shuffle. */
  writeRow: 75,
  /** Writing a byte to it. */
  writeByte: 10,
  /** Fetching a byte from another machine, for its sender and its receiver. */
  fetchByte: 20,
  /** Fetching it at 100 Mbit/s. A plan that fetches only to save tasks must pay even then. */
  slowFetchByte: 80,
  /** The tasks that a further peer adds to a query. */
  peer: 50_000_000,
} as const

/** The cost of writing and reading a byte of an exchange, relative to scanning it in place. */
export const SHUFFLE_COST = 3

/** DuckDB keeps a file open for each bucket. */
export const BUCKETS_MAX = 256

/** The memory per bucket needed to write an exchange. */
export const BUCKET_BYTES = 2 * MIB
