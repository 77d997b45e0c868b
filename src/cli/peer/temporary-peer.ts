import { raceAbort, toWire, withExactDeadline, type Logger } from '../../base/index.ts'
import type { Peer } from '../../node/index.ts'

/**
 * Drains a temporary peer that got SIGTERM, so that the jobs that have run tasks on it need not repeat them. It never
 * rejects, and ends within the notice.
 */
export async function drainWithin(peer: Peer, noticeMs: number, log: Logger): Promise<void> {
  // Until then, the member of this id may be a permanent one.
  if (!peer.isAdmitted || noticeMs === 0) return
  log.info(
    { noticeMs },
    'waiting for the jobs that have run tasks on this peer; a second signal stops it at once',
  )
  using signal = withExactDeadline('the notice', noticeMs)
  const ended = Promise.race([peer.drained, peer.failed])
  try {
    await raceAbort(
      Promise.race([ended, peer.mesh.drain(peer.id, { noticeMs, signal }).then(() => ended)]),
      signal,
    )
  } catch (error) {
    // Without a leader, no job runs that is worth the wait.
    log.warn({ reason: toWire(error).message }, 'stopping before the drain is complete')
  }
}
