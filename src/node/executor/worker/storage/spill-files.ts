import { closeSync, mkdirSync, openSync, rmSync, statfsSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { freeBytesOf, succeeds } from '../../../../base/index.ts'
import type { SpillFile } from '../../../../rdd/index.ts'
import { diskFull, spillFailure } from '../../../disk/spill-failure.ts'
import { readFully } from '../file-part.ts'

/** Free disk space is checked each time this much has been written. */
const SPACE_CHECK_BYTES = 64 * 1024 * 1024

export interface SpillFilesOptions {
  /** Where files are made; emptied when the peer starts. */
  directory: string
  /** The prefix of this worker's file names. */
  prefix: string
  /** Disk space to leave free. */
  reserveBytes: number
  /** Named in errors. */
  peer: string
}

/**
 * Creates the files of a worker's tasks: spills, large outputs and cached partitions. I/O is synchronous, because a
 * worker has nothing else to do. Scratch files are unlinked at once where possible, so they vanish however it ends.
 */
export class SpillFiles {
  readonly #options: SpillFilesOptions
  #made = 0
  #uncheckedBytes = SPACE_CHECK_BYTES

  constructor(options: SpillFilesOptions) {
    this.#options = options
  }

  /** @param name For a file that outlives the task. A scratch file needs none. */
  open(name?: string): SpillFile {
    const path = join(this.#options.directory, name ?? `${this.#options.prefix}-${this.#made++}.spill`)
    const descriptor = this.#try('open', () => {
      mkdirSync(this.#options.directory, { recursive: true })
      return openSync(path, 'w+')
    })
    const hasName = name !== undefined || !removed(path)
    return this.#file(path, descriptor, hasName)
  }

  #file(path: string, descriptor: number, hasName: boolean): SpillFile {
    let size = 0
    let isOpen = true
    const close = (remove: boolean): void => {
      if (!isOpen) return
      isOpen = false
      closeSync(descriptor)
      if (remove && hasName) removed(path)
    }
    return {
      append: bytes => {
        const start = size
        this.#checkFreeSpace(bytes.length)
        this.#try('write', () => {
          for (let at = 0; at < bytes.length;) {
            const written = writeSync(descriptor, bytes, at, bytes.length - at, start + at)
            at += written
          }
        })
        size = start + bytes.length
        return start
      },
      read: (start, end) =>
        this.#try('read', () => {
          const bytes = new Uint8Array(end - start)
          if (!readFully(descriptor, bytes, start)) throw new Error(`${path} ends before byte ${end}`)
          return bytes
        }),
      seal: () => {
        close(false)
        return path
      },
      close: () => close(true),
    }
  }

  #checkFreeSpace(bytes: number): void {
    this.#uncheckedBytes += bytes
    if (this.#uncheckedBytes < SPACE_CHECK_BYTES) return
    const freeBytes = freeBytesOf(this.#try('statfs', () => statfsSync(this.#options.directory)))
    if (freeBytes < this.#options.reserveBytes) throw diskFull(this.#options.peer, freeBytes)
    // Only now, or each failed task would let the next one write into the reserve.
    this.#uncheckedBytes = 0
  }

  #try<T>(operation: string, act: () => T): T {
    try {
      return act()
    } catch (error) {
      throw spillFailure(this.#options.peer, operation, error)
    }
  }
}

function removed(path: string): boolean {
  // Some systems cannot unlink an open file. It is removed on close, or when the peer restarts.
  return succeeds(() => rmSync(path, { force: true }))
}
