import { isRemoteFile } from '../../../rdd/plan/remote-access.ts'
import { scansNs } from './cost-model.ts'
import { countOf, heldOfTables, type Workers } from './locality.ts'
import { bytesOf, hasLongRows, type InputSplit, type ReadTable } from './relation.ts'
import { PART_BYTES, PRICES, TUNING, type SqlTuning } from './tuning.ts'

/** Chooses the peers of a short query, for which the tasks of further peers would cost more than they save. */

/** A query is short if the workers of one peer take less for it, as a multiple of the price of a peer. */
const SHORT_PEERS = 8

export interface QueryWork {
  inputs: readonly ReadTable[]
  /** The tasks into which the whole mesh would divide them. */
  parts: number
  /** The result may be as large as an input. */
  passesRows: boolean
}

/**
 * The fewest peers that are faster than the whole mesh, even if they must first fetch what they lack over a slow link.
 *
 * A scan of 800 ms in 32 tasks takes 25 ms on 8 peers with 4 workers each, and 200 ms on one. Seven peers fewer save
 * 7 × 50 ms, so one peer wins if it can fetch what it lacks in 175 ms, which is 2.2 MB.
 */
export function peersOfShortQuery(work: QueryWork, mesh: Workers, tuning: SqlTuning): Workers {
  const { inputs, parts } = work
  // The caller has fixed the number of tasks.
  if (tuning.parts !== undefined) return mesh
  if (!canEstimate(inputs) || inputs.some(hasLongRows)) return mesh
  // Like that of a step, this fixed cost is why a query below `wholeBytes` is not distributed.
  const peerNs = (PRICES.peer * tuning.wholeBytes) / TUNING.wholeBytes
  const workNs = scansNs(inputs, work.passesRows)
  const elapsedNs = (workers: Workers): number => workNs / Math.min(parts, countOf(workers))
  const busyPeers = Math.min(mesh.size, parts)
  const chosen = new Map<string, number>()
  let lacked = inputs
  // Without a cut by half, the gain is within the error of the estimate.
  while (chosen.size + 1 <= busyPeers / 2) {
    const peer = bestHolder(lacked, mesh, chosen)
    chosen.set(peer, mesh.get(peer)!)
    if (chosen.size === 1 && elapsedNs(chosen) >= SHORT_PEERS * peerNs) break
    lacked = lacked.map(table => notHeldBy(peer, table))
    const fetchNs = mesh.overNetwork === true ? PRICES.slowFetchByte * bytesOfTables(lacked) : 0
    if (elapsedNs(chosen) - elapsedNs(mesh) + fetchNs < peerNs * (busyPeers - chosen.size)) {
      const { taskBytes, overNetwork = false } = mesh
      return Object.assign(chosen, { overNetwork }, taskBytes !== undefined && { taskBytes })
    }
  }
  return mesh
}

/** Text takes longer than its prices say, and is not cached. Many downloads at once are the fastest. */
function canEstimate(inputs: readonly ReadTable[]): boolean {
  const isParquet = ({ relation }: ReadTable): boolean =>
    relation.kind === 'stored' &&
    relation.columnFractions !== undefined &&
    !relation.scan.files.some(isRemoteFile)
  return bytesOfTables(inputs.filter(table => !isParquet(table))) < PART_BYTES.min
}

/** Among equals the choice depends on the query, so that different queries do not all meet on one peer. */
function bestHolder(tables: readonly ReadTable[], mesh: Workers, chosen: Workers): string {
  const held = heldOfTables(tables)
  const heldBy = (peer: string): number => Math.round(held.get(peer) ?? 0)
  const peers = [...mesh.keys()].filter(peer => !chosen.has(peer))
  const most = Math.max(...peers.map(heldBy))
  const holders = peers.filter(peer => heldBy(peer) === most)
  const workers = Math.max(...holders.map(peer => mesh.get(peer)!))
  const best = holders.filter(peer => mesh.get(peer) === workers)
  return best[most % best.length]!
}

function notHeldBy(peer: string, table: ReadTable): ReadTable {
  const { relation } = table
  if (relation.kind !== 'stored') return table
  return {
    ...table,
    relation: { ...relation, splits: relation.splits.flatMap(split => lackedOf(peer, split)) },
  }
}

/** A split that spans blocks counts as one split for each. */
function lackedOf(peer: string, split: InputSplit): InputSplit[] {
  const { spans = [{ bytes: split.end - split.start, holders: split.holders }], file, blockId } = split
  return spans
    .filter(({ holders }) => !holders.includes(peer))
    .map(({ bytes, holders }) => ({ file, blockId, start: 0, end: bytes, holders }))
}

function bytesOfTables(tables: readonly ReadTable[]): number {
  return tables.reduce((sum, { relation, columns }) => sum + bytesOf(relation, columns), 0)
}
