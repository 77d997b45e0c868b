import { pushAll } from '../../base/arrays.ts'
import type { PersistEffect, RaftEffect, RaftEntry } from './raft-types.ts'

export type PersistDraft = Omit<PersistEffect, 'type' | 'seq'>

/**
 * Collects the effects of one step in a safe order: messages that do not depend on the local disk, at most one
 * `persist`, messages that depend on it, and committed entries with their consequences. It also tracks the durable
 * index, which decreases on truncation.
 */
export class RaftOutbox {
  #early: RaftEffect[] = []
  #draft: PersistDraft | undefined
  #late: RaftEffect[] = []
  #afterApply: RaftEffect[] = []

  #seq = 0
  #durableIndex: number
  /** Flushes in progress, and the last index that each makes durable. */
  #flushes: { seq: number; lastIndex: number; hardState: boolean; sinceMs: number }[] = []

  constructor(durableIndex: number) {
    this.#durableIndex = durableIndex
  }

  /** Every entry up to this index is durable, and still in the log. */
  get durableIndex(): number {
    return this.#durableIndex
  }

  /** The term, vote and `LogLife` are durable, so messages about them have been sent. */
  get hardStateDurable(): boolean {
    return !hasHardState(this.#draft) && this.#flushes.every(flush => !flush.hardState)
  }

  /**
   * Whether heartbeats and their replies may overtake pending `persist`s. They may once the term is durable, so that a
   * slow disk does not cost a leader its quorum. They may not while a write hangs, so that another peer takes over.
   */
  mayBypassDisk(nowMs: number, writeStallMs: number): boolean {
    return this.hardStateDurable && nowMs - (this.#flushes[0]?.sinceMs ?? nowMs) < writeStallMs
  }

  /**
   * Queues a leader's append or heartbeat BEFORE this step's `persist`, so that leader and followers write in parallel.
   */
  early(effect: RaftEffect): void {
    this.#early.push(effect)
  }

  /** Queues an effect that must wait until this step's `persist` is durable. */
  late(effect: RaftEffect): void {
    this.#late.push(effect)
  }

  /** Queues an effect that must wait until the entries committed in this step are applied. */
  afterApply(effect: RaftEffect): void {
    this.#afterApply.push(effect)
  }

  /** The `persist` of this step, created on first access. */
  get draft(): PersistDraft {
    this.#draft ??= {}
    return this.#draft
  }

  get hasEntries(): boolean {
    return this.#draft?.entries !== undefined
  }

  /** Entries from `index` on were replaced, so earlier flushes no longer cover them. */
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
   * Removes and returns the step's effects.
   * @param lastIndex the log's last index after the step
   * @param committed the entries to apply
   * @param nowMs the start time of the flush, on the clock passed to `mayBypassDisk`
   */
  take(lastIndex: number, committed: RaftEntry[], nowMs: number): RaftEffect[] {
    const draft = this.#draft
    const effects: RaftEffect[] = []
    // A message of a term that is not on disk must wait for it.
    if (draft?.hardState === undefined) pushAll(effects, this.#early)
    if (draft !== undefined) {
      const seq = ++this.#seq
      this.#flushes.push({ seq, lastIndex, hardState: hasHardState(draft), sinceMs: nowMs })
      effects.push({ type: 'persist', seq, ...draft })
    }
    if (draft?.hardState !== undefined) pushAll(effects, this.#early)
    pushAll(effects, this.#late)
    if (committed.length > 0) effects.push({ type: 'apply', entries: committed })
    pushAll(effects, this.#afterApply)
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
