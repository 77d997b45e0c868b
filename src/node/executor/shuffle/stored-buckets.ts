import { EXECUTOR } from '../../config.ts'
import type { IndexedBucket } from './bucket-index.ts'
import { NO_BYTES, viewOf, type BucketPiece } from './bucket-stream.ts'
import { PAGED_BYTES_MAX, readPart, type Page, type PageCache } from './output-files.ts'
import type { Spillable } from '../../disk/spilling-store.ts'

/** The limit of concurrent disk reads for one request. */
const READS_MAX = 16

/** An entry of the output store. */
export interface StoredOutput extends Spillable {
  sizeBytes: number
  /** A view of `bytes`, created when the first bucket is read. */
  view: DataView | undefined
  /** A reader may still refer to `bytes`, so they must not be freed eagerly. */
  isShared: boolean
}

/** The buckets of one reduce partition in this peer's map outputs: those that have bytes, and the last one. */
export class StoredBuckets {
  readonly sizeBytes: number = 0
  readonly isOnDisk: boolean = false
  readonly #pages: PageCache
  readonly #lost: (map: number) => Error
  /** Bytes are looked up when a bucket's turn comes, so that outputs can spill meanwhile. */
  readonly #found: readonly IndexedBucket<StoredOutput>[]

  /** @param lost Makes the error for a map output that cannot be read. */
  constructor(found: readonly IndexedBucket<StoredOutput>[], pages: PageCache, lost: (map: number) => Error) {
    this.#found = found
    this.#pages = pages
    this.#lost = lost
    for (const { output, start, end } of found) {
      this.sizeBytes += end - start
      this.isOnDisk ||= output.bytes === undefined && end > start
    }
  }

  /**
   * One piece for each bucket, about a chunk's worth at a time.
   * @param readBytesMax Larger buckets on disk are not read: their pieces name the file.
   */
  async *read(readBytesMax: number): AsyncGenerator<BucketPiece[]> {
    for (let next = 0; next < this.#found.length;) {
      const reads: Promise<void>[] = []
      const pieces = this.#gather(next, readBytesMax, reads)
      if (reads.length > 0) await Promise.all(reads)
      const lost = pieces.find(
        ({ path, view, start, end }) => view === NO_BYTES && path === undefined && end > start,
      )
      if (lost !== undefined) throw this.#lost(lost.map)
      next += pieces.length
      yield pieces
    }
  }

  /** A piece that cannot be read is left without its bytes. */
  #gather(first: number, readBytesMax: number, reads: Promise<void>[]): BucketPiece[] {
    const pieces: BucketPiece[] = []
    for (let at = first, heldBytes = 0; at < this.#found.length; at++) {
      const { output, map, start, end } = this.#found[at]!
      const { bytes, file } = output
      const view = bytes === undefined || end === start ? NO_BYTES : (output.view ??= viewOf(bytes))
      const piece: BucketPiece = { map, view, path: undefined, start, end, isLast: true }
      pieces.push(piece)
      if (view !== NO_BYTES) output.isShared = true
      else if (file !== undefined && end > start) {
        if (end - start > readBytesMax) {
          piece.path = file
          continue
        }
        const page = end - start <= PAGED_BYTES_MAX ? this.#pages.get(file, start) : undefined
        if (page === undefined) reads.push(this.#fill(piece, file, output.sizeBytes))
        else pointInto(piece, page)
      }
      heldBytes += end - start
      if (heldBytes >= EXECUTOR.chunkBytes || reads.length === READS_MAX) break
    }
    return pieces
  }

  async #fill(piece: BucketPiece, path: string, sizeBytes: number): Promise<void> {
    const { start, end } = piece
    try {
      const page =
        end - start <= PAGED_BYTES_MAX
          ? await this.#pages.load(path, start, sizeBytes)
          : { path, start, view: viewOf(await readPart({ path, start, end })) }
      if (page !== undefined && page.start + page.view.byteLength >= end) pointInto(piece, page)
    } catch {
      // A file that cannot be read is a lost output.
    }
  }
}

function pointInto(piece: BucketPiece, { start, view }: Page): void {
  piece.view = view
  piece.start -= start
  piece.end -= start
}
