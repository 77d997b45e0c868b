import type { z } from 'zod'
import { ShoalError, type Reply } from '../../../base/index.ts'
import type { fetchBuckets } from '../../../rdd/index.ts'
import { EXECUTOR } from '../../config.ts'

export type BucketRequest = z.infer<typeof fetchBuckets.request>
export type BucketReply = Reply<z.infer<typeof fetchBuckets.reply>>

/**
 * The wire format of one reduce partition: `[u32 map][u32 length][bytes]` for each bucket (one map task's rows for it),
 * little endian, in ascending map order and with arbitrary chunking. Most buckets of a wide shuffle are empty, so these
 * are omitted, except for the last bucket, which marks the end.
 */
export const HEADER_BYTES = 8
/** The largest length that fits in the header. */
export const BUCKET_BYTES_MAX = 0xffff_ffff

/**
 * A bucket, or a part of it: [start, end) of `view`, or of a file of this peer. Segments are passed on in arrays,
 * because an await costs more than a bucket of a few rows.
 */
export interface BucketSegment {
  map: number
  view: DataView
  path: string | undefined
  start: number
  end: number
  isLast: boolean
}

export const NO_BYTES = viewOf(new Uint8Array())
/** Up to this size a loop copies faster than a call into the engine. */
const LOOP_BYTES_MAX = 128

export function viewOf({ buffer, byteOffset, byteLength }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, byteLength)
}

/** The segment must be in memory. */
export function bytesOf({ view, start, end }: BucketSegment): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset + start, end - start)
}

export function writeHeader(target: DataView, at: number, map: number, length: number): void {
  target.setUint32(at, map, true)
  target.setUint32(at + 4, length, true)
}

/** Larger segments are passed on by themselves: a copy would cost more than a message. */
export function isSmall({ path, start, end }: BucketSegment): boolean {
  return path === undefined && end - start < EXECUTOR.joinedBucketBytesMax
}

/** Copies segments that are in memory into one buffer. */
export function joinSegments(segments: readonly BucketSegment[]): Uint8Array {
  let sizeBytes = 0
  for (const { start, end } of segments) sizeBytes += end - start
  const joined = new Uint8Array(sizeBytes)
  const target = viewOf(joined)
  let at = 0
  for (const segment of segments) {
    copySegment(segment, segment.end - segment.start, target, at)
    at += segment.end - segment.start
  }
  return joined
}

/** Copies the first `length` bytes of a segment that is in memory. */
export function copySegment(
  { view, start }: BucketSegment,
  length: number,
  target: DataView,
  at: number,
): void {
  if (length <= LOOP_BYTES_MAX && length % 4 === 0)
    for (let i = 0; i < length; i += 4) target.setInt32(at + i, view.getInt32(start + i, true), true)
  else {
    const bytes = new Uint8Array(view.buffer, view.byteOffset + start, length)
    new Uint8Array(target.buffer, target.byteOffset + at, length).set(bytes)
  }
}

/** Reads buckets off a body without copying them: one that spans chunks comes in several segments. */
export class BucketParser {
  readonly #header = new DataView(new ArrayBuffer(HEADER_BYTES))
  #headerBytes = 0
  /** The bucket that continues in the next chunk. */
  #open: { map: number; leftBytes: number } | undefined

  /** @throws BAD_MESSAGE when the body has ended inside a bucket */
  end(): void {
    if (this.#headerBytes === 0 && this.#open === undefined) return
    throw badReply('the body ended inside a bucket')
  }

  /** @returns the segments in the chunk */
  push(bytes: Uint8Array): BucketSegment[] {
    const segments: BucketSegment[] = []
    const view = viewOf(bytes)
    for (let at = 0; at < bytes.length;) {
      if (this.#open !== undefined) {
        const { map, leftBytes } = this.#open
        const length = Math.min(leftBytes, bytes.length - at)
        const isLast = length === leftBytes
        segments.push({ map, view, path: undefined, start: at, end: (at += length), isLast })
        this.#open = isLast ? undefined : { map, leftBytes: leftBytes - length }
        continue
      }
      const isCut = this.#headerBytes > 0 || bytes.length - at < HEADER_BYTES
      const header = isCut ? this.#header : view
      const headerAt = isCut ? 0 : at
      if (isCut) {
        while (this.#headerBytes < HEADER_BYTES && at < bytes.length)
          header.setUint8(this.#headerBytes++, bytes[at++]!)
        if (this.#headerBytes < HEADER_BYTES) break
        this.#headerBytes = 0
      } else at += HEADER_BYTES
      const map = header.getUint32(headerAt, true)
      const length = header.getUint32(headerAt + 4, true)
      if (length > bytes.length - at) this.#open = { map, leftBytes: length }
      else segments.push({ map, view, path: undefined, start: at, end: (at += length), isLast: true })
    }
    return segments
  }
}

export function badReply(reason: string): ShoalError {
  return new ShoalError('BAD_MESSAGE', { type: 'rdd.shuffle.fetch', reason }, reason)
}

export function fetchFailed(shuffle: string, map: number, peer: string, cause: unknown): ShoalError {
  return new ShoalError(
    'FETCH_FAILED',
    { shuffle, map, peer },
    `map output ${map} of shuffle ${shuffle} could not be read from ${peer}`,
    { cause },
  )
}
