import { ShoalError } from './errors.ts'

export interface AbortOptions {
  signal?: AbortSignal | undefined
}

/** The longest timer delay, about 24 days. Node treats longer ones, including Infinity, as 1 ms. */
export const TIMER_MS_MAX = 2 ** 31 - 1

/** Clamps a delay, such as a user's option, to what timers support. */
export function timerMs(ms: number): number {
  return Math.min(ms, TIMER_MS_MAX)
}

/** Returns a signal that aborts with `signal`, or after `timeoutMs` with a TIMEOUT error that names `what`. */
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

/** An idle timeout for transfers: like `withDeadline`, but each `onProgress` call restarts the timer. */
export function withStallTimeout(what: string, timeoutMs: number, signal?: AbortSignal): StallTimeout {
  return withTimer(what, 'made no progress for', timeoutMs, signal)
}

/** Passes the chunks through, and reports each as progress. */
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

/** Settles like `promise`, or rejects with the signal's reason on abort. The underlying work is not cancelled. */
export async function raceAbort<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  // After an abort nothing awaits the promise, and its rejection must not count as unhandled.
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

/** Yields the source's items, and throws the signal's reason on abort, even while the source is blocked. */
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
