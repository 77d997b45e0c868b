import { bytesOfPieces, type Piece } from './relation.ts'

/** Which pieces of a table one task reads: pure arithmetic over sizes and holders. */

/** Workers of each peer that can run fragments. */
export interface Workers extends ReadonlyMap<string, number> {
  /** The memory of a task on the peer that has the least for each worker. */
  readonly taskBytes?: number
}

/** Cuts a list into so many runs of about the same weight, or fewer where it is too short. None is empty. */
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
 * About so many shares, each of which some peer holds entirely.
 * @param keepsOrder One share after the other has the rows in the order of the files. That may take more shares.
 */
export function sharesOf(
  pieces: readonly Piece[],
  count: number,
  workers: Workers,
  keepsOrder: boolean,
): Piece[][] {
  const even = evenPieces(pieces, count)
  const held = even.flatMap(heldRuns)
  if (keepsOrder || held.length === even.length) return held
  const totalBytes = bytesOfPieces(pieces)
  return byPeer(pieces, workers).flatMap(own =>
    evenPieces(own, Math.max(1, Math.round((count * bytesOfPieces(own)) / totalBytes))),
  )
}

/** Ends a run where no peer would hold all of it. */
function heldRuns(pieces: readonly Piece[]): Piece[][] {
  const runs: Piece[][] = []
  let common: readonly string[] = []
  for (const piece of pieces) {
    common = common.filter(peer => piece.holders.includes(peer))
    if (runs.length === 0 || (common.length === 0 && piece.holders.length > 0)) {
      runs.push([])
      common = piece.holders
    }
    runs.at(-1)!.push(piece)
  }
  return runs
}

/** Gives each block to the one of its holders that has the least for each worker so far. */
function byPeer(pieces: readonly Piece[], workers: Workers): Piece[][] {
  const given = new Map<string, { bytes: number; pieces: Piece[] }>()
  for (const block of Map.groupBy(pieces, ({ blockId }) => blockId).values()) {
    const bytes = bytesOfPieces(block)
    const loadOf = (peer: string): number => ((given.get(peer)?.bytes ?? 0) + bytes) / workers.get(peer)!
    const [peer = ''] = block[0]!.holders
      .filter(each => workers.has(each))
      .sort((a, b) => loadOf(a) - loadOf(b))
    const own = given.get(peer) ?? { bytes: 0, pieces: [] }
    own.bytes += bytes
    own.pieces.push(...block)
    given.set(peer, own)
  }
  return [...given.values()].map(own => own.pieces)
}
