import { asPeerId, invariant, type PeerId } from '../../../base/index.ts'
import { addCount } from '../../../base/maps.ts'
import type { ReplicaCounts } from '../../namespace-types.ts'
import { copyString } from './compact-strings.ts'

/** The blocks with the same holders. There are about as many groups as slots, whatever the number of blocks. */
export interface HolderGroup {
  readonly key: string
  readonly peers: readonly PeerId[]
  /** Reference count: the group's blocks, including those of open writes. */
  uses: number
  /** Counts of committed blocks, by replication factor. */
  readonly shown: Map<number, number>
  /** Counts of committed blocks, by slot. */
  readonly slots: Map<number, number>
}

/** The distinct sets of holders with their block counts, so that replication health needs no scan of the blocks. */
export class HolderGroups {
  readonly #groups = new Map<string, HolderGroup>()
  /** Interns peer ids, since every decoded message has its own strings. */
  readonly #peers = new Map<PeerId, PeerId>()

  /** Returns the group of these peers, and increments its reference count. */
  acquire(peers: readonly PeerId[]): HolderGroup {
    const key = peers.join(' ')
    let group = this.#groups.get(key)
    if (group === undefined) {
      const own = peers.map(peer => this.#intern(peer))
      group = { key: copyString(key), peers: own, uses: 0, shown: new Map(), slots: new Map() }
      this.#groups.set(group.key, group)
    }
    group.uses++
    return group
  }

  release(group: HolderGroup): void {
    group.uses--
    if (group.uses === 0) this.#groups.delete(group.key)
  }

  count(group: HolderGroup, slot: number, replication: number, sign: 1 | -1): void {
    addCount(group.shown, replication, sign)
    addCount(group.slots, slot, sign)
  }

  counts(live: ReadonlySet<PeerId>): ReplicaCounts {
    const counts: ReplicaCounts = { underReplicated: 0, missing: 0, lastCopies: 0, short: 0 }
    for (const group of this.#groups.values()) {
      const holders = liveCountOf(group, live)
      for (const [replication, blocks] of group.shown) {
        if (holders >= replication) continue
        if (holders === 0) counts.missing += blocks
        if (holders === 1) counts.lastCopies += blocks
        if (holders < Math.min(replication, live.size)) counts.underReplicated += blocks
        else counts.short += blocks
      }
    }
    return counts
  }

  /** Groups with too few live holders for some of their blocks, worst first. */
  underReplicated(live: ReadonlySet<PeerId>): { group: HolderGroup; holders: number }[] {
    const found: { group: HolderGroup; holders: number }[] = []
    for (const group of this.#groups.values()) {
      const holders = liveCountOf(group, live)
      const lacks = group.shown.keys().some(replication => holders < Math.min(replication, live.size))
      if (lacks) found.push({ group, holders })
    }
    return found.sort((a, b) => a.holders - b.holders)
  }

  /** @param seen independently recomputed counts for each group */
  assertInvariants(seen: ReadonlyMap<HolderGroup, { uses: number; shown: number }>): void {
    invariant(seen.size === this.#groups.size, 'every group of holders is used')
    for (const [key, group] of this.#groups) {
      const counted = seen.get(group)
      const sum = (counts: ReadonlyMap<number, number>): number =>
        counts.values().reduce((total, count) => total + count, 0)
      invariant(group.key === key && counted?.uses === group.uses, `the uses of ${key} are counted`)
      invariant(counted.shown === sum(group.shown), `the visible blocks at ${key} are counted`)
      invariant(counted.shown === sum(group.slots), `the slots of the blocks at ${key} are counted`)
    }
  }

  #intern(peer: PeerId): PeerId {
    let own = this.#peers.get(peer)
    if (own === undefined) this.#peers.set((own = asPeerId(copyString(peer))), own)
    return own
  }
}

function liveCountOf({ peers }: HolderGroup, live: ReadonlySet<PeerId>): number {
  return peers.reduce((count, peer) => count + (live.has(peer) ? 1 : 0), 0)
}
