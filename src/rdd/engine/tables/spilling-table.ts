import { isTemporal } from '../../../base/values/temporal.ts'
import { classOf } from '../../../rows/index.ts'
import { AggregationTable, MISSED } from './aggregation-table.ts'
import { pairsBlock, type Block } from '../../task/blocks/block.ts'
import type { SpillFile } from '../../plan/task.ts'
import { heapBytes, RowSizes } from '../../task/row-sizes.ts'
import {
  censusOf,
  isOnDisk,
  isLarge,
  isSkewed,
  releaseLists,
  spillList,
  userGroups,
} from './spilled-groups.ts'
import { SpilledList } from './spilled-list.ts'
import type { Aggregator } from './aggregator.ts'
import { tableMix } from '../../../rows/values/hashing.ts'
import { joinLists, leftPairs, type JoinKind, type SemiJoin } from './joined-rows.ts'
import { FlatGroups, type OnGroup } from './flat-groups.ts'
import { SortedRuns } from './sorted-runs.ts'
import { SpilledRows } from './spilled-rows.ts'
import type { MemoryReservation } from '../../task/task-memory.ts'
import type { TaskSpill } from '../../task/task-spill.ts'

/** Spilled pairs are partitioned by the next four bits of their hash. */
const PARTS_BITS = 4
const PARTS = 1 << PARTS_BITS
/** The recursion depth at which the hash bits are used up. */
const LEVELS_MAX = 32 / PARTS_BITS
/** The number of combined values sampled to estimate a table's size. */
const SAMPLE_MAX = 64
/** The overhead of an array: its header and spare capacity. */
const LIST_BYTES = 96
/** The overhead of a value in a cogroup's list, which is copied when it grows. */
const SLOT_BYTES = 16
/** Lists that were counted again stay in memory only if they can grow by this factor, because counting takes time. */
const HEADROOM = 1.25
/** The side of a record whose value is already combined. */
const COMBINED = -1

/** A spilled record. `order` is its sequence number in the input. */
type SpilledRecord = [order: number, key: unknown, value: unknown, side: number]
/** The result for a key. `order` is the sequence number of its first record. */
type ResultRecord = [order: number, key: unknown, combined: unknown]

/**
 * Hybrid hash aggregation, which `BranchRunner` uses for cogroups and the reduce side of shuffles. It stays within the
 * task's memory, yet merges values in arrival order and yields keys in first-seen order, as an unbounded table would.
 *
 * - A table that is refused memory for a new key freezes, but still merges the values of its keys. Other pairs spill to
 *   sixteen hash partitions, which are then aggregated recursively.
 * - Combined values such as lists and sets may still grow. If one key has most of the bytes, its list spills alone
 *   (spilled-list.ts). Otherwise the whole table is evicted to the hash partitions.
 * - The results of each hash partition form a run in first-seen order. All runs are merged at the end. Large groups
 *   wait for their turn in a separate file.
 */
export class SpillingTable {
  readonly table: AggregationTable
  /** Holds the values of groups instead of the table, until memory runs out or lists become cheaper. */
  flat: FlatGroups | null
  readonly #aggregator: Aggregator
  readonly #keys: MemoryReservation
  readonly #values: MemoryReservation
  readonly #check: () => void
  #spilled: SpillPartitions | undefined
  #order = 0
  /** The sequence number of each entry's first record. Undefined until the first eviction. */
  #orders: number[] | undefined
  #hasSpilledLists = false
  /** Holds the large groups that are complete. */
  #waiting: SpillFile | undefined

  /** @param check Called periodically. Throws when the attempt is cancelled. */
  constructor(
    aggregator: Aggregator,
    reservations: { keys: MemoryReservation; values: MemoryReservation },
    check: () => void,
  ) {
    this.#aggregator = aggregator
    this.#keys = reservations.keys
    this.#values = reservations.values
    this.#check = check
    this.table = new AggregationTable(reservations.keys, { freezes: true })
    this.flat = aggregator.lists === null ? null : new FlatGroups(this.table, aggregator)
  }

  /** Spills a pair whose key the table has just rejected. */
  defer(key: unknown, value: unknown, side: number): void {
    const spilled = this.#partitions()
    spilled.push(this.table.missedHash, [this.#order++, key, value, side])
  }

  /** Reserves memory for the values, and spills if that fails. */
  measure(listed: ListStats): void {
    const { flat } = this
    if (
      flat?.isCheaperThanLists === true &&
      this.#values.tryResize(listed.valueBytes + this.table.size * LIST_BYTES + flat.bytes)
    )
      return
    this.#buildLists()
    if (this.#fits(this.table, listed, false)) return
    const orders = this.#orders ?? Array.from(this.table.keys, (_, i) => i)
    this.#orders = evict(this.table, orders, this.#aggregator, this.#partitions(), this.#values)
    // The remaining entries have their values on disk.
    this.#values.tryResize(0)
  }

  #buildLists(): void {
    this.flat?.moveToTable()
    this.flat = null
  }

  /** Returns the spill partitions. Their sequence numbers follow those of the table's entries. */
  #partitions(): SpillPartitions {
    if (this.#spilled === undefined) {
      this.#spilled = new SpillPartitions(this.#keys.spill, 0)
      this.#order = this.table.size
    }
    return this.#spilled
  }

  /**
   * Returns all keys with their combined values. The table cannot be used afterwards.
   * @param onGroup Receives the largest group of each block, if values are lists.
   */
  finish(onGroup: OnGroup): Iterable<Block> {
    const blocks = this.#groups(onGroup)
    return this.#spilled === undefined && !this.#hasSpilledLists
      ? blocks
      : userGroups(this.#aggregator, blocks)
  }

  /** Returns the rows of the join of two sides. The table cannot be used afterwards. */
  join(kind: JoinKind | SemiJoin, onGroup: OnGroup): Iterable<Block> {
    const lists = this.#aggregator.lists!
    if (typeof kind === 'string') return leftPairs(this.#groups(onGroup), lists, kind === 'semi')
    if (this.flat !== null && this.#spilled === undefined) return this.flat.joined(kind, onGroup)
    return joinLists(this.#groups(onGroup), lists, kind)
  }

  /** Their lists may be `SpilledList`s. After a spill, a block is valid until the next is requested. */
  #groups(onGroup: OnGroup): Iterable<Block> {
    if (this.flat !== null && this.#spilled === undefined) return this.flat.blocks(onGroup)
    this.#buildLists()
    // The reservation still covers values that have gone to disk.
    if (this.#hasSpilledLists)
      this.#values.tryResize(
        censusOf(this.#aggregator, this.table.values).bytes + this.table.size * LIST_BYTES,
      )
    return this.#finished(onGroup)
  }

  *#finished(onGroup: OnGroup): Generator<Block, void, undefined> {
    const { table } = this
    const aggregator = this.#aggregator
    const heavy = (this.#orders ?? []).map((order, i): ResultRecord => [
      order,
      table.keys[i],
      this.#setAside(table.values[i]),
    ])
    if (this.#orders === undefined)
      yield counted(pairsBlock(table.keys, table.values, table.size), aggregator, onGroup)
    if (this.#spilled === undefined) return
    // The consumer may still refer to these arrays while the next table fills.
    table.keys.length = 0
    table.values.length = 0
    table.clear()
    this.#values.tryResize(0)
    const spill = this.#keys.spill
    const runs = new SortedRuns(spill, BY_ORDER)
    const todo = this.#spilled?.filled() ?? []
    for (let each = todo.shift(); each !== undefined; each = todo.shift()) {
      const { parts, part } = each
      const deeper = this.#aggregate(parts.rowsOf(part), parts.level + 1, runs, heavy)
      if (parts.isDone(part)) spill.close(parts.file)
      if (deeper !== undefined) todo.unshift(...deeper.filled())
    }
    heavy.sort((left, right) => left[0] - right[0])
    for (const { a: rows } of runs.merged([heavy], this.#check)) {
      const records = Array.from(rows) as ResultRecord[]
      const keys = records.map(record => record[1])
      const groups = records.map(record => record[2])
      for (let start = 0, end = 1; end <= records.length; end++) {
        // A list on disk keeps the batch that was read last, so each is released before the next is read.
        if (end < records.length && !isOnDisk(aggregator, groups[end - 1])) continue
        yield counted(
          pairsBlock(keys.slice(start, end), groups.slice(start, end), end - start),
          aggregator,
          onGroup,
        )
        releaseLists(aggregator, groups[end - 1])
        start = end
      }
    }
  }

  /** Moves all lists of a complete group to disk. */
  #setAside(group: unknown): unknown {
    const { lists, fromLists } = this.#aggregator
    const { spill } = this.#values
    this.#waiting ??= spill.open()
    releaseLists(this.#aggregator, group)
    return fromLists(
      lists!(group).map(list => (Array.isArray(list) ? new SpilledList(spill, list, this.#waiting) : list)),
    )
  }

  /** Aggregates one hash partition. Pairs that still do not fit are partitioned again and returned. */
  #aggregate(
    rows: SpilledRows,
    level: number,
    runs: SortedRuns,
    heavy: ResultRecord[],
  ): SpillPartitions | undefined {
    const aggregator = this.#aggregator
    const table = new AggregationTable(this.#keys, { freezes: true })
    let orders: number[] = []
    let deeper: SpillPartitions | undefined
    const divided = (): SpillPartitions => (deeper ??= new SpillPartitions(this.#keys.spill, level))
    const listed: ListStats = { valueBytes: 0, seen: 0 }
    for (const batch of rows.batches()) {
      this.#check()
      for (let i = 0; i < batch.length; i++) {
        const row = batch[i] as SpilledRecord
        const [order, key, value, side] = row
        const at = table.locate(key)
        if (at === MISSED) {
          divided().push(table.missedHash, row)
          continue
        }
        listed.seen++
        listed.valueBytes += table.sizes.next(value)
        if (at >= 0) table.values[at] = aggregator.merge(table.values[at], value, side)
        else {
          table.values.push(side === COMBINED ? value : aggregator.create(value, side))
          orders.push(order)
        }
      }
      if (this.#fits(table, listed, level >= LEVELS_MAX)) continue
      // Partitioning cannot help: there is one key, or all hashes collide.
      if (aggregator.lists === null && (table.size === 1 || level >= LEVELS_MAX)) {
        throw this.#values.outOfMemory(combinedBytes(table.values))
      }
      orders = evict(table, orders, aggregator, divided(), this.#values)
      this.#values.tryResize(0)
    }
    const finished: ResultRecord[] = []
    const sizes = new RowSizes()
    for (const [i, order] of orders.entries()) {
      const row: ResultRecord = [order, table.keys[i], table.values[i]]
      if (isLarge(aggregator, row[2], sizes)) heavy.push([order, row[1], this.#setAside(row[2])])
      else finished.push(row)
    }
    // Evicted entries were written after spilled pairs that they preceded in the input.
    finished.sort((left, right) => left[0] - right[0])
    runs.add(finished)
    table.clear()
    this.#values.tryResize(0)
    return deeper
  }

  /** Whether the table fits into memory. Lists that are too long go to disk first. */
  #fits(table: AggregationTable, listed: ListStats, force: boolean): boolean {
    const aggregator = this.#aggregator
    if (aggregator.lists === null) return this.#values.tryResize(combinedBytes(table.values))
    const slotBytes = aggregator.sides > 1 ? SLOT_BYTES : 0
    const listBytes = (): number => listed.valueBytes + listed.seen * slotBytes + table.size * LIST_BYTES
    if (this.#values.tryResize(listBytes())) return true
    for (;;) {
      // The running total includes values that have gone to disk.
      const census = censusOf(aggregator, table.values)
      listed.valueBytes = census.bytes
      listed.seen = census.values
      if (this.#values.tryResize(Math.ceil(HEADROOM * listBytes()))) return true
      const cannotEvict = force || table.values.every(group => isOnDisk(aggregator, group))
      if (census.largest === undefined || !(cannotEvict || isSkewed(census))) return cannotEvict
      spillList(aggregator, table.values, census.largest, this.#values.spill)
      this.#hasSpilledLists = true
    }
  }
}

/** The estimated size and the number of the values in lists, and of those that have gone to disk since the last count. */
interface ListStats {
  valueBytes: number
  seen: number
}

const BY_ORDER = {
  keysOf: (rows: readonly unknown[]) => rows.map(row => (row as ResultRecord)[0]),
  compare: (left: unknown, right: unknown) => (left as number) - (right as number),
}

/** Partitions records within one spill file, by the hash bits of one recursion level. */
class SpillPartitions {
  readonly level: number
  readonly file
  readonly #spill: TaskSpill
  readonly #rows: (SpilledRows | undefined)[] = Array.from({ length: PARTS })
  #left = 0

  constructor(spill: TaskSpill, level: number) {
    this.level = level
    this.#spill = spill
    this.file = spill.open()
  }

  push(hash: number, row: SpilledRecord): void {
    const part = (tableMix(hash) >>> (32 - PARTS_BITS * ((this.level % LEVELS_MAX) + 1))) & (PARTS - 1)
    let rows = this.#rows[part]
    if (rows === undefined) {
      this.#rows[part] = rows = new SpilledRows(this.file, this.#spill)
      this.#left++
    }
    rows.push(row)
  }

  filled(): { parts: SpillPartitions; part: number }[] {
    const filled: { parts: SpillPartitions; part: number }[] = []
    for (const [part, rows] of this.#rows.entries()) {
      if (rows === undefined) continue
      rows.flush()
      filled.push({ parts: this, part })
    }
    return filled
  }

  rowsOf(part: number): SpilledRows {
    return this.#rows[part]!
  }

  /** Releases a partition that was read. Returns true if it was the last. */
  isDone(part: number): boolean {
    this.#rows[part] = undefined
    return --this.#left === 0
  }
}

/**
 * Spills every entry whose values are not on disk already, and freezes the table. Returns the sequence numbers of the
 * entries that remain.
 */
function evict(
  table: AggregationTable,
  orders: readonly number[],
  aggregator: Aggregator,
  parts: SpillPartitions,
  memory: MemoryReservation,
): number[] {
  const hashes = table.keyHashes()
  const remaining: ResultRecord[] = []
  for (const [i, order] of orders.entries()) {
    const [key, value] = [table.keys[i], table.values[i]]
    if (aggregator.lists === null) {
      if (!isPlain(value)) throw memory.outOfMemory(combinedBytes(table.values))
      parts.push(hashes[i]!, [order, key, value, COMBINED])
    } else if (isOnDisk(aggregator, value)) remaining.push([order, key, value])
    else {
      for (const [side, list] of aggregator.lists(value).entries()) {
        for (const each of list as unknown[]) parts.push(hashes[i]!, [order, key, each, side])
      }
    }
  }
  table.clear()
  for (const [, key, value] of remaining) {
    table.restore(key)
    table.values.push(value)
  }
  table.freeze()
  return remaining.map(([order]) => order)
}

/** Whether a value survives serialization. Instances of unregistered classes would lose their methods. */
function isPlain(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return typeof value !== 'function'
  if (Array.isArray(value) || ArrayBuffer.isView(value)) return true
  const prototype: unknown = Object.getPrototypeOf(value)
  return (
    typeof prototype !== 'object' ||
    prototype === null ||
    PLAIN.has(prototype) ||
    classOf(value) !== undefined ||
    isTemporal(value)
  )
}

const PLAIN = new Set<unknown>([Object.prototype, Map.prototype, Set.prototype, Date.prototype])

/** Estimates the size of combined values from a sample. Numbers are covered by the table's own estimate. */
export function combinedBytes(values: readonly unknown[]): number {
  const step = Math.max(1, Math.floor(values.length / SAMPLE_MAX))
  let bytes = 0
  let sampled = 0
  for (let i = 0; i < values.length; i += step) {
    sampled++
    const value = values.at(i)
    if (typeof value !== 'number') bytes += heapBytes(value)
  }
  return sampled === 0 ? 0 : Math.ceil((bytes / sampled) * values.length)
}

function counted(block: Block, { lists }: Aggregator, onGroup: OnGroup): Block {
  if (lists === null) return block
  let most = 0
  let at = 0
  for (let i = 0; i < block.end; i++) {
    for (const list of lists(block.b[i])) {
      if (list.length <= most) continue
      most = list.length
      at = i
    }
  }
  if (most > 0) onGroup(most, block.a[at])
  return block
}
