import type { StreamOptions } from '../batch.ts'

/** The options of `tableChanges`. */
export interface TableChangesOptions extends StreamOptions {
  /**
   * The columns that identify a row. A delete and an insert of the same key in one commit then become `update_preimage`
   * and `update_postimage`, as in Delta's change feed. NULL equals NULL here.
   */
  keys?: readonly string[] | undefined
  /**
   * The first version whose changes a new checkpoint yields, or `'latest'` for only those of future commits. A checkpoint
   * that has begun ignores it. @default the table's content as inserts, and then the changes of future commits
   */
  startingVersion?: number | 'latest' | undefined
}

/** The values of `_change_type`. Those of an update need the option `keys`. */
export type ChangeType = 'insert' | 'delete' | 'update_preimage' | 'update_postimage'
