import { ShoalError } from '../../../base/errors.ts'
import { sleep, timerMs } from '../../../base/time/deadline.ts'
import { ASYNC_CALLS } from '../../config.ts'
import type { TaskCalls } from '../../task/task-calls.ts'
import { CallPacer } from './call-pacer.ts'
import { afterTries, backoffMs, markExhausted, retryAfterMs } from './retries.ts'

const TIMEOUT_STEPS = 10

export interface CallPolicy {
  retries: number
  timeoutMs?: number | undefined
  ratePerSecond?: number | undefined
  onError?: ((error: unknown, input: unknown) => unknown) | undefined
}

/** Calls the user's function. With a timeout it gets one further argument, and otherwise none. */
export type Invoke = (...further: [] | [{ signal: AbortSignal }]) => unknown

/**
 * Makes the calls of one operator in one task, and counts them. It applies the policy that `mapAsync`, `flatMapAsync`,
 * `forEachAsync` and `mapBatches` share: the rate, the timeout, retries, Retry-After and `onError`.
 */
export class Caller {
  readonly #policy: CallPolicy
  readonly #calls: TaskCalls
  readonly #signal: AbortSignal
  readonly #pacer: CallPacer
  #hasSucceeded = false

  /** @param signal Aborts when the task needs no more results. */
  constructor(policy: CallPolicy, calls: TaskCalls, signal: AbortSignal) {
    this.#policy = policy
    this.#calls = calls
    this.#signal = signal
    this.#pacer = new CallPacer(policy.ratePerSecond, calls, signal)
  }

  /** Whether a call can be repeated or replaced, so that no part of its result may be used before it has ended. */
  get needsWholeResults(): boolean {
    const { retries, timeoutMs, onError } = this.#policy
    return retries > 0 || timeoutMs !== undefined || onError !== undefined
  }

  /** @param input What `onError` receives. */
  async call(input: unknown, invoke: Invoke): Promise<unknown> {
    const { retries, timeoutMs, onError } = this.#policy
    const { counts } = this.#calls
    for (let tries = 1; ; tries++) {
      const turn = this.#pacer.turn()
      if (turn !== undefined) await this.#waitFor(turn)
      const startedMs = performance.now()
      let error: unknown
      counts.running += 1
      try {
        const result = await (timeoutMs === undefined ? invoke() : this.#withTimeout(invoke, timeoutMs))
        counts.finished += 1
        this.#hasSucceeded = true
        return result
      } catch (thrown) {
        error = thrown
      } finally {
        const nowMs = performance.now()
        counts.running -= 1
        counts.totalMs += nowMs - startedMs
        this.#calls.reportIfDue(nowMs)
      }
      this.#afterFailure(error)
      const isExhausted = this.#replacesSecondAttempt()
      if (tries >= (isExhausted ? 2 : 1) * (retries + 1)) {
        counts.failed += 1
        if (onError !== undefined) return await onError(error, input)
        if (retries === 0) throw error
        throw isExhausted ? markExhausted(afterTries(error, tries)) : afterTries(error, tries)
      }
      counts.retried += 1
      // The backoff starts anew for the tries of the second attempt, as it would on another peer.
      const waitMs = backoffMs(((tries - 1) % (retries + 1)) + 1, Math.random())
      await this.#waitFor(sleep(waitMs, { signal: this.#signal }))
    }
  }

  /** Loads what the calls need, with their retries. A failure may be due to this peer, so another one tries too. */
  async setUp(load: () => Promise<unknown>): Promise<unknown> {
    const { retries } = this.#policy
    for (let tries = 1; ; tries++) {
      try {
        return await load()
      } catch (error) {
        if (retries === 0 || error instanceof ShoalError) throw error
        if (tries > retries) throw afterTries(error, tries)
        const waitMs = Math.max(backoffMs(tries, Math.random()), grantedWaitMs(error))
        await sleep(waitMs, { signal: this.#signal })
      }
    }
  }

  /** @throws if the call must be neither repeated nor replaced */
  #afterFailure(error: unknown): void {
    // The engine's own errors, such as a destroyed broadcast, are permanent and must keep their code.
    if (error instanceof ShoalError || this.#signal.aborted) throw error
    const waitMs = grantedWaitMs(error)
    if (waitMs > 0) this.#pacer.pause(waitMs)
  }

  /**
   * A second attempt of the task would repeat all its successful calls. Once one has shown that this peer can make
   * them, a failing row gets the tries of that attempt here instead.
   */
  #replacesSecondAttempt(): boolean {
    const { retries, onError } = this.#policy
    return retries > 0 && onError === undefined && this.#hasSucceeded && this.#calls.hasOtherPeers
  }

  async #waitFor(wait: Promise<void>): Promise<void> {
    this.#calls.counts.waiting += 1
    try {
      await wait
      this.#signal.throwIfAborted()
    } finally {
      this.#calls.counts.waiting -= 1
    }
  }

  /** The call is abandoned at its timeout, whether or not it observes its signal. */
  async #withTimeout(invoke: Invoke, timeoutMs: number): Promise<unknown> {
    const call = new AbortController()
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    const stop = (reason: unknown): void => {
      reject(reason)
      call.abort(reason)
    }
    const onTaskEnd = (): void => stop(this.#signal.reason)
    using _timer = afterUnblockedMs(timeoutMs, () => stop(timeoutError(timeoutMs)))
    this.#signal.addEventListener('abort', onTaskEnd)
    try {
      Promise.resolve(invoke({ signal: call.signal })).then(resolve, reject)
      return await promise
    } finally {
      this.#signal.removeEventListener('abort', onTaskEnd)
    }
  }
}

/**
 * A timer that runs in ten steps. A later synchronous operator, such as a model, may block the thread while a response
 * waits unread. Such a block then uses up only one step.
 */
function afterUnblockedMs(ms: number, callback: () => void): Disposable {
  let steps = Math.min(TIMEOUT_STEPS, Math.ceil(ms))
  const stepMs = timerMs(Math.ceil(ms / steps))
  const step = (): void => {
    if (--steps === 0) callback()
    else timer = setTimeout(step, stepMs)
  }
  let timer = setTimeout(step, stepMs)
  return { [Symbol.dispose]: () => clearTimeout(timer) }
}

/** A longer wait is not granted: the row uses up its tries, and its error names the limit. */
function grantedWaitMs(error: unknown): number {
  const askedMs = retryAfterMs(error, Date.now())
  return askedMs <= ASYNC_CALLS.retryAfterMaxMs ? askedMs : 0
}

/** Named like the reason of `AbortSignal.timeout`. Its stack would show only the timer. */
function timeoutError(timeoutMs: number): Error {
  const error = new Error(`the call did not finish within its timeoutMs of ${timeoutMs}`)
  return Object.assign(error, { name: 'TimeoutError', stack: '' })
}
