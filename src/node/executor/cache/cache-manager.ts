import {
  asPeerId,
  hasCode,
  ShoalError,
  toWire,
  type Logger,
  type PeerId,
  type Transport,
  type WireError,
} from '../../../base/index.ts'
import {
  attemptKey,
  replicateCached,
  fetchCached,
  cachedBlockId,
  contradicts,
  type CacheChange,
  type CacheContent,
  type CacheKey,
  type TaskId,
} from '../../../rdd/index.ts'
import { EXECUTOR } from '../../config.ts'
import { framed, CacheFiles, unframed } from '../worker/storage/cache-files.ts'
import {
  bytesIn,
  cacheKey,
  keyIn,
  PartitionCache,
  type CachedPartition,
} from '../worker/storage/partition-cache.ts'

export interface CacheManagerParts {
  transport: Transport
  /** Permanent peers for replicas, best first. Those on other hosts are preferred. */
  replicaTargets(key: string): PeerId[]
  nameOf(peer: PeerId): string
  /** Announces a cached partition to all workers. */
  share(entry: CachedPartition): void
  unshare(key: CacheKey): void
  /** Reports pending changes to the leader immediately. */
  reportChanges(): Promise<void>
  log: Logger
}

export interface CacheManagerOptions {
  directory: string
  memoryBytes: number
  diskBytes: number
  diskReserveBytes: number
  /** The peer may vanish at any time. */
  temporary?: boolean | undefined
}

/** The attempt that has computed a partition. */
export interface CacheProducer {
  jobId: string
  id: TaskId
}

/** A peer that did not take a replica. Without an `error`, it had no room. */
interface Refusal {
  peer: PeerId
  error?: WireError
}

/**
 * The executor's cache of RDD partitions, like Spark's block manager. It serves the local `PartitionCache` to workers
 * and other peers, replicates partitions as far as other peers have space, and collects the changes for the leader.
 *
 * A local checkpoint cannot be recomputed, so a temporary peer holds its partitions only until `handOver` has moved
 * them to permanent peers. The leader never hears of them here, so every location that it knows is a permanent one.
 * The first copy of a partition with a checksum stays: an attempt that brings other rows fails, and its retry finds that copy.
 */
export class CacheManager {
  readonly cache: PartitionCache
  readonly files: CacheFiles
  readonly #parts: CacheManagerParts
  /** The latest unreported change of each partition. */
  #changes = new Map<string, CacheChange>()
  /** Replications in flight, by job. The job's tasks wait for them before they end. */
  readonly #replications = new Map<string, Set<Promise<unknown>>>()
  readonly #isTemporary: boolean
  /** The partitions that wait for `handOver`, by attempt. An attempt computes at most one of a local checkpoint. */
  readonly #inTransit = new Map<string, CachedPartition>()
  /** The attempts whose partition was refused, because this peer has other rows of it. */
  readonly #refused = new Map<string, ShoalError>()

  constructor(parts: CacheManagerParts, options: CacheManagerOptions) {
    this.#parts = parts
    this.#isTemporary = options.temporary === true
    this.files = new CacheFiles({
      directory: options.directory,
      peer: parts.transport.self,
      reserveBytes: options.diskReserveBytes,
    })
    this.cache = new PartitionCache({
      memoryBytesMax: options.memoryBytes,
      diskBytesMax: options.diskBytes,
      files: this.files,
      onChange: (entry, isGone) => {
        if (isGone) parts.unshare(entry)
        else parts.share(entry)
        if (this.#mayHold(entry)) this.#changes.set(cacheKey(entry), isGone ? gone(entry) : changeOf(entry))
      },
      log: parts.log,
    })
  }

  async start(): Promise<void> {
    await this.files.open()
    const { transport } = this.#parts
    transport.handle(fetchCached, async ({ head }) => {
      const entry = this.cache.get(head)
      if (entry === undefined) return { head: { found: false }, body: nothing() }
      this.cache.touch(head)
      return { head: { found: true }, body: this.#frames(entry) }
    })
    transport.handle(replicateCached, async ({ head, body }) => {
      const { session, ...key } = head
      const owner = {}
      try {
        const content = await this.#receive(owner, key, body)
        if (content === undefined) return { kept: false }
        const refusal = this.#refuseOtherRows(content)
        if (refusal !== undefined) throw refusal
        this.cache.put(owner, session, content)
      } finally {
        this.cache.release(owner)
      }
      await this.#parts.reportChanges()
      return { kept: true }
    })
  }

  /** Drains the unreported changes. Call `restoreChanges` if reporting them fails. */
  takeChanges(): CacheChange[] {
    const changes = [...this.#changes.values()]
    this.#changes = new Map()
    return changes
  }

  restoreChanges(changes: readonly CacheChange[]): void {
    for (const change of changes) {
      const key = cacheKey(change)
      // A change recorded since then takes precedence.
      if (!this.#changes.has(key)) this.#changes.set(key, change)
    }
  }

  /** Lists all partitions for a new leader. This supersedes the unreported changes. */
  list(): CacheChange[] {
    this.#changes = new Map()
    return this.cache
      .entries()
      .filter(entry => this.#mayHold(entry))
      .map(changeOf)
  }

  /** Caches a partition that a task has computed, and starts its replication. */
  put(owner: object, task: CacheProducer & { session: string }, content: CacheContent): void {
    const { jobId, session } = task
    const refusal = this.#refuseOtherRows(content)
    if (refusal !== undefined) {
      this.#refused.set(keyOf(task), refusal)
      return
    }
    const entry = this.cache.put(owner, session, content)
    if (!this.#mayHold(entry)) {
      this.#inTransit.set(keyOf(task), entry)
      return
    }
    const { copies } = entry.level
    if (copies < 2) return
    const copying = this.#replicate(entry, copies - 1)
    let ofJob = this.#replications.get(jobId)
    if (ofJob === undefined) this.#replications.set(jobId, (ofJob = new Set()))
    ofJob.add(copying)
    void copying.then(() => {
      ofJob.delete(copying)
      if (ofJob.size === 0) this.#replications.delete(jobId)
    })
  }

  /**
   * Copies the attempt's partition of a local checkpoint to as many permanent peers as its level has replicas. It does
   * nothing on a permanent peer. Call `endAttempt` afterwards.
   * @throws CACHE_FULL if none has room, UNDER_REPLICATED if it was not stored for another reason, CANCELLED
   */
  async handOver(task: CacheProducer & { cancelled?: boolean }): Promise<void> {
    const refusal = this.#refused.get(keyOf(task))
    if (refusal !== undefined) throw refusal
    const entry = this.#inTransit.get(keyOf(task))
    if (entry === undefined) return
    // Another attempt has stored the partition, possibly with other rows, or nobody wants it any more.
    if (task.cancelled === true) throw new ShoalError('CANCELLED', { what: `a task of ${task.jobId}` })
    const { stored, refusals } = await this.#replicate(entry, entry.level.copies)
    if (stored === 0) throw this.#notHandedOver(entry, refusals)
  }

  /** Drops what the attempt had to hand over, so that a later attempt does not mistake it for a stored partition. */
  endAttempt(task: CacheProducer): void {
    const entry = this.#inTransit.get(keyOf(task))
    this.#inTransit.delete(keyOf(task))
    this.#refused.delete(keyOf(task))
    if (entry !== undefined) this.cache.drop(entry)
  }

  /** Discards a copy that contradicts the stored one, and returns an error after which its task is retried. */
  #refuseOtherRows(content: CacheContent): ShoalError | undefined {
    const { fingerprint, partition } = content
    const stored = this.cache.get({ fingerprint, partition })
    if (stored === undefined || !contradicts(stored, content)) return undefined
    this.refuse(content)
    this.#parts.share(stored)
    return new ShoalError(
      'UNDER_REPLICATED',
      { path: cachedBlockId(content), acks: 0, wanted: 1 },
      `another attempt has stored other rows as partition ${partition} of the RDD`,
    )
  }

  #mayHold({ level }: CachedPartition): boolean {
    return !this.#isTemporary || level.pinned !== true
  }

  #notHandedOver(entry: CachedPartition, refusals: readonly Refusal[]): ShoalError {
    const { partition, sizeBytes } = entry
    const reasons = refusals
      .map(
        ({ peer, error }) => `${this.#parts.nameOf(peer)}: ${error?.message ?? 'its cache or disk is full'}`,
      )
      .sort()
    const what =
      `no permanent peer took partition ${partition} of a local checkpoint, which a temporary peer may not hold ` +
      `(${reasons.join('; ') || 'none is alive that is not being drained'})`
    if (refusals.length === 0 || refusals.some(({ error }) => error !== undefined)) {
      const details = { path: cachedBlockId(entry), acks: 0, wanted: 1 }
      return new ShoalError('UNDER_REPLICATED', details, `${what}: try again`)
    }
    return new ShoalError(
      'CACHE_FULL',
      { partition, bytes: sizeBytes },
      `${what}: unpersist what is not needed, give them more (--cache-disk), or use checkpoint(), which saves to ` +
        `mesh files`,
    )
  }

  /** Discards a computed partition that is no longer needed. */
  refuse(content: CacheContent): void {
    this.#parts.unshare(content)
    if ('file' in content) this.files.remove(content.file)
  }

  /** Deletes the unfinished files of a worker that has exited. */
  onWorkerExit(filePrefix: string): void {
    const known = new Set(this.cache.entries().map(({ file }) => file?.path))
    void this.files.removeOf(filePrefix, path => known.has(path))
  }

  /** Resolves when the job's pending replications have succeeded or failed. */
  async replicated(jobId: string): Promise<void> {
    const copying = this.#replications.get(jobId)
    if (copying !== undefined) await Promise.all(copying)
  }

  /** Reads a partition from the first holder that has it, which may be this peer. @throws NOT_FOUND if none has */
  async *fetch(
    key: CacheKey,
    holders: readonly string[],
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const own = holders[0] === this.#parts.transport.self ? this.cache.get(key) : undefined
    if (own?.chunks !== undefined) {
      yield* own.chunks
      return
    }
    const body = own === undefined ? await this.#fetch(key, holders, signal) : this.#frames(own)
    if (body === undefined) throw new ShoalError('NOT_FOUND', { path: cachedBlockId(key) })
    yield* unframed(body)
  }

  async #fetch(
    key: CacheKey,
    holders: readonly string[],
    signal: AbortSignal,
  ): Promise<AsyncIterable<Uint8Array> | undefined> {
    const { transport, log } = this.#parts
    const request = keyIn(key)
    for (const holder of holders) {
      if (holder === transport.self) continue
      try {
        const options = { timeoutMs: EXECUTOR.cacheFetchTimeoutMs, signal }
        const reply = await transport.call(asPeerId(holder), fetchCached, request, options)
        if (reply.head.found) return reply.body
      } catch (error) {
        signal.throwIfAborted()
        log.debug(
          { holder, what: cachedBlockId(key), error: toWire(error) },
          'could not fetch a cached partition',
        )
      }
    }
    return undefined
  }

  #frames(entry: CachedPartition): AsyncIterable<Uint8Array> {
    const { chunks, file } = entry
    if (chunks !== undefined) return framed(chunks)
    return this.#framesOfFile(entry, file!.path)
  }

  /** Verifies checksums on the sending side too, because the reader cannot report a corrupt replica. */
  async *#framesOfFile(key: CacheKey, path: string): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      for await (const chunk of unframed(this.files.frames(path))) yield* framed([chunk])
    } catch (error) {
      this.cache.dropDamaged(key)
      throw error
    }
  }

  /** Never rejects. As in Spark, a missing replica is not an error. */
  async #replicate(entry: CachedPartition, copies: number): Promise<{ stored: number; refusals: Refusal[] }> {
    const { transport, log } = this.#parts
    const { partition, session, level, sizeBytes } = entry
    const head = { ...keyIn(entry), session, level, sizeBytes }
    const refusals: Refusal[] = []
    let stored = 0
    for (const peer of this.#parts.replicaTargets(cacheKey(entry))) {
      if (stored === copies) break
      try {
        const body = this.#frames(entry)
        const options = { timeoutMs: EXECUTOR.copyTimeoutMs, body }
        if ((await transport.call(peer, replicateCached, head, options)).head.kept) stored++
        else refusals.push({ peer })
      } catch (error) {
        refusals.push({ peer, error: toWire(error) })
        log.debug({ peer, error: toWire(error) }, 'a peer did not accept a replica of a cached partition')
      }
    }
    if (stored < copies)
      log.warn({ partition, missing: copies - stored }, 'a cached partition is under-replicated')
    return { stored, refusals }
  }

  /** Receives a replica from another peer. Returns undefined if it does not fit. */
  async #receive(
    owner: object,
    head: Omit<CachedPartition, 'session' | 'chunks' | 'file'>,
    body: AsyncIterable<Uint8Array>,
  ): Promise<CacheContent | undefined> {
    const { level, sizeBytes } = head
    if (level.memory && (await this.cache.reserve(owner, 'memory', head, Math.max(1, sizeBytes)))) {
      const chunks: Uint8Array[] = []
      let bytes = 0
      for await (const chunk of unframed(body)) {
        bytes += chunk.length
        if (bytes > sizeBytes) break
        const shared = new Uint8Array(new SharedArrayBuffer(chunk.length))
        shared.set(chunk)
        chunks.push(shared)
      }
      return bytes === sizeBytes ? { ...head, chunks } : undefined
    }
    // Allow for frame headers, whose number depends on the sender's chunk size.
    const reservedBytes = sizeBytes + Math.ceil(sizeBytes / FRAME_SHARE) + FRAME_SHARE
    if (!level.disk || !(await this.cache.reserve(owner, 'disk', head, reservedBytes))) return undefined
    try {
      const file = await this.files.write(head, unframed(body))
      if (file.sizeBytes <= reservedBytes) return { ...head, file: file.path, fileBytes: file.sizeBytes }
      this.files.remove(file.path)
    } catch (error) {
      if (!hasCode(error, 'DISK_FULL')) throw error
    }
    return undefined
  }
}

async function* nothing(): AsyncGenerator<never, void, undefined> {}

/** Frame headers take less than one part in this many, since chunks have hundreds of kilobytes. */
const FRAME_SHARE = 1024

function keyOf({ jobId, id }: CacheProducer): string {
  return `${jobId} ${attemptKey(id)}`
}

function changeOf(entry: CachedPartition): CacheChange {
  const { fingerprint, partition, session } = entry
  return {
    fingerprint,
    partition,
    session,
    memoryBytes: bytesIn('memory', entry),
    diskBytes: bytesIn('disk', entry),
    isGone: false,
  }
}

function gone({ fingerprint, partition, session }: CachedPartition): CacheChange {
  return { fingerprint, partition, session, memoryBytes: 0, diskBytes: 0, isGone: true }
}
