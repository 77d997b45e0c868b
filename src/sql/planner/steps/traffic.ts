import { ofPart } from '../../../rdd/plan/fragment.ts'
import { byHeld, countOf, heldBytes, heldOfTables, type Workers } from './locality.ts'
import { bytesOf, bytesOfSplits, readFractionOf, type ReadTable, type Relation } from './relation.ts'
import type { Input } from './step.ts'
import { PART_BYTES } from './tuning.ts'

/**
 * The traffic of plans, and the search for one within the network budget. On 8 peers with 3 replicas, 80 MB of Parquet
 * columns cause 7/8 × 80 = 70 MB in a shuffle, and (8 − 3) × 80 = 400 MB in a broadcast.
 */

/** If no plan meets the budget, reducing parallelism must save more than this factor. */
const TRAFFIC_TOLERANCE = 1.1
/** Bytes of an exchange on the wire for each byte of the same columns as text. */
const TEXT_SHRINKS_TO = 0.6

/** The traffic that a query over these tables may cause before its parallelism is reduced. */
export function budgetOf(relations: readonly Relation[], fraction: number): number {
  // Objects in S3 or on the web cross a network in any case, and many downloads at once are the fastest.
  const isRemote = (relation: Relation): boolean =>
    relation.kind === 'stored' &&
    bytesOfSplits(relation.splits.filter(({ holders, spans }) => !spans && holders.length === 0)) >
      PART_BYTES.min
  if (fraction === Infinity || relations.some(isRemote)) return Infinity
  const totalBytes = (relation: Relation): number =>
    relation.kind === 'stored'
      ? relation.scan.files.flatMap(({ blocks }) => blocks).reduce((sum, { bytes }) => sum + bytes, 0)
      : relation.bytes
  return fraction * relations.reduce((sum, relation) => sum + totalBytes(relation), 0)
}

/** The traffic of a broadcast. A peer's workers share what they fetch, unless it is text. */
export function broadcastBytes(table: ReadTable, peers: readonly string[], mesh: Workers): number {
  const { relation, columns } = table
  if (relation.kind === 'exchange') return new Set(peers).size * remoteBytes(relation.bytes, mesh)
  const held = heldOfTables([table])
  const bytes = bytesOf(relation, columns)
  const readers = relation.columnFractions === undefined ? peers : [...new Set(peers)]
  return readers.reduce((sum, peer) => sum + bytes - (held.get(peer) ?? 0), 0)
}

/** The traffic of a partitioned scan. */
export function scanBytes(input: Input, peers: readonly string[], mesh: Workers): number {
  if (!('splits' in input)) return remoteBytes(input.relation.bytes, mesh)
  const lacked = peers.reduce((sum, peer, task) => {
    const splits = ofPart(input.splits, task)
    return sum + bytesOfSplits(splits) - (heldBytes(splits).get(peer) ?? 0)
  }, 0)
  return readFractionOf(input.relation, input.columns) * lacked
}

/** The traffic of a local scan followed by a shuffle, assuming that filters drop nothing. */
export function shuffleBytes({ relation, columns }: ReadTable, mesh: Workers): number {
  const bytes = remoteBytes(bytesOf(relation, columns), mesh)
  // The scan of an exchange must fetch it too.
  if (relation.kind === 'exchange') return 2 * bytes
  return relation.columnFractions
    ? bytes
    : (TEXT_SHRINKS_TO * bytes * columns.length) / relation.columns.length
}

/** The bytes that a peer must fetch of data that is spread evenly over the mesh. */
export function remoteBytes(bytes: number, mesh: Workers): number {
  return bytes * (1 - 1 / mesh.size)
}

/** A degree of parallelism: the number of peers, and the maximum workers on each. */
export interface Parallelism {
  peers: number
  workersEach: number
}

/** The degrees of parallelism that can handle `bytes`, in descending order. The first is the whole mesh. */
export function parallelismLevels(mesh: Workers, bytes: number): Parallelism[] {
  const most = Math.max(...mesh.values())
  const levels: Parallelism[] = []
  for (let workersEach = most; workersEach >= 1; workersEach = Math.floor(workersEach / 2)) {
    for (let peers = mesh.size; peers >= 1; peers = Math.floor(0.9 * peers))
      levels.push({ peers, workersEach })
  }
  const total = ({ peers, workersEach }: Parallelism): number => peers * workersEach
  return levels
    .sort((a, b) => total(b) - total(a))
    .filter((parallelism, at) => at === 0 || total(parallelism) * PART_BYTES.max >= bytes)
}

/**
 * Restricts the mesh to the peers that hold the most input.
 * @param wanted Every peer needs these tables, or an even part of each of their splits.
 * @param scanned One holder of each of its splits is enough.
 */
export function narrowedMesh(
  mesh: Workers,
  { peers, workersEach }: Parallelism,
  wanted: readonly ReadTable[],
  scanned?: ReadTable,
): Workers {
  const chosen = new Map<string, number>()
  if (peers === mesh.size) for (const [peer, count] of mesh) chosen.set(peer, Math.min(count, workersEach))
  const heldWanted = heldOfTables(chosen.size === 0 ? wanted : [])
  let left = scanned?.relation.kind === 'stored' ? scanned.relation.splits : []
  const fraction = scanned?.relation.kind === 'stored' ? readFractionOf(scanned.relation, scanned.columns) : 0
  while (chosen.size < peers) {
    const best = byHeld(heldBytes(left, fraction, new Map(heldWanted)), mesh).find(peer => !chosen.has(peer))!
    chosen.set(best, Math.min(mesh.get(best)!, workersEach))
    left = left.filter(({ holders }) => !holders.includes(best))
  }
  if (countOf(chosen) === countOf(mesh)) return mesh
  const { taskBytes, computeOnly = new Set<string>() } = mesh
  return Object.assign(chosen, { overNetwork: true, computeOnly }, taskBytes !== undefined && { taskBytes })
}

/** The first plan within the budget, or else the first within `TRAFFIC_TOLERANCE` of the cheapest. */
export function firstAffordable<Plan extends { movedBytes: number }>(
  plans: Iterable<Plan>,
  budget: number,
): Plan {
  const tried: Plan[] = []
  for (const plan of plans) {
    if (plan.movedBytes <= budget) return plan
    tried.push(plan)
  }
  const least = Math.min(...tried.map(({ movedBytes }) => movedBytes))
  return tried.find(({ movedBytes }) => movedBytes <= TRAFFIC_TOLERANCE * least)!
}
