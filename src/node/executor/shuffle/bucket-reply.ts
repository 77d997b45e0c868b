import { bodyOf, collect, markSingleWrite, ShoalError } from '../../../base/index.ts'
import { EXECUTOR } from '../../config.ts'
import {
  BUCKET_BYTES_MAX,
  copySegment,
  HEADER_BYTES,
  viewOf,
  writeHeader,
  type BucketSegment,
  type BucketReply,
  type BucketRequest,
} from './bucket-stream.ts'
import { SHUFFLE } from './config.ts'
import type { PiecePacker } from './packed-pieces.ts'
import type { StoredBuckets } from './stored-buckets.ts'

/** Replies smaller than a few packets are not compressed. */
const COMPRESS_BYTES_MIN = 8 * 1024

/**
 * Builds the reply of `ShuffleExchange` to a request for buckets: as many of the requested reduce partitions as fit
 * into an inline body or the requested size, or else a stream of the first.
 * @param onProgress Reading thousands of files may take longer than the caller waits for the head.
 */
export async function bucketReply(
  { reduce, also = [], replyBytes = 0, offset = 0, mayPack = false }: BucketRequest,
  bucketsOf: (reduce: number) => StoredBuckets,
  packer: PiecePacker,
  onProgress: () => void,
): Promise<BucketReply> {
  const first = bucketsOf(reduce)
  const partitions = [first]
  let { sizeBytes, framedBytes } = first
  const bytesMax = Math.max(EXECUTOR.wholeReplyBytesMax, Math.min(replyBytes, SHUFFLE.replyBytesMax))
  for (const other of offset === 0 ? also : []) {
    const buckets = bucketsOf(other)
    if (framedBytes + buckets.framedBytes > bytesMax) break
    partitions.push(buckets)
    sizeBytes += buckets.sizeBytes
    framedBytes += buckets.framedBytes
  }
  const packed = mayPack && sizeBytes >= COMPRESS_BYTES_MIN
  const head: BucketReply['head'] = { packed, sizeBytes, checksum: first.checksum }
  if (partitions.length > 1) head.sizes = partitions.map(buckets => buckets.framedBytes)
  if (packed) {
    const isAhead = framedBytes <= SHUFFLE.packedAheadBytesMax
    const pieces = packer.pack(
      sentFrom(offset, framed(partitions, framedBytes, isAhead ? onProgress : undefined)),
    )
    const body = isAhead ? bodyOf(...(await Array.fromAsync(pieces))) : pieces
    return { head: { ...head, inPieces: true }, body }
  }
  const isWhole = offset === 0 && framedBytes <= EXECUTOR.wholeReplyBytesMax
  if (!isWhole) return { head, body: sentFrom(offset, framed(partitions, framedBytes)) }
  return { head, body: bodyOf(await collect(framed(partitions, framedBytes, onProgress), Infinity)) }
}

async function* sentFrom(offset: number, buffers: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let skipBytes = offset
  for await (const buffer of buffers) {
    const rest = buffer.subarray(skipBytes)
    skipBytes -= buffer.length - rest.length
    markSingleWrite(rest)
    if (rest.length > 0) yield rest
  }
}

/** The partitions in the wire format, in buffers of their own. Files are read straight into these. */
async function* framed(
  partitions: readonly StoredBuckets[],
  framedBytes: number,
  onProgress?: () => void,
): AsyncGenerator<Uint8Array> {
  const startMs = performance.now()
  const buffer = new ReplyBuffer(framedBytes)
  for (const buckets of partitions) {
    for await (const segments of buckets.read()) {
      for (let next = 0; next < segments.length;) {
        next = buffer.fill(buckets, segments, next)
        if (buffer.reads.length > 0) await Promise.all(buffer.reads.splice(0))
        // A report is a message, which a quick reply can do without.
        if (performance.now() - startMs > SHUFFLE.progressAfterMs) onProgress?.()
        if (buffer.isFull) yield buffer.take()
      }
    }
  }
}

class ReplyBuffer {
  /** The buffer is uninitialized where one of these has not succeeded. */
  readonly reads: Promise<void>[] = []
  #leftBytes: number
  #bytes: Uint8Array | undefined
  #at = 0
  #isInsideBucket = false

  constructor(totalBytes: number) {
    this.#leftBytes = totalBytes
  }

  get isFull(): boolean {
    return this.#at === this.#leftBytes || this.#at + HEADER_BYTES > SHUFFLE.replyBufferBytes
  }

  /** Consumes segments until it is full or has to wait for the disk. @returns the index of the first unfinished one */
  fill(buckets: StoredBuckets, segments: readonly BucketSegment[], first: number): number {
    this.#bytes ??= Buffer.allocUnsafeSlow(Math.min(this.#leftBytes, SHUFFLE.replyBufferBytes))
    const bytes = this.#bytes
    const view = viewOf(bytes)
    let next = first
    while (next < segments.length && !this.isFull && this.reads.length < SHUFFLE.readsMax) {
      const segment = segments[next]!
      const { map, path, start, end } = segment
      if (end - start > BUCKET_BYTES_MAX) {
        this.reads.push(Promise.reject(tooLarge(segment)))
        break
      }
      if (!this.#isInsideBucket) {
        writeHeader(view, this.#at, map, end - start)
        this.#at += HEADER_BYTES
      }
      const length = Math.min(end - start, bytes.length - this.#at)
      if (path === undefined) copySegment(segment, length, view, this.#at)
      else
        this.reads.push(buckets.readInto(bytes.subarray(this.#at, this.#at + length), { map, path, start }))
      this.#at += length
      segment.start += length
      this.#isInsideBucket = segment.start < end
      if (!this.#isInsideBucket) next += 1
    }
    return next
  }

  take(): Uint8Array {
    const bytes = this.#bytes!.subarray(0, this.#at)
    this.#leftBytes -= this.#at
    this.#bytes = undefined
    this.#at = 0
    return bytes
  }
}

function tooLarge({ map, start, end }: BucketSegment): ShoalError {
  return new ShoalError(
    'TOO_LARGE',
    { what: 'shuffle bucket', bytes: end - start, limitBytes: BUCKET_BYTES_MAX },
    `a bucket of map output ${map} is too large to send: use more partitions`,
  )
}
