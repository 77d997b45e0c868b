import { invariant, type PeerId, type Random } from '../../base/index.ts'
import type { RaftOptions } from '../config.ts'
import { LogTime } from './log-time.ts'
import type { RaftContext, RaftRules } from './raft-context.ts'
import { RaftApplied } from './raft-applied.ts'
import { RaftElection } from './raft-election.ts'
import { RaftFollower } from './raft-follower.ts'
import { RaftLeader } from './raft-leader.ts'
import { RaftLog } from './raft-log.ts'
import { RaftOutbox } from './raft-outbox.ts'
import { hasMajority } from './raft-quorum.ts'
import { RaftRouter } from './raft-router.ts'
import type {
  ElectionReport,
  PeerProgress,
  LogLife,
  LogPosition,
  RaftEffect,
  RaftEvent,
  RaftRole,
  RaftState,
  SnapshotMeta,
} from './raft-types.ts'
import { RaftTree } from './tree/raft-tree.ts'

export interface RaftComponents {
  self: PeerId
  /** The stored state. It starts empty on a joiner, and as `genesisRaftState([self])` on a founder. */
  state: RaftState
  random: Random
  options: RaftOptions
  nowMs: number
  /** Milliseconds since the epoch. */
  wallMs: number
}

/**
 * Raft (Ongaro's thesis) with pre-vote, check-quorum, learners, single-server configuration changes, ReadIndex and
 * snapshots, modelled on etcd-io/raft. The machine reads no clock and sends nothing.
 *
 * Its parts share one log: `RaftElection` holds the term, the vote and the leader; `RaftLeader` exists only while this
 * peer leads; `RaftFollower` accepts a leader's entries; `RaftApplied` tracks applied entries and snapshots;
 * `RaftTree` passes committed entries to the learners of a large mesh; `RaftRouter` finds the part for a request or
 * a message. The machine dispatches events to the parts and defines their safety rules.
 *
 * The driver performs all effects in order. A `persist` is durable BEFORE any later effect is performed; the driver
 * then reports `persisted`. Several `persist`s may share one flush. A leader sends new entries before it persists them,
 * so that all disks write in parallel. It counts its own entries only once they are durable, and a follower replies
 * only after its `persist`.
 *
 * Every rule whose violation loses data is a small method (`may…`), so that tests can break one at a time.
 */
export class RaftMachine implements RaftRules {
  readonly self: PeerId
  readonly log: RaftLog
  protected readonly options: RaftOptions
  readonly #out: RaftOutbox
  readonly #context: RaftContext
  readonly #election: RaftElection
  readonly #following: RaftFollower
  readonly #applied: RaftApplied
  #leading: RaftLeader | undefined
  /** When a majority of the voters last answered this peer in the last term that it led. */
  #ledUntilMs: number | undefined
  readonly #tree: RaftTree
  readonly #router: RaftRouter
  #tickedMs = -Infinity
  #tickAtMs: number
  /** Role, term, leader and readiness in the last `role-changed` effect, to suppress duplicates. */
  #reportedRole: string

  constructor(components: RaftComponents) {
    const { self, state, random, options, nowMs, wallMs } = components
    this.self = self
    this.options = options
    this.log = new RaftLog(state)
    if (state.snapshot !== undefined) {
      this.log.compact(state.snapshot, state.snapshot.index - options.trailingEntries + 1)
    }
    this.#out = new RaftOutbox(this.log.lastIndex)
    this.#context = {
      self,
      options,
      rules: this,
      log: this.log,
      out: this.#out,
      time: new LogTime(),
      life: state.life,
      startedWallMs: wallMs,
      nowMs,
      awakeMs: nowMs,
      slowdown: 1,
      peers: new Set(),
      temporaryPeers: new Set(),
      hasTree: false,
    }
    this.#election = new RaftElection(this.#context, state.hardState, random, {
      won: () => this.#lead(),
      deposed: () => this.#stopLeading(),
    })
    this.#applied = new RaftApplied(this.#context)
    this.#following = new RaftFollower(this.#context, this.#election, this.#applied)
    const leading = (): RaftLeader | undefined => this.#leading
    this.#tree = new RaftTree(this.#context, this.#election, this.#following, leading)
    this.#router = new RaftRouter(this.#context, this.#election, this.#following, this.#tree, leading)
    this.#tickAtMs = this.#nextTickMs()
    this.#reportedRole = this.#roleKey()
  }

  // ---- Accessors

  get term(): number {
    return this.#election.term
  }

  get votedFor(): PeerId | undefined {
    return this.#election.votedFor
  }

  get role(): RaftRole {
    const { role } = this.#election
    return role === 'follower' && !this.isVoter ? 'learner' : role
  }

  /** The leader of this term or, failing that, the one that gossip announced recently. */
  get leader(): PeerId | undefined {
    return this.#election.leader
  }

  get commitIndex(): number {
    return this.log.commitIndex
  }

  get appliedIndex(): number {
    return this.#applied.index
  }

  get durableIndex(): number {
    return this.#out.durableIndex
  }

  get snapshotMeta(): SnapshotMeta | undefined {
    return this.log.snapshot
  }

  /** Metadata for a snapshot at `index`; undefined if that entry is not applied yet, or already in a snapshot. */
  snapshotMetaAt(index: number): SnapshotMeta | undefined {
    return this.#applied.snapshotMetaAt(index)
  }

  get voters(): readonly PeerId[] {
    return this.log.voters
  }

  get isVoter(): boolean {
    return this.log.voters.includes(this.self)
  }

  /** This peer lost its log. It follows, but neither votes nor counts towards a quorum until an entry settles that. */
  get forgot(): boolean {
    return this.#context.life?.forgot === true
  }

  /** The newest configuration is in effect but uncommitted, so a later leader may revert it. */
  get configPending(): boolean {
    return this.log.configPending
  }

  /**
   * This peer leads, and an entry of its term is committed: only then does it know all that earlier leaders committed.
   */
  get ready(): boolean {
    return this.#leading !== undefined && this.hasCommittedInTerm()
  }

  /** When the next `ticked` event is due. Any step may change it. */
  get tickAtMs(): number {
    return this.#tickAtMs
  }

  /** Whether learners get the log through the tree, as far as this peer knows. */
  get hasTree(): boolean {
    return this.#context.hasTree
  }

  /** The peer that this learner is subscribed to. */
  get parent(): PeerId | undefined {
    return this.#tree.subscriber.parent
  }

  /** What a learner sends with its requests, so that the leader adds the entries that it lacks. */
  get position(): LogPosition | undefined {
    return this.#tree.subscriber.position
  }

  /** The clock, excluding stalls and overload of this process. `VotersMachine` measures silence with it. */
  get awakeMs(): number {
    return this.#context.awakeMs
  }

  /** For `shoal leader --why`: the votes in this peer's last candidacy, and when it last heard a leader. */
  election(): ElectionReport {
    return this.#election.report()
  }

  /**
   * The time of the last contact with a leader that had a quorum; undefined if none since start-up. A partitioned
   * leader keeps sending to its followers for up to two `quorumWindowMs`.
   */
  get heardLeaderMs(): number | undefined {
    if (this.#leading !== undefined) return this.#leading.heardMajorityMs
    const heardMs = this.#election.heardLeaderMs
    if (this.#ledUntilMs === undefined || heardMs === undefined) return heardMs ?? this.#ledUntilMs
    return Math.max(heardMs, this.#ledUntilMs)
  }

  /** The progress of the peers that get the log directly; empty unless this peer leads. */
  progress(): PeerProgress[] {
    return this.#leading?.progress() ?? []
  }

  // ---- Rules

  /**
   * A peer that lost its log may have promised anything: a vote, or that an entry is safe. It makes no new promises.
   */
  mayPromise(): boolean {
    return !this.forgot
  }

  /** A leader counts no answer of a peer that lost its log: that peer may have forgotten a later leader too. */
  mayCount(life: LogLife | undefined): boolean {
    return life?.forgot !== true
  }

  /** A peer that lacks acknowledged entries was restored from a backup, and may lack votes and terms too. */
  mayKeepLife(): boolean {
    return false
  }

  /**
   * A heartbeat has no consistency check, and a restored log may hold different entries from those acknowledged. Only
   * an entry of the leader's term proves that the logs match up to it.
   */
  mayCommitUnseen(index: number): boolean {
    return this.log.termAt(index) === this.term
  }

  /** Raft §5.2, §5.4.1: one vote per term, and only for a candidate whose log is at least as up to date. */
  mayVoteFor(candidate: PeerId, lastIndex: number, lastTerm: number): boolean {
    return (
      (this.votedFor === undefined || this.votedFor === candidate) && this.log.isUpToDate(lastIndex, lastTerm)
    )
  }

  /** Leader stickiness (thesis §4.2.3): ignore candidates while the leader is heard. A leader relies on CheckQuorum. */
  mayDisturbLeader(): boolean {
    return this.#leading === undefined && !this.#election.hearsLeader(this.options.quorumWindowMs)
  }

  /**
   * Only a voter campaigns, so that a joiner never founds a mesh of its own. A voter that is being removed campaigns
   * until its removal is committed, without counting its own vote: the voters that stay cannot elect one of themselves
   * while its log is longer than theirs (thesis §4.2.2).
   */
  mayCampaign(): boolean {
    if (!this.mayPromise() || this.#election.fitness === 'unfit') return false
    if (this.isVoter || !this.configPending) return this.isVoter
    return this.log.votersAt(this.log.configIndex - 1).includes(this.self)
  }

  /** Raft §5.4.2: entries of earlier terms are committed only along with one of this term, never by counting. */
  mayCommit(index: number): boolean {
    return this.log.termAt(index) === this.term
  }

  /** Until an entry of its term is committed, a leader does not know which entries of earlier terms are. */
  hasCommittedInTerm(): boolean {
    return this.log.termAt(this.commitIndex) === this.term
  }

  /**
   * A leader changes one voter at a time, and none before its term's first entry is committed: two changes in progress
   * may have disjoint majorities.
   */
  mayChangeConfig(): boolean {
    return !this.configPending && this.hasCommittedInTerm()
  }

  /** A majority confirmed this leader after the read arrived, so no later leader had committed anything by then. */
  mayAnswerRead(acks: ReadonlySet<PeerId>): boolean {
    return hasMajority(this.voters, voter => voter === this.self || acks.has(voter))
  }

  /** The leader's own match index: only durable entries count towards a quorum. */
  ownMatch(): number {
    return this.#out.durableIndex
  }

  // ---- Step

  /** @param slowdown the factor by which timeouts on peers stretch, because this process lacks processor time */
  step(event: RaftEvent, nowMs: number, slowdown = 1): RaftEffect[] {
    this.#setTime(nowMs, slowdown)
    switch (event.type) {
      case 'ticked':
        this.#tickedMs = nowMs
        this.#onTicked()
        this.#tree.subscriber.ticked()
        break
      case 'received':
        if (event.from !== this.self) this.#router.onReceived(event.from, event.message)
        break
      case 'proposed':
        this.#router.onProposed(event.proposals, event.wallMs)
        break
      case 'voters-proposed':
        this.#router.onVotersProposed([...event.voters], event.settles)
        break
      case 'read-requested':
        this.#router.onReadRequested({ id: event.id })
        break
      case 'persisted':
        this.#out.flushed(event.seq)
        this.#election.flushed()
        this.#leading?.maybeCommit()
        break
      case 'peers-changed':
        this.#tree.peersChanged(new Set(event.peers), new Set(event.temporary))
        break
      case 'learners-nominated':
        this.#leading?.nominate(event.learners)
        break
      case 'index-awaited':
        this.#tree.subscriber.awaited(event.index)
        break
      case 'proposer-answered':
        this.#tree.onProposer(event.peer, event.position)
        break
      case 'connection-closed':
        this.#leading?.connectionClosed(event.peer)
        this.#election.connectionClosed(event.peer)
        this.#tree.connectionClosed(event.peer)
        break
      case 'snapshot-taken':
        this.#applied.snapshotTaken(event.index, event.data)
        break
      case 'snapshot-sent':
        this.#leading?.snapshotSent(event.to, event.ok)
        break
      case 'fitness-changed':
        this.#election.fitness = event.fitness
        break
      case 'transfer-requested':
        this.#leading?.transfer.begin(event.to)
        break
    }
    if (this.#leading?.removed === true)
      this.#election.becomeFollower(this.term, undefined, 'it is no longer a voter')
    this.#tree.stepped()
    const effects = this.#takeEffects()
    this.#tickAtMs = this.#nextTickMs()
    return effects
  }

  assertInvariants(): void {
    this.log.assertInvariants()
    this.#election.assertInvariants()
    this.#leading?.assertInvariants()
    this.#applied.assertInvariants()
    this.#tree.assertInvariants()
    invariant(this.durableIndex <= this.log.lastIndex, 'what is durable is in the log')
    invariant(this.log.lastTerm <= this.term, 'no entry is of a later term than its holder')
    const leads = this.#election.role === 'leader'
    invariant((this.#leading !== undefined) === leads, 'only a leader replicates and answers reads')
    invariant(
      this.#leading === undefined || this.#leading.term === this.term,
      'a leader leads the current term',
    )
  }

  #setTime(nowMs: number, slowdown: number): void {
    const context = this.#context
    const { tickMs, stallMs } = this.options
    const elapsedMs = nowMs - context.nowMs
    // A stall may have begun at any time since the last step.
    const hasStalled = nowMs > this.#tickAtMs + stallMs
    const awakeMs = hasStalled ? Math.min(elapsedMs, tickMs + stallMs) : elapsedMs
    if (slowdown !== context.slowdown) this.#election.slowdownChanged(slowdown)
    context.nowMs = nowMs
    context.awakeMs += awakeMs / slowdown
    context.slowdown = slowdown
  }

  #nextTickMs(): number {
    const { nowMs } = this.#context
    const { tickMs, heartbeatMs, learnerHeartbeatMs } = this.options
    // A stall shows only as a late tick, so no sleep may last as long as a timeout.
    const sleepMs = 2 * (this.isVoter ? heartbeatMs : learnerHeartbeatMs)
    const dueMs = Math.min((this.#leading ?? this.#election).dueMs, this.#tree.dueMs)
    // A deadline that the last tick left in place waits for something else, such as the disk.
    const atMs = dueMs <= this.#tickedMs ? this.#tickedMs + tickMs : dueMs
    return Math.min(atMs, nowMs + sleepMs)
  }

  // ---- Leadership

  #lead(): void {
    this.#leading = new RaftLeader(this.#context, this.term)
    this.#leading.begin()
  }

  #stopLeading(): void {
    const ended = this.#leading
    this.#ledUntilMs = ended?.heardMajorityMs
    this.#leading = undefined
    ended?.end(read => this.#router.refuseRead(read))
  }

  #onTicked(): void {
    if (this.#leading === undefined) this.#election.ticked()
    else if (this.#leading.hearsMajority) this.#leading.ticked()
    else this.#election.becomeFollower(this.term, undefined, 'no majority of the voters answers any more')
  }

  // ---- Effects

  #takeEffects(): RaftEffect[] {
    const effects = this.#out.take(this.log.lastIndex, this.#applied.takeCommitted(), this.awakeMs)
    const snapshotIndex = this.#applied.takeSnapshotDue()
    if (snapshotIndex !== undefined) effects.push({ type: 'take-snapshot', index: snapshotIndex })
    this.#reportRole(effects)
    return effects
  }

  #roleKey(): string {
    return `${this.role} ${this.term} ${this.leader ?? ''} ${this.ready}`
  }

  #reportRole(effects: RaftEffect[]): void {
    const key = this.#roleKey()
    if (key === this.#reportedRole) return
    this.#reportedRole = key
    const { role, term, leader, ready } = this
    effects.push({ type: 'role-changed', role, term, leader, ready, reason: this.#election.reason })
  }
}
