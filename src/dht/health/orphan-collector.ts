import { setImmediate as nextTurn } from 'node:timers/promises'
import { hasCode, withDeadline, type AbortOptions, type BlockId } from '../../base/index.ts'
import type { FileOptions } from '../config.ts'
import { BARRIER_TIMEOUT_MS, type FileServicePorts } from '../file-ports.ts'

export interface SweepResult {
  blocks: number
  /** Blocks that nobody needs now; they are deleted when that has lasted for the grace time. */
  unneeded: number
  deleted: number
}

/** Blocks judged in one go. */
const SLICE = 500

/**
 * Deletes blocks that no file, lease or move needs. The collector lists the disk BEFORE it waits for fresh replicated
 * state, so it knows every lease under which a listed block can have been written. A small file's block has no lease, and
 * its log entry may come at any time, so the collector has the log refuse that entry first.
 */
export class OrphanCollector implements AsyncDisposable {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #isSurplus: (blockId: BlockId) => boolean
  /** When each block was first seen to be unneeded, without a sweep in between that saw it needed, and how long it may stay. */
  #since = new Map<BlockId, { sinceMs: number; graceMs: number }>()
  /** Blocks that were on this disk at the start, and that no sweep has seen the log name: nothing says why they are there. */
  readonly #unexplained: Set<BlockId>
  #timer: NodeJS.Timeout | undefined
  #running: Promise<SweepResult> | undefined
  readonly #stop = new AbortController()

  constructor(ports: FileServicePorts, options: FileOptions, isSurplus: (blockId: BlockId) => boolean) {
    this.#ports = ports
    this.#options = options
    this.#isSurplus = isSurplus
    this.#unexplained = new Set(ports.store.list())
  }

  start(): void {
    this.#timer ??= setInterval(() => {
      this.sweep({ signal: this.#stop.signal }).catch((error: unknown) => {
        const reason = error instanceof Error ? error.message : String(error)
        // Usual while there is no leader; then nothing may be deleted.
        if (hasCode(error, 'NO_QUORUM') || this.#stop.signal.aborted) return
        this.#ports.log.warn({ reason }, 'could not look for unneeded blocks')
      })
    }, this.#options.orphanSweepMs)
    this.#timer.unref()
  }

  /** One sweep at a time; a second caller shares the one under way. */
  async sweep(options: AbortOptions = {}): Promise<SweepResult> {
    this.#running ??= this.#sweep(options.signal).finally(() => {
      this.#running = undefined
    })
    return this.#running
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer)
    this.#timer = undefined
    this.#stop.abort()
    await this.#running?.catch(() => undefined)
  }

  async #sweep(signal: AbortSignal | undefined): Promise<SweepResult> {
    const blocks = this.#ports.store.list()
    using deadline = withDeadline('a fresh view of the files', BARRIER_TIMEOUT_MS, signal)
    await this.#ports.readBarrier({ signal: deadline })
    const nowMs = this.#ports.clock.nowMs()
    const { orphanGraceMs, removedGraceMs } = this.#options
    const namespace = this.#ports.namespace()
    const unneeded: BlockId[] = []
    for (const [index, blockId] of blocks.entries()) {
      if (index % SLICE === SLICE - 1) await nextTurn()
      if (this.#unexplained.has(blockId) && namespace.blockOf(blockId) !== undefined)
        this.#unexplained.delete(blockId)
      if (this.#isRemoved(blockId) || this.#isSurplus(blockId)) unneeded.push(blockId)
    }
    const before = this.#since
    this.#since = new Map(
      unneeded.map(blockId => {
        const graceMs = this.#isRemoved(blockId) ? removedGraceMs : orphanGraceMs
        return [blockId, { sinceMs: before.get(blockId)?.sinceMs ?? nowMs, graceMs }]
      }),
    )
    const due = [...this.#since].flatMap(([id, { sinceMs, graceMs }]) =>
      nowMs - sinceMs < graceMs ? [] : [id],
    )
    await this.#fence(due, signal)
    let deleted = 0
    for (const blockId of due) {
      signal?.throwIfAborted()
      if (this.#fenceFor(blockId) !== undefined) continue
      // Time has passed since the block was judged, and a move may have made this peer an owner.
      if (!this.#isRemoved(blockId) && !this.#isSurplus(blockId)) continue
      if (await this.#ports.store.delete(blockId)) deleted++
      this.#since.delete(blockId)
      this.#unexplained.delete(blockId)
    }
    if (deleted > 0) this.#ports.log.info({ deleted }, 'deleted blocks that nothing needs any more')
    return { blocks: blocks.length, unneeded: unneeded.length, deleted }
  }

  /** When it fails, the blocks that need it stay until the next sweep. */
  async #fence(blocks: readonly BlockId[], signal: AbortSignal | undefined): Promise<void> {
    const index = blocks.reduce((max, blockId) => Math.max(max, this.#fenceFor(blockId) ?? 0), 0)
    if (index === 0) return
    using deadline = withDeadline('fencing late writes', BARRIER_TIMEOUT_MS, signal)
    await this.#ports.propose({ type: 'fence-puts', index }, { signal: deadline }).catch((error: unknown) => {
      this.#ports.log.debug({ reason: String(error) }, 'unneeded blocks of small files stay for now')
    })
  }

  #fenceFor(blockId: BlockId): number | undefined {
    return this.#ports.namespace().fenceFor(blockId, this.#ports.appliedIndex())
  }

  /** True when the block came while this peer ran, and the log has neither it nor a lease. No name comes twice. */
  #isRemoved(blockId: BlockId): boolean {
    return !this.#unexplained.has(blockId) && !this.#ports.namespace().isReferenced(blockId)
  }
}
