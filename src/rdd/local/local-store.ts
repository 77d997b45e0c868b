import { randomBytes } from 'node:crypto'
import { posix } from 'node:path'
import { invalidPath, ShoalError } from '../../base/errors.ts'
import type { Revision } from '../../base/revision.ts'
import { alreadyExists, isADirectory, notADirectory, notFound } from '../../base/paths/path-errors.ts'
import { sleep, type AbortOptions } from '../../base/time/deadline.ts'
import type { FileStore, PlaceOptions, StoreEntry } from '../plan/ports/file-store.ts'

const WATCH_POLL_MS = 5

interface Version {
  fileId: string
  modifiedMs: number
}

interface Status extends Partial<Version> {
  path: string
  name: string
  type: 'file' | 'directory'
  sizeBytes: number
  partitions?: number
  children?: number
}

/** Contents by path, each with the version that it got when it was first stored. */
export class VersionedContents extends Map<string, Uint8Array> {
  readonly #versions = new WeakMap<Uint8Array, Version>()
  /** The number of writes so far. */
  writes = 0
  isClosed = false

  override set(path: string, content: Uint8Array, fileId = randomBytes(16).toString('hex')): this {
    if (!this.#versions.has(content)) this.#versions.set(content, { fileId, modifiedMs: Date.now() })
    this.writes++
    return super.set(path, content)
  }

  override clear(): void {
    this.isClosed = true
    super.clear()
  }

  versionOf(content: Uint8Array): Version {
    return this.#versions.get(content)!
  }
}

/**
 * The store of `LocalFiles`, with the errors of the mesh. As in S3, a directory is a common prefix of paths, and an
 * empty entry whose path ends in a slash lets it exist without files.
 */
export class LocalStore implements FileStore {
  readonly #contents: VersionedContents

  constructor(contents: VersionedContents) {
    this.#contents = contents
  }

  async list(directory: string): Promise<StoreEntry[]> {
    return this.#entriesOf(directory)
  }

  #entriesOf(directory: string): StoreEntry[] {
    const prefix = directory.replace(/\/*$/, '/')
    const entries = new Map<string, StoreEntry>()
    for (const [path, content] of this.#contents) {
      if (!path.startsWith(prefix) || path === prefix) continue
      const [name = '', below] = path.slice(prefix.length).split('/', 2)
      const isDirectory = below !== undefined
      const modifiedMs = Math.max(
        this.#contents.versionOf(content).modifiedMs,
        entries.get(name)?.modifiedMs ?? 0,
      )
      entries.set(name, { name, isDirectory, sizeBytes: isDirectory ? 0 : content.length, modifiedMs })
    }
    return [...entries.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  async read(path: string): Promise<Uint8Array | undefined> {
    return this.#contents.get(path)
  }

  /** Any change wakes it, also one elsewhere. A removal changes the size. */
  async watch(_path: string, since: Revision | undefined, options: AbortOptions = {}): Promise<Revision> {
    for (; !this.#contents.isClosed; await sleep(WATCH_POLL_MS, options)) {
      const id = `${this.#contents.writes} ${this.#contents.size}`
      if (id !== since?.id) return { id }
    }
    throw new ShoalError('CANCELLED', { what: 'a loop' }, 'the mesh was closed')
  }

  /** @throws NOT_FOUND, NOT_A_DIRECTORY */
  stat(path: string): Status {
    const name = posix.basename(path)
    const content = this.#contents.get(path)
    if (content !== undefined) {
      const size = { sizeBytes: content.length, partitions: Math.min(content.length, 1) }
      return { path, name, type: 'file', ...size, ...this.#contents.versionOf(content) }
    }
    this.#checkAncestors(path)
    if (!this.isDirectory(path)) throw notFound(path)
    const times = this.#filesAt(path).map(([, each]) => this.#contents.versionOf(each).modifiedMs)
    const modifiedMs = times.reduce((a, b) => Math.max(a, b), 0)
    return { path, name, type: 'directory', sizeBytes: 0, modifiedMs, children: this.#entriesOf(path).length }
  }

  isDirectory(path: string): boolean {
    return path === '/' || this.#contents.keys().some(file => file.startsWith(`${path}/`))
  }

  /** Counts what is at or below a path. */
  usage(path: string): { files: number; directories: number; sizeBytes: number } {
    const all = this.#filesAt(path)
    const above = all.flatMap(([file]) => directoriesOf(file).slice(0, -1))
    return {
      files: all.filter(([file]) => isFile(file)).length,
      directories: new Set(above.filter(directory => directory.length >= path.length)).size,
      sizeBytes: all.reduce((sum, [, content]) => sum + content.length, 0),
    }
  }

  /** @throws NOT_FOUND, IS_A_DIRECTORY, NOT_A_DIRECTORY */
  contentOf(path: string): Uint8Array {
    if (this.stat(path).type === 'directory') throw isADirectory(path)
    return this.#contents.get(path)!
  }

  append(path: string, content: Uint8Array): void {
    const before = this.contentOf(path)
    this.#contents.set(path, Buffer.concat([before, content]), this.#contents.versionOf(before).fileId)
  }

  /** @returns whether the directory is new */
  mkdir(path: string, parents: boolean): boolean {
    if (parents && this.isDirectory(path)) return false
    this.#checkParent(path, { parents })
    this.#checkPlace(path, true, {})
    this.#contents.set(`${path}/`, new Uint8Array())
    return true
  }

  async put(path: string, content: Uint8Array, options: PlaceOptions = {}): Promise<void> {
    if (this.isDirectory(path)) throw isADirectory(path)
    this.#checkParent(path, options)
    this.#checkPlace(path, false, options)
    this.#contents.set(path, Buffer.from(content))
  }

  async rename(from: string, to: string, options: PlaceOptions = {}): Promise<void> {
    const moved = this.#filesAt(from)
    const { type } = this.stat(from)
    this.#checkParent(to, options)
    if (to === from) return
    if (to.startsWith(posix.join(from, '/')))
      throw invalidPath(to, `it lies inside ${from}, which is to be moved`)
    this.#checkPlace(to, type === 'directory', options)
    for (const [path, content] of moved) {
      this.#contents.delete(path)
      this.#contents.set(to + path.slice(from.length), content)
    }
  }

  /** The blocks of files that were resolved stay readable, as in the trash. */
  async remove(path: string): Promise<boolean> {
    const removed = this.#filesAt(path)
    for (const [file] of removed) this.#contents.delete(file)
    return removed.length > 0
  }

  async removeAll(paths: readonly string[]): Promise<void> {
    for (const path of paths) await this.remove(path)
  }

  #filesAt(path: string): [path: string, content: Uint8Array][] {
    const prefix = path.replace(/\/?$/, '/')
    return [...this.#contents].filter(([file]) => file === path || file.startsWith(prefix))
  }

  #checkAncestors(path: string): void {
    const file = directoriesOf(posix.dirname(path)).find(above => this.#contents.has(above))
    if (file !== undefined) throw notADirectory(file)
  }

  #checkParent(path: string, { parents = false }: PlaceOptions): void {
    const parent = posix.dirname(path)
    this.#checkAncestors(path)
    if (!parents && !this.isDirectory(parent)) throw notFound(parent)
  }

  #checkPlace(path: string, isDirectory: boolean, { overwrite = false }: PlaceOptions): void {
    if (!this.#contents.has(path) && !this.isDirectory(path)) return
    if (!overwrite) throw alreadyExists(path)
    if (this.#contents.has(path)) {
      if (isDirectory) throw notADirectory(path)
    } else if (!isDirectory) {
      throw isADirectory(path)
    } else if (this.#entriesOf(path).length > 0) {
      throw new ShoalError('DIRECTORY_NOT_EMPTY', { path }, `${path} is not empty, so it cannot be replaced`)
    }
  }
}

/** False for the entry of a directory. */
export function isFile(path: string): boolean {
  return !path.endsWith('/')
}

/** The file and its ancestor directories. */
export function directoriesOf(file: string): string[] {
  const names = file.split('/')
  return names.map((_, at) => names.slice(0, at + 1).join('/')).slice(1)
}
