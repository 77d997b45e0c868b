import { hash } from 'node:crypto'
import { setBounded } from '../../base/maps.ts'
import { covers, union, WHOLE, type Need } from '../../closure/analysis/need.ts'

/** What the last version of a shuffle holds. */
interface Version {
  fingerprint: string
  /** What its readers may rely on. */
  need: Need
  /** Identifies the pruning upstream of it, which decides its bytes. */
  content: string
  /** The number of versions so far. */
  count: number
}

/** The next version carries whole rows, and serves every later action. */
const PRUNED_VERSIONS_MAX = 2
const SHUFFLES_MAX = 4096

/**
 * Remembers for `Optimizer` how earlier jobs pruned each shuffle, so that later ones reuse an output that has their
 * fields. Peers find outputs by fingerprint, so each version gets its own. Forgetting one only costs another shuffle.
 */
export class WrittenShuffles {
  /** By the fingerprint of the unoptimized shuffle. */
  readonly #versions: Map<string, Version>

  constructor(from?: WrittenShuffles) {
    this.#versions = new Map(from && from.#versions)
  }

  /** What the shuffle must carry for this reader, and for those before it. */
  widened(shuffle: string, need: Need): Need {
    const last = this.#versions.get(shuffle)
    if (last === undefined) return need
    if (covers(last.need, need)) return last.need
    return last.count < PRUNED_VERSIONS_MAX ? union(last.need, need) : WHOLE
  }

  /**
   * Returns the fingerprint to run the shuffle under.
   * @param content Empty if nothing upstream is pruned.
   * @param flushesEarly That changes the bytes of map outputs too, which must be equal under one fingerprint.
   */
  record(shuffle: string, need: Need, content: string, flushesEarly: boolean): string {
    const last = this.#versions.get(shuffle)
    const isWhole = typeof need === 'string' || content === ''
    const variant = `${isWhole ? '' : content}${flushesEarly ? 'early' : ''}`
    const version: Version =
      last?.content === content
        ? { ...last, need: union(last.need, need) }
        : {
            fingerprint:
              variant === '' ? shuffle : hash('sha256', shuffle + variant).slice(0, shuffle.length),
            need: isWhole ? WHOLE : need,
            content,
            count: isWhole ? 0 : (last?.count ?? 0) + 1,
          }
    setBounded(this.#versions, shuffle, version, SHUFFLES_MAX)
    return version.fingerprint
  }
}
