export interface CorruptFileOptions {
  /** Skips truncated and damaged files, with a warning that names them. @default false: they fail the job */
  ignoreCorruptFiles?: boolean
}

type Mode = 'failFast' | 'dropMalformed'

export interface BadRecordOptions extends CorruptFileOptions {
  /** 'dropMalformed' leaves malformed records out, with a warning that counts them. Case does not matter. @default 'failFast' */
  mode?: Mode | Uppercase<Mode> | Lowercase<Mode>
  /** With 'dropMalformed': more malformed records than this, in all files together, fail the job. @default no limit */
  maxErrors?: number
}

export function isDropping({ mode }: BadRecordOptions): boolean {
  return mode?.toLowerCase() === 'dropmalformed'
}

/** Appended to errors about malformed records. */
export const DROP_ADVICE = `{ mode: 'dropMalformed' } drops and counts such records`
