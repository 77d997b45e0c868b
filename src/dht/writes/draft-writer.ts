import { closeSync, openSync, statfsSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { freeBytesOf } from '../../base/index.ts'
import type { FileFormat } from '../namespace-types.ts'
import { encodeChecksums } from '../store/block-file.ts'
import { RunningChecksums } from '../store/running-checksums.ts'
import { Splitter } from './splitter.ts'

/** Where a worker may write drafts: data files of blocks, which its peer replicates and adopts. */
export interface DraftPlace {
  /** The peer makes and removes it, so a worker that outlives its attempt can leave nothing behind. */
  directory: string
  format: FileFormat
  partitionBytes: number
}

/** Refers to the next bytes of a file, which were appended to a draft. */
export interface DraftAppend {
  draft: string
  addedBytes: number
  /** The block is complete. `checksums` is its checksum file. */
  end?: { checksums: Uint8Array; midLine: boolean }
}

/** New bytes are reported to the peer at this size, or after this interval. */
const REPORT_BYTES = 2 * 2 ** 20
const REPORT_MS = 500
/** Bytes written between checks of the free space. */
const SPACE_CHECK_BYTES = 16 * 2 ** 20

interface Draft {
  path: string
  descriptor: number
  sums: RunningChecksums
  reportedBytes: number
}

/** Splits files into blocks as a peer would, and writes each to a draft. Synchronous, so for workers only. */
export class DraftWriter {
  readonly #place: DraftPlace
  readonly #reserveBytes: number
  readonly #report: (appended: DraftAppend) => void
  #splitter: Splitter
  #draft: Draft | undefined
  #made = 0
  #uncheckedBytes = SPACE_CHECK_BYTES
  #reportedMs = performance.now()

  constructor(place: DraftPlace, reserveBytes: number, report: (appended: DraftAppend) => void) {
    this.#place = place
    this.#reserveBytes = reserveBytes
    this.#report = report
    this.#splitter = new Splitter(place)
  }

  /** @returns the unwritten rest if the disk refuses it; the writer has then reported all earlier bytes and closed */
  write(chunk: Uint8Array): Uint8Array | undefined {
    let at = 0
    for (const { bytes, cut, midLine } of this.#splitter.push(chunk)) {
      if (!this.#append(bytes)) {
        this.#reportGrowth()
        this.close()
        return chunk.subarray(at)
      }
      at += bytes.length
      if (cut) this.#endBlock(midLine)
    }
    const waitingBytes =
      this.#draft === undefined ? 0 : this.#draft.sums.sizeBytes - this.#draft.reportedBytes
    if (waitingBytes >= REPORT_BYTES || performance.now() - this.#reportedMs >= REPORT_MS)
      this.#reportGrowth()
    return undefined
  }

  /** Later bytes start a new file. */
  endFile(): void {
    this.#endBlock(false)
    this.#splitter = new Splitter(this.#place)
  }

  close(): void {
    const draft = this.#draft
    this.#draft = undefined
    if (draft !== undefined) closeSync(draft.descriptor)
  }

  /** False when the disk is at its reserve or fails. The peer's store finds out which, and other peers take the block. */
  #append(bytes: Uint8Array): boolean {
    try {
      if (!this.#hasFreeSpace(bytes.length)) return false
      const { descriptor, sums } = (this.#draft ??= this.#open())
      for (let at = 0; at < bytes.length;) at += writeSync(descriptor, bytes, at)
      sums.add(bytes)
      return true
    } catch {
      return false
    }
  }

  #hasFreeSpace(bytes: number): boolean {
    this.#uncheckedBytes += bytes
    if (this.#uncheckedBytes < SPACE_CHECK_BYTES) return true
    this.#uncheckedBytes = 0
    return freeBytesOf(statfsSync(this.#place.directory)) - bytes >= this.#reserveBytes
  }

  #open(): Draft {
    const path = join(this.#place.directory, String(this.#made++))
    return { path, descriptor: openSync(path, 'wx'), sums: new RunningChecksums(), reportedBytes: 0 }
  }

  #reportGrowth(end?: DraftAppend['end']): void {
    const draft = this.#draft
    if (draft === undefined) return
    const addedBytes = draft.sums.sizeBytes - draft.reportedBytes
    draft.reportedBytes += addedBytes
    this.#reportedMs = performance.now()
    if (addedBytes > 0 || end !== undefined)
      this.#report({ draft: draft.path, addedBytes, ...(end !== undefined && { end }) })
  }

  #endBlock(midLine: boolean): void {
    if (this.#draft === undefined) return
    this.#reportGrowth({ checksums: encodeChecksums(this.#draft.sums.finish()), midLine })
    this.close()
  }
}
