import { ShoalError } from '../errors.ts'
import { slowdown } from './overload.ts'

/** The option that every asynchronous call takes. */
export interface AbortOptions {
  /** Cancels the call when it aborts. */
  signal?: AbortSignal | undefined
}

/** The longest timer delay, about 24 days. Node treats longer ones, including Infinity, as 1 ms. */
export const TIMER_MS_MAX = 2 ** 31 - 1

/** Clamps a delay, such as a user's option, to what timers support. */
export function timerMs(ms: number): number {
  return Math.min(ms, TIMER_MS_MAX)
}

/** A timer for failure detection. It runs slower while this thread lacks processor time. */
export class AdaptiveTimeout {
  readonly #callback: () => void
  readonly #ms: number
  readonly #factor: () => number
  #timer: NodeJS.Timeout | undefined
  #isExtended = false
  #isCleared = false
  #hasRef = true

  constructor(callback: () => void, ms: number, factor: () => number) {
    this.#callback = callback
    this.#ms = ms
    this.#factor = factor
    // A sample now keeps a long calm period before the wait out of the sample at its end.
    factor()
    this.#arm(ms, ms)
  }

  /** Restarts the timer, also after it has fired, but not after `clear`. */
  refresh(): this {
    if (this.#isCleared) return this
    if (this.#isExtended) this.#arm(this.#ms, this.#ms)
    else this.#timer?.refresh()
    return this
  }

  clear(): void {
    this.#isCleared = true
    clearTimeout(this.#timer)
  }

  /** Lets the process exit while the timer is pending. */
  unref(): this {
    this.#hasRef = false
    this.#timer?.unref()
    return this
  }

  /** `leftMs` is unstretched time, and `delayMs` the real time until the slowdown is sampled again. */
  #arm(leftMs: number, delayMs: number): void {
    clearTimeout(this.#timer)
    this.#isExtended = leftMs < this.#ms
    this.#timer = setTimeout(() => {
      const factor = this.#factor()
      const restMs = leftMs - delayMs / factor
      if (restMs >= 1) this.#arm(restMs, Math.min(Math.round(restMs * factor), this.#ms))
      else this.#callback()
    }, timerMs(delayMs))
    if (!this.#hasRef) this.#timer.unref()
  }
}

/** Like `setTimeout`, but the delay is stretched by `slowdown()`. */
export function adaptiveTimeout(callback: () => void, ms: number): AdaptiveTimeout {
  return new AdaptiveTimeout(callback, ms, slowdown)
}

/** Like `withDeadline`, but never stretched: for timeouts that users give. */
export function withExactDeadline(
  what: string,
  timeoutMs: number,
  signal?: AbortSignal,
): AbortSignal & Disposable {
  return withTimer(what, 'did not finish in', timeoutMs, signal, () => 1)
}

/**
 * Returns a signal that aborts with `signal`, or after `timeoutMs` with a TIMEOUT error that names `what`. The time is
 * stretched by `slowdown()`.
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

function withTimer(
  what: string,
  failure: string,
  timeoutMs: number,
  signal?: AbortSignal,
  factor = slowdown,
): StallTimeout {
  const controller = new AbortController()
  const onAbort = (): void => controller.abort(signal?.reason)
  const onTimeout = (): void => {
    timer.clear()
    controller.abort(new ShoalError('TIMEOUT', { what, timeoutMs }, `${what} ${failure} ${timeoutMs} ms`))
  }
  const timer = new AdaptiveTimeout(onTimeout, timeoutMs, factor)
  if (signal?.aborted === true) onAbort()
  else signal?.addEventListener('abort', onAbort, { once: true })
  return Object.assign(controller.signal, {
    onProgress: () => void timer.refresh(),
    [Symbol.dispose]() {
      timer.clear()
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
