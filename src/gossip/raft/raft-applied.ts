import { invariant } from '../../base/index.ts'
import type { RaftContext } from './raft-context.ts'
import { entrySizeBytes } from './raft-log.ts'
import type { RaftEntry, SnapshotMeta } from './raft-types.ts'

/**
 * Tracks the applied index and what depends on it: when a snapshot is due, which entries it replaces, and when a peer
 * that lost its log may vote again.
 */
export class RaftApplied {
  readonly #context: RaftContext
  #index: number
  /** Bytes applied since the last snapshot was asked for. */
  #bytes = 0
  #snapshotAsked = false

  constructor(context: RaftContext) {
    this.#context = context
    this.#index = context.log.commitIndex
  }

  get index(): number {
    return this.#index
  }

  assertInvariants(): void {
    const { commitIndex, snapshot } = this.#context.log
    invariant(this.#index <= commitIndex, 'only committed entries are applied')
    invariant((snapshot?.index ?? 0) <= this.#index, 'a snapshot holds only what was applied')
  }

  /** A leader's snapshot has replaced the applied state. */
  replaced(index: number): void {
    this.#snapshotAsked = false
    this.#index = index
    this.#bytes = 0
  }

  /** The committed entries that are not applied yet, in log order. */
  takeCommitted(): RaftEntry[] {
    const { log } = this.#context
    const count = log.commitIndex - this.#index
    const entries = log.slice(this.#index + 1, count, Infinity)
    invariant(entries.length === count, 'committed entries are at hand')
    this.#index = log.commitIndex
    for (const entry of entries) {
      this.#bytes += entrySizeBytes(entry)
      if (entry.kind === 'config') this.#settle(entry.settles)
    }
    return entries
  }

  /**
   * A majority without this peer committed the entry, and counted none of its answers since it lost its log. So no
   * candidate that this peer voted for before can still win without their votes, and every entry that it acknowledged
   * before is in the log up to here.
   */
  #settle(number: number | undefined): void {
    const { life, out } = this.#context
    if (life?.forgot !== true || life.number !== number) return
    this.#context.life = { number, forgot: false }
    out.draft.life = this.#context.life
  }

  // ---- Snapshots

  /** The index at which a snapshot is due, if any; returned only once. */
  takeSnapshotDue(): number | undefined {
    const { log, options } = this.#context
    const since = this.#index - (log.snapshot?.index ?? 0)
    const isDue = since >= options.snapshotEntries || this.#bytes >= options.snapshotBytes
    if (this.#snapshotAsked || !isDue) return undefined
    this.#snapshotAsked = true
    this.#bytes = 0
    return this.#index
  }

  /** Metadata for a snapshot at `index`; undefined if that entry is not applied yet, or already in a snapshot. */
  snapshotMetaAt(index: number): SnapshotMeta | undefined {
    const { log } = this.#context
    if (index <= (log.snapshot?.index ?? 0) || index > this.#index) return undefined
    const entry = log.entryAt(index)
    invariant(entry !== undefined, 'entries after the last snapshot are held')
    return { index, term: entry.term, timeMs: entry.timeMs, voters: log.votersAt(index) }
  }

  snapshotTaken(index: number, data: Uint8Array): void {
    const { log, options, out } = this.#context
    this.#snapshotAsked = false
    const meta = this.snapshotMetaAt(index)
    if (meta === undefined) return
    const keepFrom = Math.max(log.firstIndex, index - options.trailingEntries + 1)
    log.compact(meta, keepFrom)
    out.draft.snapshot = { ...meta, data }
    out.draft.log = { keepFrom }
  }
}
