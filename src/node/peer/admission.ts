import { fromWire, sleep, systemRandom, toWire, type Logger, type ShoalError } from '../../base/index.ts'
import type { MemberCommand } from '../../gossip/index.ts'
import { MEMBER_RECONCILER } from '../config.ts'
import type { MeshLog } from '../log/mesh-log.ts'

type Candidate = Omit<Extract<MemberCommand, { type: 'peer-join' }>, 'type'>

/**
 * Proposes this peer as a member until the log accepts or rejects it, or the signal aborts. Until then the peer gets no
 * data and no tasks.
 * @returns the rejection, if any
 */
export async function requestAdmission(
  meshLog: MeshLog,
  candidate: Candidate,
  { signal, log }: { signal: AbortSignal; log: Logger },
): Promise<ShoalError | undefined> {
  let pauseMs: number = MEMBER_RECONCILER.joinRetryMinMs
  while (!signal.aborted) {
    try {
      const result = await meshLog.proposeMember({ type: 'peer-join', ...candidate }, { signal })
      return result.ok ? undefined : fromWire(result.error)
    } catch (error) {
      if (signal.aborted) return undefined
      log.debug({ error: toWire(error) }, 'not admitted yet')
      // Jitter avoids a thundering herd when a whole mesh starts at once.
      await sleep(pauseMs * (0.5 + systemRandom.next()), { signal }).catch(() => {})
      pauseMs = Math.min(pauseMs * 2, MEMBER_RECONCILER.joinRetryMaxMs)
    }
  }
  return undefined
}
