import { countOf, peersHolding, type Workers } from './locality.ts'
import {
  bytesOf,
  readFractionOf,
  weightOfAll,
  type InputSplit,
  type ReadTable,
  type StoredTable,
} from './relation.ts'
import { broadcastBytes, shuffleBytes } from './traffic.ts'
import { PRICES, type SqlTuning } from './tuning.ts'

/**
 * Estimates the elapsed time of joins, groups and scans, in nanoseconds. Filters are assumed to drop nothing. The examples
 * have rows of 10 stored bytes, which cost 60 ns to scan, 100 ns to add to a hash table, and 175 ns to write. A further
 * step costs 84 ms.
 */

/** Some rows, and the stored size of the columns that are read. */
export interface Amount {
  rows: number
  bytes: number
  /** The ranges of keys that are read apart. */
  ranges?: number
}

/** What a partitioning costs before any table is broadcast. */
export interface Work {
  /** The tasks of the joining step. */
  parts: number
  /** Where each of them runs. Empty without a mesh, where they run in turn. */
  peers: readonly string[]
  /** For each partitioned table, what each of these tasks reads of it. */
  partitions: readonly (readonly Amount[])[]
  /** The tables that are scanned and shuffled before that step. */
  shuffled: readonly Amount[]
  /** The bytes of the partitioned tables that move between peers. */
  movedBytes: number
}

export interface Cost {
  elapsedNs: number
  /** Zero on one machine. */
  movedBytes: number
}

interface Mesh {
  workers: Workers
  tuning: Pick<SqlTuning, 'wholeBytes'>
}

/** Text is not counted before it is read. */
const TEXT_ROW_BYTES = 100

/** The time of the shuffles, and then that of the busiest peer. Every task repeats the work on `broadcast`. */
export function costOf(work: Work, broadcast: readonly ReadTable[], { workers, tuning }: Mesh): Cost {
  const { parts, peers, partitions, shuffled } = work
  const repeatedNs = sum(broadcast.map(amountOf).map(each => scanNs(each) + buildNs(each)))
  const tasks = Array.from({ length: parts }, (_, task) => ({
    peer: peers[task] ?? '',
    ns: repeatedNs + joinNs(partitions.flatMap(amounts => amounts[task] ?? [])),
  }))
  const byPeer = Map.groupBy(tasks, ({ peer }) => peer)
  const busyNs = [...byPeer].map(([peer, ofPeer]) =>
    Math.max(sum(ofPeer.map(({ ns }) => ns)) / (workers.get(peer) ?? 1), ...ofPeer.map(({ ns }) => ns)),
  )
  const movedBytes =
    workers.overNetwork === true
      ? work.movedBytes + sum(broadcast.map(each => broadcastBytes(each, peers, workers)))
      : 0
  // A peer's workers share its link.
  const fetchNs = (PRICES.fetchByte * movedBytes) / byPeer.size
  const stepsNs = shuffled.length > 0 ? stepNs(tuning) : 0
  const writers = Math.max(1, Math.min(parts, countOf(workers)))
  const shuffleNs = sum(shuffled.map(each => scanNs(each) + writeNs(each))) / writers
  return { elapsedNs: stepsNs + shuffleNs + fetchNs + Math.max(...busyNs), movedBytes }
}

/**
 * The two ways to join tables to a larger one in `parts` tasks, if all are spread evenly. For 50 million rows and
 * 5 million, with 8 tasks on 8 workers of one machine:
 *
 *   broadcast: a task scans its share (375 ms), and scans and builds the small table (800 ms): 1,175 ms
 *   shuffle:   a further step (84 ms) scans and writes both (1,616 ms), and a task joins its buckets (475 ms): 2,175 ms
 *
 * With 128 tasks and workers, the broadcast still takes 823 ms, and the shuffle 215 ms.
 */
export function joinCosts(
  main: ReadTable,
  others: readonly ReadTable[],
  parts: number,
  mesh: Mesh,
): { broadcast: Cost; shuffle: Cost } {
  const all = [main, ...others]
  const tasks = { parts, peers: peersHolding(new Map(), parts, mesh.workers) }
  const spread = (table: ReadTable): Amount[] => evenly(amountOf(table), parts)
  const inPlace = { ...tasks, partitions: [spread(main)], shuffled: [], movedBytes: 0 }
  const movedBytes = sum(all.map(each => shuffleBytes(each, mesh.workers)))
  const byKey = { ...tasks, partitions: all.map(spread), shuffled: all.map(amountOf), movedBytes }
  return { broadcast: costOf(inPlace, others, mesh), shuffle: costOf(byKey, [], mesh) }
}

/**
 * Compares two ways to group a table. In one, `parts` tasks shuffle their partial groups. In the other, each task scans
 * all rows and groups its share of the keys, in `rounds` of `atOnce` tasks.
 *
 * For 100 million rows on 8 workers, the second takes 7,250 ms. The first takes 2,084 ms, and up to 8,875 ms more to
 * shuffle and merge if no rows combine. They break even where (7,250 − 2,084) / 8,875 = 58 % of the rows remain.
 *
 * @returns the fraction of the rows that must remain as partial groups for both to take the same time
 */
export function keptToBreakEven(
  table: Amount,
  { atOnce, rounds }: { atOnce: number; rounds: number },
  parts: number,
  { workers, tuning }: Mesh,
): number {
  const writers = Math.min(parts, countOf(workers))
  const filterNs = rounds * scanNs(table) + buildNs(table) / atOnce
  const partialNs = stepNs(tuning) + (scanNs(table) + buildNs(table)) / writers
  // Partial groups are written to a table and then to buckets, which pass through two peers even on one machine.
  const mergeNs = 2 * writeNs(table) + PRICES.fetchByte * table.bytes + scanNs(table) + buildNs(table)
  return (filterNs - partialNs) / (mergeNs / writers)
}

/** The time of one worker for scanning the tables. @param passesRows It also writes the largest of them. */
export function scansNs(tables: readonly ReadTable[], passesRows: boolean): number {
  const amounts = tables.map(amountOf)
  const readNs = Math.max(sum(amounts.map(scanNs)), PRICES.decodeByte * weightOfAll(tables))
  return readNs + (passesRows ? Math.max(0, ...amounts.map(writeNs)) : 0)
}

export function amountOf({ relation, columns }: ReadTable): Amount {
  if (relation.kind === 'stored') return amountOfSplits(relation.splits, { relation, columns })
  return { rows: relation.rows, bytes: bytesOf(relation, columns) }
}

export function amountOfSplits(
  splits: readonly InputSplit[],
  { relation, columns }: ReadTable & { relation: StoredTable },
): Amount {
  const amount = { rows: 0, bytes: 0 }
  for (const { start, end, rows = (end - start) / TEXT_ROW_BYTES } of splits) {
    amount.rows += rows
    amount.bytes += end - start
  }
  const ranges = new Set(splits.flatMap(({ where }) => where ?? [])).size
  return { rows: amount.rows, bytes: amount.bytes * readFractionOf(relation, columns), ranges }
}

export function evenly({ rows, bytes }: Amount, tasks: number): Amount[] {
  return Array.from({ length: tasks }, () => ({ rows: rows / tasks, bytes: bytes / tasks }))
}

/** A task scans its partitions, and builds a hash table of each but the one with the most rows. */
function joinNs(inputs: readonly Amount[]): number {
  const built = inputs.toSorted((a, b) => b.rows - a.rows).slice(1)
  return sum(inputs.map(scanNs)) + sum(built.map(buildNs))
}

/** A step's fixed cost is why a query below `wholeBytes` is not distributed. */
function stepNs({ wholeBytes }: Mesh['tuning']): number {
  return PRICES.scanByte * wholeBytes
}

function scanNs({ rows, bytes, ranges = 0 }: Amount): number {
  return PRICES.scanRow * rows + PRICES.scanByte * bytes + PRICES.scanRange * ranges
}

function buildNs({ rows, bytes }: Amount): number {
  return PRICES.buildRow * rows + PRICES.buildByte * bytes
}

function writeNs({ rows, bytes }: Amount): number {
  return PRICES.writeRow * rows + PRICES.writeByte * bytes
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
