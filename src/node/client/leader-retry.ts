import { hasCode, sleep, type AbortOptions } from '../../base/index.ts'
import { LEADER_RETRY } from '../config.ts'
import type { MeshAccess } from '../access/mesh-access.ts'

export interface LeaderWaitOptions {
  /**
   * A call that no leader answered is put again for so long, through another peer if that one has a leader. 0: never, and the
   * client stays with its peer. @default QUORUM_PATIENCE.waitMs
   */
  waitMs?: number
  /** Called once for each call that has to wait. */
  onWaiting?: () => void
}

/**
 * The client's share of waiting for a leader. A peer answers soon, so that nobody takes silence for work: with NO_QUORUM
 * when nothing has happened, with UNKNOWN_OUTCOME when a leader was lost that may have carried the call out. The client
 * then puts the same call again, quietly, until a leader answers it. That is safe: a change names itself, or is the same
 * when it is made twice. Calls with a stream are not put again, because their beginning may be gone.
 */
export function withLeaderRetry(access: MeshAccess, waitOptions: LeaderWaitOptions = {}): MeshAccess {
  const { waitMs = LEADER_RETRY.waitMs, onWaiting } = waitOptions
  const retry = async <T>(call: () => Promise<T>, { signal }: AbortOptions): Promise<T> => {
    const untilMs = performance.now() + waitMs
    /** Of the last try that may have had an effect: after it, "nothing was changed" is no answer. */
    let unknown: unknown
    for (let tries = 0; ; tries++) {
      try {
        return await call()
      } catch (error) {
        if (hasCode(error, 'UNKNOWN_OUTCOME')) unknown = error
        else if (!hasCode(error, 'NO_QUORUM')) throw error
        if (performance.now() >= untilMs) throw unknown ?? error
        if (tries === 0) onWaiting?.()
        await sleep(LEADER_RETRY.pauseMs, { signal })
      }
    }
  }
  return {
    requester: () => access.requester(),
    callLeader: (type, head, options = {}) => retry(() => access.callLeader(type, head, options), options),
    callPeer: (peer, type, head, options) => access.callPeer(peer, type, head, options),
    callAttached: (type, head, options = {}) =>
      options.body === undefined
        ? retry(() => access.callAttached(type, head, options), options)
        : access.callAttached(type, head, options),
    handle: (type, handler) => access.handle(type, handler),
    onLeaderChange: listener => access.onLeaderChange(listener),
    onReattached: listener => access.onReattached(listener),
  }
}
