import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { RDD } from '../../../rdd/dataset/rdd.ts'

/** The options of `newRows`. An aborted `signal` ends the loop with its reason. */
export interface NewRowsOptions<Row extends object = Record<string, unknown>> extends AbortOptions {
  /**
   * The column or columns that identify a row, in the source and in the result table. Their values are strings, whole
   * numbers, bigints, dates, booleans or bytes.
   */
  key: (keyof Row & string) | readonly (keyof Row & string)[]
  /** The name or path of the result table. It counts as empty until it exists. */
  missingIn: string
  /** The most rows in a batch, and so the most that an interruption repeats. @default 1_000 */
  maxRows?: number
}

/** A batch of `newRows`. */
export interface RowBatch<Row extends object = Record<string, unknown>> {
  /** Rows of the source, in no order, with a partition for each worker. */
  readonly rows: RDD<Row>
  /** The number of these rows, which is at least 1. */
  readonly rowCount: number
  /** The number of rows in the later batches. */
  readonly remainingCount: number
}
