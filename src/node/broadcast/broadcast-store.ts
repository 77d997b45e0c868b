import { join } from 'node:path'
import { collect } from '../../base/index.ts'
import { BROADCAST, isPieceGood, pieceCount, pieceRange, type BroadcastRef } from '../../rdd/index.ts'
import { readSpilled, SpillingStore } from '../disk/spilling-store.ts'

export interface StoredBroadcast {
  ref: BroadcastRef
  session: string
  /** How often the program had called `unpersist()` when it sent the broadcast. */
  generation: number
}

interface Entry extends StoredBroadcast {
  /** Undefined while spilled to `file`. A whole value is in shared memory. */
  bytes: Uint8Array | undefined
  file: string | undefined
}

/**
 * Stores a peer's verified broadcasts for `Broadcasts`, and the rows of `parallelize` for `RowFetcher`. Above the
 * memory budget, the least recently used entries spill to disk, and they are verified again when read back. Entries are
 * dropped on request or with their program's session, and do not survive a restart.
 */
export class BroadcastStore {
  readonly #store: SpillingStore<Entry>
  readonly #destroyed = new Set<string>()

  /** @param options.directory The caller empties it at start-up and shutdown. */
  constructor(options: { directory: string; memoryBytesMax: number; peer: string }) {
    const pathOf = (fileNumber: number): string => join(options.directory, `broadcast-${fileNumber}`)
    this.#store = new SpillingStore({ ...options, pathOf })
  }

  state(id: string): 'here' | 'destroyed' | undefined {
    if (this.#destroyed.has(id)) return 'destroyed'
    return this.#store.entries.has(id) ? 'here' : undefined
  }

  stored(id: string): StoredBroadcast | undefined {
    return this.#store.entries.get(id)
  }

  sessions(): string[] {
    return [...new Set(Array.from(this.#store.entries.values(), ({ session }) => session))]
  }

  /** Stores a verified broadcast, unless the store has a newer generation of it. @throws DISK_FULL, DISK_FAILED */
  async put(stored: StoredBroadcast, bytes: Uint8Array): Promise<void> {
    const { id } = stored.ref
    const known = this.#store.entries.get(id)
    if (this.#destroyed.has(id) || (known !== undefined && known.generation >= stored.generation)) return
    if (known !== undefined) await this.#store.delete(id)
    this.#store.set(id, { ...stored, bytes, file: undefined })
    await this.#store.enforceBudget()
  }

  /** Returns a broadcast, loading it from disk if necessary; undefined if it is absent or its file is corrupt. */
  async bytes(id: string): Promise<Uint8Array | undefined> {
    const entry = this.#store.entries.get(id)
    if (entry === undefined) return undefined
    this.#store.set(id, entry)
    if (entry.bytes !== undefined) return entry.bytes
    const bytes = await readWhole(entry)
    if (bytes === undefined) {
      if (this.#store.entries.get(id) === entry) await this.#store.delete(id)
      return undefined
    }
    if (entry.bytes === undefined && this.#store.entries.get(id) === entry) {
      this.#store.set(id, entry, bytes)
      await this.#store.enforceBudget()
    }
    return bytes
  }

  /** One piece, without loading the others from disk; undefined as for `bytes`. */
  async piece(id: string, piece: number): Promise<Uint8Array | undefined> {
    const entry = this.#store.entries.get(id)
    if (entry === undefined) return undefined
    if (entry.bytes !== undefined) return unshared(entry.bytes.subarray(...pieceRange(entry.ref, piece)))
    const bytes = await readPiece(entry, piece)
    if (bytes === undefined && this.#store.entries.get(id) === entry) await this.#store.delete(id)
    return bytes
  }

  /** Drops the broadcast, unless the store has a newer generation. */
  async forget(id: string, generation: number, destroyed: boolean): Promise<void> {
    if (destroyed) this.destroyed(id)
    const entry = this.#store.entries.get(id)
    if (entry !== undefined && (destroyed || entry.generation <= generation)) await this.#store.delete(id)
  }

  destroyed(id: string): void {
    this.#destroyed.add(id)
    const [oldest] = this.#destroyed
    if (this.#destroyed.size > BROADCAST.destroyedMax && oldest !== undefined) this.#destroyed.delete(oldest)
  }

  /** @returns the ids of what it dropped */
  async drop(matches: (stored: StoredBroadcast) => boolean): Promise<string[]> {
    const dropped: string[] = []
    for (const [id, entry] of this.#store.entries) {
      if (!matches(entry)) continue
      dropped.push(id)
      await this.#store.delete(id)
    }
    return dropped
  }

  get memoryBytes(): number {
    return this.#store.memoryBytes
  }

  async close(): Promise<void> {
    await this.#store.close()
  }
}

/** Sockets and ciphers do not accept shared memory. */
export function unshared(bytes: Uint8Array): Uint8Array {
  return bytes.buffer instanceof SharedArrayBuffer ? new Uint8Array(bytes) : bytes
}

async function readWhole(entry: Entry): Promise<Uint8Array | undefined> {
  const { ref } = entry
  const bytes = new Uint8Array(new SharedArrayBuffer(ref.sizeBytes))
  for (let piece = 0; piece < pieceCount(ref); piece++) {
    const part = await readPiece(entry, piece)
    if (part === undefined) return undefined
    bytes.set(part, pieceRange(ref, piece)[0])
  }
  return bytes
}

async function readPiece({ ref, file }: Entry, piece: number): Promise<Uint8Array | undefined> {
  // The file is gone when the broadcast was dropped a moment ago.
  if (file === undefined) return undefined
  const bytes = await collect(readSpilled(file, ...pieceRange(ref, piece)), Infinity)
  return isPieceGood(ref, piece, [bytes]) ? bytes : undefined
}
