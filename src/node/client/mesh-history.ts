import { asPeerId, type AbortOptions, inParallel } from '../../base/index.ts'
import { REPORT } from '../config.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { peerHistory, type MeshHistory } from '../messages/history-messages.ts'
import { peerStatus } from '../messages/log-messages.ts'

/** The options of `mesh.history`. */
export interface HistoryOptions extends AbortOptions {
  /** The maximum age of samples and events. @default all that the peers retain */
  lastMs?: number
}

/** Fetches the mesh events from the attached peer, and the samples from every live peer. */
export async function meshHistory(
  access: MeshAccess,
  { lastMs, signal }: HistoryOptions,
): Promise<MeshHistory> {
  const { members } = (await access.callAttached(peerStatus, {}, { signal })).head
  const { nowMs, events } = (await access.callAttached(peerHistory, { lastMs, withEvents: true }, { signal }))
    .head
  const askedMs = performance.now()
  const peers: MeshHistory['peers'] = []
  const live = members.filter(({ state, liveness }) => state === 'up' && liveness === 'alive')
  const options = { timeoutMs: REPORT.peerTimeoutMs, signal }
  await inParallel(live, REPORT.parallel, signal, async ({ peerId, name }) => {
    const reply = await access
      .callPeer(asPeerId(peerId), peerHistory, { lastMs, withEvents: false }, options)
      .catch(() => undefined)
    signal?.throwIfAborted()
    if (reply === undefined) return
    // Correct for clock skew: machines disagree on the time, but agree on a sample's age.
    const shiftMs = Math.round(nowMs + performance.now() - askedMs - reply.head.nowMs)
    const samples = reply.head.samples.map(sample => ({ ...sample, timeMs: sample.timeMs + shiftMs }))
    peers.push({ peerId, name, samples })
  })
  return { nowMs, events, peers: peers.sort((a, b) => a.name.localeCompare(b.name)) }
}
