import type { z } from 'zod'
import { bodyOf, collect, type PeerId, type Reply } from '../../../base/index.ts'
import type { fetchBuckets } from '../../../rdd/index.ts'
import { EXECUTOR } from '../../config.ts'

export type BucketRequest = z.infer<typeof fetchBuckets.request>
export type BucketReply = Reply<z.infer<typeof fetchBuckets.reply>>
type Ask = (peer: PeerId, request: BucketRequest, signal: AbortSignal) => Promise<BucketReply>

/** The buckets of one reduce partition at one peer. */
export interface BucketFetch {
  peer: PeerId
  request: BucketRequest
  /** The version of the shuffle's contents. */
  version: number
}

interface Prefetch extends BucketFetch {
  key: string
  abort: AbortController
  /** Set once the peer is asked. Resolves with undefined when the task has to ask again. */
  reply?: Promise<BucketReply | undefined>
  heldBytes: number
}

/**
 * Prefetches buckets into memory while their tasks wait for a worker. Large ones are skipped: they are bound by
 * bandwidth, and an unread body would hold credit and time out.
 */
export class BucketPrefetcher {
  readonly #ask: Ask
  /** Not yet requested, oldest first. Bounded by the tasks that the leader assigns to this executor. */
  readonly #queued = new Map<string, Prefetch>()
  /** Requested, but not yet taken by a task. */
  readonly #begun = new Map<string, Prefetch>()
  #heldBytes = 0

  constructor(ask: Ask) {
    this.#ask = ask
  }

  /** @returns A handle that drops the prefetches which no task has taken. */
  add(fetches: readonly BucketFetch[]): Disposable {
    const added: Prefetch[] = []
    for (const fetch of fetches) {
      const key = keyOf(fetch)
      if (this.#queued.has(key) || this.#begun.has(key)) continue
      const prefetch = { ...fetch, key, abort: new AbortController(), heldBytes: 0 }
      this.#queued.set(key, prefetch)
      added.push(prefetch)
    }
    this.#beginNext()
    return {
      [Symbol.dispose]: () => {
        for (const prefetch of added) if (this.#remove(prefetch)) prefetch.abort.abort()
        this.#beginNext()
      },
    }
  }

  /** Returns the prefetched reply, or sends a new request. */
  async take(fetch: BucketFetch, signal: AbortSignal): Promise<BucketReply> {
    const key = keyOf(fetch)
    const found = this.#begun.get(key) ?? this.#queued.get(key)
    // Outputs that were computed again may have the same content at other peers.
    const prefetch = found && areSame(found.request.maps, fetch.request.maps) ? found : undefined
    if (prefetch !== undefined) {
      signal.throwIfAborted()
      this.#remove(prefetch)
      this.#beginNext()
      signal.addEventListener('abort', () => prefetch.abort.abort(signal.reason), { once: true })
    }
    return (await prefetch?.reply) ?? (await this.#ask(fetch.peer, fetch.request, signal))
  }

  #beginNext(): void {
    for (const [key, prefetch] of this.#queued) {
      if (this.#begun.size >= EXECUTOR.prefetchesMax || !this.#fits(EXECUTOR.prefetchBytesMax)) return
      this.#queued.delete(key)
      this.#begun.set(key, prefetch)
      prefetch.reply = this.#fetch(prefetch)
    }
  }

  async #fetch(prefetch: Prefetch): Promise<BucketReply | undefined> {
    const { key, peer, request, abort } = prefetch
    const isTaken = (): boolean => this.#begun.get(key) !== prefetch && !abort.signal.aborted
    try {
      const { head, body } = await this.#ask(peer, request, abort.signal)
      if (isTaken()) return { head, body }
      const { sizeBytes = Infinity } = head
      if (sizeBytes <= EXECUTOR.prefetchBytesMax && this.#fits(sizeBytes) && !abort.signal.aborted) {
        prefetch.heldBytes = sizeBytes
        this.#heldBytes += sizeBytes
        // With the headers of the buckets, and compressed, it may be longer.
        return { head, body: bodyOf(await collect(body, 2 * EXECUTOR.prefetchBytesMax)) }
      }
    } catch (error) {
      // A second try would double the time until a dead peer is noticed.
      if (isTaken()) throw error
    }
    abort.abort()
    this.#remove(prefetch)
    this.#beginNext()
    return undefined
  }

  #fits(bytes: number): boolean {
    return this.#heldBytes + bytes <= EXECUTOR.prefetchedBytesMax
  }

  /** False when a task has taken it, or it was removed before. */
  #remove(prefetch: Prefetch): boolean {
    const from = prefetch.reply === undefined ? this.#queued : this.#begun
    if (from.get(prefetch.key) !== prefetch) return false
    from.delete(prefetch.key)
    this.#heldBytes -= prefetch.heldBytes
    return true
  }
}

function keyOf({ peer, request: { shuffle, reduce }, version }: BucketFetch): string {
  return `${peer} ${shuffle} ${version} ${reduce}`
}

function areSame(maps: readonly number[], others: readonly number[]): boolean {
  return maps === others || (maps.length === others.length && maps.every((map, i) => map === others[i]))
}
