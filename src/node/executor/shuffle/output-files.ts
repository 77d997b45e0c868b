import { close, open, read } from 'node:fs'
import { promisify } from 'node:util'
import { viewOf } from './bucket-stream.ts'
import { SHUFFLE } from './config.ts'

/** Descriptors, because a FileHandle costs more than reading a small bucket. */
const [openFile, readFile, closeFile] = [promisify(open), promisify(read), promisify(close)]

const PAGE_BYTES = 4096
/** Buckets up to this size are read through the page cache. Pages overlap by this much, so that no bucket spans two. */
export const PAGED_BYTES_MAX = 1024

interface OpenFile {
  descriptor: Promise<number>
  /** Reads in progress, plus one while the file is cached. */
  users: number
}

/** Caches descriptors for `OutputStore`, because opening a file costs the main thread more than reading a bucket. */
export class OpenFiles {
  readonly #files = new Map<string, OpenFile>()
  #expiry: NodeJS.Timeout | undefined

  /** Fills `target`. @returns false when the file is gone, unreadable or too short */
  async read(path: string, start: number, target: Uint8Array): Promise<boolean> {
    const file = this.#files.get(path) ?? this.#open(path)
    file.users += 1
    try {
      const descriptor = await file.descriptor
      for (let at = 0; at < target.length;) {
        const { bytesRead } = await readFile(descriptor, target, at, target.length - at, start + at)
        if (bytesRead === 0) return false
        at += bytesRead
      }
      return true
    } catch {
      this.forget(path)
      return false
    } finally {
      release(file)
    }
  }

  forget(path: string): void {
    const file = this.#files.get(path)
    this.#files.delete(path)
    if (file !== undefined) release(file)
  }

  clear(): void {
    clearTimeout(this.#expiry)
    this.#expiry = undefined
    for (const path of this.#files.keys()) this.forget(path)
  }

  /** Nothing is evicted: each request scans all files of its shuffle, which would defeat an LRU cache. */
  #open(path: string): OpenFile {
    const file = { descriptor: openFile(path, 'r'), users: 0 }
    if (this.#files.size < SHUFFLE.openFilesMax) {
      file.users = 1
      this.#files.set(path, file)
      this.#expiry ??= setTimeout(() => this.clear(), SHUFFLE.openFileMs).unref()
    }
    return file
  }
}

function release(file: OpenFile): void {
  if (--file.users === 0) file.descriptor.then(closeFile).catch(() => {})
}

export interface Page {
  path: string
  /** The page's offset in the file. */
  start: number
  view: DataView
}

/**
 * Caches pages of spilled map outputs. Reduce tasks run roughly in the order of their buckets, so one read serves the
 * tiny buckets of many tasks. The oldest page is evicted first.
 */
export class PageCache {
  readonly #pagesMax: number
  readonly #files: OpenFiles
  readonly #byFile = new Map<string, Map<number, Page>>()
  readonly #byAge = new Set<Page>()

  constructor(bytesMax: number, files: OpenFiles) {
    this.#files = files
    this.#pagesMax = Math.floor(bytesMax / (PAGE_BYTES + PAGED_BYTES_MAX))
  }

  /** The page for a bucket that begins at this offset. */
  get(path: string, offset: number): Page | undefined {
    return this.#byFile.get(path)?.get(Math.floor(offset / PAGE_BYTES))
  }

  /** @param sizeBytes of the file. @returns undefined when the file is gone or too short */
  async load(path: string, offset: number, sizeBytes: number): Promise<Page | undefined> {
    const start = offset - (offset % PAGE_BYTES)
    const end = Math.min(start + PAGE_BYTES + PAGED_BYTES_MAX, sizeBytes)
    const pages = this.#byFile.get(path) ?? new Map<number, Page>()
    this.#byFile.set(path, pages)
    const bytes = Buffer.allocUnsafeSlow(end - start)
    if (!(await this.#files.read(path, start, bytes))) return undefined
    const page = { path, start, view: viewOf(bytes) }
    // Meanwhile another task may have loaded it, or another output may have taken the name.
    if (this.#byFile.get(path) !== pages || pages.has(start / PAGE_BYTES)) return page
    pages.set(start / PAGE_BYTES, page)
    this.#byAge.add(page)
    for (const oldest of this.#byAge) {
      if (this.#byAge.size <= this.#pagesMax) break
      this.#byAge.delete(oldest)
      this.#byFile.get(oldest.path)?.delete(oldest.start / PAGE_BYTES)
    }
    return page
  }

  forget(path: string): void {
    for (const page of this.#byFile.get(path)?.values() ?? []) this.#byAge.delete(page)
    this.#byFile.delete(path)
  }
}
