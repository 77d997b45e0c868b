import { setImmediate as nextTurn } from 'node:timers/promises'
import { sleep, type AbortOptions, type BlockId } from '../../base/index.ts'
import type { FileOptions } from '../config.ts'
import type { FileServicePorts } from '../file-ports.ts'
import type { ReplicaRepairer } from './replica-repairer.ts'

export interface ScrubStatus {
  /** Since this peer started. */
  blocks: number
  bytes: number
  bad: number
  /** Blocks remaining in the current pass. */
  due: number
  /** The wall-clock time of the least recent verification; undefined if there are no blocks. */
  oldestMs: number | undefined
}

/** Pause between passes. */
const PASS_MS = 60_000
/** A verification time further in the future than this came from a wrong clock. */
const CLOCK_SLACK_MS = 3_600_000
/** Polling interval while yielding to other I/O. */
const BUSY_POLL_MS = 25
/** Blocks queued per pass; the rest wait for the next. */
const QUEUE_MAX = 10_000
/** Blocks examined per turn of the event loop. */
const SLICE = 2_000

/**
 * The block scanner: periodically verifies every local block, least recently verified first, and has bad ones repaired.
 * Verification times are stored on disk, so the scan resumes after a restart. It is throttled to `scrubBytesPerSecond`,
 * and yields to other reads and writes.
 */
export class Scrubber implements AsyncDisposable {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #repairer: ReplicaRepairer
  readonly #wallMs: () => number
  readonly #stop = new AbortController()
  #loop: Promise<void> | undefined
  #queue: BlockId[] = []
  /** The monotonic time at which the rate limit covers the bytes read so far. */
  #throttledUntilMs = 0
  readonly #status: ScrubStatus = { blocks: 0, bytes: 0, bad: 0, due: 0, oldestMs: undefined }

  /** @param wallMs the wall clock, since verification times must survive restarts */
  constructor(
    ports: FileServicePorts,
    options: FileOptions,
    repairer: ReplicaRepairer,
    wallMs: () => number = Date.now,
  ) {
    this.#ports = ports
    this.#options = options
    this.#repairer = repairer
    this.#wallMs = wallMs
  }

  start(): void {
    this.#loop ??= this.#run().catch((error: unknown) => {
      if (!this.#stop.signal.aborted) this.#ports.log.error({ reason: String(error) }, 'the scrub has ended')
    })
  }

  status(): ScrubStatus {
    return { ...this.#status, due: this.#queue.length }
  }

  /** Verifies the blocks that are due, and returns their number. */
  async pass(options: AbortOptions = {}): Promise<number> {
    const signal = options.signal ?? this.#stop.signal
    this.#queue = await this.#due(signal)
    let done = 0
    for (let blockId = this.#queue.shift(); blockId !== undefined; blockId = this.#queue.shift()) {
      signal.throwIfAborted()
      if (await this.#verify(blockId, signal)) done++
    }
    return done
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort()
    await this.#loop
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop
    while (!signal.aborted) {
      await this.pass({ signal })
      // Sleep even after a pass that did work, because an unrepairable block stays due.
      await sleep(Math.min(PASS_MS, this.#options.scrubPeriodMs), { signal }).catch(() => undefined)
    }
  }

  /** Returns false if the block is gone or the disk has failed. */
  async #verify(blockId: BlockId, signal: AbortSignal): Promise<boolean> {
    if (!this.#ports.store.has(blockId)) return false
    try {
      const pace = (bytes: number): Promise<void> => this.#pace(bytes, signal)
      const { found } = await this.#repairer.check(blockId, { signal, pace })
      this.#status.blocks++
      if (found !== 'good') this.#status.bad++
      return true
    } catch (error) {
      signal.throwIfAborted()
      this.#ports.log.warn({ block: blockId, reason: String(error) }, 'the scrub could not verify a block')
      return false
    }
  }

  /** Applies the rate limit, then yields to other I/O for a bounded time. */
  async #pace(bytes: number, signal: AbortSignal): Promise<void> {
    this.#status.bytes += bytes
    const { scrubBytesPerSecond, scrubYieldMs } = this.#options
    const beganMs = this.#ports.clock.nowMs()
    this.#throttledUntilMs = Math.max(this.#throttledUntilMs, beganMs) + (bytes / scrubBytesPerSecond) * 1_000
    const waitMs = this.#throttledUntilMs - beganMs
    if (waitMs >= 1) await sleep(waitMs, { signal })
    const yieldUntilMs = this.#ports.clock.nowMs() + scrubYieldMs
    while (this.#ports.store.busy() > 0 && this.#ports.clock.nowMs() < yieldUntilMs) {
      await sleep(BUSY_POLL_MS, { signal })
    }
  }

  /** Blocks that are due, the oldest first. */
  async #due(signal: AbortSignal): Promise<BlockId[]> {
    const nowMs = this.#wallMs()
    const due: { blockId: BlockId; ageMs: number }[] = []
    let oldestMs: number | undefined
    let examined = 0
    for (const blockId of this.#ports.store.list()) {
      if (++examined % SLICE === 0) {
        await nextTurn()
        signal.throwIfAborted()
      }
      const verifiedMs = this.#ports.store.verifiedMs(blockId)
      if (verifiedMs === undefined) continue
      oldestMs = Math.min(oldestMs ?? verifiedMs, verifiedMs)
      const ageMs = verifiedMs > nowMs + CLOCK_SLACK_MS ? Infinity : nowMs - verifiedMs
      if (ageMs >= this.#options.scrubPeriodMs) due.push({ blockId, ageMs })
    }
    this.#status.oldestMs = oldestMs
    due.sort((a, b) => b.ageMs - a.ageMs)
    return due.slice(0, QUEUE_MAX).map(({ blockId }) => blockId)
  }
}
