import { basename, dirname, join } from 'node:path'
import { messageOf } from '../../base/caught-value.ts'
import { asBlockId, freeBytesOf, ShoalError } from '../../base/index.ts'
import { diskError } from './block-file.ts'
import { BLOCK_ID_PATTERN } from '../block-id.ts'
import { shardOf, shardsOf } from './block-paths.ts'
import { CHANGED_DIRECTORY, type StoreFile, type StoreFs } from './store-fs.ts'
import { systemFs } from './system-fs.ts'

export interface StoreDiskOptions {
  /** Holds `blocks/`, `tmp/`, `trash/` and `bad/`. */
  directory: string
  /** Named in errors. */
  peer: string
  /** Free space never given to blocks. */
  diskReserveBytes: number
  /** @default systemFs */
  fs?: StoreFs
}

const PROBE_BYTES = 4096
/** Prefix of probe files, which a crash may leave among the blocks. */
export const PROBE_PREFIX = 'probe.'

/**
 * The disk under a block store. It turns the system's errors into coded ones, and knows the free space and whether the
 * disk works at all.
 */
export class StoreDisk {
  readonly fs: StoreFs
  readonly directory: string
  readonly peer: string
  readonly #reserveBytes: number
  readonly #listeners: ((failure: ShoalError) => void)[] = []
  #failure: ShoalError | undefined
  #probing: Promise<boolean> | undefined
  readonly #shards = new Set<string>()
  #measuring: Promise<number> | undefined
  #probes = 0

  constructor({ directory, peer, diskReserveBytes, fs = systemFs }: StoreDiskOptions) {
    this.fs = fs
    this.directory = directory
    this.peer = peer
    this.#reserveBytes = diskReserveBytes
  }

  /** Why the whole disk is considered failed. Only a restart clears it. */
  get failure(): ShoalError | undefined {
    return this.#failure
  }

  onFailure(listener: (failure: ShoalError) => void): void {
    this.#listeners.push(listener)
  }

  throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Runs an operation and maps its errors to DISK_FULL, NOT_FOUND or DISK_FAILED. The last triggers a probe. */
  async do<T>(operation: string, block: string, action: () => Promise<T>): Promise<T> {
    try {
      return await action()
    } catch (error) {
      const code = error instanceof Error && 'code' in error ? error.code : undefined
      if (code === 'ENOSPC' || code === 'EDQUOT') throw this.#full(0, error)
      const coded = diskError(error, operation, block, this.peer)
      if (coded.code === 'DISK_FAILED') await this.probe(block)
      throw coded
    }
  }

  /**
   * Tests the disk by taking a small file through a block's write path and reading it back. Returns true if that works
   * or the disk is merely full, so an earlier error affected only one file. Otherwise sets `failure` permanently.
   * @param block selects the directory in which an error occurred; by default any is used
   */
  async probe(block = ''): Promise<boolean> {
    if (this.#failure !== undefined) return false
    this.#probing ??= this.#probe(block).finally(() => {
      this.#probing = undefined
    })
    return this.#probing
  }

  async freeBytes(): Promise<number> {
    // Concurrent writes share one `statfs` call.
    this.#measuring ??= this.fs
      .statfs(this.directory)
      .then(freeBytesOf)
      .finally(() => (this.#measuring = undefined))
    return await this.#measuring
  }

  /** Throws DISK_FULL when no more than the reserve would be left. */
  async checkSpace(sizeBytes: number): Promise<void> {
    const freeBytes = await this.freeBytes()
    if (freeBytes - sizeBytes < this.#reserveBytes) throw this.#full(freeBytes)
  }

  async syncDirectory(path: string): Promise<void> {
    await using directory = await this.fs.open(path, CHANGED_DIRECTORY)
    await directory.sync()
  }

  /** Lists the directories of blocks that exist, and makes sure that they are durable. */
  async openShards(): Promise<string[]> {
    const blocks = join(this.directory, 'blocks')
    await this.fs.mkdir(blocks, { recursive: true })
    await this.syncDirectory(blocks)
    await this.syncDirectory(this.directory)
    const names = new Set(await this.fs.readdir(blocks))
    for (const shard of shardsOf(this.directory)) if (names.has(basename(shard))) this.#shards.add(shard)
    return [...this.#shards]
  }

  /** Creates a shard directory on first use. It is durable BEFORE this resolves. */
  async ensureShard(shard: string): Promise<void> {
    if (this.#shards.has(shard)) return
    await this.fs.mkdir(shard, { recursive: false }).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error
    })
    await this.syncDirectory(dirname(shard))
    this.#shards.add(shard)
  }

  async #probe(block: string): Promise<boolean> {
    const name = `${PROBE_PREFIX}${this.#probes++}`
    const draft = join(this.directory, 'tmp', name)
    const folder = BLOCK_ID_PATTERN.test(block)
      ? shardOf(this.directory, asBlockId(block))
      : shardsOf(this.directory)[0]!
    const path = join(folder, name)
    try {
      {
        await using file = await this.fs.open(draft, 'wx')
        await writeAll(file, [new Uint8Array(PROBE_BYTES).fill(0x5a)])
        await file.datasync()
      }
      await this.ensureShard(folder)
      await this.fs.rename(draft, path)
      await this.syncDirectory(folder)
      const read = await this.fs.readFile(path)
      if (read.length !== PROBE_BYTES || read.some(byte => byte !== 0x5a)) {
        throw new Error('it gave other bytes back than were written')
      }
      return true
    } catch (error) {
      const code = error instanceof Error && 'code' in error ? error.code : undefined
      if (code === 'ENOSPC' || code === 'EDQUOT') return true
      const reason = messageOf(error)
      const failure = new ShoalError(
        'DISK_FAILED',
        { peer: this.peer, operation: 'work at all', reason },
        `the block store of ${this.peer} has failed (${reason}): its replicas count as lost and are re-replicated elsewhere; ` +
          `replace the disk and start the peer again`,
        { cause: error },
      )
      this.#failure = failure
      for (const listener of this.#listeners) listener(failure)
      return false
    } finally {
      for (const left of [draft, path]) await this.fs.rm(left, { force: true }).catch(() => undefined)
    }
  }

  #full(freeBytes: number, cause?: unknown): ShoalError {
    const { peer } = this
    const text = `the disk of ${peer} is full (${freeBytes} bytes free); free some space or add a peer`
    return new ShoalError('DISK_FULL', { peer, freeBytes }, text, { cause })
  }
}

/** `writev` may write less than it was given. */
export async function writeAll(file: StoreFile, chunks: Uint8Array[]): Promise<void> {
  for (let first = 0; first < chunks.length;) {
    let { bytesWritten } = await file.writev(first === 0 ? chunks : chunks.slice(first))
    while (first < chunks.length && bytesWritten >= chunks[first]!.length)
      bytesWritten -= chunks[first++]!.length
    if (bytesWritten > 0) chunks[first] = chunks[first]!.subarray(bytesWritten)
  }
}

/** Bytes read; fewer than asked for only at the end of the file. */
export async function readFully(file: StoreFile, bytes: Uint8Array, position: number): Promise<number> {
  let count = 0
  while (count < bytes.length) {
    const { bytesRead } = await file.read(bytes, count, bytes.length - count, position + count)
    if (bytesRead === 0) break
    count += bytesRead
  }
  return count
}
