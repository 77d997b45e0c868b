import { raceAbort, sleep, toWire, withExactDeadline, type Logger } from '../../base/index.ts'
import type { Peer } from '../../node/index.ts'

const POLL_MS = 1_000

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
  const over = new AbortController()
  using signal = withExactDeadline('the notice', noticeMs, over.signal)
  const endMs = performance.now() + noticeMs
  const drain = async (): Promise<void> => {
    // `shoal drain --cancel` cannot take back the signal, so the drain then begins again.
    for (;;) {
      const { state } = await peer.mesh.drain(peer.id, {
        noticeMs: Math.max(0, endMs - performance.now()),
        signal,
      })
      // A peer that was taken for dead has left already.
      if (state === 'left') return
      await untilCancelled(peer, signal)
    }
  }
  try {
    await raceAbort(Promise.race([drain(), peer.drained, peer.failed]), signal)
  } catch (error) {
    // The notice is over, or there is no leader and so no job to wait for.
    log.warn({ reason: toWire(error).message }, 'stopping before the drain is complete')
  } finally {
    over.abort()
  }
}

/** Resolves when the peer no longer drains. A failed request proves nothing, so it does not end the wait. */
async function untilCancelled(peer: Peer, signal: AbortSignal): Promise<void> {
  for (;;) {
    await sleep(POLL_MS, { signal })
    const progress = await peer.mesh.drainStatus(peer.id, { signal }).catch(() => undefined)
    if (progress?.draining === false) return
  }
}
