import type { AbortOptions } from '../../base/time/deadline.ts'

/** The options that `newFiles` and `tableChanges` share. An aborted `signal` ends the loop with its reason. */
export interface StreamOptions extends AbortOptions {
  /** The name under which the mesh records the progress: up to 100 letters, digits, dots, dashes and underscores. */
  checkpoint: string
  /** Waits for more, and does not end with what was there at the start. @default false */
  follow?: boolean
  /** The most files in a batch. A commit with more is a batch of its own. @default 1_000 */
  maxFiles?: number
  /** The most bytes of files in a batch. A file or commit with more is a batch of its own. @default 1 GiB */
  maxBytes?: number
}

/** A unit of work that comes again, unchanged, until the loop's body has finished it. */
export interface Batch {
  /** Spread it into the options of `saveAsTable` or `execute`, so that each table takes the batch once. */
  readonly txn: {
    /** Identifies the checkpoint. */
    readonly txnAppId: string
    /** The number of the batch, from 0. */
    readonly txnVersion: number
  }
}
