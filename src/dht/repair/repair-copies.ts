import { exponentialBackoff, invariant, type BlockId, type PeerId } from '../../base/index.ts'
import { copyDeadlineMs, type RepairOptions } from '../config.ts'
import type { Delays } from './repair-queue.ts'
import { StreamLimits } from './stream-limits.ts'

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
  readonly #streams: Record<'normal' | 'urgent', Streams>

  constructor(options: RepairOptions) {
    this.#options = options
    this.#streams = {
      normal: new Streams(options.copiesMax, options.copiesPerPeerMax),
      urgent: new Streams(options.urgentCopiesMax, options.urgentCopiesPerPeerMax),
    }
  }

  get(blockId: BlockId, to: PeerId): Copy | undefined {
    return this.#copies.get(copyKey(blockId, to))
  }

  running(): Copy[] {
    return [...this.#copies.values()].filter(copy => copy.running)
  }

  /**
   * Begins a copy from the least loaded source, and returns the sources in the order to try them. If a backoff or a limit
   * prevents it, adds that to `delays` and returns undefined.
   */
  begin(
    copy: Omit<Copy, 'source' | 'running'>,
    sources: readonly PeerId[],
    delays: Delays,
  ): PeerId[] | undefined {
    const key = copyKey(copy.blockId, copy.to)
    const retryAtMs = this.#backoff.get(key)?.untilMs ?? -Infinity
    if (retryAtMs > copy.sinceMs) {
      delays.retryAt(retryAtMs)
      return undefined
    }
    const streams = this.#streamsOf(copy.urgent)
    const target = streams.into.of(copy.to)
    if (!target.hasRoom()) {
      delays.limits.add(target)
      return undefined
    }
    const byLoad = this.#byLoad(sources, copy.slot)
    const source = byLoad.find(peer => streams.from.of(peer).hasRoom())
    if (source === undefined) {
      for (const peer of sources) delays.limits.add(streams.from.of(peer))
      return undefined
    }
    const begun = { ...copy, source, running: true }
    this.#copies.set(key, begun)
    streams.count(begun, 1)
    return [source, ...byLoad.filter(peer => peer !== source)]
  }

  /** True for a target that failed repeatedly: its disk may be full or broken. */
  isUnfit(blockId: BlockId, to: PeerId): boolean {
    return (this.#backoff.get(copyKey(blockId, to))?.failures ?? 0) >= UNFIT_FAILURES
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
    this.endBackoff(blockId, to)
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
    const waitMs = exponentialBackoff(this.#options.retryMs, Math.min(failures - 1, BACKOFF_MAX))
    this.#backoff.set(key, { failures, untilMs: nowMs + waitMs })
    return copy
  }

  endBackoff(blockId: BlockId, to: PeerId): void {
    this.#backoff.delete(copyKey(blockId, to))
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
    const { normal, urgent } = this.#streams
    for (const limits of [normal.into, normal.from, urgent.into, urgent.from])
      limits.assertInvariants('copies')
    const running = this.running()
    invariant(running.length === normal.into.total + urgent.into.total, 'running copies are counted right')
    for (const { to } of running) invariant(isAlive(to), 'copies go to live peers')
  }

  /** Orders sources from the least loaded. `turn` rotates ties, to spread the load. */
  #byLoad(sources: readonly PeerId[], turn: number): PeerId[] {
    const { normal, urgent } = this.#streams
    const first = turn % sources.length
    const load = (peer: PeerId): number => normal.from.of(peer).count + urgent.from.of(peer).count
    return [...sources.slice(first), ...sources.slice(0, first)].sort((a, b) => load(a) - load(b))
  }

  #end(copy: Copy): void {
    copy.running = false
    this.#streamsOf(copy.urgent).count(copy, -1)
  }

  #streamsOf(urgent: boolean): Streams {
    return urgent ? this.#streams.urgent : this.#streams.normal
  }
}

class Streams {
  readonly into: StreamLimits
  readonly from: StreamLimits

  constructor(totalMax: number, perPeerMax: number) {
    this.into = new StreamLimits(totalMax, perPeerMax)
    this.from = new StreamLimits(totalMax, perPeerMax)
  }

  count({ to, source }: Copy, change: 1 | -1): void {
    this.into.add(to, change)
    this.from.add(source, change)
  }
}
