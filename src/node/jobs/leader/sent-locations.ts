import { randomBytes } from 'node:crypto'
import { packLocations, type PackedLocations, type ShuffleLocations } from '../../../rdd/index.ts'

type Packed = Required<Pick<PackedLocations, 'id' | 'holders' | 'at'>>

/**
 * Encodes the map output locations of a job's shuffles for `runRequest`. Once an executor has acknowledged a list, it
 * gets only the list's id. Repeating the list in every batch of tasks would cost O(maps × reducers).
 */
export class SentLocations {
  /** Keyed by the scheduler's array of peers, which it replaces whenever an output is added or lost. */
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

  /** The executor may return as a new process, without these locations. */
  forget(peer: string): void {
    this.#known.delete(peer)
  }
}
