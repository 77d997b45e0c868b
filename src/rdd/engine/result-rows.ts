import { crc32 } from 'node:zlib'
import { joined, RowEncoder } from '../../rows/index.ts'
import type { SpillFile } from '../plan/task.ts'
import type { MemoryReservation } from '../task/task-memory.ts'

const NO_BYTES = new Uint8Array()

/** The encoded rows of a task's result, in memory or in a sealed (complete and closed) file. */
export interface FinishedRows {
  rows: number
  sizeBytes: number
  checksum: number
  content: { bytes: Uint8Array } | { file: string }
}

/**
 * Collects the encoded rows of a result task for `TaskRun`. They go to a file when the result is large or memory runs
 * out, and the bytes are the same either way.
 */
export class ResultRows {
  readonly encoder = new RowEncoder()
  readonly #memory: MemoryReservation
  readonly #openOutput: () => SpillFile
  readonly #fileBytesMin: number
  #file: SpillFile | undefined
  /** Batches that could not be written. They follow those in the file. */
  #unwritten: Uint8Array = NO_BYTES
  #writtenBytes = 0
  #checksum = 0

  /** @param fileBytesMin Results of at least this size go to a file, unless the disk is full. */
  constructor(memory: MemoryReservation, openOutput: () => SpillFile, fileBytesMin = Infinity) {
    this.#memory = memory
    this.#openOutput = openOutput
    this.#fileBytesMin = fileBytesMin
  }

  /** Charges the encoded rows to the task, or moves them to the file. */
  measure(): void {
    if (this.#unwritten.length === 0 && this.encoder.encodedBytes >= this.#fileBytesMin) this.#tryWrite()
    if (this.#memory.tryResize(this.#unwritten.length + this.encoder.heldBytes)) return
    this.#memory.spill.bytes += this.#write()
    // The open batch stays in memory. It is at most a megabyte, except with huge rows.
    this.#memory.tryResize(0)
    this.#memory.forceGrow(this.encoder.heldBytes)
  }

  /** @returns how many bytes it wrote */
  #write(): number {
    const taken = this.encoder.take()
    const chunk = this.#unwritten.length === 0 ? taken : Buffer.concat([this.#unwritten, taken])
    this.#unwritten = chunk
    this.#file ??= this.#openOutput()
    this.#file.append(chunk)
    this.#unwritten = NO_BYTES
    this.#writtenBytes += chunk.length
    this.#checksum = crc32(chunk, this.#checksum)
    return chunk.length
  }

  /** A full disk fails only a result that does not fit into the task's memory either. */
  #tryWrite(): boolean {
    try {
      this.#write()
      return true
    } catch (error) {
      if (!this.#memory.tryResize(this.#writtenBytes + this.#unwritten.length)) throw error
      return false
    }
  }

  finish(): FinishedRows {
    const { rows } = this.encoder
    this.encoder.flush()
    const isForFile =
      this.#writtenBytes + this.#unwritten.length > 0 || this.encoder.encodedBytes >= this.#fileBytesMin
    if (isForFile && this.#tryWrite()) {
      const content = { file: this.#file!.seal() }
      return { rows, sizeBytes: this.#writtenBytes, checksum: this.#checksum, content }
    }
    const written = this.#file?.read(0, this.#writtenBytes) ?? NO_BYTES
    const bytes = isForFile
      ? joined([written, this.#unwritten], written.length + this.#unwritten.length)
      : this.encoder.finish()
    return { rows, sizeBytes: bytes.length, checksum: crc32(bytes), content: { bytes } }
  }

  /** Deletes the file, unless it is sealed. */
  discard(): void {
    this.#file?.close()
  }
}
