import { exponentialBackoff, invariant, type PeerId, type Random } from '../../base/index.ts'
import { realTimeOf, type RaftContext } from './raft-context.ts'
import { hasMajority } from './raft-quorum.ts'
import type { ElectionReport, Fitness, HardState, MessageOf, RaftMessage, RaftRole } from './raft-types.ts'

/** Cap on a candidate's exponential backoff, in election timeouts. */
const BACKOFF_FACTOR_MAX = 4

/** Tells `RaftMachine` when this peer's leadership begins and ends. */
interface LeadershipListener {
  won(): void
  deposed(): void
}

/**
 * Leader election: a peer's term, vote, current leader and election timer, and its replies to candidates (thesis §3.4;
 * pre-vote, §9.6).
 */
export class RaftElection {
  readonly #context: RaftContext
  readonly #random: Random
  readonly #listener: LeadershipListener
  #term: number
  #votedFor: PeerId | undefined
  #role: Exclude<RaftRole, 'learner'> = 'follower'
  #leader: PeerId | undefined
  /** The leader according to gossip, until one makes direct contact. Used only to route requests. */
  #hint: { leader: PeerId; term: number; atMs: number } | undefined
  #heardLeaderMs = -Infinity
  /** The same instant on the `awakeMs` clock, which excludes stalls. */
  #heardLeaderAwakeMs = -Infinity
  /** The election deadline, on the `awakeMs` clock. */
  #electionAtMs: number
  /** Whether overload postpones that deadline: not after a start or a closed connection, nor for pre-votes. */
  #isStretched = false
  /** Pre-votes in this round are ignored, so that a rival with a lower id goes first. */
  #hasYielded = false
  /** When each voter first asked for a pre-vote in this term. */
  readonly #rivalSinceMs = new Map<PeerId, number>()
  /** Another candidate stands in this peer's term, so the vote may be split. */
  #isContested = false
  /** When the connection to the leader closed. Older news of that leader does not bring it back. */
  #lostLeaderMs = -Infinity
  /** Voters' answers to this peer as a pre-candidate. */
  #votes = new Map<PeerId, boolean>()
  /** This peer's last candidacy and its votes, retained after it ends. */
  #candidacy: { term: number; atMs: number; votes: Map<PeerId, boolean>; won: boolean } | undefined
  /** Campaigns since a leader was last heard. Each doubles the timeout, to allow for voters with slow disks. */
  #failedCampaigns = 0
  /** Why role, term or leader changed last. */
  #reason = 'it started'
  /** The term or vote is not durable yet, so no message about it has been sent. */
  #hardStatePending = false
  /** Set by the machine. */
  fitness: Fitness = 'fit'

  constructor(context: RaftContext, hardState: HardState, random: Random, listener: LeadershipListener) {
    this.#context = context
    this.#random = random
    this.#listener = listener
    this.#term = hardState.term
    this.#votedFor = hardState.votedFor
    const { voters } = context.log
    // A sole voter need not wait for a timeout.
    const alone = voters.length === 1 && voters[0] === context.self
    this.#electionAtMs = context.awakeMs + (alone ? 0 : this.#timeoutMs())
  }

  get term(): number {
    return this.#term
  }

  get votedFor(): PeerId | undefined {
    return this.#votedFor
  }

  get role(): Exclude<RaftRole, 'learner'> {
    return this.#role
  }

  /** The leader of this term or, failing that, the one that gossip announced recently. */
  get leader(): PeerId | undefined {
    if (this.#leader !== undefined) return this.#leader
    const hint = this.#hint
    if (hint === undefined || hint.term < this.#term) return undefined
    // A leader repeats its announcement, so an old hint is stale.
    return this.#context.nowMs - hint.atMs < 2 * this.#context.options.announceMs ? hint.leader : undefined
  }

  /** The leader of this term, unless only gossip names it. */
  get confirmedLeader(): PeerId | undefined {
    return this.#leader
  }

  get heardLeaderMs(): number | undefined {
    return this.#heardLeaderMs === -Infinity ? undefined : this.#heardLeaderMs
  }

  get reason(): string {
    return this.#reason
  }

  report(): ElectionReport {
    const answered = (granted: boolean): PeerId[] =>
      [...(this.#candidacy?.votes ?? [])].flatMap(([peer, answer]) => (answer === granted ? [peer] : []))
    return {
      votedFor: this.#votedFor,
      heardLeaderMs: this.heardLeaderMs,
      candidacy: this.#candidacy && {
        term: this.#candidacy.term,
        atMs: this.#candidacy.atMs,
        granted: answered(true),
        refused: answered(false),
      },
    }
  }

  /** Whether this term's leader was heard within the last `windowMs`, excluding local stalls. */
  hearsLeader(windowMs: number): boolean {
    return this.#leader !== undefined && this.#context.awakeMs - this.#heardLeaderAwakeMs < windowMs
  }

  assertInvariants(): void {
    const { self } = this.#context
    if (this.#role === 'leader') {
      invariant(this.#votedFor === self, 'a leader voted for itself')
      invariant(this.#leader === self, 'a leader knows that it leads')
    } else {
      invariant(this.#leader !== self, 'only a leader names itself as leader')
    }
  }

  // ---- Following

  get dueMs(): number {
    const context = this.#context
    if (this.#context.rules.mayCampaign()) return realTimeOf(context, this.#electionAtMs)
    if (this.#leader === undefined) return Infinity
    return realTimeOf(context, this.#heardLeaderAwakeMs + 2 * context.options.electionMaxMs)
  }

  /** Called before the slowdown changes. It stretches the wait for a leader or for votes, and no other. */
  slowdownChanged(slowdown: number): void {
    const { awakeMs, slowdown: before } = this.#context
    if (!this.#isStretched)
      this.#electionAtMs = awakeMs + ((this.#electionAtMs - awakeMs) * before) / slowdown
  }

  ticked(): void {
    const { awakeMs, options, out } = this.#context
    if (awakeMs < this.#electionAtMs) return
    // Messages wait until the term and vote are durable, so no reply can have arrived before that.
    if (this.#context.rules.mayCampaign()) return out.hardStateDurable ? this.#askPreVotes() : undefined
    // A learner cannot campaign, but eventually forgets a silent leader.
    if (this.#leader === undefined || awakeMs - this.#heardLeaderAwakeMs < 2 * options.electionMaxMs) return
    this.#reason = `${this.#leader} is silent`
    this.#leader = undefined
  }

  /** A flush ended. Messages about a new term or vote leave only now, so the wait for their answers begins now. */
  flushed(): void {
    if (!this.#hardStatePending || !this.#context.out.hardStateDurable) return
    this.#hardStatePending = false
    this.#resetTimer()
  }

  /** Becomes a follower of `leader`, which may be unknown. Never lowers the term. */
  becomeFollower(term: number, leader: PeerId | undefined, reason: string): void {
    this.#reason = reason
    const led = this.#role === 'leader'
    if (term > this.#term) this.#setTerm(term)
    this.#role = 'follower'
    this.#leader = leader
    this.#votes.clear()
    this.#resetTimer()
    if (led) this.#listener.deposed()
  }

  /** Accepts the sender as leader: a term has at most one. */
  heardLeader(leader: PeerId): void {
    if (this.#role !== 'follower') this.becomeFollower(this.#term, leader, `${leader} leads this term`)
    if (this.#leader !== leader) this.#reason = `${leader} says that it leads`
    this.#failedCampaigns = 0
    this.#leader = leader
    this.#heardLeaderMs = this.#context.nowMs
    this.#heardLeaderAwakeMs = this.#context.awakeMs
    this.#resetTimer()
  }

  /** A batch says that the leader was heard `ageMs` ago. False if that is too long ago. */
  heardOfLeader(leader: PeerId, term: number, ageMs: number): boolean {
    const { nowMs, awakeMs, slowdown, options } = this.#context
    if (term > this.#term) this.becomeFollower(term, undefined, `${leader} leads a later term`)
    if (ageMs > options.electionMaxMs * slowdown) return false
    const heardMs = Math.max(nowMs - ageMs, this.#heardLeaderMs)
    if (heardMs <= this.#lostLeaderMs) return true
    this.heardLeader(leader)
    this.#heardLeaderMs = heardMs
    this.#heardLeaderAwakeMs = awakeMs - (nowMs - heardMs) / slowdown
    return true
  }

  hinted(leader: PeerId, term: number): void {
    if (term >= this.#term) this.#hint = { leader, term, atMs: this.#context.nowMs }
  }

  connectionClosed(peer: PeerId): void {
    if (this.#hint?.leader === peer) this.#hint = undefined
    if (this.#leader !== peer || this.#role !== 'follower') return
    this.#reason = `the connection to ${peer} is gone`
    // If the leader is still alive, the peers that hear it refuse the pre-vote, so this is safe.
    this.#leader = undefined
    const { nowMs, awakeMs, slowdown, options } = this.#context
    this.#lostLeaderMs = nowMs
    this.#isStretched = false
    this.#electionAtMs = awakeMs + (this.#random.next() * options.earlyElectionMs) / slowdown
  }

  // ---- Voting

  onPreVote(from: PeerId, { term, lastIndex, lastTerm }: MessageOf<'pre-vote'>): void {
    const { log, nowMs } = this.#context
    if (log.voters.includes(from) && !this.#rivalSinceMs.has(from)) this.#rivalSinceMs.set(from, nowMs)
    // A vote is still being persisted. The candidate should get that first, not a pre-vote for the next term.
    if (!this.#context.out.hardStateDurable) return
    if (term <= this.#term) {
      this.#send(from, { type: 'pre-vote-reply', term: this.#term, granted: false })
    } else if (this.#context.rules.mayDisturbLeader()) {
      const granted = this.#context.rules.mayPromise() && log.isUpToDate(lastIndex, lastTerm)
      this.#send(from, { type: 'pre-vote-reply', term: granted ? term : this.#term, granted })
      this.#avoidSplitVote(from, granted)
    }
  }

  /** Lets one pre-candidate go first, but briefly and only in its first round: it may be unable to receive the answers. */
  #avoidSplitVote(rival: PeerId, granted: boolean): void {
    const { nowMs, options } = this.#context
    if (granted && nowMs - (this.#rivalSinceMs.get(rival) ?? nowMs) >= options.electionMinMs) return
    if (this.#role === 'follower' && granted) {
      this.#electionAtMs = Math.max(this.#electionAtMs, this.#soonMs())
    } else if (this.#role === 'pre-candidate' && !granted) {
      // The rival has a shorter log. It may have ignored this peer's request because it still heard the leader.
      this.#electionAtMs = Math.min(this.#electionAtMs, this.#soonMs())
    } else if (this.#role === 'pre-candidate' && rival < this.#context.self && !this.#hasYielded) {
      this.#hasYielded = true
      this.#electionAtMs = this.#soonMs()
    }
  }

  onVote(from: PeerId, { term, lastIndex, lastTerm, transfer }: MessageOf<'vote'>): void {
    const { rules } = this.#context
    if (term >= this.#term && transfer !== true && !rules.mayDisturbLeader()) return
    if (term > this.#term) this.becomeFollower(term, undefined, `${from} asks for votes`)
    const granted = term === this.#term && rules.mayPromise() && rules.mayVoteFor(from, lastIndex, lastTerm)
    if (granted) {
      this.#setVote(from)
      this.#resetTimer()
    } else if (term === this.#term && this.#role === 'candidate' && !this.#isContested) {
      this.#isContested = true
      this.#resetTimer()
    }
    this.#send(from, { type: 'vote-reply', term: this.#term, granted })
  }

  // ---- Campaigning

  onPreVoteReply(from: PeerId, { term, granted }: MessageOf<'pre-vote-reply'>): void {
    if (this.#role !== 'pre-candidate' || this.#hasYielded || (granted && term !== this.#term + 1)) return
    this.#votes.set(from, granted)
    if (this.#hasMajority(true)) this.#campaign(false)
    else if (this.#hasMajority(false)) this.#lose()
  }

  /** A pre-candidate also counts late votes for its last candidacy, as long as the term is unchanged. */
  onVoteReply(from: PeerId, { granted }: MessageOf<'vote-reply'>): void {
    const isCampaigning = this.#role === 'candidate' || this.#role === 'pre-candidate'
    const candidacy = this.#candidacy
    // A candidacy wins only once: a leader that stepped down must not lead the same term again.
    if (!isCampaigning || candidacy?.term !== this.#term || candidacy.won) return
    candidacy.votes.set(from, granted)
    if (this.#hasMajority(true, candidacy.votes)) this.#becomeLeader()
    else if (this.#role === 'candidate' && this.#hasMajority(false, candidacy.votes)) this.#lose()
  }

  /** The leader is transferring leadership to this peer. */
  onTimeoutNow(): void {
    if (this.#role !== 'leader' && this.#context.rules.mayCampaign()) this.#campaign(true)
  }

  #lose(): void {
    this.becomeFollower(this.#term, undefined, 'a majority refused its vote')
  }

  #askPreVotes(): void {
    this.#reason = 'it heard no leader for an election timeout'
    this.#becomeCandidate('pre-candidate')
    if (this.#hasMajority(true)) return this.#campaign(false)
    const { lastIndex, lastTerm } = this.#context.log
    this.#askVoters({ type: 'pre-vote', term: this.#term + 1, lastIndex, lastTerm })
  }

  #campaign(transfer: boolean): void {
    if (transfer) this.#reason = 'the leader handed over'
    this.#setTerm(this.#term + 1)
    this.#setVote(this.#context.self)
    this.#failedCampaigns++
    this.#becomeCandidate('candidate')
    this.#candidacy = { term: this.#term, atMs: this.#context.nowMs, votes: new Map(this.#votes), won: false }
    if (this.#hasMajority(true)) return this.#becomeLeader()
    const { lastIndex, lastTerm } = this.#context.log
    const message: RaftMessage = { type: 'vote', term: this.#term, lastIndex, lastTerm }
    this.#askVoters(transfer ? { ...message, transfer } : message)
  }

  #becomeCandidate(role: 'pre-candidate' | 'candidate'): void {
    this.#role = role
    this.#hasYielded = false
    this.#isContested = false
    this.#leader = undefined
    // The leader that gossip named is the one that is silent now.
    if (this.#hint?.term === this.#term) this.#hint = undefined
    this.#votes = new Map([[this.#context.self, true]])
    this.#resetTimer()
  }

  #becomeLeader(): void {
    // The reason stays: why this peer stood for election says more than that it won.
    this.#role = 'leader'
    this.#leader = this.#context.self
    this.#hint = undefined
    this.#votes.clear()
    this.#failedCampaigns = 0
    if (this.#candidacy !== undefined) this.#candidacy.won = true
    this.#listener.won()
  }

  #askVoters(message: RaftMessage): void {
    const { log, out, self } = this.#context
    for (const voter of log.voters) if (voter !== self) this.#send(voter, message)
    out.late({ type: 'publish', topic: 'vote', message })
  }

  #hasMajority(granted: boolean, votes: ReadonlyMap<PeerId, boolean> = this.#votes): boolean {
    return hasMajority(this.#context.log.voters, voter => votes.get(voter) === granted)
  }

  // ---- Term, vote, timer

  #setTerm(term: number): void {
    this.#term = term
    this.#votedFor = undefined
    this.#rivalSinceMs.clear()
    this.#hardStatePending = true
    this.#context.out.draft.hardState = { term }
  }

  #setVote(candidate: PeerId): void {
    if (this.#votedFor === candidate) return
    this.#votedFor = candidate
    this.#hardStatePending = true
    this.#context.out.draft.hardState = { term: this.#term, votedFor: candidate }
  }

  /** Restarts the election timer, randomized to avoid split votes (thesis §3.4). */
  #resetTimer(): void {
    const factor =
      this.#role === 'candidate' ? exponentialBackoff(1, this.#failedCampaigns - 1, BACKOFF_FACTOR_MAX) : 1
    // Only a first candidacy is repeated early. If the rival has won by then, the pre-vote fails and does no harm.
    const mayBeSplit = this.#role === 'candidate' && this.#isContested && factor === 1
    const { awakeMs, slowdown } = this.#context
    // Late pre-votes count in the next round too, so waiting longer for them would only delay an election.
    this.#isStretched = this.#role !== 'pre-candidate'
    const rate = this.#isStretched ? 1 : slowdown
    this.#electionAtMs = mayBeSplit ? this.#soonMs() : awakeMs + (factor * this.#timeoutMs()) / rate
  }

  /** A random deadline that leaves a rival time for one round of messages. */
  #soonMs(): number {
    return this.#context.awakeMs + (0.5 + this.#random.next()) * this.#context.options.earlyElectionMs
  }

  #timeoutMs(): number {
    const { electionMinMs, electionMaxMs } = this.#context.options
    const timeoutMs = electionMinMs + this.#random.next() * (electionMaxMs - electionMinMs)
    return this.fitness === 'reluctant' ? timeoutMs + electionMaxMs : timeoutMs
  }

  #send(to: PeerId, message: RaftMessage): void {
    this.#context.out.late({ type: 'send', to, message })
  }
}
