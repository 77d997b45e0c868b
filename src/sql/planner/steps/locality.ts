import { readFractionOf, type InputSplit, type ReadTable } from './relation.ts'

/** Data locality: pure functions that choose peers for tasks from sizes and replica holders. */

/** The worker count of each peer that can run fragments. */
export interface Workers extends ReadonlyMap<string, number> {
  /** The smallest memory per worker among the peers. */
  readonly taskBytes?: number
  /** The peers span several machines, so a fetched byte has a price. */
  readonly overNetwork?: boolean
  /** Some peer is on another machine than this process. */
  readonly isRemote?: boolean
  /** The peers that store nothing. They were added to run tasks, so they may read any split from its holders. */
  readonly computeOnly?: ReadonlySet<string>
}

export type BytesByPeer = Map<string, number>

export function countOf(workers: Workers): number {
  return workers.values().reduce((sum, count) => sum + count, 0)
}

/** @param fraction The fraction of each split that is read. */
export function heldBytes(
  splits: readonly InputSplit[],
  fraction = 1,
  held: BytesByPeer = new Map(),
): BytesByPeer {
  for (const { start, end, holders, spans = [{ bytes: end - start, holders }] } of splits) {
    for (const span of spans)
      for (const peer of span.holders) held.set(peer, (held.get(peer) ?? 0) + fraction * span.bytes)
  }
  return held
}

export function heldOfTables(tables: readonly ReadTable[]): BytesByPeer {
  const held: BytesByPeer = new Map()
  for (const { relation, columns } of tables)
    if (relation.kind === 'stored') heldBytes(relation.splits, readFractionOf(relation, columns), held)
  return held
}

/** The peers with workers, those that hold the most first. */
export function byHeld(held: BytesByPeer, workers: Workers): string[] {
  return [...workers.keys()].sort((a, b) => (held.get(b) ?? 0) - (held.get(a) ?? 0))
}

/** Peers for `tasks` tasks with the same input. No worker gets a second task before each has one. */
export function peersHolding(held: BytesByPeer, tasks: number, workers: Workers): string[] {
  const slots = byHeld(held, workers).flatMap(peer => Array.from({ length: workers.get(peer)! }, () => peer))
  return slots.length === 0 ? [] : Array.from({ length: tasks }, (_, task) => slots[task % slots.length]!)
}

/** Assigns each task to the peer with a free worker that holds most of its input. The most constrained go first. */
export function peersFor(tasks: readonly BytesByPeer[], workers: Workers): string[] {
  if (workers.size === 0) return []
  const rounds = Math.ceil(tasks.length / countOf(workers))
  const capacity = new Map([...workers].map(([peer, count]) => [peer, count * rounds]))
  const peers = tasks.map(() => '')
  for (const [task, held] of [...tasks.entries()].sort(([, a], [, b]) => a.size - b.size)) {
    const bytesAt = (peer: string): number => held.get(peer) ?? 0
    const [best] = [...capacity].reduce((most, each) =>
      (bytesAt(each[0]) - bytesAt(most[0]) || each[1] - most[1]) > 0 ? each : most,
    )
    peers[task] = best
    if (capacity.get(best) === 1) capacity.delete(best)
    else capacity.set(best, capacity.get(best)! - 1)
  }
  return peers
}
