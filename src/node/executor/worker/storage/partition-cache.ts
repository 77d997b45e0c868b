import { invariant, toWire, type Logger } from '../../../../base/index.ts'
import {
  FRAME_HEAD_BYTES,
  isOfVersion,
  type CacheContent,
  type CacheKey,
  type CacheLevel,
} from '../../../../rdd/worker.ts'
import type { CacheFiles } from './cache-files.ts'

/** A cached partition: in shared memory, which worker threads read without a copy, in a file, or briefly in both. */
export interface CachedPartition extends CacheKey {
  session: string
  level: CacheLevel
  /** Bytes of the encoded rows, without the frames of a file. */
  sizeBytes: number
  chunks: readonly Uint8Array[] | undefined
  file: { path: string; sizeBytes: number } | undefined
}

export type CacheTier = 'memory' | 'disk'

export interface PartitionCacheParts {
  memoryBytesMax: number
  diskBytesMax: number
  files: Pick<CacheFiles, 'write' | 'remove'>
  /** Called when a partition is added, moved to disk, or removed (`isGone`). */
  onChange(entry: CachedPartition, isGone: boolean): void
  log: Logger
}

/**
 * The LRU cache of RDD partitions inside `CacheManager`, with one budget for memory and one for disk. An `owner` (a
 * task, or an incoming replica) reserves space before it uses it. Eviction moves partitions to disk if their storage
 * level allows, and otherwise drops them. As in Spark, a partition never evicts one of the same RDD, or repeated scans
 * of a large RDD would always miss. Nothing is evicted unless the candidates can free enough.
 *
 * Lineage can recompute a dropped partition. A pinned one has no lineage, so eviction never drops it.
 */
export class PartitionCache {
  readonly #parts: PartitionCacheParts
  readonly #used: Record<CacheTier, number> = { memory: 0, disk: 0 }
  /** By fingerprint and partition. Insertion order is recency of use. */
  readonly #entries = new Map<string, CachedPartition>()
  /** Reservations for partitions that are still being computed, by owner and partition. */
  readonly #grants = new Map<object, Map<string, Record<CacheTier, number>>>()
  /** Owners whose attempt has ended. Their pending requests are refused. */
  readonly #over = new WeakSet<object>()
  /** Serializes reservations, because eviction to disk is asynchronous. */
  #reserving: Promise<unknown> = Promise.resolve()

  constructor(parts: PartitionCacheParts) {
    this.#parts = parts
  }

  get count(): number {
    return this.#entries.size
  }

  /** Includes reservations. */
  get memoryBytes(): number {
    return this.#used.memory
  }

  get diskBytes(): number {
    return this.#used.disk
  }

  /** Reserves additional bytes for a partition that `owner` computes. 0 releases its reservation in that tier. */
  async reserve(owner: object, tier: CacheTier, key: CacheKey, bytes: number): Promise<boolean> {
    if (bytes === 0) {
      const grant = this.#grants.get(owner)?.get(cacheKey(key))
      if (grant === undefined) return true
      this.#used[tier] -= grant[tier]
      grant[tier] = 0
      return true
    }
    const there = this.#entries.get(cacheKey(key))
    // The entry is stale: the map outputs that it was computed from have changed.
    if (there !== undefined && !isOfVersion(there, { version: key.version })) this.#drop(cacheKey(key), there)
    const made = this.#reserving.then(async () => {
      if (!(await this.#evictFor(tier, key.fingerprint, bytes)) || this.#over.has(owner)) return false
      this.#used[tier] += bytes
      this.#grantOf(owner, cacheKey(key))[tier] += bytes
      return true
    })
    this.#reserving = made.catch(() => undefined)
    return await made
  }

  #grantOf(owner: object, key: string): Record<CacheTier, number> {
    const mine = this.#grants.getOrInsertComputed(owner, () => new Map())
    return mine.getOrInsertComputed(key, () => ({ memory: 0, disk: 0 }))
  }

  /** Releases all reservations of an owner whose attempt has ended. */
  release(owner: object): void {
    for (const grant of this.#grants.get(owner)?.values() ?? []) {
      this.#used.memory -= grant.memory
      this.#used.disk -= grant.disk
    }
    this.#grants.delete(owner)
    this.#over.add(owner)
  }

  /** Stores a partition for which `owner` has reserved space, replacing any earlier entry. */
  put(owner: object, session: string, content: CacheContent): CachedPartition {
    const key = cacheKey(content)
    const grant = this.#grants.get(owner)?.get(key)
    this.#grants.get(owner)?.delete(key)
    if (grant !== undefined) {
      this.#used.memory -= grant.memory
      this.#used.disk -= grant.disk
    }
    const before = this.#entries.get(key)
    if (before !== undefined) this.#remove(key, before)
    const { level, sizeBytes } = content
    const entry: CachedPartition = {
      ...keyIn(content),
      session,
      level,
      sizeBytes,
      chunks: 'chunks' in content ? content.chunks : undefined,
      file: 'file' in content ? { path: content.file, sizeBytes: content.fileBytes } : undefined,
    }
    if (entry.chunks !== undefined) this.#used.memory += sizeBytes
    this.#used.disk += entry.file?.sizeBytes ?? 0
    this.#entries.set(key, entry)
    this.#parts.onChange(entry, false)
    return entry
  }

  get(key: CacheKey): CachedPartition | undefined {
    const entry = this.#entries.get(cacheKey(key))
    return entry !== undefined && isOfVersion(entry, key) ? entry : undefined
  }

  touch(key: CacheKey): void {
    const entry = this.get(key)
    if (entry === undefined) return
    this.#entries.delete(cacheKey(key))
    this.#entries.set(cacheKey(key), entry)
  }

  entries(): CachedPartition[] {
    return [...this.#entries.values()]
  }

  /** Drops an entry, unless another has replaced it. */
  drop(entry: CachedPartition): void {
    if (this.#entries.get(cacheKey(entry)) === entry) this.#drop(cacheKey(entry), entry)
  }

  /** Drops a partition whose file is corrupt. */
  dropDamaged(key: CacheKey): void {
    const entry = this.get(key)
    if (entry?.file !== undefined && entry.chunks === undefined) this.#drop(cacheKey(key), entry)
  }

  dropFingerprint(fingerprint: string): void {
    this.#dropWhere(entry => entry.fingerprint === fingerprint)
  }

  dropSession(session: string): void {
    this.#dropWhere(entry => entry.session === session)
  }

  #dropWhere(matches: (entry: CachedPartition) => boolean): void {
    for (const [key, entry] of this.#entries) if (matches(entry)) this.#drop(key, entry)
  }

  async #evictFor(tier: CacheTier, fingerprint: string, bytes: number): Promise<boolean> {
    const max = tier === 'memory' ? this.#parts.memoryBytesMax : this.#parts.diskBytesMax
    const free = (): number => max - this.#used[tier]
    const victims = this.entries().filter(entry => this.#isEvictable(tier, entry, fingerprint))
    const leaving = victims.reduce((sum, entry) => sum + bytesIn(tier, entry), 0)
    if (free() + leaving < bytes) return false
    for (const victim of victims) {
      if (free() >= bytes) break
      const key = cacheKey(victim)
      // It may have been dropped while an earlier one was moved.
      if (this.#entries.get(key) !== victim) continue
      if (tier === 'memory' && victim.level.disk) await this.#toDisk(key, victim)
      else this.#drop(key, victim)
    }
    return free() >= bytes
  }

  #isEvictable(tier: CacheTier, entry: CachedPartition, fingerprint: string): boolean {
    if (entry.fingerprint === fingerprint || bytesIn(tier, entry) === 0) return false
    return tier === 'memory' || entry.level.pinned !== true
  }

  /** Moves a partition to disk. If that fails, the partition is dropped, or stays in memory if it is pinned. */
  async #toDisk(key: string, entry: CachedPartition): Promise<void> {
    const { chunks } = entry
    if (chunks === undefined) return
    try {
      const fits = await this.#evictFor('disk', entry.fingerprint, entry.sizeBytes + framesOf(chunks))
      if (fits) {
        const file = await this.#parts.files.write(entry, chunks)
        if (this.#entries.get(key) !== entry) {
          // Dropped while it was written.
          this.#parts.files.remove(file.path)
          return
        }
        entry.file = file
        entry.chunks = undefined
        this.#used.disk += file.sizeBytes
        this.#used.memory -= entry.sizeBytes
        this.#parts.onChange(entry, false)
        return
      }
    } catch (error) {
      this.#parts.log.warn({ error: toWire(error) }, 'could not move a cached partition to disk')
    }
    if (entry.level.pinned !== true && this.#entries.get(key) === entry) this.#drop(key, entry)
  }

  #drop(key: string, entry: CachedPartition): void {
    this.#remove(key, entry)
    this.#parts.onChange(entry, true)
  }

  #remove(key: string, entry: CachedPartition): void {
    this.#entries.delete(key)
    if (entry.chunks !== undefined) this.#used.memory -= entry.sizeBytes
    if (entry.file === undefined) return
    this.#used.disk -= entry.file.sizeBytes
    this.#parts.files.remove(entry.file.path)
  }

  assertInvariants(): void {
    const sum = (tier: CacheTier): number => {
      let bytes = 0
      for (const entry of this.#entries.values()) bytes += bytesIn(tier, entry)
      for (const mine of this.#grants.values()) for (const grant of mine.values()) bytes += grant[tier]
      return bytes
    }
    invariant(sum('memory') === this.#used.memory, 'the memory of cached partitions is counted wrong')
    invariant(sum('disk') === this.#used.disk, 'the disk of cached partitions is counted wrong')
    invariant(this.#used.memory <= this.#parts.memoryBytesMax, 'the cache exceeds its memory limit')
    invariant(this.#used.disk <= this.#parts.diskBytesMax, 'the cache exceeds its disk limit')
  }
}

export function bytesIn(tier: CacheTier, { chunks, file, sizeBytes }: CachedPartition): number {
  if (tier === 'memory') return chunks === undefined ? 0 : sizeBytes
  return file?.sizeBytes ?? 0
}

function framesOf(chunks: readonly Uint8Array[]): number {
  return chunks.length * FRAME_HEAD_BYTES
}

/** The key alone, for a message. */
export function keyIn({ fingerprint, partition, version, checksum }: CacheKey): CacheKey {
  return { fingerprint, partition, version, checksum }
}

export function cacheKey({ fingerprint, partition }: CacheKey): string {
  return `${fingerprint} ${partition}`
}
