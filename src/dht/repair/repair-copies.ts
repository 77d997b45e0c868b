import { invariant, type BlockId, type PeerId } from '../../base/index.ts'
import { addCount } from '../../base/maps.ts'
import { copyDeadlineMs, type RepairOptions } from '../config.ts'

export interface Copy {
  slot: number
  blockId: BlockId
  to: PeerId
  /** The first source to try. */
  source: PeerId
  sizeBytes: number
  urgent: boolean
  /** When it began, or last made progress. */
  sinceMs: number
  /** False once it has finished and awaits its report; it then counts against no limit. */
  running: boolean
}

/** The largest exponent of the retry backoff. */
const BACKOFF_MAX = 5
/** Failures in a row after which another peer is asked for an urgent copy. */
const UNFIT_FAILURES = 2

/** Identifies one replica: a block on a peer. */
export function copyKey(blockId: BlockId, peer: PeerId): string {
  return `${blockId}>${peer}`
}

/**
 * The block copies in flight, limited for the whole mesh and per source and target. Urgent copies have separate limits,
 * so that they never queue behind others. A failed copy is retried with exponential backoff.
 */
export class RepairCopies {
  readonly #options: RepairOptions
  readonly #copies = new Map<string, Copy>()
  readonly #backoff = new Map<string, { failures: number; untilMs: number }>()
  /** Running copies by target and by source, with urgent ones counted separately. */
  readonly #streams = { normal: new StreamCounts(), urgent: new StreamCounts() }

  constructor(options: RepairOptions) {
    this.#options = options
  }

  get(blockId: BlockId, to: PeerId): Copy | undefined {
    return this.#copies.get(copyKey(blockId, to))
  }

  running(): Copy[] {
    return [...this.#copies.values()].filter(copy => copy.running)
  }

  /** True while the mesh-wide limit allows another copy. */
  hasCapacity(urgent: boolean): boolean {
    const { copiesMax, urgentCopiesMax } = this.#options
    return this.#counts(urgent).total < (urgent ? urgentCopiesMax : copiesMax)
  }

  /** True if the source or target is at its limit, or the copy is in backoff. */
  mustWait(blockId: BlockId, to: PeerId, source: PeerId, urgent: boolean, nowMs: number): boolean {
    const { copiesPerPeerMax, urgentCopiesPerPeerMax } = this.#options
    const perPeerMax = urgent ? urgentCopiesPerPeerMax : copiesPerPeerMax
    const { into, from } = this.#counts(urgent)
    if ((into.get(to) ?? 0) >= perPeerMax || (from.get(source) ?? 0) >= perPeerMax) return true
    return (this.#backoff.get(copyKey(blockId, to))?.untilMs ?? 0) > nowMs
  }

  /** True for a target that failed repeatedly: its disk may be full or broken. */
  isUnfit(blockId: BlockId, to: PeerId): boolean {
    return (this.#backoff.get(copyKey(blockId, to))?.failures ?? 0) >= UNFIT_FAILURES
  }

  /** Orders sources from the least loaded. `turn` rotates ties, to spread the load. */
  sourcesByLoad(sources: readonly PeerId[], turn: number): PeerId[] {
    const first = turn % sources.length
    const load = (peer: PeerId): number =>
      (this.#streams.normal.from.get(peer) ?? 0) + (this.#streams.urgent.from.get(peer) ?? 0)
    return [...sources.slice(first), ...sources.slice(0, first)].sort((a, b) => load(a) - load(b))
  }

  begin(copy: Copy): void {
    this.#copies.set(copyKey(copy.blockId, copy.to), copy)
    this.#counts(copy.urgent).count(copy, 1)
  }

  onProgress(blockId: BlockId, to: PeerId, nowMs: number): void {
    const copy = this.get(blockId, to)
    if (copy !== undefined) copy.sinceMs = nowMs
  }

  /** Marks a copy as finished; it is tracked until `reported`. Returns undefined if it is no longer pending. */
  finish(blockId: BlockId, to: PeerId): Copy | undefined {
    const copy = this.get(blockId, to)
    if (copy === undefined || !copy.running) return undefined
    this.#end(copy)
    this.#backoff.delete(copyKey(blockId, to))
    return copy
  }

  /** Returns undefined if it is no longer pending. */
  fail(blockId: BlockId, to: PeerId, nowMs: number): Copy | undefined {
    const copy = this.get(blockId, to)
    if (copy === undefined || !copy.running) return undefined
    this.#end(copy)
    const key = copyKey(blockId, to)
    this.#copies.delete(key)
    const failures = (this.#backoff.get(key)?.failures ?? 0) + 1
    const waitMs = this.#options.retryMs * 2 ** Math.min(failures - 1, BACKOFF_MAX)
    this.#backoff.set(key, { failures, untilMs: nowMs + waitMs })
    return copy
  }

  reported(blockId: BlockId, to: PeerId): void {
    this.#copies.delete(copyKey(blockId, to))
  }

  /** Running copies that have timed out: the driver lost them, or a peer hangs. */
  overdue(nowMs: number): Copy[] {
    const { effectTimeoutMs } = this.#options
    return this.running().filter(
      copy => nowMs - copy.sinceMs > effectTimeoutMs + copyDeadlineMs(copy.sizeBytes),
    )
  }

  /** Drops backoffs that ended before this time; most belong to deleted blocks. */
  expireBackoffs(beforeMs: number): void {
    for (const [key, { untilMs }] of this.#backoff) if (untilMs < beforeMs) this.#backoff.delete(key)
  }

  assertInvariants(isAlive: (peer: PeerId) => boolean): void {
    const { copiesMax, urgentCopiesMax, copiesPerPeerMax, urgentCopiesPerPeerMax } = this.#options
    const { normal, urgent } = this.#streams
    invariant(normal.total <= copiesMax && urgent.total <= urgentCopiesMax, 'copies are bounded')
    for (const [counts, limit] of [
      [normal, copiesPerPeerMax],
      [urgent, urgentCopiesPerPeerMax],
    ] as const) {
      for (const count of [...counts.into.values(), ...counts.from.values()])
        invariant(count <= limit, 'copies into and out of one peer are bounded')
    }
    const running = this.running()
    invariant(running.length === normal.total + urgent.total, 'running copies are counted right')
    for (const { to } of running) invariant(isAlive(to), 'copies go to live peers')
  }

  #end(copy: Copy): void {
    copy.running = false
    this.#counts(copy.urgent).count(copy, -1)
  }

  #counts(urgent: boolean): StreamCounts {
    return urgent ? this.#streams.urgent : this.#streams.normal
  }
}

class StreamCounts {
  total = 0
  readonly into = new Map<PeerId, number>()
  readonly from = new Map<PeerId, number>()

  count({ to, source }: Copy, change: 1 | -1): void {
    this.total += change
    addCount(this.into, to, change)
    addCount(this.from, source, change)
  }
}
