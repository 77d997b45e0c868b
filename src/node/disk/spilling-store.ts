import { open, rm, writeFile } from 'node:fs/promises'
import { spillFailure } from './spill-failure.ts'

/** An entry's content is in memory, in a file, or both. A deleted entry has neither. */
export interface Spillable {
  bytes: Uint8Array | undefined
  file: string | undefined
}

export interface SpillingStoreOptions<Entry> {
  memoryBytesMax: number
  /** Named in errors. */
  peer: string
  pathOf(fileNumber: number): string
  /** Called after an entry has lost its bytes. `isWriting`: a write is still reading them. */
  onRelease?(entry: Entry, bytes: Uint8Array, isWriting: boolean): void
}

/**
 * Holds the bytes of `OutputStore` and `BroadcastStore` in memory up to a budget, and spills the oldest entries to one
 * file each. An entry leaves memory only once its file is written. Callers read the files back with `readSpilled`.
 */
export class SpillingStore<Entry extends Spillable> {
  readonly #options: SpillingStoreOptions<Entry>
  readonly #entries = new Map<string, Entry>()
  /** Oldest first. */
  readonly entries: ReadonlyMap<string, Entry> = this.#entries
  memoryBytes = 0
  /** The total written to files. */
  spilledBytes = 0
  #files = 0
  #isClosed = false
  /** Serializes spills, so that no entry is written twice. */
  #spilling: Promise<void> = Promise.resolve()
  #writing: Entry | undefined

  constructor(options: SpillingStoreOptions<Entry>) {
    this.#options = options
  }

  /** Adds an entry or makes it the newest; call `enforceBudget` next. @param bytes Given if read back from disk. */
  set(key: string, entry: Entry, bytes = entry.bytes): void {
    this.memoryBytes += (bytes?.byteLength ?? 0) - (this.#entries.get(key)?.bytes?.byteLength ?? 0)
    entry.bytes = bytes
    this.#entries.delete(key)
    this.#entries.set(key, entry)
  }

  /** Removes the entry at once, and resolves when its file is gone. */
  async delete(key: string): Promise<void> {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    const { file } = entry
    this.#entries.delete(key)
    entry.file = undefined
    this.#release(entry)
    if (file !== undefined) await rm(file, { force: true })
  }

  /** @throws DISK_FULL, DISK_FAILED */
  async enforceBudget(): Promise<void> {
    if (this.memoryBytes <= this.#options.memoryBytesMax) return
    const spilled = this.#spilling.then(() => this.#spill())
    this.#spilling = spilled.catch(() => {})
    await spilled
  }

  /** Waits for the write in progress. The caller removes the files. */
  async close(): Promise<void> {
    this.#entries.clear()
    this.#isClosed = true
    await this.#spilling
  }

  async #spill(): Promise<void> {
    for (const entry of this.#entries.values()) {
      if (this.memoryBytes <= this.#options.memoryBytesMax || this.#isClosed) return
      const { bytes } = entry
      if (bytes === undefined) continue
      if (entry.file === undefined) {
        const file = this.#options.pathOf(this.#files++)
        this.#writing = entry
        try {
          await writeFile(file, bytes)
        } catch (error) {
          await rm(file, { force: true })
          throw spillFailure(this.#options.peer, 'write', error)
        } finally {
          this.#writing = undefined
        }
        if (entry.bytes === undefined) {
          // The entry was deleted during the write.
          await rm(file, { force: true })
          continue
        }
        entry.file = file
        this.spilledBytes += bytes.byteLength
      }
      this.#release(entry)
    }
  }

  #release(entry: Entry): void {
    const { bytes } = entry
    if (bytes === undefined) return
    entry.bytes = undefined
    this.memoryBytes -= bytes.byteLength
    this.#options.onRelease?.(entry, bytes, entry === this.#writing)
  }
}

const READ_BYTES = 2 ** 20

/** Reads a range of a file, each megabyte into a new buffer. Ends early if the file is gone or too short. */
export async function* readSpilled(
  path: string,
  start: number,
  end: number,
): AsyncGenerator<Uint8Array, void> {
  await using file = await open(path, 'r').catch(() => undefined)
  if (file === undefined) return
  for (let at = start; at < end;) {
    const chunk = new Uint8Array(Buffer.allocUnsafeSlow(Math.min(READ_BYTES, end - at)).buffer)
    const { bytesRead } = await file.read(chunk, 0, chunk.byteLength, at)
    if (bytesRead === 0) return
    at += bytesRead
    yield chunk.subarray(0, bytesRead)
  }
}
