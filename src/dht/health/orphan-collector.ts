import { setImmediate as nextTurn } from 'node:timers/promises'
import { messageOf } from '../../base/caught-value.ts'
import { hasCode, withDeadline, type AbortOptions, type BlockId } from '../../base/index.ts'
import type { FileOptions } from '../config.ts'
import { BARRIER_TIMEOUT_MS, type FileServicePorts } from '../file-ports.ts'

export interface SweepResult {
  blocks: number
  /** Blocks that are currently unneeded; they are deleted after the grace period. */
  unneeded: number
  deleted: number
}

/** Blocks examined per turn of the event loop. */
const SLICE = 500

/**
 * Deletes blocks that no file, lease or move needs. It lists the disk BEFORE the read barrier, so it sees every lease
 * under which a listed block can have been written. A small file's block has no lease and its log entry may arrive at
 * any time, so the collector first fences that entry with `fence-puts`.
 */
export class OrphanCollector implements AsyncDisposable {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #isSurplus: (blockId: BlockId) => boolean
  /** Since when each block has been continuously unneeded, and its grace period. */
  #since = new Map<BlockId, { sinceMs: number; graceMs: number }>()
  /** Blocks found at start-up that no sweep has seen in the namespace. They get the longer grace period. */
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
      this.#sweepIfNeeded().catch((error: unknown) => {
        const reason = messageOf(error)
        // Expected while there is no leader, when nothing may be deleted.
        if (hasCode(error, 'NO_QUORUM') || this.#stop.signal.aborted) return
        this.#ports.log.warn({ reason }, 'could not scan for orphaned blocks')
      })
    }, this.#options.orphanSweepMs)
    this.#timer.unref()
  }

  /** One sweep at a time; a second caller shares the one in progress. */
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

  /** A sweep asks the leader for a fresh view. An idle peer spares it that while its own view shows nothing to do. */
  async #sweepIfNeeded(): Promise<void> {
    const { signal } = this.#stop
    const isPending = this.#since.size > 0 || (await this.#hasCandidate())
    if (isPending && !signal.aborted) await this.sweep({ signal })
  }

  async #hasCandidate(): Promise<boolean> {
    for (const [index, blockId] of this.#ports.store.list().entries()) {
      if (index % SLICE === SLICE - 1) await nextTurn()
      if (this.#unexplained.has(blockId) || this.#isRemoved(blockId) || this.#isSurplus(blockId)) return true
    }
    return false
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
      // Check again: a move may have made this peer an owner meanwhile.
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

  /** True for a block of known origin that no file or lease references. That is final, as ids are never reused. */
  #isRemoved(blockId: BlockId): boolean {
    return !this.#unexplained.has(blockId) && !this.#ports.namespace().isReferenced(blockId)
  }
}
