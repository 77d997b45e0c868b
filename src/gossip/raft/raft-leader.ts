import { invariant, type PeerId } from '../../base/index.ts'
import type { RaftContext } from './raft-context.ts'
import { entrySizeBytes } from './raft-log.ts'
import type { RaftProgress } from './raft-progress.ts'
import { RaftProposals } from './raft-proposals.ts'
import { hasMajority, majorityValue, votersDifference } from './raft-quorum.ts'
import { RaftReads, type Read } from './raft-reads.ts'
import type { PeerProgress, LifeField, MessageOf, Proposal, RaftMessage } from './raft-types.ts'
import { RaftAnnouncer } from './raft-announcer.ts'
import { RaftTracker } from './raft-tracker.ts'
import { RaftTransfer } from './raft-transfer.ts'

/**
 * The leader's volatile state: each peer's replication progress, pending proposals and pending reads. It is created on
 * winning an election and dropped when leadership ends, so nothing can leak into another term.
 */
export class RaftLeader {
  readonly term: number
  readonly transfer: RaftTransfer
  readonly #context: RaftContext
  readonly #tracker: RaftTracker
  readonly #progress: ReadonlyMap<PeerId, RaftProgress>
  readonly #announcer: RaftAnnouncer
  #reads = new RaftReads()
  readonly #proposals: RaftProposals
  /** Number of the last round of heartbeats; a reply names the round that it answers. */
  #round = 0
  #heartbeatAtMs: number
  #learnerHeartbeatAtMs: number
  #tickedMs: number

  constructor(context: RaftContext, term: number) {
    this.term = term
    this.#context = context
    this.#tracker = new RaftTracker(context)
    this.#progress = this.#tracker.progress
    this.transfer = new RaftTransfer(context, term, this.#progress)
    this.#announcer = new RaftAnnouncer(context, term)
    this.#tickedMs = context.nowMs
    this.#proposals = new RaftProposals(context, term)
    this.#heartbeatAtMs = context.nowMs + context.options.heartbeatMs
    this.#learnerHeartbeatAtMs = context.nowMs + context.options.learnerHeartbeatMs
  }

  /** Appends the term's no-op entry. Committing it commits all earlier entries (thesis §6.4). */
  begin(): void {
    const { log } = this.#context
    this.track()
    this.#proposals.append({
      kind: 'no-op',
      term: this.term,
      index: log.lastIndex + 1,
      timeMs: log.lastTimeMs,
    })
    this.#announcer.announceIfDue()
    this.#sendAppends()
  }

  /** Steps down. Reads are refused, since another leader can serve them; uncommitted entries may or may not survive. */
  end(refuseRead: (read: Read) => void): void {
    for (const read of this.#reads.takeAll()) refuseRead(read)
    this.#proposals.end()
  }

  /** CheckQuorum: whether a majority of the voters answered recently. If not, another peer may be leading. */
  get hearsMajority(): boolean {
    const { self, awakeMs, log, options } = this.#context
    return hasMajority(log.voters, voter => {
      if (voter === self) return true
      const progress = this.#progress.get(voter)
      return (
        progress !== undefined &&
        this.#context.rules.mayCount(progress.life) &&
        awakeMs - progress.heardAwakeMs < options.quorumWindowMs
      )
    })
  }

  /** The latest time since which a majority of the voters has answered. */
  get heardMajorityMs(): number {
    const { self, nowMs, log } = this.#context
    return majorityValue(log.voters, voter => {
      if (voter === self) return nowMs
      const progress = this.#progress.get(voter)
      return progress === undefined || !this.#context.rules.mayCount(progress.life) ? 0 : progress.heardMs
    })
  }

  /** A configuration without this leader is committed, so it must step down (thesis §4.2.2). */
  get removed(): boolean {
    const { log, self } = this.#context
    return !log.configPending && !log.voters.includes(self)
  }

  progress(): PeerProgress[] {
    return this.#tracker.report()
  }

  assertInvariants(): void {
    const { lastIndex } = this.#context.log
    for (const { match } of this.#progress.values()) invariant(match <= lastIndex, 'no peer is ahead')
    this.#proposals.assertInvariants()
  }

  // ---- Timers

  /** Reads postpone the next heartbeat, but must not postpone CheckQuorum. */
  get dueMs(): number {
    const tickMs = this.#tickedMs + this.#context.options.heartbeatMs
    return Math.min(this.#heartbeatAtMs, tickMs)
  }

  ticked(): void {
    const { nowMs, awakeMs, options } = this.#context
    this.#tickedMs = nowMs
    if (nowMs >= this.#heartbeatAtMs) this.#sendHeartbeats()
    for (const { heardAwakeMs } of this.#progress.values())
      if (awakeMs - heardAwakeMs > options.electionMaxMs) this.#announcer.resetBackoff()
    this.#announcer.announceIfDue()
  }

  /** Sends one round of heartbeats to the voters, and less often to the learners. */
  #sendHeartbeats(): void {
    const { nowMs, awakeMs, options, log, out } = this.#context
    const urgent = out.mayBypassDisk(awakeMs, options.writeStallMs)
    const toLearners = nowMs >= this.#learnerHeartbeatAtMs
    this.#round++
    this.#heartbeatAtMs = nowMs + options.heartbeatMs
    if (toLearners) this.#learnerHeartbeatAtMs = nowMs + options.learnerHeartbeatMs
    const voters = new Set(log.voters)
    for (const [peer, progress] of this.#progress) {
      // A peer removed for losing its log must report that as settled before promotion, or it would be removed again.
      if (!toLearners && !voters.has(peer) && progress.life?.forgot !== true) continue
      // With a commit index beyond what it acknowledged, the peer might commit entries of another leader.
      const commit = Math.min(progress.match, log.commitIndex)
      const { match, life } = progress
      const message: RaftMessage = {
        type: 'heartbeat',
        term: this.term,
        commit,
        round: this.#round,
        ...(match > commit && { match }),
        ...(life !== undefined && { life: life.number }),
      }
      out.early({ type: 'send', to: peer, message, ...(urgent && { urgent }) })
    }
    if (toLearners) this.#tracker.release()
  }

  // ---- Appending

  propose(proposals: readonly Proposal[], wallMs: number): void {
    this.#proposals.propose(proposals, wallMs)
    if (this.#context.out.hasEntries) this.#sendAppends()
  }

  /** @param learner if given, the voters are unchanged and the entry only settles this peer's lost log */
  proposeVoters(voters: PeerId[], learner: PeerId | undefined): void {
    const { log, out } = this.#context
    const reason = this.#configChangeError(voters, learner)
    if (reason !== undefined) {
      out.late({ type: 'voters-refused', voters, reason })
      return
    }
    const index = log.lastIndex + 1
    const settles = this.#lifeSettledBy(voters, learner)
    const entry = { kind: 'config', term: this.term, index, timeMs: log.lastTimeMs, voters } as const
    this.#proposals.append(settles === undefined ? entry : { ...entry, settles })
    this.track()
    this.#sendAppends()
  }

  #configChangeError(voters: readonly PeerId[], learner: PeerId | undefined): string | undefined {
    if (this.transfer.pausesProposals) return 'leadership is being handed over'
    if (!this.#context.rules.mayChangeConfig())
      return 'the last change, or the first entry of this term, is not committed yet'
    if (voters.length === 0 || new Set(voters).size !== voters.length) return 'voters must be a non-empty set'
    const difference = votersDifference(this.#context.log.voters, voters)
    if (learner === undefined)
      return difference === 1 ? undefined : 'exactly one voter may come or go at a time'
    return difference === 0 && !voters.includes(learner)
      ? undefined
      : 'only a learner is settled without a change'
  }

  /** The number of the `LogLife` that the change settles, if the affected peer has lost its log. */
  #lifeSettledBy(voters: readonly PeerId[], learner: PeerId | undefined): number | undefined {
    const before = this.#context.log.voters
    const changed =
      learner ??
      voters.find(voter => !before.includes(voter)) ??
      before.find(voter => !voters.includes(voter))
    const life = changed === undefined ? undefined : this.#progress.get(changed)?.life
    return life?.forgot === true ? life.number : undefined
  }

  // ---- Replication

  /** @param added peers that were not live before, and may not know their place in the tree */
  peersChanged(added: readonly PeerId[]): void {
    if (added.length > 0) this.#announcer.resetBackoff()
    this.track(added)
  }

  nominate(learners: readonly PeerId[]): void {
    this.#tracker.nominees = learners
    this.track()
  }

  tracks(peer: PeerId): boolean {
    return this.#progress.has(peer)
  }

  /** Replicates to the peers that `RaftTracker` requires, and to `others` until they have caught up. */
  track(others: readonly PeerId[] = []): void {
    for (const peer of this.#tracker.track(others))
      if (this.#context.rules.hasCommittedInTerm()) this.#sendAppend(peer, true)
  }

  #sendAppends(): void {
    for (const peer of this.#progress.keys()) this.#sendAppend(peer, true)
  }

  /** Sends a peer its next entries. `evenEmpty` also allows an empty append, to carry the commit index or to probe. */
  #sendAppend(peer: PeerId, evenEmpty: boolean): boolean {
    const { log, out, options } = this.#context
    const progress = this.#progress.get(peer)
    if (progress === undefined || progress.paused) return false
    const prevIndex = progress.next - 1
    const prevTerm = log.termAt(prevIndex)
    if (prevTerm === undefined) return this.#sendSnapshot(peer, progress)
    // Heartbeats queue behind what is in flight. An empty append still finds out whether that was lost.
    const isFull = progress.inflightBytes >= options.appendBytesMax
    const entries = isFull ? [] : log.slice(progress.next, options.appendEntriesMax, options.appendBytesMax)
    if (entries.length === 0 && !evenEmpty) return false
    const commit = log.commitIndex
    const bytes = entries.reduce((sum, entry) => sum + entrySizeBytes(entry), 0)
    progress.sent(bytes, prevIndex + entries.length)
    progress.sentCommit = commit
    const prev = log.entryAt(prevIndex)
    const time = prev && { prevTimeMs: prev.timeMs }
    out.early({
      type: 'send',
      to: peer,
      message: { type: 'append', term: this.term, prevIndex, prevTerm, ...time, entries, commit },
    })
    return true
  }

  #sendSnapshot(peer: PeerId, progress: RaftProgress): boolean {
    const { log, out } = this.#context
    const { snapshot } = log
    invariant(snapshot !== undefined, 'what is compacted is in a snapshot')
    progress.becomeSnapshot(snapshot.index)
    out.late({ type: 'send-snapshot', to: peer, term: this.term, snapshot })
    return true
  }

  onAppendReply(from: PeerId, reply: MessageOf<'append-reply'>): void {
    const { log } = this.#context
    const progress = this.#progress.get(from)
    if (progress === undefined) return
    if (!this.#sameLife(from, progress, reply)) return
    progress.heard(this.#context)
    if (!reply.ok) {
      const { rejected, hintIndex, hintTerm } = reply
      const agreement = hintTerm > 0 ? log.findConflictByTerm(hintIndex, hintTerm).index : hintIndex
      if (progress.backUp(rejected, agreement)) this.#sendAppend(from, true)
      return
    }
    if (reply.match > log.lastIndex || !progress.acknowledged(reply.match)) return
    const continues = progress.state === 'snapshot' && log.termAt(progress.match) !== undefined
    if (progress.state === 'probe' || continues) progress.becomeReplicate()
    this.maybeCommit()
    if (this.removed) return
    this.transfer.sendIfCaughtUp()
    while (this.#sendAppend(from, false));
    // Other voters' answers committed the peer's entries while this one was on its way.
    if (progress.sentCommit < log.commitIndex) this.#sendAppend(from, true)
  }

  onHeartbeatReply(from: PeerId, reply: MessageOf<'heartbeat-reply'>): void {
    const { log } = this.#context
    const progress = this.#progress.get(from)
    if (progress === undefined) return
    if (!this.#sameLife(from, progress, reply)) return
    progress.heard(this.#context)
    progress.unfit = reply.unfit === true
    progress.resume()
    if (progress.match < log.lastIndex || progress.state === 'probe') this.#sendAppend(from, true)
    if (this.#context.rules.mayCount(reply.life)) this.#reads.acknowledged(from, reply.round)
    this.#answerReads()
  }

  /**
   * False for a reply from an earlier `LogLife` of the peer, and for the first from a new one, which resets its
   * progress.
   */
  #sameLife(from: PeerId, progress: RaftProgress, { life }: LifeField): boolean {
    const known = progress.life?.number ?? 0
    const reported = life?.number ?? 0
    if (reported < known) return false
    if (reported === known) {
      progress.life = life
      return true
    }
    progress.reset(life!, this.#context.log.lastIndex + 1)
    progress.heard(this.#context)
    this.#sendAppend(from, true)
    return false
  }

  snapshotSent(to: PeerId, ok: boolean): void {
    const progress = this.#progress.get(to)
    if (progress?.state !== 'snapshot') return
    if (ok) progress.becomeProbe()
    else progress.abandonSnapshot()
  }

  connectionClosed(peer: PeerId): void {
    const progress = this.#progress.get(peer)
    if (progress?.state === 'snapshot') progress.abandonSnapshot()
    else if (progress?.state === 'replicate') progress.becomeProbe()
  }

  // ---- Committing

  /** Called whenever more of a log is durable, the leader's or another voter's. */
  maybeCommit(): void {
    const { log, out, self } = this.#context
    const index = majorityValue(log.voters, voter =>
      voter === self ? this.#context.rules.ownMatch() : this.#countedMatch(voter),
    )
    if (index <= log.commitIndex || !this.#context.rules.mayCommit(index)) return
    const configWasPending = log.configPending
    this.#proposals.committed(index)
    log.commitTo(index)
    this.#sendAppends()
    if (this.#context.rules.hasCommittedInTerm())
      for (const read of this.#reads.takeWaiting()) this.#beginRead(read)
    if (!configWasPending || log.configPending) return
    out.late({ type: 'voters-committed', voters: [...log.voters], index: log.configIndex })
  }

  #countedMatch(voter: PeerId): number {
    const progress = this.#progress.get(voter)
    return progress === undefined || !this.#context.rules.mayCount(progress.life) ? 0 : progress.match
  }

  // ---- Reading

  /** False when too many reads wait already. */
  read(read: Read): boolean {
    if (this.#reads.size >= this.#context.options.readsMax) return false
    if (this.#context.rules.hasCommittedInTerm()) this.#beginRead(read)
    else this.#reads.wait(read)
    return true
  }

  #beginRead(read: Read): void {
    this.#sendHeartbeats()
    const { from, confirms = false } = read
    const counts =
      confirms && from !== undefined && this.#context.rules.mayCount(this.#progress.get(from)?.life)
    this.#reads.begin(read, this.#context.log.commitIndex, this.#round, counts ? [from] : [])
    this.#answerReads()
  }

  #answerReads(): void {
    const { out } = this.#context
    for (const { read, index } of this.#reads.takeConfirmed(acks =>
      this.#context.rules.mayAnswerRead(acks),
    )) {
      const { id, from } = read
      if (from === undefined) out.late({ type: 'read-ready', id, index })
      else
        out.late({
          type: 'send',
          to: from,
          message: { type: 'read-index-reply', term: this.term, id, index },
        })
    }
  }
}
