import { SMALL_BLOCK_BYTES, SMALL_READS } from '../../../../dht/worker.ts'

/** Reads a non-empty prefix of these blocks. Null marks a block that is not small or could not be read. */
export type FetchSmall = (blockIds: string[]) => Promise<(Uint8Array | null)[]>

/**
 * Batches the reads of a worker whose task needs many small blocks from its peer. The first block is fetched alone, so
 * that a task that stops early, such as a sample, pays only for what it reads.
 */
export class BlockReadAhead {
  /** In the order of the plan. */
  readonly #blockIds: readonly string[]
  readonly #fetch: FetchSmall
  #batch = new Map<string, Uint8Array | null>()
  #fetching: Promise<void> | undefined
  /** Each block is fetched ahead once: a task that jumps between blocks must not fetch a batch for each read. */
  readonly #fetched = new Set<string>()

  constructor(blockIds: readonly string[], fetch: FetchSmall) {
    this.#blockIds = [...new Set(blockIds)]
    this.#fetch = fetch
  }

  has(blockId: string): boolean {
    return Boolean(this.#batch.get(blockId))
  }

  /** A copy of bytes [start, end) of the block; undefined when they must be read on their own. */
  async read(blockId: string, start: number, end: number): Promise<Uint8Array | undefined> {
    if (end > SMALL_BLOCK_BYTES || this.#blockIds.length < 2) return undefined
    while (this.#fetching !== undefined) await this.#fetching
    if (!this.#fetched.has(blockId)) {
      this.#fetching = this.#fetchFrom(blockId).finally(() => (this.#fetching = undefined))
      await this.#fetching
    }
    const bytes = this.#batch.get(blockId)
    return bytes ? new Uint8Array(bytes.subarray(start, end)) : undefined
  }

  async #fetchFrom(blockId: string): Promise<void> {
    const at = this.#blockIds.indexOf(blockId)
    if (at < 0) return
    const count = this.#fetched.size === 0 ? 1 : SMALL_READS.blocks
    const wanted = this.#blockIds.slice(at, at + count).filter(id => !this.#fetched.has(id))
    this.#batch = new Map((await this.#fetch(wanted)).map((bytes, index) => [wanted[index]!, bytes]))
    for (const id of this.#batch.keys()) this.#fetched.add(id)
  }
}
