import { randomBytes } from 'node:crypto'
import { dirname, join } from 'node:path'
import { hasCode, inParallel, invariant, maxOf, minOf, type BlockId } from '../../base/index.ts'
import { CHUNK_BYTES, corruptReplica, encodeChecksums } from './block-file.ts'
import type { SmallBlock, SmallReadProgress, StoredBlock } from './block-store.ts'
import {
  decodePackHead,
  decodeRecord,
  encodePackHead,
  PACK_PREFIX_BYTES,
  packHeadBytes,
  recordBytes,
  type PackEntry,
  type PackRecord,
} from './pack-file.ts'
import { RunningChecksums } from './running-checksums.ts'
import { readFully, writeAll, type StoreDisk } from './store-disk.ts'
import { WRITE_THROUGH, type StoreFile } from './store-fs.ts'

interface Pack {
  name: string
  /** Its records that have no tombstone. */
  live: Set<RecordLocation>
  tombstones: string[]
  deadBytes: number
  /** The wall-clock time since which all its blocks were written or verified; stored as the file's mtime. */
  verifiedMs: number
  /** Blocks that were verified later. */
  verified?: Set<RecordLocation> | undefined
}

/** Where a block's record is. Compaction changes it. */
interface RecordLocation extends PackEntry {
  pack: Pack
  offset: number
}

const PACK_NAME = /^[0-9a-f]{24}$/
const TOMBSTONE_NAME = /^([0-9a-f]{24})\.\d+$/
/** Packs read together while opening. */
const SCAN_PARALLEL = 16

/**
 * Stores batches of small blocks in `blocks/packs/<random name>`, with one write and two syncs per batch. A pack is
 * written to `tmp/`, synced and renamed. A removed block gets the empty file `<pack>.<offset>` as its tombstone, and a
 * pack is compacted once half of it is dead. Like block deletions, tombstones are not synced: a block that reappears
 * after a crash is an orphan, or is found corrupt again.
 */
export class BlockPacks {
  readonly #disk: StoreDisk
  readonly #directory: string
  readonly #places = new Map<BlockId, RecordLocation>()
  #changes: Promise<unknown> = Promise.resolve()
  #isClosed = false

  constructor(disk: StoreDisk) {
    this.#disk = disk
    this.#directory = join(disk.directory, 'blocks', 'packs')
  }

  /**
   * Reads the indexes. A pack whose index is damaged goes to `bad/`, and its blocks are missing. So are those of a pack that the
   * disk cannot read, but it stays for the next start: it may hold last replicas.
   * @param admit false for a block that the store has already, which is then removed here
   */
  async open(admit: (block: PackEntry, verifiedMs: number) => boolean): Promise<void> {
    const { fs, directory } = this.#disk
    await fs.mkdir(this.#directory, { recursive: true })
    await this.#disk.syncDirectory(dirname(this.#directory))
    const names = new Set(await fs.readdir(this.#directory))
    const packNames = [...names].filter(name => PACK_NAME.test(name))
    await inParallel(packNames, SCAN_PARALLEL, undefined, async name => {
      const path = this.#pathOf(name)
      const head = await this.#readHead(name)
      if (head === 'unreadable') return
      if (head === 'damaged') {
        await fs.rename(path, join(directory, 'bad', `pack-${name}`))
        names.delete(name)
        return
      }
      const pack = newPack(name, (await fs.stat(path)).mtimeMs)
      const surplus: RecordLocation[] = []
      for (const place of placesIn(pack, head.entries, head.bytes)) {
        if (names.has(tombstoneOf(place))) markDead(place)
        else if (admit(place, pack.verifiedMs)) this.#places.set(place.blockId, place)
        else surplus.push(place)
      }
      if (surplus.length > 0 || pack.live.size === 0) await this.#tombstone(pack, surplus)
    })
    for (const name of names) {
      const pack = TOMBSTONE_NAME.exec(name)?.[1]
      if (pack !== undefined && !names.has(pack)) await fs.rm(this.#pathOf(name), { force: true })
    }
  }

  has(blockId: BlockId): boolean {
    return this.#places.has(blockId)
  }

  /** Writes one pack, durably. @param admit as for `open` */
  async write(
    blocks: readonly SmallBlock[],
    admit: (block: PackEntry, verifiedMs: number) => boolean,
  ): Promise<StoredBlock[]> {
    const records: Uint8Array[] = []
    const stored = blocks.map(({ blockId, bytes }): StoredBlock => {
      invariant(bytes.length > 0 && bytes.length <= CHUNK_BYTES, 'a packed block has one chunk')
      const sums = new RunningChecksums()
      sums.add(bytes)
      const checksums = sums.finish()
      records.push(encodeChecksums(checksums), bytes)
      return { blockId, sizeBytes: bytes.length, sha256: checksums.sha256 }
    })
    const head = encodePackHead(stored)
    const pack = await this.#disk.do('write', blocks[0]?.blockId ?? '', async () => {
      await this.#disk.checkSpace(stored.reduce((sum, block) => sum + recordBytes(block), head.length))
      return await this.#create([head, ...records])
    })
    this.#disk.throwIfFailed()
    const surplus: RecordLocation[] = []
    for (const place of placesIn(pack, stored, head.length)) {
      if (admit(place, pack.verifiedMs)) this.#places.set(place.blockId, place)
      else surplus.push(place)
    }
    if (surplus.length > 0) await this.#serialized(() => this.#tombstone(pack, surplus))
    return stored
  }

  /** Undefined when the block is in no pack. @throws CORRUPT_REPLICA, NOT_FOUND, DISK_FAILED */
  async read(blockId: BlockId): Promise<PackRecord | undefined> {
    for (;;) {
      this.#disk.throwIfFailed()
      const place = this.#places.get(blockId)
      if (place === undefined) return undefined
      const { pack } = place
      try {
        const [raw] = await this.#disk.do('read', blockId, () => this.#records([place]))
        const record = decodeRecord(raw!)
        if (record !== undefined) return record
        throw corruptReplica(blockId, this.#disk.peer, `its record in pack ${pack.name} is damaged`)
      } catch (error) {
        // Compaction may have moved it meanwhile, or a block file may have replaced it.
        if (place.pack === pack && this.#places.get(blockId) === place) throw error
      }
    }
  }

  /** Returns the requested blocks that are in packs and intact, with one read per pack. */
  async readMany(
    blocks: readonly StoredBlock[],
    { signal, onProgress }: SmallReadProgress,
  ): Promise<Map<BlockId, Uint8Array | undefined>> {
    const found = new Map<BlockId, Uint8Array | undefined>()
    const hashes = new Map(blocks.map(({ blockId, sha256 }) => [blockId, sha256]))
    const places = blocks.flatMap(({ blockId }) => this.#places.get(blockId) ?? [])
    for (const some of Map.groupBy(places, place => place.pack).values()) {
      signal?.throwIfAborted()
      if (this.#disk.failure !== undefined) break
      for (const [at, raw] of (await this.#records(some).catch(() => [])).entries()) {
        const { blockId } = some[at]!
        const record = decodeRecord(raw)
        // Copied, because a view would retain the whole span that was read.
        if (record && record.checksums.sha256 === hashes.get(blockId))
          found.set(blockId, Buffer.from(record.bytes))
      }
      onProgress?.()
    }
    return found
  }

  /** The block becomes invisible immediately. @param aside a path at which to save its record, if readable */
  async remove(blockId: BlockId, aside?: string): Promise<void> {
    const place = this.#places.get(blockId)
    if (place === undefined) return
    this.#places.delete(blockId)
    await this.#serialized(async () => {
      if (aside !== undefined) await this.#copy(place, aside).catch(() => undefined)
      await this.#tombstone(place.pack, [place])
    })
  }

  /** Once all blocks of a pack are verified, checks its index too, and persists the time. */
  async markVerified(blockId: BlockId): Promise<void> {
    await this.#serialized(async () => {
      const place = this.#places.get(blockId)
      if (place === undefined) return
      const { pack } = place
      const verified = (pack.verified ??= new Set()).add(place)
      if (verified.size < pack.live.size) return
      pack.verified = undefined
      pack.verifiedMs = Date.now()
      if (typeof (await this.#readHead(pack.name)) === 'string') await this.#compact(pack)
      else await this.#stamp(pack)
    }).catch(() => undefined)
  }

  /** Waits for the changes in progress. A compaction that outlived its store could remove the pack that the next store has chosen. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#changes
  }

  /** Serializes changes to existing packs. */
  #serialized(change: () => Promise<void>): Promise<void> {
    if (this.#isClosed) return Promise.resolve()
    const turn = this.#changes.then(change)
    this.#changes = turn.catch(() => undefined)
    return turn
  }

  async #tombstone(pack: Pack, places: readonly RecordLocation[]): Promise<void> {
    for (const place of places) markDead(place)
    let liveBytes = 0
    for (const place of pack.live) liveBytes += recordBytes(place)
    try {
      await this.#disk.do('delete', places[0]?.blockId ?? '', async () => {
        if (liveBytes === 0) return await this.#unlink(pack)
        for (const place of places)
          await (await this.#disk.fs.open(this.#pathOf(tombstoneOf(place)), 'wx')).close()
      })
    } catch (error) {
      // Deletion must work on a full disk; the pack is unlinked with its last block.
      if (!hasCode(error, 'DISK_FULL')) throw error
    }
    // When it fails the pack stays as it is, and the next removal tries again.
    if (liveBytes > 0 && liveBytes <= pack.deadBytes) await this.#compact(pack).catch(() => undefined)
  }

  /** Records are copied verbatim, so corruption stays detectable. After a crash, `open` may find both packs. */
  async #compact(old: Pack): Promise<void> {
    const places = [...old.live]
    const head = encodePackHead(places)
    const pack = await this.#create([head, ...(await this.#records(places))])
    let offset = head.length
    for (const place of places) {
      pack.live.add(Object.assign(place, { pack, offset }))
      offset += recordBytes(place)
    }
    pack.verifiedMs = old.verifiedMs
    await this.#stamp(pack)
    await this.#unlink(old)
  }

  async #create(chunks: Uint8Array[]): Promise<Pack> {
    const { fs, directory } = this.#disk
    const name = randomBytes(12).toString('hex')
    const draft = join(directory, 'tmp', name)
    try {
      {
        await using file = await fs.open(draft, WRITE_THROUGH)
        await writeAll(file, [Buffer.concat(chunks)])
        await file.datasync()
      }
      await fs.rename(draft, this.#pathOf(name))
      await this.#disk.syncDirectory(this.#directory)
    } catch (error) {
      for (const left of [draft, this.#pathOf(name)])
        await fs.rm(left, { force: true }).catch(() => undefined)
      throw error
    }
    return newPack(name, Date.now())
  }

  /** The pack is deleted before its tombstones. */
  async #unlink({ name, tombstones }: Pack): Promise<void> {
    const remove = (file: string): Promise<void> =>
      this.#disk.fs.unlink(this.#pathOf(file)).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOENT') throw error
      })
    await remove(name)
    await Promise.all(tombstones.map(remove))
  }

  async #stamp({ name, verifiedMs }: Pack): Promise<void> {
    await this.#disk.fs
      .utimes(this.#pathOf(name), verifiedMs / 1000, verifiedMs / 1000)
      .catch(() => undefined)
  }

  async #copy(place: RecordLocation, path: string): Promise<void> {
    const record = await this.#records([place])
    await using file = await this.#disk.fs.open(path, 'wx')
    await writeAll(file, record)
  }

  /** Reads records of one pack. Bytes past the end of a truncated file read as zeros, which fail the checksum. */
  async #records(places: readonly RecordLocation[]): Promise<Uint8Array[]> {
    const { name } = places[0]!.pack
    const spans = places.map(place => ({ start: place.offset, end: place.offset + recordBytes(place) }))
    const first = minOf(spans.map(({ start }) => start))
    const bytes = Buffer.alloc(maxOf(spans.map(({ end }) => end)) - first)
    await using file = await this.#disk.fs.open(this.#pathOf(name), 'r')
    await readFully(file, bytes, first)
    return spans.map(({ start, end }) => bytes.subarray(start - first, end - first))
  }

  async #readHead(name: string): Promise<{ entries: PackEntry[]; bytes: number } | 'damaged' | 'unreadable'> {
    try {
      await using file = await this.#disk.fs.open(this.#pathOf(name), 'r')
      const bytes = packHeadBytes(await firstBytes(file, PACK_PREFIX_BYTES))
      if (bytes === undefined) return 'damaged'
      const entries = decodePackHead(await firstBytes(file, bytes))
      return entries === undefined ? 'damaged' : { entries, bytes }
    } catch (error) {
      if (error instanceof Error && 'code' in error && error.code === 'EIO') return 'unreadable'
      throw error
    }
  }

  #pathOf(name: string): string {
    return join(this.#directory, name)
  }
}

function newPack(name: string, verifiedMs: number): Pack {
  return { name, live: new Set(), tombstones: [], deadBytes: 0, verifiedMs }
}

/** Computes the entries' locations, and adds them to the pack. */
function placesIn(pack: Pack, entries: readonly PackEntry[], headBytes: number): RecordLocation[] {
  let offset = headBytes
  return entries.map(({ blockId, sizeBytes }) => {
    const place = { blockId, sizeBytes, pack, offset }
    offset += recordBytes(place)
    pack.live.add(place)
    return place
  })
}

function tombstoneOf({ pack, offset }: RecordLocation): string {
  return `${pack.name}.${offset}`
}

function markDead(place: RecordLocation): void {
  const { pack } = place
  pack.live.delete(place)
  pack.verified?.delete(place)
  pack.tombstones.push(tombstoneOf(place))
  pack.deadBytes += recordBytes(place)
}

async function firstBytes(file: StoreFile, length: number): Promise<Buffer> {
  const bytes = Buffer.alloc(length)
  return bytes.subarray(0, await readFully(file, bytes, 0))
}
