import { setImmediate } from 'node:timers/promises'
import { raceAbort, type AbortOptions } from '../../base/time/deadline.ts'
import { encodeRows, estimateBytes } from '../../rows/index.ts'
import type { FoundFile } from '../plan/inputs/file-layout.ts'
import type { FileResolver } from '../plan/ports/job-runner.ts'
import type { FileRange } from '../plan/plan.ts'

/** Partition boundaries fall between batches. */
const BATCH_ROWS = 1024
const BATCH_BYTES = 256 * 1024
/** The sampling interval for estimating row sizes. */
const SAMPLE_EVERY = 16
/** Twice this is in memory, since the next file fills while one is being stored. */
const FILE_BYTES = 8 * 1024 * 1024

/** A fully consumed stream. */
export type Streamed<T> =
  /** The stream was short, so its rows go into the plan. */
  | { rows: T[] }
  /** Stored in order, in partitions with about equal element counts. */
  | { files: FoundFile[]; parts: FileRange[][] }

interface Batch {
  file: number
  start: number
  end: number
  /** The global index of its first element. */
  first: number
}

/**
 * Spools a stream into session files. Backpressure keeps about 16 MiB of it in memory.
 * @throws the errors of the source and of storing, or the signal's reason
 */
export async function streamed<T>(
  source: AsyncIterable<T> | Iterable<T>,
  slices: number,
  files: Pick<FileResolver, 'keep'>,
  { signal }: AbortOptions = {},
): Promise<Streamed<T>> {
  const reading = new StreamReader<T>(files, signal).read(source, slices)
  // A stalled source would never reach the next check of the signal.
  return await (signal === undefined ? reading : raceAbort(reading, signal))
}

class StreamReader<T> {
  readonly #files: Pick<FileResolver, 'keep'>
  readonly #signal: AbortSignal | undefined
  readonly #stored: Promise<FoundFile>[] = []
  readonly #batches: Batch[] = []
  #open: T[] = []
  #openBytes = 0
  /** Encoded, for the next file. */
  #chunks: Uint8Array[] = []
  #chunkBytes = 0
  #rows = 0

  constructor(files: Pick<FileResolver, 'keep'>, signal: AbortSignal | undefined) {
    this.#files = files
    this.#signal = signal
  }

  async read(source: AsyncIterable<T> | Iterable<T>, slices: number): Promise<Streamed<T>> {
    for await (const element of source) {
      this.#signal?.throwIfAborted()
      const count = this.#open.push(element)
      if (count % SAMPLE_EVERY === 1) this.#openBytes += SAMPLE_EVERY * estimateBytes(element)
      if (count < BATCH_ROWS && this.#openBytes < BATCH_BYTES) continue
      this.#encode()
      if (this.#chunkBytes >= FILE_BYTES) await this.#store()
      // A synchronous source must not starve the event loop, which may serve a peer's heartbeats.
      else await setImmediate()
    }
    this.#signal?.throwIfAborted()
    if (this.#batches.length === 0) return { rows: this.#open }
    if (this.#open.length > 0) this.#encode()
    if (this.#chunkBytes > 0) await this.#store()
    return { files: await Promise.all(this.#stored), parts: partsOf(this.#batches, this.#rows, slices) }
  }

  #encode(): void {
    const bytes = encodeRows(this.#open)
    const [start, file] = [this.#chunkBytes, this.#stored.length]
    this.#batches.push({ file, start, end: start + bytes.length, first: this.#rows })
    this.#chunks.push(bytes)
    this.#chunkBytes += bytes.length
    this.#rows += this.#open.length
    this.#open = []
    this.#openBytes = 0
  }

  /** Starts storing the current file, and waits for the previous one. */
  async #store(): Promise<void> {
    const content = Buffer.concat(this.#chunks, this.#chunkBytes)
    this.#chunks = []
    this.#chunkBytes = 0
    const before = this.#stored.at(-1)
    const storing = this.#files.keep(content, { signal: this.#signal })
    // The error surfaces with the next file, or at the end.
    storing.catch(() => undefined)
    this.#stored.push(storing)
    await before
  }
}

/** Assigns each batch to the partition of its first element, and merges adjacent ranges. */
function partsOf(batches: readonly Batch[], rows: number, slices: number): FileRange[][] {
  const parts: FileRange[][] = Array.from({ length: slices }, () => [])
  for (const { file, start, end, first } of batches) {
    const part = parts[Math.floor((first * slices) / rows)]!
    const last = part.at(-1)
    if (last?.file === file && last.end === start) last.end = end
    else part.push({ file, start, end })
  }
  return parts
}
