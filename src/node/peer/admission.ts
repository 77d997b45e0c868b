import { fromWire, sleep, systemRandom, toWire, type Logger, type ShoalError } from '../../base/index.ts'
import type { MemberCommand } from '../../gossip/index.ts'
import { MEMBER_RECONCILER } from '../config.ts'
import type { MeshLog } from '../log/mesh-log.ts'

type Candidate = Omit<Extract<MemberCommand, { type: 'peer-join' }>, 'type'>

/**
 * Asks the leader to take this peer in, until the log has it as a member, the mesh refuses it, or the signal aborts.
 * Until then the peer has no data and no tasks.
 * @returns the refusal, if there was one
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
      // With a random pause, so that the peers of a mesh that starts as a whole do not ask their leader all at once.
      await sleep(pauseMs * (0.5 + systemRandom.next()), { signal }).catch(() => {})
      pauseMs = Math.min(pauseMs * 2, MEMBER_RECONCILER.joinRetryMaxMs)
    }
  }
  return undefined
}
