import { setImmediate as nextTurn } from 'node:timers/promises'
import { Backoff, withDeadline, type AbortOptions } from '../../base/index.ts'
import { parseBlockId } from '../block-id.ts'
import type { FileOptions } from '../config.ts'
import { BARRIER_TIMEOUT_MS, type FileServicePorts } from '../file-ports.ts'
import type { SlotBlock } from '../namespace-types.ts'
import type { ReplicaRepairer } from './replica-repairer.ts'
import { slotOf } from '../slots/ring.ts'
import type { AuditResult } from '../messages/block-messages.ts'

/** Slots and blocks compared per turn of the event loop: a few milliseconds for 100,000 blocks. */
const SLICE = { slots: 64, blocks: 4_096 }
/** Retry delays for the first audit. */
const FIRST_RETRY = { minMs: 500, maxMs: 2_000 }

/** Compares the blocks that the log says this peer holds with the store's index. It reads no block's content. */
export class SlotAudit implements AsyncDisposable {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #repairer: ReplicaRepairer
  readonly #stop = new AbortController()
  #timer: NodeJS.Timeout | undefined
  #running: Promise<AuditResult> | undefined
  #last: AuditResult | undefined

  constructor(ports: FileServicePorts, options: FileOptions, repairer: ReplicaRepairer) {
    this.#ports = ports
    this.#options = options
    this.#repairer = repairer
  }

  /**
   * Runs an audit as soon as the local state is current, because a peer may restart without its blocks. Then runs one
   * every `auditMs`, and immediately if the disk fails.
   * @returns when the first audit has ended, or this is disposed
   */
  async start(): Promise<void> {
    if (this.#timer !== undefined) return
    this.#timer = setInterval(() => this.#runInBackground(), this.#options.auditMs)
    this.#timer.unref()
    this.#ports.store.onFailure(() => this.#runInBackground())
    await this.#first()
  }

  async #first(): Promise<void> {
    const { signal } = this.#stop
    const backoff = new Backoff(FIRST_RETRY)
    while (!signal.aborted) {
      try {
        using deadline = withDeadline('a first view of the files', BARRIER_TIMEOUT_MS, signal)
        await this.#ports.readBarrier({ signal: deadline })
        await this.run()
        return
      } catch {
        // There is no leader yet, or this peer is not a member.
        await backoff.wait({ signal }).catch(() => {})
      }
    }
  }

  get last(): AuditResult | undefined {
    return this.#last
  }

  /** Concurrent callers share one pass. Rejects with NO_QUORUM if a difference cannot be confirmed. */
  async run(options: AbortOptions = {}): Promise<AuditResult> {
    this.#running ??= this.#run(options.signal ?? this.#stop.signal).finally(() => {
      this.#running = undefined
    })
    return this.#running
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer)
    this.#stop.abort()
    await this.#running?.catch(() => undefined)
  }

  #runInBackground(): void {
    this.run().catch((error: unknown) => {
      if (!this.#stop.signal.aborted)
        this.#ports.log.debug({ reason: String(error) }, 'the audit of the blocks must wait')
    })
  }

  async #run(signal: AbortSignal): Promise<AuditResult> {
    const result: AuditResult = { listed: 0, missing: 0, misfits: 0, surplus: 0 }
    let missing = await this.#compare(result, signal)
    if (missing.length > 0) {
      // The local state may be stale: this peer may have stopped being a holder long ago.
      using deadline = withDeadline('a fresh view of the files', BARRIER_TIMEOUT_MS, signal)
      await this.#ports.readBarrier({ signal: deadline })
      missing = missing.filter(({ blockId }) => this.#isMissing(this.#repairer.recordOf(blockId)))
      result.missing = missing.length
      if (missing.length > 0) {
        this.#ports.log.warn({ missing: missing.length }, 'blocks are not on this disk that should be')
        await this.#repairer.reportMissing(missing)
      }
    }
    if (this.#ports.store.failure === undefined) await this.#repairer.retryAndRelease(signal)
    this.#last = result
    return result
  }

  /** Returns the missing blocks, counts the other differences, and checks blocks of the wrong size. */
  async #compare(result: AuditResult, signal: AbortSignal): Promise<SlotBlock[]> {
    const missing: SlotBlock[] = []
    for (const [slot, stored] of (await this.#countStored(signal)).entries()) {
      if (slot % SLICE.slots === 0) await pause(signal)
      let surplus = stored
      let differs = false
      for (const block of this.expectedIn(slot)) {
        const sizeBytes = this.#ports.store.sizeOf(block.blockId)
        if (sizeBytes !== undefined) surplus--
        if (sizeBytes === block.sizeBytes) continue
        differs = true
        if (sizeBytes !== undefined) {
          result.misfits++
          if (!this.#repairer.busy) this.#repairer.check(block.blockId).catch(() => undefined)
        } else if (this.#isMissing(block)) missing.push(block)
      }
      // It is negative if blocks have arrived since they were counted.
      if (surplus > 0) result.surplus += surplus
      if (differs || surplus > 0) result.listed++
    }
    return missing
  }

  /** The number of stored blocks in each slot. */
  async #countStored(signal: AbortSignal): Promise<Uint32Array> {
    const counts = new Uint32Array(this.#ports.slots().slotCount)
    for (const [at, blockId] of this.#ports.store.list().entries()) {
      if (at % SLICE.blocks === 0) await pause(signal)
      const name = parseBlockId(blockId)
      if (name !== undefined) counts[slotOf(name.fileId, name.index, counts.length)]!++
    }
    return counts
  }

  /** The slot's blocks that the log lists for this peer. */
  protected expectedIn(slot: number): SlotBlock[] {
    const { self } = this.#ports.transport
    return this.#ports
      .namespace()
      .blocksInSlot(slot)
      .filter(block => block.holders.includes(self))
  }

  #isMissing(block: SlotBlock | undefined): boolean {
    if (block === undefined || !block.holders.includes(this.#ports.transport.self)) return false
    return !this.#ports.store.has(block.blockId) && !this.#repairer.isRepairing(block.blockId)
  }
}

async function pause(signal: AbortSignal): Promise<void> {
  await nextTurn()
  signal.throwIfAborted()
}
