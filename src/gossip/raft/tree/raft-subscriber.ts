import { exponentialBackoff, invariant, type PeerId } from '../../../base/index.ts'
import { parentsOf } from './parents-of.ts'
import { realTimeOf, type RaftContext } from '../raft-context.ts'
import type { RaftElection } from '../raft-election.ts'
import type { RaftFollower } from '../raft-follower.ts'
import { RENEWAL_HEARTBEATS } from './raft-forwarder.ts'
import type { LogPosition, MessageOf } from '../raft-types.ts'

/** Cap on the backoff of a learner that has tried all its parents in vain. */
const BACKOFF_FACTOR_MAX = 4

/**
 * A learner's side of the tree. It subscribes to one parent, and moves to the next when that is silent or has no news
 * of a leader. Entries that something waits for are fetched from the leader, so no forwarder can delay them.
 */
export class RaftSubscriber {
  readonly #context: RaftContext
  readonly #election: RaftElection
  readonly #following: RaftFollower
  /** Best first; empty unless this peer belongs in the tree. */
  #parents: readonly PeerId[] = []
  /** What `#parents` was computed from. */
  #inputs: readonly unknown[] = []
  #parent: PeerId | undefined
  #lastLeader: PeerId | undefined
  /** Parents given up since one had news of a leader. */
  #failures = 0
  /** On the `awakeMs` clock: the parent's last batch, and its last one with news of a leader. */
  #heardMs = 0
  #informedMs = 0
  #renewAtMs = 0
  /** The highest index known to be committed. */
  #wanted = 0
  /** On the `awakeMs` clock: when to ask the leader for `#wanted`, and the last request that a batch caused. */
  #retryAtMs = 0
  #askedMs = -Infinity
  /** A batch proves that the mesh has a tree, before a restarted learner knows enough peers to conclude that. */
  #hasSeenBatch = false

  constructor(context: RaftContext, election: RaftElection, following: RaftFollower) {
    this.#context = context
    this.#election = election
    this.#following = following
  }

  /** Undefined for a voter and for a peer that lost its log, whose acknowledgements the leader needs. */
  get position(): LogPosition | undefined {
    const { self, log, life } = this.#context
    if (log.voters.includes(self) || life?.forgot === true || this.#election.role === 'leader')
      return undefined
    return { commit: log.commitIndex, lastIndex: log.lastIndex, lastTerm: log.lastTerm }
  }

  get parent(): PeerId | undefined {
    return this.#parent
  }

  get dueMs(): number {
    const retryMs = this.#isBehind ? realTimeOf(this.#context, this.#retryAtMs) : Infinity
    if (this.#parent === undefined) return retryMs
    return Math.min(retryMs, realTimeOf(this.#context, this.#giveUpAtMs), this.#renewAtMs)
  }

  assertInvariants(): void {
    if (this.#parent === undefined) return
    invariant(this.#parent !== this.#context.self, 'no learner is its own parent')
    invariant(this.position !== undefined, 'only learners subscribe')
  }

  /** Called after each event, to follow changes of the members, the voters and the leader. */
  update(): void {
    const { self, peers, temporaryPeers, log, hasTree, options } = this.#context
    const leader = this.#election.leader ?? this.#lastLeader
    this.#lastLeader = leader
    const isInTree = hasTree && this.position !== undefined
    const inputs = [isInTree, peers, log.voters, leader]
    if (inputs.every((input, at) => input === this.#inputs[at])) return
    this.#inputs = inputs
    const view = { peers: [...peers], temporaryPeers, voters: log.voters, leader, fanout: options.treeFanout }
    this.#parents = isInTree ? parentsOf(self, view) : []
    if (this.#parent === undefined || !this.#parents.includes(this.#parent)) this.#attach(this.#parents[0])
  }

  ticked(): void {
    const { nowMs, awakeMs } = this.#context
    if (this.#isBehind && awakeMs >= this.#retryAtMs) this.#fetchFromLeader()
    if (this.#parent === undefined) return
    if (awakeMs >= this.#giveUpAtMs) return this.#tryNextParent()
    if (nowMs < this.#renewAtMs) return
    // The first choice takes over once it answers, so that outages do not leave the tree unbalanced.
    for (const parent of new Set([this.#parent, this.#parents[0]!])) this.#subscribe(parent)
  }

  connectionClosed(peer: PeerId): void {
    if (peer === this.#parent && this.#failures < this.#parents.length) this.#tryNextParent()
  }

  /** Something waits for this committed entry. */
  awaited(index: number): void {
    const { log, hasTree, options } = this.#context
    if (index <= Math.max(this.#wanted, log.commitIndex) || !(hasTree || this.#hasSeenBatch)) return
    if (this.position === undefined && this.#election.hearsLeader(options.quorumWindowMs)) return
    this.#wanted = index
    this.#fetchFromLeader()
  }

  /** A leader with a tree announced itself. It does not contact a peer that has no parent unless that asks. */
  announced(leader: PeerId, term: number): void {
    const isFed =
      term === this.#election.term && this.#election.hearsLeader(this.#context.options.electionMaxMs)
    this.#lastLeader = leader
    if (this.#parent === undefined && !isFed) this.#fetch(leader, false)
  }

  onBatch(from: PeerId, batch: MessageOf<'batch'>): void {
    const { self, log, awakeMs, options } = this.#context
    const { term, leader } = batch
    this.#hasSeenBatch = true
    if (from === this.#parent) this.#heardMs = awakeMs
    if (this.position === undefined || term < this.#election.term) return
    if (leader === undefined || leader.peerId === self) return
    const before = log.commitIndex
    if (!this.#following.onBatch(from, batch)) return
    if (this.#election.heardOfLeader(leader.peerId, term, leader.ageMs)) this.#informedBy(from)

    const hasAdvanced = log.commitIndex > before
    if (hasAdvanced || !this.#isBehind) this.#retryAtMs = awakeMs + options.learnerHeartbeatMs
    this.#wanted = Math.max(this.#wanted, batch.commit)
    if (log.commitIndex >= batch.commit) return
    // A batch that brought nothing may be a duplicate, or come from a peer that cannot help.
    if (!hasAdvanced && awakeMs - this.#askedMs < options.learnerHeartbeatMs) return
    this.#askedMs = awakeMs
    this.#fetch(from, from === this.#parent)
  }

  get #isBehind(): boolean {
    return this.#wanted > this.#context.log.commitIndex
  }

  get #giveUpAtMs(): number {
    const { learnerHeartbeatMs, electionMaxMs } = this.#context.options
    const factor = exponentialBackoff(
      1,
      Math.floor(this.#failures / this.#parents.length),
      BACKOFF_FACTOR_MAX,
    )
    return Math.min(
      this.#heardMs + 2 * learnerHeartbeatMs * factor,
      this.#informedMs + electionMaxMs * factor,
    )
  }

  #informedBy(peer: PeerId): void {
    if (peer !== this.#parent && peer !== this.#parents[0]) return
    this.#parent = peer
    this.#failures = 0
    this.#heardMs = this.#informedMs = this.#context.awakeMs
  }

  #tryNextParent(): void {
    this.#failures++
    const at = this.#parents.findIndex(parent => parent === this.#parent)
    this.#attach(this.#parents[(at + 1) % this.#parents.length])
  }

  #attach(parent: PeerId | undefined): void {
    this.#parent = parent
    this.#heardMs = this.#informedMs = this.#context.awakeMs
    if (parent !== undefined) this.#subscribe(parent)
  }

  #subscribe(parent: PeerId): void {
    const { nowMs, options } = this.#context
    this.#renewAtMs = nowMs + RENEWAL_HEARTBEATS * options.learnerHeartbeatMs
    this.#fetch(parent, true)
  }

  #fetchFromLeader(): void {
    const { self, awakeMs, options } = this.#context
    const { leader } = this.#election
    this.#retryAtMs = awakeMs + options.learnerHeartbeatMs
    if (leader !== undefined && leader !== self) this.#fetch(leader, false)
  }

  #fetch(to: PeerId, subscribes: boolean): void {
    const { position } = this
    const message = {
      type: 'fetch',
      term: this.#election.term,
      subscribes,
      ...(position && { position }),
    } as const
    this.#context.out.late({ type: 'send', to, message })
  }
}
