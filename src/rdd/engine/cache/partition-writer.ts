import { crc32 } from 'node:zlib'
import { ShoalError } from '../../../base/errors.ts'
import type { RowEncoder } from '../../../rows/index.ts'
import type { CacheLevel } from '../../plan/storage-level.ts'
import type { CacheKey, CachePorts, SpillFile } from '../../plan/task.ts'
import { type TaskSpill, SpilledChunks } from '../../task/task-spill.ts'

/** The approximate size of a cached chunk. A chunk holds whole batches of encoded rows. */
const CHUNK_BYTES = 256 * 1024

/** On disk and on the wire, each chunk is framed: `u32 bytes | u32 crc | batches`. */
export const FRAME_HEAD_BYTES = 8
/** Covers the largest batch together with the rest of its chunk. */
const FRAME_BYTES_MAX = 0x7fff_ffff

export function frameHead(chunk: Uint8Array): Uint8Array {
  const head = Buffer.alloc(FRAME_HEAD_BYTES)
  head.writeUInt32LE(chunk.length, 0)
  head.writeUInt32LE(crc32(chunk), 4)
  return head
}

/** Reads the head of a frame. @throws KEPT_DAMAGED */
export function readFrameHead(head: Uint8Array): { bytes: number; crc: number } {
  const view = new DataView(head.buffer, head.byteOffset, head.byteLength)
  const bytes = view.getUint32(0, true)
  if (bytes > FRAME_BYTES_MAX) throw corruptPartition('its length cannot be right')
  return { bytes, crc: view.getUint32(4, true) }
}

/** Compares a chunk with the checksum of its frame. @throws KEPT_DAMAGED */
export function checkFrame(chunk: Uint8Array, crc: number): Uint8Array {
  if (crc32(chunk) !== crc) throw corruptPartition('it differs from its checksum')
  return chunk
}

/** Lazily reads the chunks of a framed file. @throws KEPT_DAMAGED, and the errors of `read` */
export function* framedChunks(
  read: (start: number, end: number) => Uint8Array,
  sizeBytes: number,
): Generator<Uint8Array, void, undefined> {
  for (let at = 0; at < sizeBytes;) {
    const start = at + FRAME_HEAD_BYTES
    if (start > sizeBytes) throw corruptPartition('it is cut off')
    const { bytes, crc } = readFrameHead(read(at, start))
    at = start + bytes
    if (at > sizeBytes) throw corruptPartition('it is cut off')
    yield checkFrame(read(start, at), crc)
  }
}

export function corruptPartition(reason: string): ShoalError<'KEPT_DAMAGED'> {
  return new ShoalError(
    'KEPT_DAMAGED',
    { reason },
    `a cached partition cannot be read: ${reason}; it is computed again`,
  )
}

/**
 * Caches one partition while `BranchRunner` computes it: in the peer's memory while that has capacity, then on its
 * disk, as the storage level allows. If neither has room, the rows go to a spill file that the attempt reads once. A
 * partition of any size can thus be computed in one pass. Only a local checkpoint, whose level is `pinned`, fails with
 * CACHE_FULL, because it cannot be computed again.
 */
export class PartitionWriter {
  readonly #ports: CachePorts
  readonly #key: CacheKey
  readonly #level: CacheLevel
  readonly #spill: TaskSpill
  /** Where all chunks so far are. It only moves to the right, and `spill` is outside the cache. */
  #tier: 'memory' | 'disk' | 'spill'
  readonly #chunks: Uint8Array<SharedArrayBuffer>[] = []
  #file: SpillFile | undefined
  #spilled: SpilledChunks | undefined
  #sizeBytes = 0
  #fileBytes = 0
  #checksum: number | undefined

  constructor(ports: CachePorts, key: CacheKey, level: CacheLevel, spill: TaskSpill) {
    this.#ports = ports
    this.#key = key
    this.#level = level
    this.#spill = spill
    this.#tier = level.memory ? 'memory' : 'disk'
    if (level.pinned === true || level.checked === true) this.#checksum = 0
  }

  /** For a pinned or checked level: the CRC-32 of the chunks so far. */
  get checksum(): number | undefined {
    return this.#checksum
  }

  /** Takes whole batches from the encoder when they make up a chunk. */
  take(encoder: RowEncoder): Promise<void> | undefined {
    return encoder.encodedBytes < CHUNK_BYTES ? undefined : this.#put(encoder.take())
  }

  /** Takes the last rows from the encoder. */
  async drain(encoder: RowEncoder): Promise<void> {
    encoder.flush()
    if (encoder.encodedBytes > 0) await this.#put(encoder.take())
  }

  /** Passes the partition to the peer's cache. Returns all chunks, cached or not. */
  store(): Iterable<Uint8Array> {
    const key = { ...this.#key, checksum: this.#checksum }
    const sizeBytes = this.#sizeBytes
    if (this.#tier === 'memory') {
      this.#ports.put({ ...key, level: this.#level, sizeBytes, chunks: this.#chunks })
      return this.#chunks
    }
    if (this.#tier === 'spill') return this.#readSpill()
    const path = (this.#file ?? this.#ports.openFile()).seal()
    this.#file = undefined
    const cached = { ...key, level: this.#level, sizeBytes, file: path, fileBytes: this.#fileBytes }
    this.#ports.put(cached)
    return this.#ports.readFile(cached)
  }

  /** Deletes the file of a partition that failed. Its reserved memory is released when the attempt ends. */
  abandon(): void {
    if (this.#tier === 'disk') this.#file?.close()
    this.#file = undefined
  }

  async #put(chunk: Uint8Array): Promise<void> {
    this.#sizeBytes += chunk.length
    if (this.#checksum !== undefined) this.#checksum = crc32(chunk, this.#checksum)
    if (this.#tier === 'memory') {
      if (await this.#ports.reserve('memory', this.#key, chunk.length)) {
        const shared = new Uint8Array(new SharedArrayBuffer(chunk.length))
        shared.set(chunk)
        this.#chunks.push(shared)
        return
      }
      this.#tier = 'disk'
      for (const earlier of this.#chunks.splice(0)) await this.#write(earlier)
      await this.#release('memory')
    }
    await this.#write(chunk)
  }

  async #write(chunk: Uint8Array): Promise<void> {
    const bytes = FRAME_HEAD_BYTES + chunk.length
    if (this.#tier === 'disk') {
      const hasRoom = this.#level.disk && (await this.#ports.reserve('disk', this.#key, bytes))
      if (!hasRoom) await this.#moveToSpill()
    }
    if (this.#tier === 'spill') {
      this.#writeSpill(chunk)
      return
    }
    this.#file ??= this.#ports.openFile()
    this.#file.append(frameHead(chunk))
    this.#file.append(chunk)
    this.#fileBytes += bytes
  }

  /** Gives up caching the partition. @throws CACHE_FULL */
  async #moveToSpill(): Promise<void> {
    if (this.#level.pinned === true) throw this.#cacheFull()
    const file = this.#file
    this.#tier = 'spill'
    this.#file = undefined
    if (file === undefined) return
    for (const earlier of framedChunks((start, end) => file.read(start, end), this.#fileBytes))
      this.#writeSpill(earlier)
    file.close()
    await this.#release('disk')
  }

  async #release(tier: 'memory' | 'disk'): Promise<void> {
    await this.#ports.reserve(tier, this.#key, 0)
  }

  #writeSpill(chunk: Uint8Array): void {
    this.#spilled ??= new SpilledChunks(this.#spill)
    this.#spilled.append(chunk)
  }

  *#readSpill(): Generator<Uint8Array, void, undefined> {
    if (this.#spilled === undefined) return
    yield* this.#spilled
    this.#spill.close(this.#spilled.file)
  }

  #cacheFull(): ShoalError<'CACHE_FULL'> {
    const { partition } = this.#key
    return new ShoalError(
      'CACHE_FULL',
      { partition, bytes: this.#sizeBytes },
      `partition ${partition} of a local checkpoint does not fit in this peer's cache: unpersist what is not needed, ` +
        `give the peer more (--cache-disk), or use checkpoint(), which saves to mesh files`,
    )
  }
}
