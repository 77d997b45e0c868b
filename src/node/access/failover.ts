import { Backoff, hasCode, slowdown, type AbortOptions, type ErrorCode } from '../../base/index.ts'
import { FAILOVER } from '../config.ts'

/** These codes mean that the peer is gone. CANCELLED without an abort by the caller comes from a stopping peer. */
const PEER_GONE: readonly ErrorCode[] = ['CONNECTION_LOST', 'UNREACHABLE', 'CANCELLED']

export interface FailoverOptions extends AbortOptions {
  /** @default FAILOVER.triesMax */
  triesMax?: number
  alsoRetryOn?: ErrorCode | readonly ErrorCode[]
}

/** Retries an idempotent request with exponential backoff when its peer is lost, through the newly attached peer. */
export async function withFailover<T>(
  request: () => Promise<T>,
  { signal, triesMax = FAILOVER.triesMax, alsoRetryOn = [] }: FailoverOptions,
): Promise<T> {
  let backoff: Backoff | undefined
  for (let tries = 1; ; tries++) {
    try {
      return await request()
    } catch (error) {
      signal?.throwIfAborted()
      const isRetryable = [PEER_GONE, alsoRetryOn].flat().some(code => hasCode(error, code))
      if (tries >= triesMax || !isRetryable) throw error
      backoff ??= new Backoff({ minMs: FAILOVER.retryMs * slowdown(), maxMs: FAILOVER.retryMaxMs })
      await backoff.wait({ signal })
    }
  }
}
