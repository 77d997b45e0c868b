import { randomBytes } from 'node:crypto'
import { packLocations, type PackedLocations, type ShuffleLocations } from '../../../rdd/index.ts'

type Packed = Required<Pick<PackedLocations, 'id' | 'holders' | 'at'>>

/**
 * Packs the map locations of a job's shuffles once, and sends them to each executor once. In every batch of tasks they
 * would cost maps × reducers.
 */
export class SentLocations {
  /** By the scheduler's array of peers, which it replaces when an output comes or goes. */
  readonly #packed = new WeakMap<readonly string[], Packed>()
  /** Executor → ids that it has acknowledged. */
  readonly #known = new Map<string, Set<string>>()

  pack(peer: string, locations: ShuffleLocations): PackedLocations {
    const { shuffle, node, version, peers } = locations
    let packed = this.#packed.get(peers)
    if (packed === undefined) {
      const { holders, at } = packLocations(locations)
      // Random, because an executor keeps a job across leaders.
      this.#packed.set(peers, (packed = { id: randomBytes(9).toString('base64url'), holders, at }))
    }
    if (this.#known.get(peer)?.has(packed.id) !== true) return { shuffle, node, version, ...packed }
    return { shuffle, node, version, id: packed.id, holders: [], at: new Uint8Array(), isKnown: true }
  }

  acknowledge(peer: string, sent: readonly PackedLocations[]): void {
    for (const { id } of sent)
      if (id !== undefined) this.#known.set(peer, (this.#known.get(peer) ?? new Set<string>()).add(id))
  }

  /** It may come back as a new process. */
  forget(peer: string): void {
    this.#known.delete(peer)
  }
}
