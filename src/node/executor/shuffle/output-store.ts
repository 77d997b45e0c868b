import { appendFile, mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { InputVersion, SealedOutput, TaskId } from '../../../rdd/index.ts'
import { spillFailure } from '../../disk/spill-failure.ts'
import { EXECUTOR } from '../../config.ts'
import { BucketIndex } from './bucket-index.ts'
import { OpenFiles, PageCache } from './output-files.ts'
import { StoredBuckets, type StoredOutput } from './stored-buckets.ts'
import { readSpilled, SpillingStore } from '../../disk/spilling-store.ts'

/** A sealed (complete and fetchable) output: a map task's buckets, one per reduce partition, or a result. */
interface Sealed extends StoredOutput {
  jobId: string
  session: string
  id: TaskId
  shuffle: { key: string; map: number } | undefined
  inputs: InputVersion | undefined
}

type SealFields = Pick<Sealed, 'jobId' | 'session' | 'id' | 'checksum'> &
  Partial<Pick<Sealed, 'shuffle' | 'inputs'>> & { offsets?: readonly number[] }

/** A result in a file. The accumulator updates are not yet appended. */
export interface ResultFile {
  file: string
  sizeBytes: number
  checksum: number
  updates?: Uint8Array
}

interface MapOutputSeal {
  jobId: string
  session: string
  id: TaskId
  /** `<session>/<fingerprint of the shuffle node>`. */
  shuffle: string
  inputs?: InputVersion
  offsets: readonly number[]
  checksum: number
}

/** The map output that the store has after a seal, which may be that of an earlier attempt. */
type StoredMapOutput = Pick<Sealed, 'checksum' | 'sizeBytes'>

/**
 * Stores task outputs for `ShuffleExchange` and `ResultSender` to serve: a result until it is delivered or its job
 * ends, and a map output until the leader drops its shuffle or the program's session ends. The newest stay in memory up
 * to a budget, and older ones spill to files. Nothing outlives the process.
 */
export class OutputStore {
  readonly #directory: string
  readonly #memoryBytesMax: number
  readonly #peer: string
  readonly #onBehind: (isBehind: boolean) => void
  #isBehind = false
  readonly #sealed: SpillingStore<Sealed>
  /** The map outputs among them, by shuffle. */
  readonly #shuffles = new Map<string, BucketIndex<Sealed>>()
  readonly #files = new OpenFiles()
  readonly #pages: PageCache

  /**
   * @param options.memoryBytesMax Above this, the oldest outputs spill.
   * @param options.peer Named in errors.
   * @param options.onBehind Backpressure: true while the spill backlog exceeds the budget, and no task should start.
   */
  constructor(options: {
    directory: string
    memoryBytesMax: number
    peer: string
    onBehind?: (isBehind: boolean) => void
  }) {
    this.#directory = options.directory
    this.#peer = options.peer
    this.#memoryBytesMax = options.memoryBytesMax
    this.#sealed = new SpillingStore({
      ...options,
      pathOf: fileNumber => join(options.directory, `${fileNumber}.out`),
      onRelease: this.#onRelease.bind(this),
    })
    this.#pages = new PageCache(options.memoryBytesMax * EXECUTOR.outputPagesShare, this.#files)
    this.#onBehind = options.onBehind ?? (() => {})
  }

  /** Outputs that went from memory to files since the start. */
  get spilledBytes(): number {
    return this.#sealed.spilledBytes
  }

  /** Empties the spill area of an earlier process. */
  async open(): Promise<void> {
    await rm(this.#directory, { recursive: true, force: true })
    await mkdir(this.#directory, { recursive: true })
  }

  /** @param bytes The store takes ownership. */
  async sealMapOutput(output: MapOutputSeal, bytes: Uint8Array): Promise<StoredMapOutput> {
    const { shuffle, ...rest } = output
    const key = mapKey(shuffle, output.id.partition)
    const earlier = this.#sealed.entries.has(key) ? await this.#preferEarlier(key, output) : undefined
    if (earlier !== undefined) return earlier
    // Before sealing, which may free the bytes.
    const sizeBytes = bytes.byteLength
    await this.#seal(key, { ...rest, shuffle: { key: shuffle, map: output.id.partition } }, bytes)
    return { checksum: output.checksum, sizeBytes }
  }

  /** Seals a map output that its task wrote to this store's directory. The store takes ownership of the file. */
  async sealMapFile(
    output: MapOutputSeal,
    { file, sizeBytes }: { file: string; sizeBytes: number },
  ): Promise<StoredMapOutput> {
    const { shuffle, ...rest } = output
    const map = output.id.partition
    const key = mapKey(shuffle, map)
    const earlier = this.#sealed.entries.has(key) ? await this.#preferEarlier(key, output) : undefined
    if (earlier !== undefined) {
      await rm(file, { force: true })
      return earlier
    }
    const replaced = this.#drop(key)
    this.#add(key, { ...rest, shuffle: { key: shuffle, map } }, { sizeBytes, file })
    await replaced
    return { checksum: output.checksum, sizeBytes }
  }

  /**
   * A second attempt with the same inputs may write other bytes. Tasks that are reading the first output would get them
   * before any leader has heard of it, so the first one stays, unless it is damaged.
   */
  async #preferEarlier(
    key: string,
    { jobId, id, inputs, checksum }: MapOutputSeal,
  ): Promise<Sealed | undefined> {
    const earlier = this.#sealed.entries.get(key)
    if (earlier === undefined || earlier.checksum === checksum) return undefined
    if (earlier.inputs?.contents !== inputs?.contents) return undefined
    if (!(await isIntact(earlier)) || this.#sealed.entries.get(key) !== earlier) return undefined
    return Object.assign(earlier, { jobId, id })
  }

  /** Removes the output file that a failed attempt may have left. */
  async discard(name: string): Promise<void> {
    await rm(join(this.#directory, name), { force: true })
  }

  async sealResult(
    output: { jobId: string; session: string; id: TaskId; checksum: number },
    bytes: Uint8Array,
  ): Promise<void> {
    await this.#seal(resultKey(output.jobId, output.id.partition), output, bytes)
  }

  /** Seals a result that its task wrote to this store's directory, and appends `updates` to it. */
  async sealResultFile(
    output: { jobId: string; session: string; id: TaskId },
    { file, sizeBytes, checksum, updates }: ResultFile,
  ): Promise<{ sizeBytes: number; checksum: number }> {
    const whole = { sizeBytes, checksum }
    if (updates !== undefined) {
      try {
        await appendFile(file, updates)
      } catch (error) {
        await rm(file, { force: true })
        throw spillFailure(this.#peer, 'write', error)
      }
      whole.sizeBytes += updates.byteLength
      whole.checksum = crc32(updates, checksum)
    }
    const key = resultKey(output.jobId, output.id.partition)
    const replaced = this.#drop(key)
    this.#add(key, { ...output, checksum: whole.checksum }, { sizeBytes: whole.sizeBytes, file })
    await replaced
    return whole
  }

  #add(
    key: string,
    { jobId, session, id, shuffle, inputs, offsets = [], checksum }: SealFields,
    { sizeBytes, bytes, file }: { sizeBytes: number; bytes?: Uint8Array; file?: string },
  ): void {
    // The sender of a result also holds its bytes.
    const isShared = shuffle === undefined
    const sealed = {
      jobId,
      session,
      id,
      shuffle,
      inputs,
      checksum,
      sizeBytes,
      bytes,
      view: undefined,
      isShared,
      file,
    }
    this.#sealed.set(key, sealed)
    if (shuffle === undefined) return
    const index = this.#shuffles.get(shuffle.key) ?? new BucketIndex<Sealed>()
    this.#shuffles.set(shuffle.key, index)
    index.add(shuffle.map, sealed, offsets)
  }

  async #seal(key: string, fields: SealFields, bytes: Uint8Array): Promise<void> {
    const replaced = this.#drop(key)
    this.#add(key, fields, { sizeBytes: bytes.byteLength, bytes })
    this.#updateBackpressure()
    await replaced
    try {
      await this.#sealed.enforceBudget()
    } catch (error) {
      // It fits neither in memory nor on disk, so the task fails and is retried.
      await this.#drop(key)
      throw error
    }
  }

  /** Frees the buffer eagerly. Otherwise a shuffle would fill the memory several times before garbage is collected. */
  #onRelease(sealed: Sealed, { buffer }: Uint8Array, isWriting: boolean): void {
    sealed.view = undefined
    this.#updateBackpressure()
    if (!sealed.isShared && !isWriting && buffer instanceof ArrayBuffer) buffer.transfer(0)
  }

  #updateBackpressure(): void {
    const wasBehind = this.#isBehind
    this.#isBehind = this.#sealed.memoryBytes > 2 * this.#memoryBytesMax
    if (this.#isBehind !== wasBehind) this.#onBehind(this.#isBehind)
  }

  /** @param lost Makes the error for a map output that this executor does not have, now or when it is read. */
  buckets(
    { shuffle, reduce, maps }: { shuffle: string; reduce: number; maps: readonly number[] },
    lost: (map: number) => Error,
  ): StoredBuckets {
    const found = (this.#shuffles.get(shuffle) ?? new BucketIndex<Sealed>()).find(reduce, maps)
    if ('missing' in found) throw lost(found.missing)
    return new StoredBuckets(found, { files: this.#files, pages: this.#pages }, lost)
  }

  /** The mean over this peer's outputs of the shuffle; 0 if it has none. */
  meanBucketBytes(shuffle: string): number {
    return this.#shuffles.get(shuffle)?.meanBucketBytes ?? 0
  }

  /**
   * Reads a result after verifying the worker's checksum, a megabyte at a time if it is on disk. Returns undefined if
   * it is missing or corrupt.
   */
  async result(
    jobId: string,
    partition: number,
  ): Promise<{ sizeBytes: number; checksum: number; pieces: AsyncIterable<Uint8Array> } | undefined> {
    const sealed = this.#sealed.entries.get(resultKey(jobId, partition))
    if (sealed === undefined) return undefined
    const { sizeBytes, checksum } = sealed
    return (await isIntact(sealed)) ? { sizeBytes, checksum, pieces: piecesOf(sealed) } : undefined
  }

  hasResult(jobId: string, partition: number): boolean {
    return this.#sealed.entries.has(resultKey(jobId, partition))
  }

  list(): SealedOutput[] {
    return [...this.#sealed.entries.values()].map(({ jobId, id, shuffle, checksum, sizeBytes, inputs }) => ({
      jobId,
      id,
      checksum,
      sizeBytes,
      ...(shuffle === undefined ? {} : { shuffle }),
      ...(inputs && { inputs }),
    }))
  }

  sessions(): string[] {
    return [...new Set(Array.from(this.#sealed.entries.values(), sealed => sealed.session))]
  }

  async dropResult(jobId: string, partition: number): Promise<void> {
    await this.#drop(resultKey(jobId, partition))
  }

  /** Drops the job's results. Map outputs belong to the session. */
  async dropJob(jobId: string): Promise<void> {
    for (const [key, sealed] of this.#sealed.entries) {
      if (sealed.jobId === jobId && sealed.shuffle === undefined) await this.#drop(key)
    }
  }

  async dropShuffles(shuffles: readonly string[]): Promise<void> {
    const keys = [...this.#sealed.entries].filter(
      ([, { shuffle }]) => shuffle !== undefined && shuffles.includes(shuffle.key),
    )
    await Promise.all(keys.map(([key]) => this.#drop(key)))
  }

  async dropSession(session: string): Promise<void> {
    for (const [key, sealed] of this.#sealed.entries) if (sealed.session === session) await this.#drop(key)
  }

  async #drop(key: string): Promise<void> {
    const sealed = this.#sealed.entries.get(key)
    if (sealed === undefined) return
    const { shuffle, file } = sealed
    if (shuffle !== undefined) {
      const index = this.#shuffles.get(shuffle.key)
      index?.delete(shuffle.map)
      if (index?.size === 0) this.#shuffles.delete(shuffle.key)
    }
    if (file !== undefined) {
      this.#pages.forget(file)
      this.#files.forget(file)
    }
    await this.#sealed.delete(key)
  }

  async close(): Promise<void> {
    this.#shuffles.clear()
    this.#files.clear()
    await this.#sealed.close()
    await rm(this.#directory, { recursive: true, force: true })
  }
}

function mapKey(shuffle: string, map: number): string {
  return `m ${shuffle} ${map}`
}

function resultKey(jobId: string, partition: number): string {
  return `r ${jobId} ${partition}`
}

async function isIntact(sealed: Sealed): Promise<boolean> {
  let found = 0
  for await (const piece of piecesOf(sealed)) found = crc32(piece, found)
  return found === sealed.checksum
}

/** Ends early if the output is dropped meanwhile. */
async function* piecesOf(sealed: Sealed): AsyncGenerator<Uint8Array, void, undefined> {
  const { bytes, file, sizeBytes } = sealed
  if (bytes !== undefined) {
    sealed.isShared = true
    yield bytes
  } else if (file !== undefined) yield* readSpilled(file, 0, sizeBytes)
}
