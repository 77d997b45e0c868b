/** How a source handles damaged files. */
export interface CorruptFileOptions {
  /**
   * Skips truncated and damaged files instead of failing with BAD_CONTENT. Rows that can still be read, such as the
   * complete records of a truncated gzip file, are kept. A warning and `rdd.badRecords()` name the files. It does not
   * skip malformed records, missing files or I/O errors, and it reads each compressed file twice.
   * @default false
   */
  ignoreCorruptFiles?: boolean
}

/** Whether a malformed record fails the job or is skipped. */
type Mode = 'failFast' | 'dropMalformed'

/** How a source handles malformed records and damaged files. */
export interface BadRecordOptions extends CorruptFileOptions {
  /**
   * With `'failFast'`, a malformed record fails the job with BAD_CONTENT. `'dropMalformed'` drops it, and a warning and
   * `rdd.badRecords()` report it. Letter case does not matter. Spark's `PERMISSIVE` is not supported.
   * @default 'failFast'
   */
  mode?: Mode | Uppercase<Mode> | Lowercase<Mode>
  /**
   * With `mode: 'dropMalformed'`, the most malformed records that all files together may have. One more fails the job
   * with BAD_CONTENT. Corrupt files do not count.
   * @default no limit
   */
  maxErrors?: number
}

export function isDropping({ mode }: BadRecordOptions): boolean {
  return mode?.toLowerCase() === 'dropmalformed'
}

/** Appended to errors about malformed records. */
export const DROP_ADVICE = `{ mode: 'dropMalformed' } drops and counts such records`
