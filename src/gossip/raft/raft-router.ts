import type { PeerId } from '../../base/index.ts'
import type { RaftContext } from './raft-context.ts'
import type { RaftElection } from './raft-election.ts'
import type { RaftFollower } from './raft-follower.ts'
import type { RaftLeader } from './raft-leader.ts'
import type { Read } from './raft-reads.ts'
import type { RaftTree } from './tree/raft-tree.ts'
import type { MessageOf, Proposal, RaftMessage } from './raft-types.ts'

/** Passes each request and message to the part that handles it in this peer's role and term, or refuses it. */
export class RaftRouter {
  readonly #context: RaftContext
  readonly #election: RaftElection
  readonly #following: RaftFollower
  readonly #tree: RaftTree
  readonly #getLeading: () => RaftLeader | undefined

  constructor(
    context: RaftContext,
    election: RaftElection,
    following: RaftFollower,
    tree: RaftTree,
    getLeading: () => RaftLeader | undefined,
  ) {
    this.#context = context
    this.#election = election
    this.#following = following
    this.#tree = tree
    this.#getLeading = getLeading
  }

  /** Undefined unless this peer leads. Handling a message may change it. */
  get #leading(): RaftLeader | undefined {
    return this.#getLeading()
  }

  // ---- Requests

  onProposed(proposals: readonly Proposal[], wallMs: number): void {
    if (this.#leading?.transfer.pausesProposals === false) return this.#leading.propose(proposals, wallMs)
    const { term } = this.#election
    const leader = this.#leading === undefined ? this.#election.leader : undefined
    for (const { id } of proposals) {
      this.#context.out.late({ type: 'proposal-refused', id, code: 'NOT_LEADER', leader, term })
    }
  }

  onVotersProposed(voters: PeerId[], settles: PeerId | undefined): void {
    if (this.#leading !== undefined) this.#leading.proposeVoters(voters, settles)
    else this.#context.out.late({ type: 'voters-refused', voters, reason: 'this peer does not lead' })
  }

  /** The leader serves reads. Other peers forward their own to it, and refuse remote ones. */
  onReadRequested(read: Read): void {
    if (this.#leading !== undefined) {
      if (!this.#leading.read(read)) this.refuseRead(read)
    } else if (read.from === undefined && this.#election.leader !== undefined) {
      const confirms = this.#context.rules.mayCount(this.#context.life)
      const { term } = this.#election
      const { position } = this.#tree.subscriber
      this.#send(this.#election.leader, {
        type: 'read-index',
        term,
        id: read.id,
        confirms,
        ...(position && { position }),
      })
    } else {
      this.refuseRead(read)
    }
  }

  refuseRead({ id, from }: Read): void {
    const { leader, term } = this.#election
    if (from === undefined) this.#context.out.late({ type: 'read-refused', id, leader, term })
    else this.#send(from, { type: 'read-index-reply', term, id })
  }

  // ---- Messages

  onReceived(from: PeerId, message: RaftMessage): void {
    switch (message.type) {
      case 'leader-here':
        this.#election.hinted(from, message.term)
        if (message.hasTree === true) this.#tree.subscriber.announced(from, message.term)
        return
      case 'read-index':
        this.#tree.onReader(from, message)
        this.onReadRequested({
          id: message.id,
          from,
          confirms: message.confirms && message.term === this.#election.term,
        })
        return
      case 'fetch':
        this.#tree.onFetch(from, message)
        return
      case 'batch':
        this.#tree.onBatch(from, message)
        return
      case 'read-index-reply':
        if (message.index === undefined) this.refuseRead({ id: message.id })
        else this.#context.out.late({ type: 'read-ready', id: message.id, index: message.index })
        return
      case 'pre-vote':
        // A voter that was removed while it was away does not subscribe until it knows.
        this.#leading?.track([from])
        this.#election.onPreVote(from, message)
        return
      case 'vote':
        this.#election.onVote(from, message)
        return
      case 'append':
      case 'heartbeat':
      case 'snapshot':
        this.#onLeaderMessage(from, message)
        return
      case 'pre-vote-reply':
      case 'vote-reply':
      case 'append-reply':
      case 'heartbeat-reply':
      case 'timeout-now':
        this.#onTermMessage(from, message)
    }
  }

  /** Messages that only leaders send. A stale leader gets a rejection with the current term. */
  #onLeaderMessage(from: PeerId, message: MessageOf<'append' | 'heartbeat' | 'snapshot'>): void {
    if (message.term < this.#election.term) {
      this.#following.refuse(from)
      return
    }
    if (message.term > this.#election.term)
      this.#election.becomeFollower(message.term, undefined, `${from} leads a later term`)
    if (this.#leading !== undefined) return
    this.#election.heardLeader(from)
    switch (message.type) {
      case 'append':
        this.#following.onAppend(from, message)
        break
      case 'heartbeat':
        this.#following.onHeartbeat(from, message)
        break
      case 'snapshot':
        this.#following.onSnapshot(from, message.snapshot)
        break
    }
  }

  /** A higher term makes this peer a follower; messages with a lower term are dropped. */
  #onTermMessage(
    from: PeerId,
    message: MessageOf<'pre-vote-reply' | 'vote-reply' | 'append-reply' | 'heartbeat-reply' | 'timeout-now'>,
  ): void {
    if (message.term < this.#election.term) return
    // A granted pre-vote carries the future term, which no peer has entered yet.
    const promise = message.type === 'pre-vote-reply' && message.granted
    if (message.term > this.#election.term && !promise)
      this.#election.becomeFollower(message.term, undefined, `${from} knows a later term`)
    switch (message.type) {
      case 'pre-vote-reply':
        this.#election.onPreVoteReply(from, message)
        break
      case 'vote-reply':
        this.#election.onVoteReply(from, message)
        break
      case 'append-reply':
        this.#leading?.onAppendReply(from, message)
        break
      case 'heartbeat-reply':
        this.#leading?.onHeartbeatReply(from, message)
        break
      case 'timeout-now':
        this.#election.onTimeoutNow()
        break
    }
  }

  #send(to: PeerId, message: RaftMessage): void {
    this.#context.out.late({ type: 'send', to, message })
  }
}
