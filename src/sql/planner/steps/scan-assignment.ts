import { balanced, type Item } from './load-balance.ts'
import { countOf, heldBytes, peersFor, type Workers } from './locality.ts'
import { bytesOfSplits, type InputSplit } from './relation.ts'
import { PRICES } from './tuning.ts'

/** Assigns the splits of a table to scan tasks, by size and data locality. */

export interface ScanAssignment {
  splits: InputSplit[][]
  /** The preferred peer of each task. Empty if there are no workers. */
  peers: string[]
}

/** What a typical task spends on a stored byte, in nanoseconds, with its filters, joins and aggregates. */
const TASK_BYTE_NS = 16

/** A peer scans up to this multiple of its even share to avoid remote reads. */
const OVERLOAD_MAX = 2

/** Splits a list into at most `count` non-empty runs of similar weight. */
export function evenRuns<T>(items: readonly T[], count: number, weigh: (item: T) => number): T[][] {
  const total = items.reduce((sum, item) => sum + weigh(item), 0) || 1
  let before = 0
  const runOf = (item: T): number => {
    before += weigh(item)
    return Math.min(count - 1, Math.floor((count * (before - weigh(item) / 2)) / total))
  }
  return [...Map.groupBy(items, runOf).values()]
}

export function evenSplits<T extends InputSplit>(splits: readonly T[], count: number): T[][] {
  return evenRuns(splits, count, ({ start, end }) => end - start)
}

/**
 * Assigns the splits to about `count` tasks, so that each task's splits are on one peer where possible.
 * @param keepsOrder The task order must match the file order, which may require more tasks.
 */
export function assignSplits(
  splits: readonly InputSplit[],
  count: number,
  workers: Workers,
  keepsOrder: boolean,
): ScanAssignment {
  const placed = (runs: InputSplit[][]): ScanAssignment => ({
    splits: runs,
    peers: peersFor(
      runs.map(run => heldBytes(run)),
      workers,
    ),
  })
  const even = evenSplits(splits, count)
  const runs = placed(even.flatMap(run => heldRuns(run, workers)))
  // Balancing gives a task splits from anywhere in the table.
  if (keepsOrder) return runs
  const hasHolders = splits.some(({ holders, spans }) => spans !== undefined || holders.length > 0)
  if (workers.size === 0 || !hasHolders) return runs
  const remoteReaders = remoteReadersFor(count, workers)
  // On one machine, reading from another peer is cheap.
  const isHeld = (run: InputSplit[], at: number): boolean =>
    workers.overNetwork !== true || run.every(({ holders }) => holders.includes(runs.peers[at]!))
  if (runs.splits.length === even.length && runs.splits.every(isHeld)) return runs
  const bytesPerTask = bytesOfSplits(splits) / count
  const rounds = Math.ceil(count / countOf(workers))
  const assigned = [...byPeer(splits, workers, remoteReaders)].flatMap(([peer, ofPeer]) => {
    const capacity = rounds * workers.get(peer)!
    // A remote reader's tasks read less in the same time.
    const least = remoteReaders.includes(peer) ? workers.get(peer)! : 1
    const tasks = Math.max(least, Math.round(bytesOfSplits(ofPeer) / bytesPerTask))
    const keepsAll = workers.overNetwork === true && tasks <= OVERLOAD_MAX * capacity
    return evenSplits(ofPeer, keepsAll ? Math.min(tasks, capacity) : tasks).map(run => ({ run, peer }))
  })
  return { splits: assigned.map(({ run }) => run), peers: assigned.map(({ peer }) => peer) }
}

/** As many peers that store nothing as it takes to give each of `count` tasks a worker. */
function remoteReadersFor(count: number, workers: Workers): string[] {
  const computeOnly = [...workers].filter(([peer]) => workers.computeOnly?.has(peer))
  let available = countOf(workers) - countOf(new Map(computeOnly))
  const readers: string[] = []
  for (const [peer, added] of computeOnly) {
    if (available >= count) break
    readers.push(peer)
    available += added
  }
  return readers
}

/** Ends a run where no peer with workers would hold all of it. */
function heldRuns(splits: readonly InputSplit[], workers: Workers): InputSplit[][] {
  const runs: InputSplit[][] = []
  let common: string[] = []
  for (const split of splits) {
    const holders = split.holders.filter(peer => workers.has(peer))
    common = common.filter(peer => holders.includes(peer))
    if (runs.length === 0 || (common.length === 0 && holders.length > 0)) {
      runs.push([])
      common = holders
    }
    runs.at(-1)!.push(split)
  }
  return runs
}

/**
 * Gives each split to one of the peers that hold most of it, or to a remote reader, so that all finish together. The
 * result does not depend on the columns that are read, so that queries of a table share the peers' cached copies.
 */
function byPeer(
  splits: readonly InputSplit[],
  workers: Workers,
  remoteReaders: readonly string[],
): Map<string, InputSplit[]> {
  const price = workers.overNetwork === true ? PRICES.fetchByte : 0
  const items = splits.map((split): Item => {
    const held = heldBytes([split])
    const holders = [...held].filter(([peer]) => workers.has(peer))
    const most = Math.max(0, ...holders.map(([, bytes]) => bytes))
    const best = holders.flatMap(([peer, bytes]) => (bytes === most ? [peer] : []))
    const readers = best.length === 0 ? [...workers.keys()] : [...best, ...remoteReaders]
    const bytes = split.end - split.start
    const costOf = (peer: string): number => TASK_BYTE_NS * bytes + price * (bytes - (held.get(peer) ?? 0))
    return {
      costs: new Map(readers.map(peer => [peer, costOf(peer)])),
      group: split.spans ? split : split.blockId,
    }
  })
  const readers = balanced(items, workers)
  return Map.groupBy(splits, (_, at) => readers[at]!)
}
