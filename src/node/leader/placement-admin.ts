import {
  fromWire,
  ignoring,
  ShoalError,
  type AbortOptions,
  type PeerId,
  type Transport,
} from '../../base/index.ts'
import { counted } from '../../base/units.ts'
import type { FileServicePorts } from '../../dht/index.ts'
import type { MemberRecord } from '../../gossip/index.ts'
import type { DrainMonitorPorts } from './drain-monitor.ts'
import { failureImpact, type FailureImpactParts } from './failure-impact.ts'
import { checkDrain, drainProgress, findMember, type DrainParts } from './drain.ts'
import type { MeshLog } from '../log/mesh-log.ts'
import {
  drainDelays,
  drainPeer,
  drainStatus,
  forgetPeer,
  giveNotice,
  planIfPeerDies,
  weighPeer,
  type DrainDelays,
  type DrainProgress,
} from '../messages/placement-messages.ts'

export interface PlacementServiceParts extends Omit<FailureImpactParts, 'files' | 'peers'> {
  transport: Transport
  meshLog: MeshLog
  files: FileServicePorts
  /** Called when a drain of this peer names its notice. */
  onNotice(noticeMs: number): void
}

const NO_DELAYS: DrainDelays = { jobs: 0, fullPeers: [] }

/**
 * Serves `mesh.drain`, `forget`, `weigh` and `planIfPeerDies` on every peer, and proposes their changes to the log. A
 * drain moves a live member's data away before it leaves; forgetting removes a dead one at once.
 */
export function servePlacementAdmin(
  parts: PlacementServiceParts,
): DrainParts & Pick<DrainMonitorPorts, 'delaysOf'> {
  const { transport, meshLog, files } = parts
  const drain: DrainParts = {
    records: () => meshLog.state.members.members(),
    voters: () => meshLog.log.status().voters,
    files,
  }
  const find = (peer: string, wanted?: 'down') => findMember(drain.records(), peer, wanted)
  /** A peer that has just joined may not have applied the member's entry yet. Known members need no leader. */
  const lookUp = async (peer: string, signal: AbortSignal): Promise<MemberRecord> => {
    const isKnown = drain.records().some(({ peerId, name }) => peer === peerId || peer === name)
    if (!isKnown) await files.readBarrier({ signal })
    return find(peer)
  }
  const impactParts = { ...parts, peers: () => files.peers() }
  const delaysOf = (peer: PeerId, options: AbortOptions): Promise<DrainDelays> =>
    meshLog.leader.call(drainDelays, { peer }, options)
  const progress = async (peer: PeerId, signal: AbortSignal): Promise<DrainProgress> => {
    const moves = await drainProgress(drain, peer, signal)
    if (!moves.draining || moves.state !== 'up') return { ...moves, ...NO_DELAYS }
    // The rest of the progress is worth showing without a leader, which no drain can end without.
    const delays =
      meshLog.log.leader() && (await delaysOf(peer, { signal }).catch(ignoring('NO_QUORUM', 'TIMEOUT')))
    return { ...moves, ...(delays ?? NO_DELAYS), done: moves.done && delays?.jobs === 0 }
  }
  transport.handle(drainPeer, async ({ head: { peer, cancel, degraded, forGood, noticeMs }, signal }) => {
    await files.readBarrier({ signal })
    const member = find(peer)
    // This may be a retry after a lost reply, and the drain may have finished since.
    const { peerId, state } = member
    const isOver = state === 'left' && (forGood !== true || member.forGood === true)
    if (cancel !== true && isOver) return await progress(peerId, signal)
    const isDead = state === 'down' && !files.isAlive(peerId)
    // A dead member can neither hand off its data nor notice that the drain is complete.
    if (cancel !== true && isDead) await forgetDead(impactParts, member, signal)
    else if (cancel !== true && state !== 'left') checkDrain(drain.records(), member, degraded === true)
    const mark =
      cancel === true ? { cancel } : { mayDegrade: degraded === true, ...(forGood === true && { forGood }) }
    const result = await meshLog.proposeMember({ type: 'peer-drain', peerId, ...mark }, { signal })
    if (!result.ok) throw fromWire(result.error)
    // A peer that has left or died by now has no jobs to wait for.
    if (cancel !== true && noticeMs !== undefined && files.isAlive(peerId))
      await transport.call(peerId, giveNotice, { noticeMs }, { signal }).catch(ignoring('UNREACHABLE'))
    return await progress(peerId, signal)
  })
  transport.handle(giveNotice, async ({ head, signal }) => {
    // The notice can overtake the log entries of its drain, and of the cancellation of an earlier one.
    await files.readBarrier({ signal })
    parts.onNotice(head.noticeMs)
    return {}
  })
  transport.handle(forgetPeer, async ({ head, signal }) => {
    await files.readBarrier({ signal })
    const member = find(head.peer, 'down')
    await forgetDead(impactParts, member, signal)
    return { peerId: member.peerId, name: member.name }
  })
  transport.handle(drainStatus, async ({ head, signal }) => {
    const { peerId } = await lookUp(head.peer, signal)
    return await progress(peerId, signal)
  })
  transport.handle(weighPeer, async ({ head: { peer, weight }, signal }) => {
    const { peerId, name } = await lookUp(peer, signal)
    const result = await meshLog.proposeMember({ type: 'peer-weigh', peerId, weight }, { signal })
    if (!result.ok) throw fromWire(result.error)
    return { peerId, name, weight }
  })
  transport.handle(planIfPeerDies, async ({ head, signal }) => {
    const { peerId } = await lookUp(head.peer, signal)
    return await failureImpact(impactParts, peerId, signal)
  })
  return { ...drain, delaysOf }
}

/** The most files listed in the error message. */
const NAMED_MAX = 3

/**
 * Removes a dead member, so that others take over its share at once.
 * @throws DRAIN_REFUSED if it is alive, or holds the last replica of a block
 */
async function forgetDead(
  parts: FailureImpactParts & { meshLog: MeshLog },
  { peerId, name, state }: MemberRecord,
  signal: AbortSignal,
): Promise<void> {
  if (state === 'left') return
  const refuse = (reason: string): ShoalError =>
    new ShoalError('DRAIN_REFUSED', { peer: name, reason }, `${name} cannot be forgotten: ${reason}`)
  if (parts.files.isAlive(peerId))
    throw refuse(`it is still alive. Use \`shoal drain ${name}\` to move its data off first`)
  const { lost, lostBlocks } = await failureImpact(parts, peerId, signal)
  if (lostBlocks > 0) {
    const files = lost.slice(0, NAMED_MAX).map(({ path }) => path)
    const more = lost.length > NAMED_MAX ? ', …' : ''
    throw refuse(
      `no live peer has a replica of ${counted(lostBlocks, 'partition')} that it holds (${files.join(', ')}${more}). ` +
        'Start it again, or remove these files first',
    )
  }
  const result = await parts.meshLog.proposeMember({ type: 'peer-leave', peerId }, { signal })
  if (!result.ok) throw fromWire(result.error)
}
