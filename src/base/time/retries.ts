import { hasCode, type ErrorCode } from '../errors.ts'
import { Backoff } from './backoff.ts'
import type { AbortOptions } from './deadline.ts'
import { slowdown } from './overload.ts'

/** A client's backoff between attempts. Six of them take 3.5 s on average, nine take 15 s, and twelve take 26 s. */
export const FAILOVER_BACKOFF = { minMs: 150, maxMs: 5_000 } as const
const TRIES_MAX = 6

/** Whether another peer may succeed. CANCELLED without an abort by the caller comes from a stopping peer. */
export function isPeerGone(error: unknown): boolean {
  return hasCode(error, 'CONNECTION_LOST') || hasCode(error, 'UNREACHABLE') || hasCode(error, 'CANCELLED')
}

export interface RetryOptions extends AbortOptions {
  /** The most attempts without progress, including the first. @default 6 */
  triesMax?: number
  /** The errors that are retried besides the loss of the peer. */
  alsoRetryOn?: readonly ErrorCode[]
  /** Called before each wait. */
  onRetry?: (error: unknown) => void
}

/** Counts the attempts at one operation of a client, and waits between them while the client finds another peer. */
export class Retries {
  readonly #options: RetryOptions
  #backoff: Backoff | undefined
  #failures = 0

  constructor(options: RetryOptions) {
    this.#options = options
  }

  /** Waits for the next attempt. @throws the error if it is permanent or no attempt is left, or the signal's reason */
  async after(error: unknown): Promise<void> {
    const { signal, triesMax = TRIES_MAX, alsoRetryOn = [], onRetry } = this.#options
    signal?.throwIfAborted()
    const isRetryable = isPeerGone(error) || alsoRetryOn.some(code => hasCode(error, code))
    if (!isRetryable || ++this.#failures >= triesMax) throw error
    onRetry?.(error)
    this.#backoff ??= new Backoff({ ...FAILOVER_BACKOFF, minMs: FAILOVER_BACKOFF.minMs * slowdown() })
    await this.#backoff.wait({ signal })
  }

  /** Restores all attempts, after the operation has made progress. */
  reset(): void {
    this.#backoff = undefined
    this.#failures = 0
  }
}

/** Repeats an idempotent request when its peer is lost. Each attempt goes to the peer that is attached by then. */
export async function withFailover<T>(request: () => Promise<T>, options: RetryOptions): Promise<T> {
  const retries = new Retries(options)
  for (;;) {
    try {
      return await request()
    } catch (error) {
      await retries.after(error)
    }
  }
}
