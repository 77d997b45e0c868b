import { sleep, withDeadline, type AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode, ShoalError } from '../../../base/errors.ts'
import { inParallel } from '../../../base/parallel.ts'
import { exponentialBackoff } from '../../../base/time/backoff.ts'
import { REMOTE } from './config.ts'

/** Retries and errors of requests. An HTTP client's error is never kept as a cause, because it holds URLs and keys. */

export function remoteFailure(path: string, reason: string): ShoalError<'REMOTE_FILE'> {
  return new ShoalError('REMOTE_FILE', { path, reason }, `${path}: ${reason}`)
}

function outage(path: string, reason: string): ShoalError<'REMOTE_FILE'> {
  return new ShoalError('REMOTE_FILE', { path, reason, transient: true }, `${path}: ${reason}`)
}

/** Whether the server has refused a request, usually for lack of a permission. */
export function isRefusal(error: unknown): boolean {
  return hasCode(error, 'REMOTE_FILE') && error.details.transient !== true
}

export function changed(path: string): ShoalError<'NOT_FOUND'> {
  return new ShoalError(
    'NOT_FOUND',
    { path, replaced: true },
    `${path} was changed or deleted after the dataset found it: create the dataset again to read what is there now`,
  )
}

/** A retryable failure. */
export class TransientError extends Error {
  readonly retryAfterMs: number
  readonly isUnreachable: boolean

  constructor(reason: string, { retryAfter = '', isUnreachable = false } = {}) {
    super(reason)
    this.retryAfterMs = Number(retryAfter) * 1000 || 0
    this.isUnreachable = isUnreachable
  }
}

export function isTransientStatus(status: number): boolean {
  return status === 408 || status === 429 || (status >= 500 && status !== 501)
}

/** Classifies an error of a socket or a response body. */
export function networkFailure(path: string, error: unknown): ShoalError | TransientError {
  if (error instanceof ShoalError || error instanceof TransientError) return error
  const code = error instanceof Error && 'code' in error ? String(error.code) : ''
  const reason = (error instanceof Error && error.message) || code
  if (/CERT|SIGNATURE|^ERR_(?:TLS|SSL|INVALID)|^EPROTO$/.test(code)) return remoteFailure(path, reason)
  const isUnreachable = code === 'ENOTFOUND' || code === 'ECONNREFUSED'
  return new TransientError(`the connection failed (${reason})`, { isUnreachable })
}

/** Counts the attempts of one request, and waits between them: with exponential backoff, or as the server asks. */
export class RequestAttempts {
  readonly #path: string
  readonly #signal: AbortSignal | undefined
  #tries = 0

  constructor(path: string, { signal }: AbortOptions) {
    this.#path = path
    this.#signal = signal
  }

  reset(): void {
    this.#tries = 0
  }

  /** Waits until the next attempt is due. @throws if the error is permanent or the attempts are used up */
  async after(error: unknown): Promise<void> {
    this.#signal?.throwIfAborted()
    const failure = hasCode(error, 'TIMEOUT')
      ? new TransientError('the server did not answer in time')
      : error
    if (!(failure instanceof TransientError)) throw failure
    if (++this.#tries >= (failure.isUnreachable ? REMOTE.unreachableTriesMax : REMOTE.triesMax))
      throw outage(this.#path, `${failure.message}; gave up after ${this.#tries} attempts`)
    const pauseMs = Math.max(
      failure.retryAfterMs,
      exponentialBackoff(REMOTE.retryMs, this.#tries - 1) * (0.5 + Math.random()),
    )
    await sleep(Math.min(pauseMs, REMOTE.retryMaxMs), { signal: this.#signal })
  }
}

export async function withRetries<T>(
  path: string,
  { signal, timeoutMs = REMOTE.idleTimeoutMs }: AbortOptions & { timeoutMs?: number },
  attempt: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  for (const attempts = new RequestAttempts(path, { signal }); ;) {
    try {
      // Disposed of on return, so that it does not end a body that is read later.
      using deadline = withDeadline(path, timeoutMs, signal)
      return await attempt(deadline).catch((error: unknown) => Promise.reject(deadline.reason ?? error))
    } catch (error) {
      await attempts.after(error)
    }
  }
}

/** Maps with `REMOTE.requestsAtOnce` calls at a time. After the first error it begins no more, and waits for those that run. */
export async function mapRequests<T, R>(items: readonly T[], request: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  const concurrency = Math.min(items.length, REMOTE.requestsAtOnce)
  await inParallel(items.entries(), concurrency, undefined, async ([index, item]) => {
    results[index] = await request(item)
  })
  return results
}
