import {
  bodyOf,
  collect,
  markSingleWrite,
  ShoalError,
  type PeerId,
  type Transport,
} from '../../../base/index.ts'
import { fetchBuckets, type ShuffleLocations } from '../../../rdd/index.ts'
import { EXECUTOR } from '../../config.ts'
import {
  BucketPrefetcher,
  type BucketFetch,
  type BucketReply,
  type BucketRequest,
} from './bucket-prefetcher.ts'
import type { StreamChunk } from '../worker/worker-protocol.ts'
import { holdersOf, mergeInMapOrder } from './bucket-merge.ts'
import {
  BUCKET_BYTES_MAX,
  bucketHeader,
  BucketParser,
  bytesOf,
  fetchFailed,
  isSmall,
  joinPieces,
  type BucketPiece,
} from './bucket-stream.ts'
import { inChunks } from './chunks.ts'
import { compress, decompress } from './compression.ts'
import { PAGED_BYTES_MAX, readPieces } from './output-files.ts'
import type { OutputStore } from './output-store.ts'
import type { StoredBuckets } from './stored-buckets.ts'

/** Replies smaller than a few packets are not compressed. */
const COMPRESS_BYTES_MIN = 8 * 1024

/** The shuffle service: serves this peer's map outputs, and fetches buckets for its reduce tasks. */
export class ShuffleExchange {
  readonly #transport: Transport
  readonly #store: OutputStore
  readonly #prefetcher: BucketPrefetcher
  #fetchedBytes = 0
  #wireBytes = 0

  /** @param isFar True for peers on other hosts, whose replies are compressed. */
  constructor(transport: Transport, store: OutputStore, isFar: (peer: PeerId) => boolean) {
    this.#transport = transport
    this.#store = store
    this.#prefetcher = new BucketPrefetcher((peer, request, signal) =>
      transport.call(peer, fetchBuckets, { ...request, ...(isFar(peer) && { mayPack: true }) }, { signal }),
    )
  }

  /** Cumulative bytes fetched from other peers, after and before decompression. */
  get traffic(): { fetchedBytes: number; wireBytes: number } {
    return { fetchedBytes: this.#fetchedBytes, wireBytes: this.#wireBytes }
  }

  /** The answer to `rdd.shuffle.fetch`. */
  async serve(request: BucketRequest): Promise<BucketReply> {
    const { shuffle, mayPack = false } = request
    const buckets = this.#stored(request)
    const { sizeBytes, isOnDisk } = buckets
    const head = { packed: mayPack && sizeBytes >= COMPRESS_BYTES_MIN, sizeBytes }
    const framed = this.#framed(shuffle, buckets)
    const body = head.packed ? compress(framed) : framed
    // Reading thousands of files could take longer than the caller waits for the head.
    if (isOnDisk || sizeBytes > EXECUTOR.wholeReplyBytesMax) return { head, body }
    return { head, body: bodyOf(await collect(body, Infinity)) }
  }

  async *#framed(shuffle: string, buckets: StoredBuckets): AsyncGenerator<Uint8Array> {
    for await (const pieces of buckets.read(EXECUTOR.chunkBytes)) {
      for (let first = 0; first < pieces.length;) {
        let end = first
        while (end < pieces.length && isSmall(pieces[end]!)) end += 1
        if (end > first) yield joinPieces(pieces.slice(first, end), { withHeaders: true })
        if (end < pieces.length) yield* this.#framedLarge(shuffle, pieces[end]!)
        first = end + 1
      }
    }
  }

  async *#framedLarge(shuffle: string, bucket: BucketPiece): AsyncGenerator<Uint8Array> {
    const { map, path, start, end } = bucket
    if (end - start > BUCKET_BYTES_MAX) {
      const details = { what: 'shuffle bucket', bytes: end - start, limitBytes: BUCKET_BYTES_MAX }
      throw new ShoalError(
        'TOO_LARGE',
        details,
        `bucket ${map} of shuffle ${shuffle} is too large to send: use more partitions`,
      )
    }
    yield bucketHeader(map, end - start)
    let at = start
    for await (const piece of path === undefined ? [bytesOf(bucket)] : readPieces({ path, start, end })) {
      at += piece.byteLength
      if (path !== undefined) markSingleWrite(piece)
      yield* inChunks(piece)
    }
    // The output was dropped mid-transfer. The reader must not mistake the next bucket for its remainder.
    if (at !== end) throw fetchFailed(shuffle, map, this.#transport.self, undefined)
  }

  /** Prefetches the remote buckets of a queued task. @returns A handle that drops those left unread. */
  prefetch(buckets: readonly { locations: ShuffleLocations; reduce: number }[]): Disposable {
    return this.#prefetcher.add(
      buckets.flatMap(({ locations: { shuffle, peers, version }, reduce }) =>
        holdersOf(peers)
          .list.filter(({ peer }) => peer !== this.#transport.self)
          .map(({ peer, maps }) => ({ peer, request: { shuffle, reduce, maps }, version })),
      ),
    )
  }

  /** One bucket of each map output, in map order, wherever they are. */
  fetch(
    { shuffle, peers, version }: ShuffleLocations,
    reduce: number,
    signal: AbortSignal,
  ): AsyncIterable<StreamChunk> {
    return mergeInMapOrder(shuffle, peers, {
      signal,
      open: (peer, maps) =>
        peer === this.#transport.self
          ? this.#own({ shuffle, reduce, maps })
          : this.#remote({ peer, request: { shuffle, reduce, maps }, version }, signal),
    })
  }

  /** Workers read all but tiny buckets from the files themselves. */
  async *#own(request: BucketRequest): AsyncGenerator<BucketPiece[]> {
    yield* this.#stored(request).read(PAGED_BYTES_MAX)
  }

  /** @throws FETCH_FAILED where an output is missing */
  #stored(request: BucketRequest): StoredBuckets {
    return this.#store.buckets(request, map =>
      fetchFailed(request.shuffle, map, this.#transport.self, undefined),
    )
  }

  async *#remote(fetch: BucketFetch, signal: AbortSignal): AsyncGenerator<BucketPiece[]> {
    const { head, body } = await this.#prefetcher.take(fetch, signal)
    const chunks = head.packed ? decompress(this.#countWire(body)) : body
    const parser = new BucketParser()
    for await (const chunk of chunks) {
      this.#fetchedBytes += chunk.byteLength
      if (!head.packed) this.#wireBytes += chunk.byteLength
      yield parser.push(chunk)
    }
    parser.end()
  }

  async *#countWire(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      this.#wireBytes += chunk.byteLength
      yield chunk
    }
  }
}
