import { countOf, heldBytes, peersFor, type Workers } from './locality.ts'
import { bytesOfPieces, type Piece } from './relation.ts'

/** Assigns the pieces of a table to scan tasks, by size and data locality. */

export interface ScanAssignment {
  pieces: Piece[][]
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

export function evenPieces<T extends Piece>(pieces: readonly T[], count: number): T[][] {
  return evenRuns(pieces, count, ({ start, end }) => end - start)
}

/**
 * Assigns the pieces to about `count` tasks, so that each task's pieces are on one peer where possible.
 * @param keepsOrder The task order must match the file order, which may require more tasks.
 */
export function assignPieces(
  pieces: readonly Piece[],
  count: number,
  workers: Workers,
  keepsOrder: boolean,
): ScanAssignment {
  const placed = (runs: Piece[][]): ScanAssignment => ({
    pieces: runs,
    peers: peersFor(
      runs.map(run => heldBytes(run)),
      workers,
    ),
  })
  const even = evenPieces(pieces, count)
  const runs = placed(even.flatMap(run => heldRuns(run, workers)))
  if (
    keepsOrder ||
    workers.size === 0 ||
    pieces.every(({ holders, spans }) => !spans && holders.length === 0)
  )
    return runs
  // On one machine, reading from another peer is cheap.
  const isHeld = (run: Piece[], at: number): boolean =>
    workers.overNetwork !== true || run.every(({ holders }) => holders.includes(runs.peers[at]!))
  if (runs.pieces.length === even.length && runs.pieces.every(isHeld)) return runs
  const bytesPerTask = bytesOfPieces(pieces) / count
  const rounds = Math.ceil(count / countOf(workers))
  const assigned = [...byPeer(pieces, bytesPerTask, workers)].flatMap(([peer, own]) => {
    const tasks = Math.max(1, Math.round(bytesOfPieces(own) / bytesPerTask))
    const capacity = rounds * workers.get(peer)!
    const keepsAll = workers.overNetwork === true && tasks <= OVERLOAD_MAX * capacity
    return evenPieces(own, keepsAll ? Math.min(tasks, capacity) : tasks).map(run => ({ run, peer }))
  })
  return { pieces: assigned.map(({ run }) => run), peers: assigned.map(({ peer }) => peer) }
}

/** Ends a run where no peer with workers would hold all of it. */
function heldRuns(pieces: readonly Piece[], workers: Workers): Piece[][] {
  const runs: Piece[][] = []
  let common: string[] = []
  for (const piece of pieces) {
    const holders = piece.holders.filter(peer => workers.has(peer))
    common = common.filter(peer => holders.includes(peer))
    if (runs.length === 0 || (common.length === 0 && holders.length > 0)) {
      runs.push([])
      common = holders
    }
    runs.at(-1)!.push(piece)
  }
  return runs
}

/** Assigns each piece to the least loaded, per worker, of the peers that hold most of it. */
function byPeer(pieces: readonly Piece[], bytesPerTask: number, workers: Workers): Map<string, Piece[]> {
  const loads = new Map<string, number>()
  const readers = new Map<Piece, string>()
  const groups = groupsOf(pieces, bytesPerTask, workers).map(group => {
    const held = heldBytes(group)
    const most = Math.max(...workers.keys().map(peer => held.get(peer) ?? 0))
    return { group, peers: [...workers.keys()].filter(peer => (held.get(peer) ?? 0) === most) }
  })
  for (const { group, peers } of groups.sort((a, b) => a.peers.length - b.peers.length)) {
    const loadOf = (peer: string): number => (loads.get(peer) ?? 0) + bytesOfPieces(group)
    const reader = peers.reduce((least, peer) =>
      loadOf(peer) / workers.get(peer)! < loadOf(least) / workers.get(least)! ? peer : least,
    )
    loads.set(reader, loadOf(reader))
    for (const piece of group) readers.set(piece, reader)
  }
  return Map.groupBy(pieces, piece => readers.get(piece)!)
}

/** Pieces that go to one peer together: those of a block, unless they are too many for an even load. */
function groupsOf(pieces: readonly Piece[], bytesPerTask: number, workers: Workers): Piece[][] {
  // A row group that spans two blocks may have no full holder. If there are few, one task does all remote reads.
  const split = pieces.filter(({ spans, holders }) => spans && !holders.some(peer => workers.has(peer)))
  const together = new Set(bytesOfPieces(split) <= OVERLOAD_MAX * bytesPerTask ? split : [])
  const blocks = Map.groupBy(
    pieces.filter(piece => !together.has(piece)),
    piece => (piece.spans ? piece : piece.blockId),
  )
  const groups = [...blocks.values()].flatMap(block =>
    evenPieces(block, Math.ceil((2 * bytesOfPieces(block)) / bytesPerTask)),
  )
  return together.size === 0 ? groups : [split, ...groups]
}
