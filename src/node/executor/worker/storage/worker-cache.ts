import { hasCode } from '../../../../base/index.ts'
import {
  isOfVersion,
  type CacheContent,
  type CacheKey,
  type CachedRows,
  type CacheVersion,
} from '../../../../rdd/worker.ts'
import { readCacheFile } from './cache-files.ts'
import { cacheKey, keyIn } from './partition-cache.ts'
import type { FromWorker, CacheLocation } from '../worker-protocol.ts'

export interface WorkerCacheParts {
  self: string
  /** The limit for local copies, in encoded bytes. 0 if the worker shares the peer's memory. */
  copiedBytesMax: number
  post(message: Extract<FromWorker, { type: 'used' | 'cache' }>): void
  /** Chunks that a holder has. Throws NOT_FOUND when none has them. */
  fetch(key: CacheKey, holders: readonly string[]): AsyncIterable<Uint8Array>
}

interface Copy {
  chunks: readonly Uint8Array[]
  bytes: number
}

/**
 * A worker's view of its peer's cache, through which tasks read and store RDD partitions. It reads shared memory or
 * files directly, and asks the peer for the rest. A worker process shares no memory, so it holds LRU copies, but only
 * for as long as the peer caches the originals.
 */
export class WorkerCache {
  readonly #parts: WorkerCacheParts
  readonly #known = new Map<string, CacheVersion & { at: CacheLocation }>()
  /** Least recently used first. Each is of the version in `#known`. */
  readonly #copies = new Map<string, Copy>()
  #copiedBytes = 0

  constructor(parts: WorkerCacheParts) {
    this.#parts = parts
  }

  share(key: CacheKey, at: CacheLocation): void {
    const name = cacheKey(key)
    const before = this.#known.get(name)
    this.#known.set(name, { ...keyIn(key), at })
    if (at !== 'peer' || before?.version !== key.version || before?.checksum !== key.checksum)
      this.#forgetCopy(name)
  }

  unshare(key: CacheKey): void {
    this.#known.delete(cacheKey(key))
    this.#forgetCopy(cacheKey(key))
  }

  /** Called under memory pressure. */
  forgetCopies(): void {
    this.#copies.clear()
    this.#copiedBytes = 0
  }

  /** Passes a computed partition to the peer's cache. */
  put(content: CacheContent): void {
    const { level, sizeBytes } = content
    const key = keyIn(content)
    if ('chunks' in content) {
      const { chunks } = content
      if (this.#parts.copiedBytesMax > 0) {
        this.share(key, 'peer')
        this.#copy(key, chunks)
      } else this.share(key, { chunks })
      this.#parts.post({ type: 'cache', content: { ...key, level, sizeBytes, chunks } })
      return
    }
    const { file, fileBytes } = content
    this.share(key, { file, fileBytes })
    this.#parts.post({ type: 'cache', content: { ...key, level, sizeBytes, file, fileBytes } })
  }

  /** Reads from this peer, or else from the first holder that has the partition. */
  read(key: CacheKey, holders: readonly string[]): CachedRows | undefined | Promise<CachedRows | undefined> {
    const known = this.#known.get(cacheKey(key))
    const at = known !== undefined && isOfVersion(known, key) ? known.at : undefined
    const rows = at === undefined ? undefined : this.#readLocal(key, at)
    if (rows !== undefined) {
      this.#parts.post({ type: 'used', key, damaged: false })
      return rows
    }
    const others =
      at === 'peer' ? [this.#parts.self, ...holders.filter(holder => holder !== this.#parts.self)] : holders
    return others.length === 0 ? undefined : this.#fetch(key, others, at === 'peer')
  }

  /** Returns undefined if there is no local copy, or the file has been removed. */
  #readLocal(key: CacheKey, at: CacheLocation): Iterable<Uint8Array> | undefined {
    if (at === 'peer') {
      const name = cacheKey(key)
      const copy = this.#copies.get(name)
      if (copy === undefined) return undefined
      this.#copies.delete(name)
      this.#copies.set(name, copy)
      return copy.chunks
    }
    if ('chunks' in at) return at.chunks
    const chunks = readCacheFile(at.file, at.fileBytes)
    return chunks === undefined ? undefined : this.#reportingDamage(key, chunks)
  }

  *#reportingDamage(
    { fingerprint, partition }: CacheKey,
    chunks: Iterable<Uint8Array>,
  ): Generator<Uint8Array, void, undefined> {
    try {
      yield* chunks
    } catch (error) {
      // Forget the partition, so that the next attempt recomputes it.
      this.unshare({ fingerprint, partition })
      this.#parts.post({ type: 'used', key: { fingerprint, partition }, damaged: true })
      throw error
    }
  }

  async #fetch(
    wanted: CacheKey,
    holders: readonly string[],
    isCopied: boolean,
  ): Promise<AsyncIterable<Uint8Array> | undefined> {
    const key = keyIn(wanted)
    const chunks = this.#parts.fetch(key, holders)[Symbol.asyncIterator]()
    try {
      const first = await chunks.next()
      return this.#rest(first, chunks, isCopied ? key : undefined)
    } catch (error) {
      if (hasCode(error, 'NOT_FOUND')) return undefined
      throw error
    }
  }

  async *#rest(
    first: IteratorResult<Uint8Array, unknown>,
    chunks: AsyncIterator<Uint8Array, unknown>,
    copied: CacheKey | undefined,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const all: Uint8Array[] = []
    let bytes = 0
    for (let next = first; next.done !== true; next = await chunks.next()) {
      bytes += next.value.byteLength
      if (copied !== undefined && bytes <= this.#parts.copiedBytesMax) all.push(next.value)
      else all.length = 0
      yield next.value
    }
    if (copied !== undefined && bytes <= this.#parts.copiedBytesMax) this.#copy(copied, all)
  }

  #copy(key: CacheKey, chunks: readonly Uint8Array[]): void {
    const name = cacheKey(key)
    this.#forgetCopy(name)
    const bytes = chunks.reduce((sum, { byteLength }) => sum + byteLength, 0)
    const known = this.#known.get(name)
    if (bytes > this.#parts.copiedBytesMax || known === undefined || !isOfVersion(known, key)) return
    for (const oldest of this.#copies.keys()) {
      if (this.#copiedBytes + bytes <= this.#parts.copiedBytesMax) break
      this.#forgetCopy(oldest)
    }
    this.#copies.set(name, { chunks, bytes })
    this.#copiedBytes += bytes
  }

  #forgetCopy(name: string): void {
    this.#copiedBytes -= this.#copies.get(name)?.bytes ?? 0
    this.#copies.delete(name)
  }
}
