import { crc32 } from 'node:zlib'
import { LRUCache } from 'lru-cache'
import {
  Backoff,
  hasCode,
  markSingleWrite,
  slowdown,
  untilAborted,
  WholeBody,
  type PeerId,
  type Transport,
} from '../../../base/index.ts'
import { fetchBuckets, type MapRange, type ShuffleLocations } from '../../../rdd/index.ts'
import type { StreamChunk } from '../worker/worker-protocol.ts'
import { holdersOf, mergeInMapOrder, rotated } from './bucket-merge.ts'
import { bucketReply } from './bucket-reply.ts'
import {
  badReply,
  BucketParser,
  fetchFailed,
  type BucketSegment,
  type BucketReply,
  type BucketRequest,
} from './bucket-stream.ts'
import { SHUFFLE } from './config.ts'
import { enlargeReplies, FetchQueue, type FetchSource } from './fetch-queue.ts'
import type { OutputStore } from './output-store.ts'
import { PiecePacker, unpackPieces } from './packed-pieces.ts'
import type { StoredBuckets } from './stored-buckets.ts'

/**
 * The executor's shuffle service. A map output has one bucket for each reduce partition; `fetch` collects a partition's
 * buckets from all their holders for a local task, and `serve` answers other peers. Buckets are delivered in map order,
 * and one that cannot be read fails the task with FETCH_FAILED, so that the scheduler recomputes it.
 */
export class ShuffleExchange {
  readonly #transport: Transport
  readonly #store: OutputStore
  readonly #isFar: (peer: PeerId) => boolean
  readonly #isAlive: (peer: PeerId) => boolean
  readonly #queue: FetchQueue
  /** By the list of maps, which all tasks with the same locations share. */
  readonly #sources = new WeakMap<number[], FetchSource & { version: number }>()
  /** By shuffle. */
  readonly #packers = new LRUCache<string, PiecePacker>({
    max: SHUFFLE.packersMax,
    memoMethod: () => new PiecePacker(),
  })
  /** Differs between peers, so that they do not all ask the same holder first. */
  readonly #rotation: number
  #fetchedBytes = 0
  #wireBytes = 0

  /**
   * @param isFar True for peers on other hosts, whose replies are compressed.
   * @param isAlive False for peers that membership has found dead. Fetches from them are not retried.
   */
  constructor(
    transport: Transport,
    store: OutputStore,
    isFar: (peer: PeerId) => boolean,
    isAlive: (peer: PeerId) => boolean = () => true,
  ) {
    this.#transport = transport
    this.#store = store
    this.#isFar = isFar
    this.#isAlive = isAlive
    this.#rotation = crc32(transport.self)
    this.#queue = new FetchQueue({
      ask: (peer, request) => this.#ask(peer, request),
      isConnected: peer => transport.linkTo(peer) !== undefined,
    })
  }

  /** Cumulative bytes fetched from other peers, after and before decompression. */
  get traffic(): { fetchedBytes: number; wireBytes: number } {
    return { fetchedBytes: this.#fetchedBytes, wireBytes: this.#wireBytes }
  }

  serve(request: BucketRequest, onProgress: () => void = () => {}): Promise<BucketReply> {
    const { shuffle, maps } = request
    const bucketsOf = (reduce: number): StoredBuckets => this.#stored({ shuffle, reduce, maps })
    return bucketReply(request, bucketsOf, this.#packers.memo(shuffle), onProgress)
  }

  /** Prefetches the remote buckets of a queued task. @returns A handle that drops those left unread. */
  prefetch(
    buckets: readonly { locations: ShuffleLocations; reduce: number }[],
    { hasFewReaders = false } = {},
  ): Disposable {
    const partitions = buckets.flatMap(({ locations, reduce }) =>
      rotated(holdersOf(locations.peers).list, this.#rotation)
        .filter(({ peer }) => peer !== this.#transport.self)
        .map(({ peer, maps }) => ({ source: this.#sourceOf(locations, peer, maps), reduce })),
    )
    if (hasFewReaders) enlargeReplies(new Set(partitions.map(({ source }) => source)))
    return this.#queue.prefetch(partitions)
  }

  /** Resolves when no request for buckets is under way. */
  whenFetched(): Promise<void> {
    return this.#queue.whenFetched()
  }

  /** One bucket of each map output, in map order, wherever they are. @param only Restricts the map outputs. */
  fetch(
    locations: ShuffleLocations,
    reduce: number,
    signal: AbortSignal,
    only?: MapRange,
  ): AsyncIterable<StreamChunk> {
    const { shuffle, peers } = locations
    const merged = mergeInMapOrder(shuffle, peers, {
      signal,
      only,
      rotation: this.#rotation,
      open: (peer, maps) =>
        peer === this.#transport.self
          ? this.#own({ shuffle, reduce, maps })
          : this.#remote(this.#sourceOf(locations, peer, maps), reduce, signal),
    })
    return untilAborted(merged, signal)
  }

  /** Workers read all but tiny buckets from the files themselves. */
  async *#own(request: BucketRequest): AsyncGenerator<BucketSegment[]> {
    yield* this.#stored(request).read()
  }

  /** @throws FETCH_FAILED where an output is missing */
  #stored(request: BucketRequest): StoredBuckets {
    return this.#store.buckets(request, map =>
      fetchFailed(request.shuffle, map, this.#transport.self, undefined),
    )
  }

  #sourceOf({ shuffle, version }: ShuffleLocations, peer: PeerId, maps: number[]): FetchSource {
    let source = this.#sources.get(maps)
    if (source?.shuffle !== shuffle || source.version !== version) {
      const expectedBytes = maps.length * this.#store.meanBucketBytes(shuffle)
      source = { peer, shuffle, version, maps, expectedBytes, prefetches: new Map(), queued: new Set() }
      this.#sources.set(maps, source)
    }
    return source
  }

  /** Retries after transient errors. A stream resumes where it broke off. */
  async *#remote(source: FetchSource, reduce: number, signal: AbortSignal): AsyncGenerator<BucketSegment[]> {
    const { peer, shuffle, maps } = source
    const parser = new BucketParser()
    let backoff: Backoff | undefined
    let checksum: number | undefined
    for (let offset = 0, retries = 0; ; retries++) {
      try {
        const reply = await (offset === 0
          ? this.#queue.take(source, reduce, signal)
          : this.#ask(peer, { shuffle, reduce, maps, offset }))
        if (reply instanceof Uint8Array) yield parser.push(reply)
        else {
          if (offset === 0) checksum = reply.head.checksum
          for await (const chunk of untilAborted(reply.body, signal)) {
            if (reply.head.checksum !== checksum) throw badReply('the map outputs changed during the fetch')
            offset += chunk.length
            retries = 0
            const segments = parser.push(chunk)
            if (reply.head.packed) freeOnceWritten(chunk, segments)
            yield segments
          }
        }
        return parser.end()
      } catch (error) {
        if (retries >= this.#retriesAfter(error, peer)) throw error
        backoff ??= new Backoff({ minMs: SHUFFLE.retryMs, maxMs: SHUFFLE.retryMaxMs })
        await backoff.wait({ signal })
        if (!this.#isAlive(peer)) throw error
      }
    }
  }

  /** A broken connection means a dead holder, unless this peer lacks the processor time to keep its connections. */
  #retriesAfter(error: unknown, peer: PeerId): number {
    if (!this.#isAlive(peer)) return 0
    const isTimeout = hasCode(error, 'TIMEOUT')
    const isBroken = isTimeout || hasCode(error, 'CONNECTION_LOST') || hasCode(error, 'UNREACHABLE')
    if (hasCode(error, 'BUSY') || (isBroken && slowdown() > 1)) return SHUFFLE.retriesMax
    // The holder is slow, or the task has left the stream unread for long.
    return isTimeout && this.#transport.linkTo(peer) !== undefined ? 1 : 0
  }

  /** Decompresses and counts the reply. The call has the transport's timeout. */
  async #ask(peer: PeerId, request: BucketRequest): Promise<BucketReply> {
    const asked = this.#isFar(peer) ? { ...request, mayPack: true, takesPieces: true } : request
    const { head, body } = await this.#transport.call(peer, fetchBuckets, asked)
    if (body instanceof WholeBody && !head.packed) {
      this.#wireBytes += body.sizeBytes
      this.#fetchedBytes += body.sizeBytes
      return { head, body }
    }
    const wire = counted(body, bytes => (this.#wireBytes += bytes))
    const plain = head.packed ? unpackPieces(wire) : wire
    return { head, body: counted(plain, bytes => (this.#fetchedBytes += bytes), wire) }
  }
}

/** Frees a piece when its segments have gone to a worker's pipe. Their headers stay behind, and so do not count. */
function freeOnceWritten(piece: Uint8Array, segments: readonly BucketSegment[]): void {
  const writtenBytes = segments.reduce((sum, { start, end }) => sum + end - start, 0)
  markSingleWrite(piece.subarray(0, writtenBytes))
}

/** @param source Closed as well: a generator does not pass on a `return` before its first step, or while it waits. */
function counted(
  chunks: AsyncIterable<Uint8Array>,
  onBytes: (bytes: number) => void,
  source?: AsyncIterator<Uint8Array>,
): AsyncIterableIterator<Uint8Array> {
  const iterator = chunks[Symbol.asyncIterator]()
  return {
    async next() {
      const step = await iterator.next()
      if (step.done !== true) onBytes(step.value.length)
      return step
    },
    async return() {
      await Promise.all([source?.return?.(), iterator.return?.()])
      return { done: true, value: undefined }
    },
    [Symbol.asyncIterator]() {
      return this
    },
  }
}
