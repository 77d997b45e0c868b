import { ShoalError, type PeerId } from '../../base/index.ts'
import type { RaftApplied } from './raft-applied.ts'
import type { RaftContext } from './raft-context.ts'
import type { RaftElection } from './raft-election.ts'
import { nextLife } from './raft-types.ts'
import type { LifeField, MessageOf, RaftEntry, RaftMessage, Snapshot } from './raft-types.ts'

/**
 * Handles the leader's appends, heartbeats and snapshots. It also detects a log restored from a backup: the leader then
 * knows of an acknowledgement, or a `LogLife`, that the log lacks.
 */
export class RaftFollower {
  readonly #context: RaftContext
  readonly #election: RaftElection
  readonly #applied: RaftApplied
  /** This peer's match index in its current `LogLife`, according to the leader of that term. */
  #acknowledged: { term: number; index: number } | undefined

  constructor(context: RaftContext, election: RaftElection, applied: RaftApplied) {
    this.#context = context
    this.#election = election
    this.#applied = applied
  }

  onAppend(from: PeerId, message: MessageOf<'append'>): void {
    const { log } = this.#context
    const { prevIndex, prevTerm, entries } = message
    if (!isGapless(message)) return
    this.#requireSameHistory(from, message)
    if (prevIndex < log.commitIndex) {
      // A stale append: committed entries are known to match.
      this.#acknowledge(from, log.commitIndex)
      return
    }
    if (log.termAt(prevIndex) !== prevTerm) {
      if (this.#acknowledged?.term === message.term && prevIndex <= this.#acknowledged.index)
        this.#beginLife()
      const agreement = log.findConflictByTerm(prevIndex, prevTerm)
      this.refuse(from, prevIndex, agreement)
      return
    }
    const fresh = entries.findIndex(entry => log.termAt(entry.index) !== entry.term)
    if (fresh !== -1) this.#appendEntries(entries.slice(fresh))
    const match = prevIndex + entries.length
    log.commitTo(Math.min(message.commit, match))
    this.#acknowledge(from, match)
  }

  /** Appends committed entries if they continue the log. False for a batch that must be ignored. */
  onBatch(from: PeerId, batch: MessageOf<'batch'>): boolean {
    const { log } = this.#context
    const { prevIndex, prevTerm } = batch
    const match = prevIndex + batch.entries.length
    if (!isGapless(batch) || match > batch.commit) return false
    // Only the leader's history can prove this peer's wrong.
    if (from === batch.leader?.peerId) this.#requireSameHistory(from, batch)
    else if (this.#divergence(batch) !== undefined) return false
    if (prevIndex > log.commitIndex && log.termAt(prevIndex) !== prevTerm) return true
    const fresh = batch.entries.findIndex(
      ({ index, term }) => index > log.commitIndex && log.termAt(index) !== term,
    )
    if (fresh !== -1) this.#appendEntries(batch.entries.slice(fresh))
    log.commitTo(match)
    return true
  }

  onHeartbeat(from: PeerId, { term, life = 0, commit, match = commit, round }: MessageOf<'heartbeat'>): void {
    const { log, out, awakeMs, options } = this.#context
    const ownLife = this.#context.life?.number ?? 0
    if (life === ownLife) this.#acknowledged = { term, index: match }
    if (life > ownLife || (life === ownLife && match > log.lastIndex)) this.#beginLife(life)
    if (this.#context.rules.mayCommitUnseen(commit)) log.commitTo(commit)
    const message: RaftMessage = {
      type: 'heartbeat-reply',
      term: this.#election.term,
      round,
      ...(this.#election.fitness === 'fit' ? {} : { unfit: true }),
      ...this.#lifeField(),
    }
    const urgent = out.mayBypassDisk(awakeMs, options.writeStallMs)
    out.late({ type: 'send', to: from, message, ...(urgent && { urgent }) })
  }

  onSnapshot(from: PeerId, snapshot: Snapshot): void {
    const { log, out, time, nowMs } = this.#context
    const { data: _, ...meta } = snapshot
    time.heard(meta.timeMs, nowMs)
    const known = meta.index <= log.commitIndex
    if (!known && log.termAt(meta.index) === meta.term) {
      // The log already contains the snapshot's entries, so only the commit index advances.
      log.commitTo(meta.index)
    } else if (!known) {
      log.reset(meta)
      out.truncatedFrom(1)
      this.#applied.replaced(meta.index)
      out.draft.snapshot = snapshot
      out.draft.log = 'reset'
      out.late({ type: 'restore', snapshot })
    }
    this.#acknowledge(from, log.commitIndex)
  }

  /** @param rejected the `prevIndex` that did not match; 0 if the sender's term is stale */
  refuse(to: PeerId, rejected = 0, hint = { index: 0, term: 0 }): void {
    this.#send(to, {
      type: 'append-reply',
      term: this.#election.term,
      ok: false,
      rejected,
      hintIndex: hint.index,
      hintTerm: hint.term,
      ...this.#lifeField(),
    })
  }

  /** Keeps the entries, which are as valid as a lagging follower's. @param after the highest known life number */
  #beginLife(after = this.#context.life?.number ?? 0): void {
    if (this.#context.rules.mayKeepLife()) return
    const life = nextLife(after, this.#context.startedWallMs)
    this.#context.life = life
    this.#context.out.draft.life = life
    this.#acknowledged = undefined
  }

  /**
   * Detects divergence: a majority restored from backups can elect a leader that overwrites committed entries.
   * Following it would mix two histories in one state.
   * @throws LOG_CORRUPT
   */
  #requireSameHistory(leader: PeerId, append: MessageOf<'append' | 'batch'>): void {
    const index = this.#divergence(append)
    if (index === undefined) return
    const reason = `the leader ${leader} has another entry ${index} than this peer had from the mesh`
    throw new ShoalError(
      'LOG_CORRUPT',
      { file: 'meta', offset: 0, reason },
      `${reason}: a majority of the voters was restored from earlier copies, and this peer was not. ` +
        'Restore it too, or empty its data directory and join it again. To keep its newer log instead, stop all peers and use `shoal recover`.',
    )
  }

  /** The first index at which the message contradicts what this peer had from the mesh. */
  #divergence(append: MessageOf<'append' | 'batch'>): number | undefined {
    const { log } = this.#context
    const prev = { index: append.prevIndex, term: append.prevTerm, timeMs: append.prevTimeMs }
    return [prev, ...append.entries].find(({ index, term, timeMs }) => {
      const own = log.entryAt(index)
      if (own?.term === term) return own.timeMs !== (timeMs ?? own.timeMs)
      return index <= log.commitIndex && (log.termAt(index) ?? term) !== term
    })?.index
  }

  #acknowledge(to: PeerId, match: number): void {
    this.#send(to, { type: 'append-reply', term: this.#election.term, ok: true, match, ...this.#lifeField() })
  }

  /** The field is omitted if the log was never lost. */
  #lifeField(): LifeField {
    const { life } = this.#context
    return life === undefined ? {} : { life }
  }

  /** Appends the leader's entries, truncating a conflicting suffix. */
  #appendEntries(entries: RaftEntry[]): void {
    const { log, out, time, nowMs } = this.#context
    const from = entries[0]!.index
    if (from <= log.lastIndex) {
      log.truncateFrom(from)
      out.truncatedFrom(from)
      out.draft.truncateFrom = from
    }
    log.append(entries)
    out.draft.entries = entries
    // A no-op only repeats the time before it.
    const newest = entries.findLast(({ kind }) => kind === 'command')
    if (newest !== undefined) time.heard(newest.timeMs, nowMs)
  }

  #send(to: PeerId, message: RaftMessage): void {
    this.#context.out.late({ type: 'send', to, message })
  }
}

function isGapless({ term, prevIndex, entries }: MessageOf<'append' | 'batch'>): boolean {
  return entries.every((entry, at) => entry.index === prevIndex + 1 + at && entry.term <= term)
}
