import { pipe } from 'it-pipe'
import { bodyOf, collect, ShoalError, type PeerId, type Transport } from '../../../base/index.ts'
import { fetchBuckets, type ShuffleLocations } from '../../../rdd/index.ts'
import { EXECUTOR } from '../../config.ts'
import {
  BucketPrefetcher,
  type BucketFetch,
  type BucketReply,
  type BucketRequest,
} from './bucket-prefetcher.ts'
import {
  BUCKET_BYTES_MAX,
  bucketHeader,
  fetchFailed,
  mapsByHolder,
  mergeInMapOrder,
  readBuckets,
  type BucketPiece,
  type FetchedPiece,
} from './bucket-stream.ts'
import { inChunks } from './chunks.ts'
import type { OutputStore, StoredBucket } from './output-store.ts'
import { compress, decompress } from './compression.ts'
import { wholeBatches } from '../../../rdd/worker.ts'

const NOTHING = new Uint8Array()
/** What is smaller than a few packets is not compressed. */
const COMPRESS_BYTES_MIN = 8 * 1024

/** Hands map outputs to the reducers that ask, and gets those that this peer's own reducers need. */
export class ShuffleExchange {
  readonly #transport: Transport
  readonly #store: OutputStore
  readonly #prefetcher: BucketPrefetcher
  #fetchedBytes = 0
  #wireBytes = 0

  /** @param isFar True of peers on other hosts: what comes from there is compressed. */
  constructor(transport: Transport, store: OutputStore, isFar: (peer: PeerId) => boolean) {
    this.#transport = transport
    this.#store = store
    this.#prefetcher = new BucketPrefetcher((peer, request, signal) =>
      transport.call(peer, fetchBuckets, { ...request, ...(isFar(peer) && { mayPack: true }) }, { signal }),
    )
  }

  /** Bytes of buckets that came from other peers since the start, and what of them was on the wire. */
  get traffic(): { fetchedBytes: number; wireBytes: number } {
    return { fetchedBytes: this.#fetchedBytes, wireBytes: this.#wireBytes }
  }

  /** The answer to `rdd.shuffle.fetch`. */
  async serve(request: BucketRequest): Promise<BucketReply> {
    const { shuffle, reduce, maps, mayPack = false } = request
    let sizeBytes = 0
    let isOnDisk = false
    for (const map of maps) {
      const bucket = this.#store.bucket(shuffle, map, reduce)
      sizeBytes += bucket?.sizeBytes ?? 0
      isOnDisk ||= bucket?.file !== undefined
    }
    const head = { packed: mayPack && sizeBytes >= COMPRESS_BYTES_MIN, sizeBytes }
    const body = head.packed ? compress(this.#served(request)) : this.#served(request)
    // Reading thousands of files could take longer than the caller waits for the head.
    if (isOnDisk || sizeBytes > EXECUTOR.wholeReplyBytesMax) return { head, body }
    return { head, body: bodyOf(await collect(body, Infinity)) }
  }

  async *#served(head: BucketRequest): AsyncGenerator<Uint8Array> {
    for (const { map, sizeBytes, pieces } of this.#buckets(head.shuffle, head.reduce, head.maps)) {
      if (sizeBytes > BUCKET_BYTES_MAX) {
        const details = { what: 'shuffle bucket', bytes: sizeBytes, limitBytes: BUCKET_BYTES_MAX }
        throw new ShoalError(
          'TOO_LARGE',
          details,
          `bucket ${map} of shuffle ${head.shuffle} is too large to send: use more partitions`,
        )
      }
      yield bucketHeader(map, sizeBytes)
      let sent = 0
      for await (const piece of pieces) {
        sent += piece.byteLength
        if (piece.byteLength > 0) yield* inChunks(piece)
      }
      // Dropped while it was sent; the reader must not take what follows for the rest of it.
      if (sent !== sizeBytes) throw fetchFailed(head.shuffle, map, this.#transport.self, undefined)
    }
  }

  /** Begins to fetch what a waiting task will read from other peers. @returns drops what it has not read */
  prefetch(buckets: readonly { locations: ShuffleLocations; reduce: number }[]): Disposable {
    return this.#prefetcher.add(
      buckets.flatMap(({ locations: { shuffle, peers, version }, reduce }) =>
        [...mapsByHolder(peers)]
          .filter(([peer]) => peer !== this.#transport.self)
          .map(([peer, maps]) => ({ peer, request: { shuffle, reduce, maps }, version })),
      ),
    )
  }

  /** One bucket of each map output, in map order, wherever they are. */
  fetch(
    { shuffle, peers, version }: ShuffleLocations,
    reduce: number,
    signal: AbortSignal,
  ): AsyncIterable<FetchedPiece> {
    return mergeInMapOrder(shuffle, peers, {
      signal,
      open: (peer, maps) =>
        peer === this.#transport.self
          ? this.#own(shuffle, reduce, maps)
          : this.#remote({ peer, request: { shuffle, reduce, maps }, version }, signal),
    })
  }

  async *#own(shuffle: string, reduce: number, maps: number[]): AsyncGenerator<BucketPiece> {
    for (const { map, sizeBytes, pieces, file } of this.#buckets(shuffle, reduce, maps)) {
      if (file !== undefined) {
        yield { map, bytes: NOTHING, file, isLast: true }
        continue
      }
      let read = 0
      const batches = pipe(
        pieces,
        counting(bytes => (read += bytes)),
        wholeBatches,
      )
      for await (const bytes of batches) yield { map, bytes, isLast: false }
      if (read !== sizeBytes) throw fetchFailed(shuffle, map, this.#transport.self, undefined)
      yield { map, bytes: NOTHING, isLast: true }
    }
  }

  /** The buckets that are to be sent. @throws FETCH_FAILED where an output is missing */
  *#buckets(
    shuffle: string,
    reduce: number,
    maps: readonly number[],
  ): Generator<StoredBucket & { map: number }> {
    const last = maps.at(-1)
    for (const map of maps) {
      const bucket = this.#store.bucket(shuffle, map, reduce)
      if (bucket === undefined) throw fetchFailed(shuffle, map, this.#transport.self, undefined)
      if (bucket.sizeBytes > 0 || map === last) yield { map, ...bucket }
    }
  }

  async *#remote(fetch: BucketFetch, signal: AbortSignal): AsyncGenerator<BucketPiece> {
    const { head, body } = await this.#prefetcher.take(fetch, signal)
    yield* pipe(
      body,
      counting(bytes => (this.#wireBytes += bytes)),
      chunks => (head.packed ? decompress(chunks) : chunks),
      counting(bytes => (this.#fetchedBytes += bytes)),
      readBuckets,
    )
  }
}

/** A stage that passes chunks on and reports their sizes. */
function counting(
  count: (bytes: number) => void,
): (chunks: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array> {
  return async function* (chunks) {
    for await (const chunk of chunks) {
      count(chunk.byteLength)
      yield chunk
    }
  }
}
