import { ShoalError } from './errors.ts'

export interface AbortOptions {
  signal?: AbortSignal | undefined
}

/** The longest time that a timer can wait: 24 days. What is longer, as Infinity, it would take for 1 ms. */
export const TIMER_MS_MAX = 2 ** 31 - 1

/** A time for a timer, which may have been given by a user. */
export function timerMs(ms: number): number {
  return Math.min(ms, TIMER_MS_MAX)
}

/**
 * A signal that aborts when the caller's does, or after `timeoutMs`. The reason of the latter has a code and names
 * what was waited for.
 */
export function withDeadline(
  what: string,
  timeoutMs: number,
  signal?: AbortSignal,
): AbortSignal & Disposable {
  return withTimer(what, 'did not finish in', timeoutMs, signal)
}

export interface StallTimeout extends AbortSignal, Disposable {
  /** Restarts the timeout. */
  readonly onProgress: () => void
}

/** As `withDeadline`, for transfers: they may take any time, as long as `onProgress` is called. */
export function withStallTimeout(what: string, timeoutMs: number, signal?: AbortSignal): StallTimeout {
  return withTimer(what, 'made no progress for', timeoutMs, signal)
}

/** The same chunks. Each counts as progress. */
export async function* withProgress<T>(
  source: AsyncIterable<T>,
  onProgress: () => void,
): AsyncGenerator<T, undefined> {
  for await (const chunk of source) {
    onProgress()
    yield chunk
  }
}

function withTimer(what: string, failure: string, timeoutMs: number, signal?: AbortSignal): StallTimeout {
  const controller = new AbortController()
  const onAbort = (): void => controller.abort(signal?.reason)
  let timer: NodeJS.Timeout | undefined = setTimeout(() => {
    timer = undefined
    controller.abort(new ShoalError('TIMEOUT', { what, timeoutMs }, `${what} ${failure} ${timeoutMs} ms`))
  }, timerMs(timeoutMs))
  if (signal?.aborted === true) onAbort()
  else signal?.addEventListener('abort', onAbort, { once: true })
  return Object.assign(controller.signal, {
    onProgress: () => void timer?.refresh(),
    [Symbol.dispose]() {
      clearTimeout(timer)
      timer = undefined
      signal?.removeEventListener('abort', onAbort)
    },
  })
}

/** Settles as `promise`, or rejects with the signal's reason as soon as it aborts; the promise itself goes on. */
export async function raceAbort<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  // After the signal has won nobody waits for the promise, and its rejection must not count as unhandled.
  promise.catch(() => undefined)
  signal.throwIfAborted()
  const aborted = Promise.withResolvers<never>()
  const onAbort = (): void => aborted.reject(signal.reason as Error)
  signal.addEventListener('abort', onAbort, { once: true })
  try {
    return await Promise.race([promise, aborted.promise])
  } finally {
    signal.removeEventListener('abort', onAbort)
  }
}

/** Gives what the source gives, and throws the signal's reason when it aborts, even while the source is silent. */
export async function* untilAborted<T>(
  source: AsyncIterable<T>,
  signal: AbortSignal,
): AsyncGenerator<T, undefined> {
  const iterator = source[Symbol.asyncIterator]()
  let done = false
  // One listener serves all chunks: adding one to a combined signal costs more than passing a chunk on.
  let step: PromiseWithResolvers<IteratorResult<T>> | undefined
  const onAbort = (): void => step?.reject(signal.reason)
  signal.addEventListener('abort', onAbort, { once: true })
  try {
    for (;;) {
      signal.throwIfAborted()
      step = Promise.withResolvers()
      iterator.next().then(step.resolve, step.reject)
      const next = await step.promise
      done = next.done === true
      if (next.done === true) return
      yield next.value
    }
  } catch (error) {
    done ||= !signal.aborted
    throw error
  } finally {
    signal.removeEventListener('abort', onAbort)
    // Not awaited: a generator that hangs in `next` would hang in `return` too.
    if (!done) iterator.return?.().catch(() => undefined)
  }
}

/** Waits, unless aborted. */
export async function sleep(ms: number, options: AbortOptions = {}): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  const timer = setTimeout(resolve, timerMs(ms))
  try {
    await (options.signal === undefined ? promise : raceAbort(promise, options.signal))
  } finally {
    clearTimeout(timer)
  }
}
