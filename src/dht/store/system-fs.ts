import { close, closeSync, fdatasync, fstatSync, fsync, open, openSync, read, writev } from 'node:fs'
import * as promises from 'node:fs/promises'
import { promisify } from 'node:util'
import { CHANGED_DIRECTORY, WRITE_THROUGH, type StoreFile, type StoreFs } from './store-fs.ts'

const calls = {
  open: promisify(open),
  read: promisify(read),
  writev: promisify(writev),
  fdatasync: promisify(fdatasync),
  fsync: promisify(fsync),
  close: promisify(close),
}

/**
 * The real file system. Thread pool calls dominate the cost of a small block, so this uses plain descriptors: a
 * `FileHandle` costs more to create and collect, and always closes through the pool.
 */
export const systemFs: StoreFs = {
  ...promises,
  async open(path, flags) {
    // The kernel has it in memory, so this does not wait for the disk.
    if (flags === CHANGED_DIRECTORY) return new OpenFile(openSync(path, flags), false)
    return new OpenFile(await calls.open(path, flags), flags === WRITE_THROUGH && flags !== 'wx')
  },
  /** For small files. Node's own makes four calls in the pool, of which only these two wait for the disk. */
  async readFile(path) {
    const descriptor = await calls.open(path, 'r')
    try {
      const bytes = Buffer.allocUnsafe(fstatSync(descriptor).size)
      for (let at = 0; at < bytes.length;) {
        const { bytesRead } = await calls.read(descriptor, bytes, at, bytes.length - at, at)
        if (bytesRead === 0) return bytes.subarray(0, at)
        at += bytesRead
      }
      return bytes
    } finally {
      closeSync(descriptor)
    }
  },
}

/** Must not be closed while a call is in progress. */
class OpenFile implements StoreFile {
  /** Negative once closed: the number may be another file's by then. */
  #descriptor: number
  readonly #writesThrough: boolean
  #isSynced = false

  constructor(descriptor: number, writesThrough: boolean) {
    this.#descriptor = descriptor
    this.#writesThrough = writesThrough
  }

  read(bytes: Uint8Array, offset: number, length: number, position: number): Promise<{ bytesRead: number }> {
    return calls.read(this.#descriptor, bytes, offset, length, position)
  }

  async writev(chunks: Uint8Array[]): Promise<{ bytesWritten: number }> {
    this.#isSynced = false
    const written = await calls.writev(this.#descriptor, chunks)
    this.#isSynced = this.#writesThrough
    return written
  }

  async datasync(): Promise<void> {
    if (!this.#isSynced) await calls.fdatasync(this.#descriptor)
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
