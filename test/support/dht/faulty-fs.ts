import * as fs from 'node:fs/promises'
import type { StoreFs } from '../../../src/dht/index.ts'
import { WRITE_THROUGH, type OpenFlags, type StoreFile } from '../../../src/dht/store/store-fs.ts'

export type FsOperation = Exclude<keyof StoreFs | keyof StoreFile, symbol>

/** Returns true if the operation should fail for this path. */
export type FaultRule = (operation: FsOperation, path: string) => boolean

/**
 * The real file system with fault injection. Rules can be added and removed at any time. Syncs are recorded but
 * skipped, because they are slow and no test simulates power loss.
 */
export class FaultyFs implements StoreFs {
  /** The operations so far, with their paths. */
  readonly calls: { operation: FsOperation; path: string }[] = []
  readonly #rules = new Map<FaultRule, string>()
  #freeBytes: number | undefined

  /** Makes the operations that match `rule` fail with `code`. Returns a function that removes the rule. */
  fail(code: 'EIO' | 'ENOSPC' | 'EROFS', rule: FaultRule): () => void {
    this.#rules.set(rule, code)
    return () => this.#rules.delete(rule)
  }

  /** Overrides the free space that `statfs` reports; undefined restores the real value. */
  setFree(bytes: number | undefined): void {
    this.#freeBytes = bytes
  }

  async open(path: string, flags: OpenFlags): Promise<StoreFile> {
    this.#check('open', path)
    const file = await fs.open(path, flags === WRITE_THROUGH ? 'wx' : flags)
    return {
      read: async (bytes, offset, length, position) => {
        this.#check('read', path)
        return file.read(bytes, offset, length, position)
      },
      writev: async chunks => {
        this.#check('writev', path)
        return file.writev(chunks)
      },
      datasync: async () => {
        this.#check('datasync', path)
      },
      sync: async () => {
        this.#check('sync', path)
      },
      close: () => file.close(),
      [Symbol.asyncDispose]: () => file.close(),
    }
  }

  async mkdir(path: string, options: { recursive: true }): Promise<void> {
    this.#check('mkdir', path)
    await fs.mkdir(path, options)
  }

  async readdir(path: string): Promise<string[]> {
    this.#check('readdir', path)
    return fs.readdir(path)
  }

  async readFile(path: string): Promise<Uint8Array> {
    this.#check('readFile', path)
    return fs.readFile(path)
  }

  async rename(from: string, to: string): Promise<void> {
    this.#check('rename', from)
    await fs.rename(from, to)
  }

  async rm(path: string, options: { recursive?: boolean; force: true }): Promise<void> {
    this.#check('rm', path)
    await fs.rm(path, options)
  }

  async unlink(path: string): Promise<void> {
    this.#check('unlink', path)
    await fs.unlink(path)
  }

  async stat(path: string): Promise<{ size: number; mtimeMs: number }> {
    this.#check('stat', path)
    return fs.stat(path)
  }

  async utimes(path: string, atime: number, mtime: number): Promise<void> {
    this.#check('utimes', path)
    await fs.utimes(path, atime, mtime)
  }

  async statfs(path: string): Promise<{ bavail: number; bsize: number }> {
    this.#check('statfs', path)
    const truth = await fs.statfs(path)
    if (this.#freeBytes === undefined) return truth
    return { bavail: this.#freeBytes, bsize: 1 }
  }

  #check(operation: FsOperation, path: string): void {
    this.calls.push({ operation, path })
    for (const [rule, code] of this.#rules) {
      if (rule(operation, path)) {
        throw Object.assign(new Error(`${code}: planted failure, ${operation} '${path}'`), { code })
      }
    }
  }
}
