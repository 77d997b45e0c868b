import { ShoalError, type PeerId } from '../../../base/index.ts'
import { EXECUTOR } from '../../config.ts'
import { badReply, type BucketReply, type BucketRequest } from './bucket-stream.ts'
import { SHUFFLE } from './config.ts'

/** Counted for each prefetched partition besides its bytes, so that the number of empty ones is bounded too. */
const OVERHEAD_BYTES = 256

export interface FetchQueuePorts {
  /** The reply's body is not compressed. */
  ask(peer: PeerId, request: BucketRequest): Promise<BucketReply>
  isConnected(peer: PeerId): boolean
}

/** The map outputs that one peer holds of one version of a shuffle. */
export interface FetchSource {
  readonly peer: PeerId
  readonly shuffle: string
  readonly maps: number[]
  /** The estimated size of a partition. Each reply corrects it. */
  expectedBytes: number
  /** The size of a reply with several partitions. @default what fits into an inline reply */
  replyBytes?: number
  /** By partition: the prefetches that no task has taken. */
  readonly prefetches: Map<number, Fetch>
  /** The fetches that are not yet requested. */
  readonly queued: Set<Fetch>
}

/** The buckets of one reduce partition at one source. */
interface Fetch {
  source: FetchSource
  reduce: number
  bytes: Uint8Array | undefined
  /** Set once a task waits for it. */
  reader: Reader | undefined
}

interface Reader {
  signal: AbortSignal
  resolve(buckets: Uint8Array | BucketReply): void
  reject(error: unknown): void
}

/**
 * Batches and paces the requests of `ShuffleExchange` for remote map outputs. A request carries as many queued reduce
 * partitions as fit into one reply. Running tasks go first and never wait for memory. Queued tasks prefetch
 * within a budget, except for large partitions: these are bound by bandwidth, and an unread body would hold credit.
 *
 * The queues are bounded by the tasks that the leader assigns to this executor.
 */
export class FetchQueue {
  readonly #ports: FetchQueuePorts
  readonly #awaited = new Set<Fetch>()
  readonly #ahead = new Set<Fetch>()
  readonly #firstContacts = new Set<PeerId>()
  /** Prefetched bytes, and reservations for the replies that will bring more. */
  #heldBytes = 0
  #isScheduled = false
  #requests = 0
  #fetched: PromiseWithResolvers<void> | undefined

  constructor(ports: FetchQueuePorts) {
    this.#ports = ports
  }

  get heldBytes(): number {
    return this.#heldBytes
  }

  /** Resolves when no request is under way. Further prefetches may be waiting for memory. */
  async whenFetched(): Promise<void> {
    if (this.#isBusy) await (this.#fetched ??= Promise.withResolvers()).promise
  }

  /** @returns A handle that drops the prefetches which no task has taken. */
  prefetch(partitions: readonly { source: FetchSource; reduce: number }[]): Disposable {
    const added: Fetch[] = []
    for (const { source, reduce } of partitions) {
      if (source.prefetches.has(reduce)) continue
      const fetch = { source, reduce, bytes: undefined, reader: undefined }
      source.prefetches.set(reduce, fetch)
      this.#enqueue(fetch)
      added.push(fetch)
    }
    return {
      [Symbol.dispose]: () => {
        for (const fetch of added) if (isPrefetch(fetch)) this.#remove(fetch)
      },
    }
  }

  /**
   * Returns small buckets whole, and large ones as a reply that the caller must read or close.
   * @param signal Only prevents the request, because other tasks may share it once it is sent.
   */
  take(source: FetchSource, reduce: number, signal: AbortSignal): Promise<Uint8Array | BucketReply> {
    return new Promise((resolve, reject) => {
      const found = source.prefetches.get(reduce)
      const fetch = found ?? { source, reduce, bytes: undefined, reader: undefined }
      const isRequested = found !== undefined && !source.queued.has(found)
      const { bytes } = fetch
      this.#remove(fetch)
      if (bytes !== undefined) return resolve(bytes)
      fetch.reader = { signal, resolve, reject }
      if (!isRequested) this.#enqueue(fetch)
    })
  }

  #enqueue(fetch: Fetch): void {
    fetch.source.queued.add(fetch)
    const queue = fetch.reader === undefined ? this.#ahead : this.#awaited
    queue.add(fetch)
    this.#schedule()
  }

  #dequeue(fetch: Fetch): void {
    if (fetch.source.queued.delete(fetch) && !this.#ahead.delete(fetch)) this.#awaited.delete(fetch)
  }

  #remove(fetch: Fetch): void {
    this.#dequeue(fetch)
    if (isPrefetch(fetch)) fetch.source.prefetches.delete(fetch.reduce)
    if (fetch.bytes !== undefined) this.#heldBytes -= fetch.bytes.length + OVERHEAD_BYTES
    fetch.bytes = undefined
    this.#schedule()
  }

  /** Deferred, so that the tasks of one batch share their requests. */
  #schedule(): void {
    if (this.#isScheduled || this.#awaited.size + this.#ahead.size === 0) return this.#notifyIfFetched()
    this.#isScheduled = true
    void Promise.resolve().then(() => {
      this.#isScheduled = false
      for (const fetch of this.#awaited) {
        if (fetch.reader?.signal.aborted === true) this.#fail(fetch, fetch.reader.signal.reason)
        else this.#tryRequest(fetch)
      }
      for (const fetch of this.#ahead)
        if (!this.#fits(roomFor(fetch.source)) || !this.#tryRequest(fetch)) break
      this.#notifyIfFetched()
    })
  }

  get #isBusy(): boolean {
    return this.#isScheduled || this.#requests > 0
  }

  #notifyIfFetched(): void {
    if (this.#isBusy) return
    this.#fetched?.resolve()
    this.#fetched = undefined
  }

  /** False while too many other holders are being dialled. */
  #tryRequest(first: Fetch): boolean {
    const { source } = first
    if (!this.#firstContacts.has(source.peer) && !this.#ports.isConnected(source.peer)) {
      if (this.#firstContacts.size >= SHUFFLE.firstContactsMax) return false
      this.#firstContacts.add(source.peer)
    }
    const fitting = (SHUFFLE.replyFill * replyBytesOf(source)) / source.expectedBytes
    const count = this.#fits(roomFor(source)) ? Math.min(fitting, SHUFFLE.requestPartitionsMax) : 1
    const batch: [Fetch, ...Fetch[]] = [first]
    this.#dequeue(first)
    for (const fetch of source.queued) {
      if (batch.length + 1 > count) break
      this.#dequeue(fetch)
      batch.push(fetch)
    }
    void this.#request(batch)
    return true
  }

  async #request(batch: [Fetch, ...Fetch[]]): Promise<void> {
    const [first, ...others] = batch
    const { source, reduce } = first
    const { peer, shuffle, maps } = source
    let reservedBytes = batch.some(isPrefetch) ? roomFor(source) : 0
    this.#heldBytes += reservedBytes
    this.#requests += 1
    try {
      const request: BucketRequest = { shuffle, reduce, maps }
      if (others.length > 0) request.also = others.map(other => other.reduce)
      if (others.length > 0 && source.replyBytes !== undefined) request.replyBytes = source.replyBytes
      const reply = await this.#ports.ask(peer, request)
      if (this.#firstContacts.delete(peer)) this.#schedule()
      const { sizeBytes, sizes } = reply.head
      for (const fetch of batch.splice(sizes?.length ?? 1)) if (isWanted(fetch)) this.#enqueue(fetch)
      source.expectedBytes = sizeBytes / batch.length
      if (sizes === undefined && sizeBytes > EXECUTOR.wholeReplyBytesMax) {
        if (first.reader !== undefined) return first.reader.resolve(reply)
        if (
          !isWanted(first) ||
          sizeBytes > EXECUTOR.prefetchBytesMax ||
          !this.#fits(sizeBytes - reservedBytes)
        ) {
          this.#remove(first)
          await reply.body[Symbol.asyncIterator]().return?.()
          return
        }
        this.#heldBytes += sizeBytes - reservedBytes
        reservedBytes = sizeBytes
      }
      this.#deliver(batch, await readWhole(reply, batch), sizes)
    } catch (error) {
      this.#firstContacts.delete(peer)
      for (const fetch of batch) this.#fail(fetch, error)
    } finally {
      this.#heldBytes -= reservedBytes
      this.#requests -= 1
      this.#schedule()
    }
  }

  #deliver(batch: readonly Fetch[], body: Uint8Array, sizes = [body.length]): void {
    if (sizes.length !== batch.length || sizes.reduce((sum, size) => sum + size) !== body.length)
      throw badReply('the body does not have the sizes of its head')
    let at = 0
    for (const [index, fetch] of batch.entries()) {
      const bytes = body.subarray(at, (at += sizes[index]!))
      if (isPrefetch(fetch)) {
        fetch.bytes = bytes
        this.#heldBytes += bytes.length + OVERHEAD_BYTES
      } else fetch.reader?.resolve(bytes)
    }
  }

  /** A task that does not wait yet will ask again. */
  #fail(fetch: Fetch, error: unknown): void {
    this.#remove(fetch)
    fetch.reader?.reject(error)
  }

  #fits(bytes: number): boolean {
    return this.#heldBytes + bytes <= EXECUTOR.prefetchedBytesMax
  }
}

/**
 * Lets the replies of these sources be streamed, which costs a round trip but saves requests. One reply of each takes at
 * most half of the budget, so the next ones can be fetched while they are read.
 */
export function enlargeReplies(sources: ReadonlySet<FetchSource>): void {
  const bytes = Math.min(Math.floor(EXECUTOR.prefetchedBytesMax / 2 / sources.size), SHUFFLE.replyBytesMax)
  if (bytes > EXECUTOR.wholeReplyBytesMax) for (const source of sources) source.replyBytes = bytes
}

function replyBytesOf({ replyBytes }: FetchSource): number {
  return replyBytes ?? EXECUTOR.wholeReplyBytesMax
}

function isPrefetch(fetch: Fetch): boolean {
  return fetch.source.prefetches.get(fetch.reduce) === fetch
}

function isWanted(fetch: Fetch): boolean {
  return fetch.reader !== undefined || isPrefetch(fetch)
}

/** The memory to reserve for a reply. */
function roomFor(source: FetchSource): number {
  const batchBytes = replyBytesOf(source) + SHUFFLE.requestPartitionsMax * OVERHEAD_BYTES
  return Math.max(batchBytes, Math.min(Math.ceil(source.expectedBytes), EXECUTOR.prefetchBytesMax))
}

async function readWhole({ body }: BucketReply, batch: readonly Fetch[]): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  let sizeBytes = 0
  for await (const chunk of body) {
    if (!batch.some(isWanted)) throw new ShoalError('CANCELLED', { what: 'a prefetch' })
    sizeBytes += chunk.length
    // The size in the head leaves out the headers of the buckets.
    if (sizeBytes > 2 * EXECUTOR.prefetchBytesMax) throw badReply('the body is longer than its head says')
    chunks.push(chunk)
  }
  return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)
}
