import { invariant, type BlockId, type PeerId } from '../../base/index.ts'
import { copyDeadlineMs, type RepairOptions } from '../config.ts'
import { copyKey } from './repair-copies.ts'
import type { Delays } from './repair-queue.ts'
import { StreamLimits } from './stream-limits.ts'

/** The verification of a remaining replica, before an excess one is deleted. */
export interface Check {
  slot: number
  blockId: BlockId
  peer: PeerId
  sizeBytes: number
  /** When it began, or last made progress. */
  sinceMs: number
}

/** Verification results cached; an evicted one is verified again when needed. */
const VERIFIED_MAX = 65_536

/**
 * Tracks which replicas were fully verified recently. An excess replica is deleted only after the others were: the log
 * cannot see bit rot, and the excess replica may be the only good one.
 */
export class RepairChecks {
  readonly #options: RepairOptions
  readonly #running = new Map<string, Check>()
  readonly #limits: StreamLimits
  /** When each replica's verification expires; oldest first. */
  readonly #verifiedUntilMs = new Map<string, number>()
  /** The earliest retry time of each failed check. */
  readonly #retryAtMs = new Map<string, number>()

  constructor(options: RepairOptions) {
    this.#options = options
    this.#limits = new StreamLimits(options.copiesMax, options.copiesPerPeerMax)
  }

  running(): Check[] {
    return [...this.#running.values()]
  }

  isRunning(blockId: BlockId, peer: PeerId): boolean {
    return this.#running.has(copyKey(blockId, peer))
  }

  /** True if the replica was verified or written recently. */
  isVerified(blockId: BlockId, peer: PeerId, nowMs: number): boolean {
    return (this.#verifiedUntilMs.get(copyKey(blockId, peer)) ?? -Infinity) > nowMs
  }

  /** If the retry delay or a concurrency limit prevents the check, adds that to `delays` and returns false. */
  begin(check: Check, delays: Delays): boolean {
    const { blockId, peer, sinceMs } = check
    const key = copyKey(blockId, peer)
    const retryAtMs = this.#retryAtMs.get(key) ?? -Infinity
    if (retryAtMs > sinceMs) {
      delays.retryAt(retryAtMs)
      return false
    }
    const limit = this.#limits.of(peer)
    if (!limit.hasRoom()) {
      delays.limits.add(limit)
      return false
    }
    this.#retryAtMs.set(key, sinceMs + this.#options.retryMs)
    this.#running.set(key, check)
    this.#limits.add(peer, 1)
    return true
  }

  onProgress(blockId: BlockId, peer: PeerId, nowMs: number): void {
    const check = this.#running.get(copyKey(blockId, peer))
    if (check !== undefined) check.sinceMs = nowMs
  }

  /** Returns undefined if it is no longer pending. */
  settle(blockId: BlockId, peer: PeerId, good: boolean, nowMs: number): Check | undefined {
    const key = copyKey(blockId, peer)
    const check = this.#running.get(key)
    if (check === undefined) return undefined
    this.#running.delete(key)
    this.#limits.add(peer, -1)
    if (good) {
      this.#retryAtMs.delete(key)
      this.markVerified(blockId, peer, nowMs)
    }
    return check
  }

  /** Marks a replica that was just written or checked as verified. */
  markVerified(blockId: BlockId, peer: PeerId, nowMs: number): void {
    const key = copyKey(blockId, peer)
    this.#verifiedUntilMs.delete(key)
    this.#verifiedUntilMs.set(key, nowMs + this.#options.checkedForMs)
    for (const [oldest] of this.#verifiedUntilMs) {
      if (this.#verifiedUntilMs.size <= VERIFIED_MAX) break
      this.#verifiedUntilMs.delete(oldest)
    }
  }

  /** Running checks that have timed out. */
  overdue(nowMs: number): Check[] {
    const { effectTimeoutMs } = this.#options
    return this.running().filter(
      ({ sinceMs, sizeBytes }) => nowMs - sinceMs > effectTimeoutMs + copyDeadlineMs(sizeBytes),
    )
  }

  /** Drops expired results and retry delays. */
  expire(nowMs: number): void {
    for (const [key, untilMs] of this.#verifiedUntilMs) {
      if (untilMs > nowMs) break
      this.#verifiedUntilMs.delete(key)
    }
    for (const [key, untilMs] of this.#retryAtMs) if (untilMs <= nowMs) this.#retryAtMs.delete(key)
  }

  assertInvariants(): void {
    this.#limits.assertInvariants('checks')
    invariant(this.#running.size === this.#limits.total, 'running checks are counted right')
  }
}
