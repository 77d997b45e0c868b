import { join } from 'node:path'
import { asBlockId, ShoalError, type AbortOptions, type BlockId, inParallel } from '../../base/index.ts'
import { loadChecksums, readBlockFiles, readSmallBlocks } from './block-file-reader.ts'
import { adoptBlockFiles, writeBlockFiles } from './block-file-writer.ts'
import { CHECKSUMS_SUFFIX, chunkSpan, corruptReplica, type BlockChecksums } from './block-file.ts'
import { BLOCK_ID_PATTERN } from '../block-id.ts'
import { BlockPacks } from './block-packs.ts'
import { blockDataPath, shardOf } from './block-paths.ts'
import type {
  BlockIoOptions,
  BlockReadOptions,
  BlockStore,
  BlockVerifyOptions,
  BlockWriteOptions,
  SmallReadProgress,
  SmallBlock,
  StoredBlock,
  StoreUsage,
} from './block-store.ts'
import { BLOCK_STORE_DEFAULTS, type BlockStoreOptions } from '../config.ts'
import type { PackEntry } from './pack-file.ts'
import { PROBE_PREFIX, StoreDisk } from './store-disk.ts'
import { DeferredChecksums } from './stream-checksums.ts'
import type { StoreFs } from './store-fs.ts'

export interface DiskBlockStoreOptions extends Partial<BlockStoreOptions> {
  /** Holds `blocks/`, `tmp/`, `trash/` and `bad/`; made when missing. Only one store may have it open: the caller locks it. */
  directory: string
  /** Named in errors. */
  peer: string
  /** @default systemFs */
  fs?: StoreFs
}

interface Entry {
  sizeBytes: number
  /** Wall-clock time, persisted as the mtime of the checksum file. */
  verifiedMs: number
}

/** Makes the two synced files of a block at `tmp`. */
type MakeFiles = (tmp: string, signal: AbortSignal) => Promise<BlockChecksums>

/** Directories scanned concurrently while opening. */
const SCAN_PARALLEL = 16

/**
 * Blocks in `blocks/<two hex digits of the id's hash>/<block id>` with `….sum` beside each; bad ones in `bad/<block
 * id>`. Small blocks that were written together are in packs (block-packs.ts).
 *
 * The store writes a block to `tmp/`. When it has all bytes it syncs data and checksums, renames them into place
 * (checksums first, for a block exists when its data does) and syncs the directory. So a crash leaves at worst files in
 * `tmp/` and checksums without data, which the next opening removes. For the same reason it renames data into `trash/`
 * before it deletes them. The modification time of the checksum file says when the block was last found good.
 */
export class DiskBlockStore implements BlockStore {
  readonly #disk: StoreDisk
  readonly #packs: BlockPacks
  readonly #blockBytesMax: number
  readonly #entries = new Map<BlockId, Entry>()
  readonly #bad = new Set<BlockId>()
  readonly #writing = new Set<Promise<unknown>>()
  readonly #locks = new Map<BlockId, Promise<void>>()
  readonly #closing = new AbortController()
  /** Reads and writes in progress. */
  readonly #busy = { copies: 0, others: 0 }
  #usedBytes = 0
  #tmpCount = 0

  /** Makes the directories, removes what a crash left behind, lists the blocks. Rejects with DISK_FAILED. */
  static async open(options: DiskBlockStoreOptions): Promise<DiskBlockStore> {
    const store = new DiskBlockStore(options)
    await store.#disk.do('open', 'store', () => store.#open())
    return store
  }

  private constructor(options: DiskBlockStoreOptions) {
    const { blockBytesMax, ...disk } = { ...BLOCK_STORE_DEFAULTS, ...options }
    this.#disk = new StoreDisk(disk)
    this.#packs = new BlockPacks(this.#disk)
    this.#blockBytesMax = blockBytesMax
    this.#disk.onFailure(() => {
      for (const blockId of this.#entries.keys()) this.#removeEntry(blockId)
    })
  }

  get failure(): ShoalError | undefined {
    return this.#disk.failure
  }

  async #open(): Promise<void> {
    const { fs, directory } = this.#disk
    for (const leftover of ['tmp', 'trash']) {
      await fs.rm(join(directory, leftover), { recursive: true, force: true })
      await fs.mkdir(join(directory, leftover), { recursive: true })
    }
    await fs.mkdir(join(directory, 'bad'), { recursive: true })
    for (const name of await fs.readdir(join(directory, 'bad'))) {
      if (BLOCK_ID_PATTERN.test(name)) this.#bad.add(asBlockId(name))
    }
    await inParallel(await this.#disk.openShards(), SCAN_PARALLEL, undefined, shard => this.#scan(shard))
    // After the block files: one of those replaces a packed replica that was corrupt.
    await this.#packs.open((block, verifiedMs) => this.#admit(block, verifiedMs))
  }

  async #scan(shard: string): Promise<void> {
    const { fs } = this.#disk
    const names = new Set(await fs.readdir(shard))
    for (const name of names) {
      if (BLOCK_ID_PATTERN.test(name)) {
        const { size } = await fs.stat(join(shard, name))
        const sums = name + CHECKSUMS_SUFFIX
        // A block without checksums is corrupt, so the scrub should visit it first.
        const verifiedMs = names.has(sums) ? (await fs.stat(join(shard, sums))).mtimeMs : 0
        this.#addEntry(asBlockId(name), size, verifiedMs)
      } else if (name.endsWith(CHECKSUMS_SUFFIX) && !names.has(name.slice(0, -CHECKSUMS_SUFFIX.length))) {
        await fs.unlink(join(shard, name))
      } else if (name.startsWith(PROBE_PREFIX)) {
        await fs.unlink(join(shard, name))
      }
    }
  }

  async write(
    blockId: BlockId,
    source: AsyncIterable<Uint8Array>,
    options: BlockWriteOptions = {},
  ): Promise<StoredBlock> {
    const { expect, sizeBytesMax = this.#blockBytesMax } = options
    return this.#store(blockId, options, (tmp, signal) =>
      writeBlockFiles(this.#disk, blockId, tmp, source, { expect, sizeBytesMax, signal }),
    )
  }

  async adopt(
    blockId: BlockId,
    path: string,
    checksums: BlockChecksums,
    options: AbortOptions = {},
  ): Promise<StoredBlock> {
    return this.#store(blockId, options, tmp => adoptBlockFiles(this.#disk, blockId, tmp, path, checksums))
  }

  async #store(blockId: BlockId, options: BlockIoOptions, make: MakeFiles): Promise<StoredBlock> {
    this.#disk.throwIfFailed()
    const signal = AbortSignal.any([
      this.#closing.signal,
      ...(options.signal === undefined ? [] : [options.signal]),
    ])
    using _ = this.#beginIo(options)
    return await this.#track(this.#write(blockId, make, signal))
  }

  async #write(blockId: BlockId, make: MakeFiles, signal: AbortSignal): Promise<StoredBlock> {
    const { fs, directory } = this.#disk
    const path = this.pathOf(blockId)
    const tmp = join(directory, 'tmp', `${blockId}.${this.#tmpCount++}`)
    await using undo = new AsyncDisposableStack()
    // On a failing disk removing may fail too, and opening does it later.
    undo.defer(async () => {
      for (const left of [tmp, tmp + CHECKSUMS_SUFFIX]) {
        await fs.rm(left, { force: true }).catch(() => undefined)
      }
    })
    const checksums = await make(tmp, signal)
    signal.throwIfAborted()
    await this.#withLock(blockId, async () => {
      await this.#disk.do('rename', blockId, async () => {
        await this.#disk.ensureShard(shardOf(directory, blockId))
        await fs.rename(tmp + CHECKSUMS_SUFFIX, path + CHECKSUMS_SUFFIX)
        await fs.rename(tmp, path)
        await this.#disk.syncDirectory(shardOf(directory, blockId))
      })
      this.#disk.throwIfFailed()
      this.#addEntry(blockId, checksums.sizeBytes, Date.now())
      await this.#packs.remove(blockId)
      await this.release(blockId)
    })
    // Nothing is left to clean up, and trying would add much to a small block's cost.
    undo.move()
    return { blockId, sizeBytes: checksums.sizeBytes, sha256: checksums.sha256 }
  }

  async writeMany(blocks: readonly SmallBlock[]): Promise<StoredBlock[]> {
    this.#disk.throwIfFailed()
    this.#closing.signal.throwIfAborted()
    const known = new Set<BlockId>()
    const writing = this.#packs.write(blocks, (block, verifiedMs) => {
      const isNew = this.#admit(block, verifiedMs)
      if (!isNew) known.add(block.blockId)
      return isNew
    })
    using _ = this.#beginIo()
    const stored = await this.#track(writing)
    // An existing replica stays in place, so verify it before acknowledging it.
    for (const [at, { blockId }] of stored.entries())
      if (known.has(blockId)) stored[at] = await this.verify(blockId)
    return stored
  }

  async *read(blockId: BlockId, options: BlockReadOptions = {}): AsyncGenerator<Uint8Array, void> {
    using _ = this.#beginIo(options)
    yield* this.#read(blockId, options)
  }

  async readSmall(
    blocks: readonly StoredBlock[],
    options: SmallReadProgress = {},
  ): Promise<(Uint8Array | undefined)[]> {
    using _ = this.#beginIo()
    const unpacked = blocks.filter(({ blockId }) => !this.#packs.has(blockId))
    const found = await this.#packs.readMany(blocks, options)
    for (const [at, bytes] of (await readSmallBlocks(this.#disk, unpacked, options)).entries())
      found.set(unpacked[at]!.blockId, bytes)
    return blocks.map(({ blockId }) => found.get(blockId))
  }

  #read(blockId: BlockId, options: BlockReadOptions): AsyncGenerator<Uint8Array, void> {
    if (this.#packs.has(blockId)) return this.#readRecord(blockId, options)
    return readBlockFiles(this.#disk, blockId, this.pathOf(blockId), options)
  }

  async *#readRecord(blockId: BlockId, options: BlockReadOptions): AsyncGenerator<Uint8Array, void> {
    options.signal?.throwIfAborted()
    const record = await this.#packs.read(blockId)
    if (record === undefined) return yield* this.#read(blockId, options)
    const { start, end } = chunkSpan(record.checksums, options.start, options.end)
    if (start < end) yield record.bytes.subarray(start, end)
  }

  has(blockId: BlockId): boolean {
    return this.#entries.has(blockId)
  }

  sizeOf(blockId: BlockId): number | undefined {
    return this.#entries.get(blockId)?.sizeBytes
  }

  list(): BlockId[] {
    return [...this.#entries.keys()]
  }

  async stat(blockId: BlockId): Promise<StoredBlock | undefined> {
    if (!this.has(blockId)) return undefined
    const { sizeBytes, sha256 } = await this.#checksums(blockId)
    return { blockId, sizeBytes, sha256 }
  }

  async verify(blockId: BlockId, { signal, pace }: BlockVerifyOptions = {}): Promise<StoredBlock> {
    using sums = new DeferredChecksums({ withCrcs: false })
    for await (const chunk of this.#read(blockId, { signal })) {
      sums.push(chunk)
      await sums.drain()
      await pace?.(chunk.length)
    }
    const { sizeBytes, sha256 } = await this.#checksums(blockId)
    const path = this.pathOf(blockId)
    const isPacked = this.#packs.has(blockId)
    const { size } = isPacked
      ? { size: sizeBytes }
      : await this.#disk.do('stat', blockId, () => this.#disk.fs.stat(path))
    if ((await sums.finish()).sha256 !== sha256 || size !== sizeBytes) {
      throw corruptReplica(blockId, this.#disk.peer, 'its size or SHA-256 is not that of the write')
    }
    // The block may have been deleted while it was read: then this peer must not say that it has it.
    const entry = this.#entries.get(blockId)
    if (entry === undefined) {
      throw new ShoalError('NOT_FOUND', { path: blockId }, `block ${blockId} is not on ${this.#disk.peer}`)
    }
    entry.verifiedMs = Date.now()
    const seconds = entry.verifiedMs / 1000
    // Best effort: without the timestamp, the block is only verified sooner after a restart.
    if (isPacked) await this.#packs.markVerified(blockId)
    else await this.#disk.fs.utimes(path + CHECKSUMS_SUFFIX, seconds, seconds).catch(() => undefined)
    return { blockId, sizeBytes, sha256 }
  }

  verifiedMs(blockId: BlockId): number | undefined {
    return this.#entries.get(blockId)?.verifiedMs
  }

  async delete(blockId: BlockId): Promise<boolean> {
    // Remove it from the index BEFORE the disk, so that no caller can still acknowledge it.
    if (!this.#removeEntry(blockId)) return false
    if (this.#packs.has(blockId)) {
      await this.#packs.remove(blockId)
      return true
    }
    const path = this.pathOf(blockId)
    const { fs, directory } = this.#disk
    const trash = join(directory, 'trash', `${blockId}.${this.#tmpCount++}`)
    await this.#withLock(blockId, async () => {
      // The block was rewritten meanwhile, and the deletion does not apply to the new bytes.
      if (this.has(blockId)) return
      await this.#disk.do('delete', blockId, async () => {
        await fs.rename(path, trash)
        await fs.rm(path + CHECKSUMS_SUFFIX, { force: true })
        await fs.unlink(trash)
      })
    })
    return true
  }

  async quarantine(blockId: BlockId): Promise<boolean> {
    if (!this.#removeEntry(blockId)) return false
    const path = this.pathOf(blockId)
    const aside = join(this.#disk.directory, 'bad', blockId)
    if (this.#packs.has(blockId)) {
      this.#bad.add(blockId)
      await this.#packs.remove(blockId, aside)
      return true
    }
    const { fs, directory } = this.#disk
    await this.#withLock(blockId, async () => {
      if (this.has(blockId)) return
      this.#bad.add(blockId)
      await this.#disk.do('put aside', blockId, async () => {
        await fs.rename(path, aside)
        // The block may be bad because its checksums are missing.
        await fs.rename(path + CHECKSUMS_SUFFIX, aside + CHECKSUMS_SUFFIX).catch(() => undefined)
        await this.#disk.syncDirectory(shardOf(directory, blockId))
      })
    })
    return true
  }

  quarantined(): BlockId[] {
    return [...this.#bad]
  }

  async release(blockId: BlockId): Promise<void> {
    if (!this.#bad.delete(blockId)) return
    const aside = join(this.#disk.directory, 'bad', blockId)
    for (const path of [aside, aside + CHECKSUMS_SUFFIX]) {
      // On a failing disk the file may stay; the next opening lists it again.
      await this.#disk.fs.rm(path, { force: true }).catch(() => undefined)
    }
  }

  async usage(): Promise<StoreUsage> {
    const freeBytes = await this.#disk.do('measure', 'store', () => this.#disk.freeBytes())
    return { blocks: this.#entries.size, usedBytes: this.#usedBytes, freeBytes }
  }

  busy({ withCopies } = { withCopies: true }): number {
    return this.#busy.others + (withCopies ? this.#busy.copies : 0)
  }

  async probe(blockId: BlockId): Promise<boolean> {
    return this.#disk.probe(blockId)
  }

  onFailure(listener: (failure: ShoalError) => void): void {
    this.#disk.onFailure(listener)
  }

  pathOf(blockId: BlockId): string {
    return blockDataPath(this.#disk.directory, blockId)
  }

  /** Aborts the writes in progress, which leave nothing behind, and waits for renames, which the next store must see. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(new ShoalError('CANCELLED', { what: 'writing a block: the peer is stopping' }))
    await Promise.allSettled([...this.#writing, ...this.#locks.values()])
    await this.#packs.close()
  }

  /** Counts a read or write in `busy` until the result is disposed. */
  #beginIo({ isCopy = false }: BlockIoOptions = {}): Disposable {
    const kind = isCopy ? 'copies' : 'others'
    this.#busy[kind]++
    return { [Symbol.dispose]: () => void this.#busy[kind]-- }
  }

  /** Makes the store's disposal wait for a write. */
  #track<Result>(writing: Promise<Result>): Promise<Result> {
    this.#writing.add(writing)
    return writing.finally(() => this.#writing.delete(writing))
  }

  async #checksums(blockId: BlockId): Promise<BlockChecksums> {
    const record = await this.#packs.read(blockId)
    return record?.checksums ?? (await loadChecksums(this.#disk, blockId, this.pathOf(blockId)))
  }

  /** False when the block is there already. */
  #admit({ blockId, sizeBytes }: PackEntry, verifiedMs: number): boolean {
    if (this.has(blockId)) return false
    this.#addEntry(blockId, sizeBytes, verifiedMs)
    return true
  }

  /** Serializes the renames of one block. */
  async #withLock(blockId: BlockId, action: () => Promise<void>): Promise<void> {
    this.#closing.signal.throwIfAborted()
    const turn = (this.#locks.get(blockId) ?? Promise.resolve()).then(action)
    const settled = turn.catch(() => undefined)
    this.#locks.set(blockId, settled)
    try {
      await turn
    } finally {
      if (this.#locks.get(blockId) === settled) this.#locks.delete(blockId)
    }
  }

  #addEntry(blockId: BlockId, sizeBytes: number, verifiedMs: number): void {
    this.#usedBytes += sizeBytes - (this.#entries.get(blockId)?.sizeBytes ?? 0)
    this.#entries.set(blockId, { sizeBytes, verifiedMs })
  }

  /** False when it was not there. */
  #removeEntry(blockId: BlockId): boolean {
    const entry = this.#entries.get(blockId)
    if (entry === undefined) return false
    this.#usedBytes -= entry.sizeBytes
    this.#entries.delete(blockId)
    return true
  }
}
