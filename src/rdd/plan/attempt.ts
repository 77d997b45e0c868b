/**
 * The requester may try to compute the only partition of a small query itself, which saves the job. Such an attempt has no
 * effect until it has ended, so the job can still run in its place.
 */

export interface AttemptResult {
  /** The partition in the row codec, as its task would send it. */
  bytes: Uint8Array
  /** The rows of the query, whether `bytes` has them as objects or as a file. */
  rows: number
  /** The stored bytes that it has read. */
  readBytes: number
  /** Pairs of a topic and a text. */
  warnings: [string, string][]
}

export interface AttemptTerms {
  /** Only so many elements are needed. */
  elementsMax: number
  /** The action's limit for the time of a task. */
  timeoutMs: number | undefined
  signal: AbortSignal
}

/** Resolves to undefined if a job must run the query. It rejects only with the reason of the signal. */
export type Attempt = (terms: AttemptTerms) => Promise<AttemptResult | undefined>

/** An attempt that has answered its query, or was cancelled. */
export interface AttemptOutcome extends Pick<AttemptResult, 'rows' | 'readBytes'> {
  elapsedMs: number
  /** The size of the result. */
  bytes: number
  error?: unknown
}
