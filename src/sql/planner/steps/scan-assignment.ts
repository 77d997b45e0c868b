import { countOf, heldBytes, peersFor, type Workers } from './locality.ts'
import { bytesOfSplits, type InputSplit } from './relation.ts'

/** Assigns the splits of a table to scan tasks, by size and data locality. */

export interface ScanAssignment {
  splits: InputSplit[][]
  /** The preferred peer of each task. Empty if there are no workers. */
  peers: string[]
}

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
  if (
    keepsOrder ||
    workers.size === 0 ||
    splits.every(({ holders, spans }) => !spans && holders.length === 0)
  )
    return runs
  const remoteReaders = remoteReadersFor(count, workers)
  // On one machine, reading from another peer is cheap.
  const isHeld = (run: InputSplit[], at: number): boolean =>
    workers.overNetwork !== true ||
    remoteReaders.includes(runs.peers[at]!) ||
    run.every(({ holders }) => holders.includes(runs.peers[at]!))
  if (runs.splits.length === even.length && runs.splits.every(isHeld)) return runs
  const bytesPerTask = bytesOfSplits(splits) / count
  const rounds = Math.ceil(count / countOf(workers))
  const assigned = [...byPeer(splits, bytesPerTask, workers, remoteReaders)].flatMap(([peer, own]) => {
    const tasks = Math.max(1, Math.round(bytesOfSplits(own) / bytesPerTask))
    const capacity = rounds * workers.get(peer)!
    const keepsAll = workers.overNetwork === true && tasks <= OVERLOAD_MAX * capacity
    return evenSplits(own, keepsAll ? Math.min(tasks, capacity) : tasks).map(run => ({ run, peer }))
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

/** Assigns each split to the least loaded, per worker, of the peers that hold most of it and the remote readers. */
function byPeer(
  splits: readonly InputSplit[],
  bytesPerTask: number,
  workers: Workers,
  remoteReaders: readonly string[],
): Map<string, InputSplit[]> {
  const loads = new Map<string, number>()
  const readers = new Map<InputSplit, string>()
  const groups = groupsOf(splits, bytesPerTask, workers).map(group => {
    const held = heldBytes(group)
    const most = Math.max(...workers.keys().map(peer => held.get(peer) ?? 0))
    const holders = [...workers.keys()].filter(peer => (held.get(peer) ?? 0) === most)
    return { group, peers: [...holders, ...remoteReaders] }
  })
  for (const { group, peers } of groups.sort((a, b) => a.peers.length - b.peers.length)) {
    const loadOf = (peer: string): number => (loads.get(peer) ?? 0) + bytesOfSplits(group)
    const reader = peers.reduce((least, peer) =>
      loadOf(peer) / workers.get(peer)! < loadOf(least) / workers.get(least)! ? peer : least,
    )
    loads.set(reader, loadOf(reader))
    for (const split of group) readers.set(split, reader)
  }
  return Map.groupBy(splits, split => readers.get(split)!)
}

/** Splits that go to one peer together: those of a block, unless they are too many for an even load. */
function groupsOf(splits: readonly InputSplit[], bytesPerTask: number, workers: Workers): InputSplit[][] {
  // A row group that spans two blocks may have no full holder. If there are few, one task does all remote reads.
  const scattered = splits.filter(({ spans, holders }) => spans && !holders.some(peer => workers.has(peer)))
  const together = new Set(bytesOfSplits(scattered) <= OVERLOAD_MAX * bytesPerTask ? scattered : [])
  const blocks = Map.groupBy(
    splits.filter(split => !together.has(split)),
    split => (split.spans ? split : split.blockId),
  )
  const groups = [...blocks.values()].flatMap(block =>
    evenSplits(block, Math.ceil((2 * bytesOfSplits(block)) / bytesPerTask)),
  )
  return together.size === 0 ? groups : [scattered, ...groups]
}
