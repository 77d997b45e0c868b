import { decodeKeptBatches, estimateBytes } from '../../codec/index.ts'
import { keptBlockId, type KeptKey, type TaskPorts } from '../../plan/task.ts'
import { rowsBlock, type Block } from '../blocks/block.ts'
import { keptBlocks } from '../blocks/block-source.ts'

type Chunks = Iterable<Uint8Array>
type MemoryPorts = Pick<TaskPorts, 'decodedBytesMax' | 'memoryLimitBytes' | 'reserveMemory'>

interface Entry {
  key: KeptKey
  /**
   * The encoded chunks that the rows were decoded from. Other chunks are another version of the partition, with other
   * rows.
   */
  chunks: Chunks
  batches: ArrayLike<unknown>[]
  bytes: number
}

/**
 * Keeps the rows of cached partitions decoded in this thread, and shares them between tasks whose functions leave
 * rows as they are: an iteration then costs what it would over an array of objects. A partition is taken in when it
 * is read for the second time, so reading it once costs nothing.
 *
 * These rows use memory that tasks have left over, and go as soon as a task wants it. When an RDD does not fit, the
 * partitions that are here stay: the least recently used one would be just what the next pass needs first.
 */
export class DecodedPartitions {
  /** By block id. Insertion order is recency of use. */
  readonly #entries = new Map<string, Entry>()
  /** Chunks that a task has read once. */
  readonly #known = new WeakSet<Chunks>()
  /** Chunks with other values than primitives, arrays and plain objects: their rows are never shared. */
  readonly #refused = new WeakSet<Chunks>()
  #bytes = 0
  /** Memory that the running task holds. */
  #taskBytes = 0

  get bytes(): number {
    return this.#bytes
  }

  /**
   * Gives the rows of a partition: shared ones when they are here, else decoded anew.
   * @param chunks As the port gives them: the same object as long as it is the same content.
   */
  read(key: KeptKey, chunks: Chunks, ports: MemoryPorts): Iterable<Block> {
    const id = keptBlockId(key)
    const entry = this.#entries.get(id)
    if (entry?.chunks === chunks) {
      this.#entries.delete(id)
      this.#entries.set(id, entry)
      return entry.batches.values().map(rows => rowsBlock(rows))
    }
    this.#drop(id)
    if (this.#refused.has(chunks)) return keptBlocks(chunks)
    if (this.#known.has(chunks)) return this.#takeIn(key, chunks, ports)
    this.#known.add(chunks)
    return keptBlocks(chunks)
  }

  *#takeIn(key: KeptKey, chunks: Chunks, ports: MemoryPorts): Generator<Block, void, undefined> {
    let entry: Entry | undefined = { key, chunks, batches: [], bytes: 0 }
    for (const chunk of chunks) {
      const perByte = heapPerByte(chunk)
      for (const { rows, isPlain, sizeBytes } of decodeKeptBatches(chunk)) {
        if (!isPlain) this.#refused.add(chunks)
        const bytes = Math.ceil(perByte * sizeBytes)
        if (entry !== undefined && isPlain && this.#makeRoom(entry, bytes, ports)) {
          entry.batches.push(rows)
          entry.bytes += bytes
        } else entry = undefined
        yield rowsBlock(rows)
      }
    }
    if (entry === undefined || !this.#makeRoom(entry, 0, ports)) return
    this.#entries.set(keptBlockId(key), entry)
    this.#bytes += entry.bytes
    this.reserve(this.#taskBytes, ports)
  }

  #makeRoom({ key, bytes }: Entry, moreBytes: number, { decodedBytesMax = 0 }: MemoryPorts): boolean {
    const wanted = bytes + moreBytes
    if (wanted > decodedBytesMax) return false
    for (const [id, other] of this.#entries) {
      if (this.#bytes + wanted <= decodedBytesMax) break
      if (other.key.fingerprint !== key.fingerprint) this.#drop(id)
    }
    return this.#bytes + wanted <= decodedBytesMax
  }

  /** Reserves memory from the peer for the running task and the rows here, which make way for the task. */
  reserve(taskBytes: number, ports: MemoryPorts, isNeeded = false): boolean {
    for (;;) {
      const total = taskBytes + this.#bytes
      if ((this.#bytes === 0 || total <= ports.memoryLimitBytes) && ports.reserveMemory(total, isNeeded))
        break
      const oldest = this.#entries.keys().next()
      if (oldest.done === true) return false
      this.#drop(oldest.value)
    }
    this.#taskBytes = taskBytes
    return true
  }

  /** Forgets the rows of a partition, or of all partitions of an RDD, that the peer keeps no more. */
  forget(fingerprint: string, partition?: number): void {
    for (const [id, { key }] of this.#entries) {
      if (key.fingerprint === fingerprint && (partition ?? key.partition) === key.partition) this.#drop(id)
    }
  }

  #drop(id: string): void {
    const entry = this.#entries.get(id)
    if (entry === undefined) return
    this.#entries.delete(id)
    this.#bytes -= entry.bytes
  }
}

const SAMPLE_ROWS = 32

/**
 * Estimates from a sample how many bytes on the heap the rows take for each encoded byte. Typed arrays of numbers
 * look into the encoded bytes and cost nothing. The sample has rows of its own: code that reads all kinds of arrays
 * spoils the arrays that it reads (shared-rows.ts).
 */
function heapPerByte(chunk: Uint8Array): number {
  for (const { rows, sizeBytes } of decodeKeptBatches(chunk)) {
    if (ArrayBuffer.isView(rows) || rows.length === 0) return 0
    const step = Math.ceil(rows.length / SAMPLE_ROWS)
    let bytes = 0
    let seen = 0
    for (let i = 0; i < rows.length; i += step, seen++) bytes += estimateBytes(rows[i])
    return ((bytes / seen) * rows.length) / sizeBytes
  }
  return 0
}
