import { exponentialBackoff, sleep, systemClock, type AbortOptions } from '../../base/index.ts'
import { REPORT } from '../config.ts'
import { missesLeader, type MeshReport, type ReportedPeer } from '../messages/report-messages.ts'

const FIRST_PAUSE_MS = 50

/**
 * Marks the peers that lag behind the log. Under write load most followers lack an entry at any moment, so the target
 * is the leader's initial applied index, and peers below it are polled for `catchUpMs`. So are peers that have not
 * heard from the leader, as they may only have been busy.
 * @param poll Asks these peers again. Its result may include others, and lacks those that have died.
 */
export async function markLagging(
  { status, peers }: MeshReport,
  poll: (only: string[]) => Promise<ReportedPeer[]>,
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
  for (let retries = 0; latest.some(needsRecheck) && askedMs < endMs; retries++) {
    await sleep(Math.max(0, exponentialBackoff(FIRST_PAUSE_MS, retries, endMs - systemClock.nowMs())), {
      signal,
    })
    askedMs = systemClock.nowMs()
    const asked = new Set(latest.filter(peer => needsRecheck(peer) || peer.peerId === status.leader))
    const answers = await poll(Array.from(asked, ({ peerId }) => peerId))
    const byId = new Map(answers.map(peer => [peer.peerId, peer]))
    latest = latest.flatMap(peer => byId.get(peer.peerId) ?? (asked.has(peer) ? [] : peer))
  }
  const end = Math.max(goal, leaderAt(latest))
  return latest.map(peer =>
    isLagging(peer) ? { ...peer, behind: end - (peer.vitals?.appliedIndex ?? 0) } : peer,
  )
}
