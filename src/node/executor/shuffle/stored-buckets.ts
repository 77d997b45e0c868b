import { EXECUTOR } from '../../config.ts'
import type { IndexedBucket } from './bucket-index.ts'
import { HEADER_BYTES, NO_BYTES, viewOf, type BucketSegment } from './bucket-stream.ts'
import { PAGED_BYTES_MAX, type OpenFiles, type Page, type PageCache } from './output-files.ts'
import type { Spillable } from '../../disk/spilling-store.ts'
import { SHUFFLE } from './config.ts'

export interface StoredOutput extends Spillable {
  sizeBytes: number
  checksum: number
  /** A view of `bytes`, created when the first bucket is read. */
  view: DataView | undefined
  /** A reader may still refer to `bytes`, so they must not be freed eagerly. */
  isShared: boolean
}

interface Disk {
  files: OpenFiles
  pages: PageCache
}

/**
 * Reads the non-empty buckets of one reduce partition, and always the last, from this peer's map outputs. `OutputStore`
 * creates one for each request. An output may spill meanwhile, but one that is dropped before its turn fails the read.
 */
export class StoredBuckets {
  readonly sizeBytes: number = 0
  /** With the headers of the wire format. */
  readonly framedBytes: number
  readonly #disk: Disk
  readonly #lost: (map: number) => Error
  /** Bytes are looked up when a bucket's turn comes, so that outputs can spill meanwhile. */
  readonly #found: readonly IndexedBucket<StoredOutput>[]

  /** @param lost Makes the error for a map output that cannot be read. */
  constructor(found: readonly IndexedBucket<StoredOutput>[], disk: Disk, lost: (map: number) => Error) {
    this.#found = found
    this.#disk = disk
    this.#lost = lost
    for (const { start, end } of found) this.sizeBytes += end - start
    this.framedBytes = this.sizeBytes + HEADER_BYTES * found.length
  }

  /** Combines the checksums of the outputs. */
  get checksum(): number {
    let sum = 0
    for (const { output } of this.#found) sum = (Math.imul(sum, 31) + output.checksum) | 0
    return sum >>> 0
  }

  /** Reads from the file that a segment names. */
  async readInto(
    target: Uint8Array,
    { map, path, start }: { map: number; path: string; start: number },
  ): Promise<void> {
    if (!(await this.#disk.files.read(path, start, target))) throw this.#lost(map)
  }

  /** Yields about a chunk of buckets at a time. One on disk is given as a range of its file, unless it is tiny. */
  async *read(): AsyncGenerator<BucketSegment[]> {
    for (let next = 0; next < this.#found.length;) {
      const reads: Promise<void>[] = []
      const segments = this.#gather(next, reads)
      if (reads.length > 0) await Promise.all(reads)
      const lost = segments.find(
        ({ path, view, start, end }) => view === NO_BYTES && path === undefined && end > start,
      )
      if (lost !== undefined) throw this.#lost(lost.map)
      next += segments.length
      yield segments
    }
  }

  /** A segment that cannot be read is left without its bytes. */
  #gather(first: number, reads: Promise<void>[]): BucketSegment[] {
    const segments: BucketSegment[] = []
    for (let at = first, heldBytes = 0; at < this.#found.length; at++) {
      const { output, map, start, end } = this.#found[at]!
      const { bytes, file } = output
      const view = bytes === undefined || end === start ? NO_BYTES : (output.view ??= viewOf(bytes))
      const segment: BucketSegment = { map, view, path: undefined, start, end, isLast: true }
      segments.push(segment)
      if (view !== NO_BYTES) output.isShared = true
      else if (file !== undefined && end > start) {
        if (end - start > PAGED_BYTES_MAX) {
          segment.path = file
          continue
        }
        const page = this.#disk.pages.get(file, start)
        if (page === undefined) reads.push(this.#fill(segment, file, output.sizeBytes))
        else pointInto(segment, page)
      }
      heldBytes += end - start
      if (heldBytes >= EXECUTOR.chunkBytes || reads.length === SHUFFLE.readsMax) break
    }
    return segments
  }

  async #fill(segment: BucketSegment, path: string, sizeBytes: number): Promise<void> {
    const page = await this.#disk.pages.load(path, segment.start, sizeBytes)
    if (page !== undefined && page.start + page.view.byteLength >= segment.end) pointInto(segment, page)
  }
}

function pointInto(segment: BucketSegment, { start, view }: Page): void {
  segment.view = view
  segment.start -= start
  segment.end -= start
}
