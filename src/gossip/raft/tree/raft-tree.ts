import type { PeerId } from '../../../base/index.ts'
import type { RaftContext } from '../raft-context.ts'
import type { RaftElection } from '../raft-election.ts'
import type { RaftFollower } from '../raft-follower.ts'
import { RaftForwarder, type LeaderNews } from './raft-forwarder.ts'
import type { RaftLeader } from '../raft-leader.ts'
import { RaftSubscriber } from './raft-subscriber.ts'
import type { LogPosition, MessageOf } from '../raft-types.ts'

/**
 * One peer's part in the tree through which the learners of a large mesh get committed entries: as a child
 * (`RaftSubscriber`), as a parent (`RaftForwarder`), and as the leader, which serves learners that cannot wait.
 */
export class RaftTree {
  readonly subscriber: RaftSubscriber
  readonly #forwarder: RaftForwarder
  readonly #context: RaftContext
  readonly #election: RaftElection
  readonly #leading: () => RaftLeader | undefined

  constructor(
    context: RaftContext,
    election: RaftElection,
    following: RaftFollower,
    leading: () => RaftLeader | undefined,
  ) {
    this.#context = context
    this.#election = election
    this.#leading = leading
    this.subscriber = new RaftSubscriber(context, election, following)
    this.#forwarder = new RaftForwarder(context, () => this.#leaderNews())
  }

  get dueMs(): number {
    return Math.min(this.subscriber.dueMs, this.#forwarder.dueMs)
  }

  assertInvariants(): void {
    this.subscriber.assertInvariants()
    this.#forwarder.assertInvariants()
  }

  peersChanged(peers: ReadonlySet<PeerId>, temporary: ReadonlySet<PeerId>): void {
    const context = this.#context
    const added = [...peers].filter(peer => !context.peers.has(peer))
    context.peers = peers
    context.temporaryPeers = temporary
    context.hasTree = peers.size > context.options.directPeersMax
    this.#forwarder.peersChanged()
    this.#leading()?.peersChanged(added)
  }

  connectionClosed(peer: PeerId): void {
    this.#forwarder.connectionClosed(peer)
    this.subscriber.connectionClosed(peer)
  }

  /** Called after each event. */
  stepped(): void {
    this.subscriber.update()
    this.#forwarder.flushIfDue()
  }

  onBatch(from: PeerId, batch: MessageOf<'batch'>): void {
    this.subscriber.onBatch(from, batch)
    if (from === this.subscriber.parent) this.#forwarder.relay()
  }

  onFetch(from: PeerId, { term, position, subscribes }: MessageOf<'fetch'>): void {
    const needsBatch = this.#needsBatch(from, position, term)
    if (subscribes && position !== undefined) this.#forwarder.subscribe(from, position)
    else if (needsBatch && this.#context.peers.has(from)) this.#forwarder.serve(from, position)
  }

  /** The entries travel while the read is confirmed, so they cost no round trip. */
  onReader(from: PeerId, { term, position }: MessageOf<'read-index'>): void {
    const { peers, log } = this.#context
    if (!peers.has(from) || position?.commit === log.commitIndex) return
    if (this.#needsBatch(from, position, term)) this.#forwarder.serve(from, position)
  }

  onProposer(peer: PeerId, position: LogPosition | undefined): void {
    if (this.#needsBatch(peer, position, this.#election.term)) this.#forwarder.serveProposer(peer, position)
  }

  /** Whether a peer that asks this leader should get a batch. If none would help, direct replication begins. */
  #needsBatch(peer: PeerId, position: LogPosition | undefined, term: number): position is LogPosition {
    const leading = this.#leading()
    if (leading === undefined || peer === this.#context.self || leading.tracks(peer)) return false
    if (position !== undefined && term <= leading.term && this.#forwarder.canServe(position)) return true
    leading.track([peer])
    return false
  }

  #leaderNews(): LeaderNews {
    const { term, confirmedLeader: peerId, heardLeaderMs } = this.#election
    const heardMs = this.#leading()?.heardMajorityMs ?? heardLeaderMs
    if (peerId === undefined || heardMs === undefined) return { term }
    return { term, leader: { peerId, ageMs: Math.max(0, Math.round(this.#context.nowMs - heardMs)) } }
  }
}
