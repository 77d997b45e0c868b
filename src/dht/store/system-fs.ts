import { close, closeSync, fdatasync, fsync, open, read, writev } from 'node:fs'
import * as promises from 'node:fs/promises'
import { promisify } from 'node:util'
import type { StoreFile, StoreFs } from './store-fs.ts'

const calls = {
  open: promisify(open),
  read: promisify(read),
  writev: promisify(writev),
  fdatasync: promisify(fdatasync),
  fsync: promisify(fsync),
  close: promisify(close),
}

/**
 * The file system of this machine. A small block costs little but its calls into the thread pool, so files are plain
 * descriptors: a `FileHandle` takes more to make and to collect, and always closes through the pool.
 */
export const systemFs: StoreFs = {
  ...promises,
  open: async (path, flags) => new OpenFile(await calls.open(path, flags)),
}

/** Must not be closed while a call is under way. */
class OpenFile implements StoreFile {
  /** Negative once closed: the number may be another file's by then. */
  #descriptor: number
  #isSynced = false

  constructor(descriptor: number) {
    this.#descriptor = descriptor
  }

  read(bytes: Uint8Array, offset: number, length: number, position: number): Promise<{ bytesRead: number }> {
    return calls.read(this.#descriptor, bytes, offset, length, position)
  }

  writev(chunks: Uint8Array[]): Promise<{ bytesWritten: number }> {
    this.#isSynced = false
    return calls.writev(this.#descriptor, chunks)
  }

  async datasync(): Promise<void> {
    await calls.fdatasync(this.#descriptor)
    this.#isSynced = true
  }

  async sync(): Promise<void> {
    await calls.fsync(this.#descriptor)
    this.#isSynced = true
  }

  async close(): Promise<void> {
    const descriptor = this.#descriptor
    if (descriptor < 0) return
    this.#descriptor = -1
    // Right after a sync, closing has nothing to write and does not wait for the disk.
    if (this.#isSynced) closeSync(descriptor)
    else await calls.close(descriptor)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
