import { sleep, systemClock, type AbortOptions } from '../../base/index.ts'
import { REPORT } from '../config.ts'
import { missesLeader, type MeshReport, type ReportedPeer } from '../messages/report-messages.ts'

const FIRST_PAUSE_MS = 50

/**
 * Marks the peers that stay behind the log. While the mesh is written to, most followers lack an entry at any moment.
 * So the goal is fixed at what the leader had applied at first, and those short of it are asked again for a while.
 * So are those that miss the leader, as they may only have been busy.
 */
export async function markBehind(
  { status, peers }: MeshReport,
  poll: () => Promise<ReportedPeer[]>,
  { signal, catchUpMs = REPORT.catchUpMs }: AbortOptions & { catchUpMs?: number } = {},
): Promise<MeshReport['peers']> {
  const leaderAt = (all: readonly ReportedPeer[]): number =>
    all.find(({ peerId }) => peerId === status.leader)?.vitals?.appliedIndex ?? 0
  const goal = leaderAt(peers)
  const isLagging = ({ vitals }: ReportedPeer): boolean => vitals !== undefined && vitals.appliedIndex < goal
  const needsRecheck = (peer: ReportedPeer): boolean =>
    isLagging(peer) || (status.leader !== undefined && missesLeader(peer.vitals))
  const endMs = systemClock.nowMs() + catchUpMs
  let latest: ReportedPeer[] = peers
  let askedMs = systemClock.nowMs()
  for (let pauseMs = FIRST_PAUSE_MS; latest.some(needsRecheck) && askedMs < endMs; pauseMs *= 2) {
    await sleep(Math.max(0, Math.min(pauseMs, endMs - systemClock.nowMs())), { signal })
    askedMs = systemClock.nowMs()
    latest = await poll()
  }
  const end = Math.max(goal, leaderAt(latest))
  return latest.map(peer =>
    isLagging(peer) ? { ...peer, behind: end - (peer.vitals?.appliedIndex ?? 0) } : peer,
  )
}
