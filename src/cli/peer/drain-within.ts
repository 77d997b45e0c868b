import { raceAbort, toWire, withExactDeadline, type Logger } from '../../base/index.ts'
import type { Peer } from '../../node/index.ts'

/**
 * Drains a temporary peer that got SIGTERM, so that the jobs that have run tasks on it need not repeat them. It never
 * rejects, and ends within the notice.
 */
export async function drainWithin(peer: Peer, noticeMs: number, log: Logger): Promise<void> {
  // Before its admission, the member of this id may be a permanent one.
  if (!peer.isAdmitted || noticeMs === 0) return
  log.info(
    { noticeMs },
    'waiting for the jobs that have run tasks on this peer; a second signal stops it at once',
  )
  using signal = withExactDeadline('the notice', noticeMs)
  const drain = async (): Promise<void> => {
    const { state } = await peer.mesh.drain(peer.id, { noticeMs, signal })
    // A peer that was taken for dead has left already.
    if (state !== 'left') await peer.drained
  }
  try {
    await raceAbort(Promise.race([drain(), peer.drained, peer.failed]), signal)
  } catch (error) {
    // The notice is over, or there is no leader and so no job to wait for.
    log.warn({ reason: toWire(error).message }, 'stopping before the drain is complete')
  }
}
