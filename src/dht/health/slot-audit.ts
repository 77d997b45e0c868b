import { setImmediate as nextTurn } from 'node:timers/promises'
import { Backoff, withDeadline, type AbortOptions } from '../../base/index.ts'
import type { FileOptions } from '../config.ts'
import { BARRIER_TIMEOUT_MS, type FileServicePorts } from '../file-ports.ts'
import type { SlotBlock } from '../namespace-types.ts'
import type { ReplicaRepairer } from './replica-repairer.ts'
import { digestOf, sameDigest, StoreDigest } from './store-digest.ts'
import type { AuditResult } from '../messages/block-messages.ts'

/** Slots compared per turn of the event loop: typically a fraction of a millisecond. */
const SLICE_SLOTS = 64
/** Retry delays for the first audit. */
const FIRST_RETRY = { minMs: 500, maxMs: 2_000 }

/**
 * Compares, slot by slot, the blocks that the log says this peer holds with those on its disk. It compares two digests
 * of the slot, and lists the blocks only where they differ.
 */
export class SlotAudit implements AsyncDisposable {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #repairer: ReplicaRepairer
  readonly #held: StoreDigest
  readonly #stop = new AbortController()
  #timer: NodeJS.Timeout | undefined
  #running: Promise<AuditResult> | undefined
  #last: AuditResult | undefined

  constructor(ports: FileServicePorts, options: FileOptions, repairer: ReplicaRepairer) {
    this.#ports = ports
    this.#options = options
    this.#repairer = repairer
    this.#held = new StoreDigest(ports.slots().slotCount)
    ports.store.onChange((blockId, sizeBytes) => this.#held.set(blockId, sizeBytes))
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
    const { slotCount } = this.#ports.slots()
    const suspects: number[] = []
    for (let slot = 0; slot < slotCount; slot++) {
      if (slot % SLICE_SLOTS === 0) {
        await nextTurn()
        signal.throwIfAborted()
      }
      if (this.differs(slot)) suspects.push(slot)
    }
    result.listed = suspects.length
    let missing: SlotBlock[] = []
    for (const slot of suspects) {
      await nextTurn()
      signal.throwIfAborted()
      missing.push(...this.#list(slot, result))
    }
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

  /** True when the slot's blocks in the log and on the disk are not the same set. */
  protected differs(slot: number): boolean {
    return !sameDigest(this.#held.of(slot), digestOf(this.#expected(slot)))
  }

  #expected(slot: number): SlotBlock[] {
    const { self } = this.#ports.transport
    return this.#ports
      .namespace()
      .blocksInSlot(slot)
      .filter(block => block.holders.includes(self))
  }

  /** Returns the slot's missing blocks, counts other differences, and checks blocks of the wrong size. */
  #list(slot: number, result: AuditResult): SlotBlock[] {
    const held = this.#held.blocksIn(slot)
    const expected = this.#expected(slot)
    result.surplus += held.size
    const missing: SlotBlock[] = []
    for (const block of expected) {
      const sizeBytes = held.get(block.blockId)
      if (sizeBytes === undefined) {
        if (this.#isMissing(block)) missing.push(block)
        continue
      }
      result.surplus--
      if (sizeBytes === block.sizeBytes) continue
      result.misfits++
      if (!this.#repairer.busy) this.#repairer.check(block.blockId).catch(() => undefined)
    }
    return missing
  }

  #isMissing(block: SlotBlock | undefined): block is SlotBlock {
    if (block === undefined || !block.holders.includes(this.#ports.transport.self)) return false
    return !this.#ports.store.has(block.blockId) && !this.#repairer.isRepairing(block.blockId)
  }
}
