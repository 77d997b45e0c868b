import type { PersistEffect, RaftEffect, RaftEntry } from './raft-types.ts'

export type PersistDraft = Omit<PersistEffect, 'type' | 'seq'>

/**
 * The effects of one step, in the order that makes them safe: first messages that promise nothing of this peer's disk,
 * then at most one `persist`, then messages that rely on it, then committed entries with their consequences. The outbox
 * also knows up to which entry the log is durable; that goes back when entries are dropped.
 */
export class RaftOutbox {
  #early: RaftEffect[] = []
  #draft: PersistDraft | undefined
  #late: RaftEffect[] = []
  #afterApply: RaftEffect[] = []

  #seq = 0
  #durableIndex: number
  /** Flushes under way, and the last index that each makes durable. */
  #flushes: { seq: number; lastIndex: number; hardState: boolean; sinceMs: number }[] = []

  constructor(durableIndex: number) {
    this.#durableIndex = durableIndex
  }

  /** Every entry up to this index is durable, and still in the log. */
  get durableIndex(): number {
    return this.#durableIndex
  }

  /** This peer's term, vote and life are on its disk, so messages about them have left. */
  get hardStateDurable(): boolean {
    return !hasHardState(this.#draft) && this.#flushes.every(flush => !flush.hardState)
  }

  /**
   * Whether heartbeats and their answers may leave before earlier `persist`s are durable. They may once the term is on
   * disk, so that a slow disk does not cost a leader its majority. When a write does not end at all they may not:
   * another peer has to take over.
   */
  mayPassDisk(nowMs: number, writeStallMs: number): boolean {
    return this.hardStateDurable && nowMs - (this.#flushes[0]?.sinceMs ?? nowMs) < writeStallMs
  }

  /**
   * For a leader's appends and heartbeats, which leave BEFORE this step's `persist` is durable: its disk and its
   * followers' disks work at the same time.
   */
  early(effect: RaftEffect): void {
    this.#early.push(effect)
  }

  /** For all that relies on this step's `persist`: it is performed only when that is durable. */
  late(effect: RaftEffect): void {
    this.#late.push(effect)
  }

  /** For what may be told only when all entries that this step committed are applied. */
  afterApply(effect: RaftEffect): void {
    this.#afterApply.push(effect)
  }

  /** The `persist` of this step; it has none unless a part of the machine asks for it. */
  get draft(): PersistDraft {
    this.#draft ??= {}
    return this.#draft
  }

  get hasEntries(): boolean {
    return this.#draft?.entries !== undefined
  }

  /** Entries from `index` on are replaced: reports of earlier flushes say nothing of what is there now. */
  truncatedFrom(index: number): void {
    this.#durableIndex = Math.min(this.#durableIndex, index - 1)
    for (const flush of this.#flushes) flush.lastIndex = Math.min(flush.lastIndex, index - 1)
  }

  flushed(seq: number): void {
    while (this.#flushes.length > 0 && this.#flushes[0]!.seq <= seq) {
      this.#durableIndex = Math.max(this.#durableIndex, this.#flushes.shift()!.lastIndex)
    }
  }

  /**
   * Empties it.
   * @param lastIndex of the log after the step
   * @param committed entries to apply
   * @param nowMs for how long flushes take, in the caller's time
   */
  take(lastIndex: number, committed: RaftEntry[], nowMs: number): RaftEffect[] {
    const draft = this.#draft
    const effects: RaftEffect[] = []
    // A message of a term that is not on disk must wait for it.
    if (draft?.hardState === undefined) effects.push(...this.#early)
    if (draft !== undefined) {
      const seq = ++this.#seq
      this.#flushes.push({ seq, lastIndex, hardState: hasHardState(draft), sinceMs: nowMs })
      effects.push({ type: 'persist', seq, ...draft })
    }
    if (draft?.hardState !== undefined) effects.push(...this.#early)
    effects.push(...this.#late)
    if (committed.length > 0) effects.push({ type: 'apply', entries: committed })
    effects.push(...this.#afterApply)
    this.#early = []
    this.#late = []
    this.#afterApply = []
    this.#draft = undefined
    return effects
  }
}

function hasHardState(draft: PersistDraft | undefined): boolean {
  return draft?.hardState !== undefined || draft?.life?.forgot === true
}
