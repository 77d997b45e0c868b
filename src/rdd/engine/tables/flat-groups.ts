import { pairsBlock, type Block } from '../../task/blocks/block.ts'
import { ENGINE } from '../../task/config.ts'
import type { AggregationTable } from './aggregation-table.ts'
import type { Aggregator } from './aggregator.ts'
import { joinFlat, type JoinKind } from './joined-rows.ts'
import { largestGroup, listsOf, FlatValues, type SortedValues } from './flat-values.ts'

/** Receives a candidate for the largest group, for skew metrics. */
export type OnGroup = (values: number, key: unknown) => void

/** The overhead of a flat value: its array slot, its key's index, and its rank. */
const ROW_BYTES = 16
/** Above this average group size, lists are few enough to be cheaper than flat arrays. */
const LONG_LIST = 64
/** V8 aborts the process when an array grows to a few times this length. */
const ROWS_MAX = 1 << 25

/**
 * The groups of a `SpillingTable` while they fit in memory, as one flat array for each *side* (input) instead of a list
 * for each key. groupByKey has one side, and a join two. Each key's values stay in arrival order.
 */
export class FlatGroups {
  readonly sides: readonly FlatValues[]
  readonly #table: AggregationTable
  readonly #aggregator: Aggregator

  constructor(table: AggregationTable, aggregator: Aggregator) {
    this.sides = Array.from({ length: aggregator.sides }, () => new FlatValues())
    this.#table = table
    this.#aggregator = aggregator
  }

  get bytes(): number {
    return ROW_BYTES * this.#rows
  }

  /** Whether flat arrays still cost less than lists. */
  get isCheaperThanLists(): boolean {
    return this.#rows <= Math.min(LONG_LIST * this.#table.size, ROWS_MAX)
  }

  get #rows(): number {
    return this.sides.reduce((rows, { values }) => rows + values.length, 0)
  }

  /** Yields the keys with their lists, a slice at a time, as parts of one block. */
  *blocks(onGroup: OnGroup): Generator<Block, void, undefined> {
    const { keys, size } = this.#table
    const sides = this.#sorted(onGroup)
    for (let start = 0; start < size; start += ENGINE.sliceElements) {
      const end = Math.min(start + ENGINE.sliceElements, size)
      const some = keys.slice(start, end)
      const lists = sides.map(side => listsOf(side, start, end))
      yield pairsBlock(some, this.#combined(some, lists), some.length, { isPart: true })
    }
    yield pairsBlock([], [], 0)
  }

  joined(kind: JoinKind, onGroup: OnGroup): Iterable<Block> {
    const [left, right] = this.#sorted(onGroup)
    return joinFlat(this.#table.keys, left!, right!, kind)
  }

  #sorted(onGroup: OnGroup): SortedValues[] {
    const { keys } = this.#table
    const sides = this.sides.map(side => side.byKey(keys.length))
    for (const { size, place } of sides.map(largestGroup)) onGroup(size, keys[place])
    return sides
  }

  /** Moves the values into the table as lists, which can grow or spill. */
  moveToTable(): void {
    for (const { b: groups, end } of this.blocks(() => {})) {
      for (let i = 0; i < end; i++) this.#table.values.push(groups[i])
    }
  }

  #combined(keys: readonly unknown[], sides: readonly unknown[][][]): unknown[] {
    const { fromLists } = this.#aggregator
    const combined = new Array<unknown>(keys.length)
    for (let i = 0; i < keys.length; i++) {
      const lists = sides.length === 2 ? [sides[0]![i]!, sides[1]![i]!] : listsAt(sides, i)
      combined[i] = fromLists(lists)
    }
    return combined
  }
}

function listsAt(sides: readonly unknown[][][], i: number): unknown[][] {
  return sides.map(lists => lists[i]!)
}
