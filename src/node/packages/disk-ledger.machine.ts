import { invariant } from '../../base/index.ts'

export interface Eviction {
  bundles: string[]
  archives: string[]
}

interface Entry {
  /** Bytes, by hash. */
  archives: ReadonlyMap<string, number>
  holders: number
}

/**
 * Decides for `BundleCache` which bundles (the packages and files of programs) stay on disk. It evicts the least
 * recently used, but never one that is held. Bundles share archives, and each archive counts once.
 */
export class DiskLedger {
  readonly #limits: { bytesMax: number; bundlesMax: number }
  /** The least recently used first. */
  readonly #bundles = new Map<string, Entry>()

  constructor(limits: { bytesMax: number; bundlesMax: number }) {
    this.#limits = limits
  }

  /** Holds a bundle until `release`. @returns undefined, with no change, if held bundles leave no space for it */
  hold(key: string, archives: ReadonlyMap<string, number>): Eviction | undefined {
    const known = this.#bundles.get(key)
    const entry = known ?? { archives, holders: 0 }
    const eviction = known === undefined ? this.#evictFor(entry) : { bundles: [], archives: [] }
    if (eviction === undefined) return undefined
    entry.holders += 1
    this.#bundles.delete(key)
    this.#bundles.set(key, entry)
    return eviction
  }

  release(key: string): void {
    const entry = this.#bundles.get(key)
    invariant(entry !== undefined && entry.holders > 0, 'only a held bundle is released')
    entry.holders -= 1
  }

  #evictFor(entry: Entry): Eviction | undefined {
    const staying = new Map(this.#bundles)
    const bundles: string[] = []
    while (!this.#fits([...staying.values(), entry])) {
      const [oldest] = staying.entries().find(([, { holders }]) => holders === 0) ?? []
      if (oldest === undefined) return undefined
      staying.delete(oldest)
      bundles.push(oldest)
    }
    const needed = archivesOf([...staying.values(), entry])
    const archives = [...archivesOf(this.#bundles.values()).keys()].filter(hash => !needed.has(hash))
    for (const key of bundles) this.#bundles.delete(key)
    return { bundles, archives }
  }

  #fits(entries: readonly Entry[]): boolean {
    const bytes = archivesOf(entries)
      .values()
      .reduce((sum, more) => sum + more, 0)
    return bytes <= this.#limits.bytesMax && entries.length <= this.#limits.bundlesMax
  }

  assertInvariants(): void {
    invariant(this.#fits([...this.#bundles.values()]), 'bundles stay within their limits')
  }
}

function archivesOf(entries: Iterable<Entry>): Map<string, number> {
  return new Map([...entries].flatMap(({ archives }) => [...archives]))
}
