import { hasCode, sleep, type AbortOptions, type ErrorCode } from '../../base/index.ts'
import { FAILOVER } from '../config.ts'

/** The peer that was asked is gone, not the question refused. Who says CANCELLED without having been told to is stopping. */
const PEER_GONE: readonly ErrorCode[] = ['CONNECTION_LOST', 'UNREACHABLE', 'CANCELLED']

export interface FailoverOptions extends AbortOptions {
  /** @default PEER_LOST.triesMax */
  triesMax?: number
  /** Another error after which the same question is put again. */
  alsoRetryOn?: ErrorCode
}

/** Puts a question again, to whichever peer stands in by then, while peers are lost with it. Only for what may arrive twice. */
export async function withFailover<T>(
  request: () => Promise<T>,
  { signal, triesMax = FAILOVER.triesMax, alsoRetryOn }: FailoverOptions,
): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await request()
    } catch (error) {
      signal?.throwIfAborted()
      const isRetryable =
        PEER_GONE.some(code => hasCode(error, code)) ||
        (alsoRetryOn !== undefined && hasCode(error, alsoRetryOn))
      if (tries >= triesMax || !isRetryable) throw error
      await sleep(Math.min(FAILOVER.retryMs * 2 ** tries, FAILOVER.retryMaxMs), { signal })
    }
  }
}
