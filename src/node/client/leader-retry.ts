import { adaptiveClock, Backoff, hasCode, systemClock, type AbortOptions } from '../../base/index.ts'
import { LEADER_RETRY } from '../config.ts'
import type { MeshAccess } from '../access/mesh-access.ts'

/** How a client waits while the mesh has no leader. */
export interface LeaderWaitOptions {
  /**
   * How long to retry a call while no leader answers, through another peer if that one has a leader. With 0, calls fail
   * at once and the client stays with its peer.
   * @default 10_000, and longer on an overloaded machine
   */
  waitMs?: number
  /** Called once for each call that has to wait for a leader. */
  onWaiting?: () => void
}

/**
 * Retries calls until a leader answers. Peers fail fast instead of blocking: with NO_QUORUM if nothing happened, and
 * with UNKNOWN_OUTCOME if a lost leader may have executed the call. Retrying is safe, because every mutation is
 * deduplicated by its id or is idempotent. Calls with a streamed body are not retried, as it may be partly consumed.
 */
export function withLeaderRetry(access: MeshAccess, waitOptions: LeaderWaitOptions = {}): MeshAccess {
  const { waitMs = LEADER_RETRY.waitMs, onWaiting } = waitOptions
  const retry = async <T>(call: () => Promise<T>, { signal }: AbortOptions): Promise<T> => {
    // Overload stretches the default, but not a limit that the user has set.
    const clock = waitOptions.waitMs === undefined ? adaptiveClock() : systemClock
    const untilMs = clock.nowMs() + waitMs
    const backoff = new Backoff({ minMs: LEADER_RETRY.pauseMs, maxMs: 4 * LEADER_RETRY.pauseMs })
    /** The error of the last attempt that may have taken effect. It overrides a later "nothing was changed". */
    let unknown: unknown
    for (let tries = 0; ; tries++) {
      try {
        return await call()
      } catch (error) {
        if (hasCode(error, 'UNKNOWN_OUTCOME')) unknown = error
        else if (!hasCode(error, 'NO_QUORUM')) throw error
        if (clock.nowMs() >= untilMs) throw unknown ?? error
        if (tries === 0) onWaiting?.()
        await backoff.wait({ signal })
      }
    }
  }
  return {
    ...access,
    callLeader: (type, head, options = {}) => retry(() => access.callLeader(type, head, options), options),
    callAttached: (type, head, options = {}) =>
      options.body === undefined
        ? retry(() => access.callAttached(type, head, options), options)
        : access.callAttached(type, head, options),
  }
}
