import { LRUCache } from 'lru-cache'
import {
  readFractionOf,
  type InputSplit,
  type ReadTable,
  type StoredTable,
} from '../../planner/steps/relation.ts'
import { FETCHES } from './limits.ts'

/** How many recent queries have wanted these columns of a split. */
const demand = new LRUCache<string, number>({ max: 10_000, ttl: FETCHES.keptMs })

export interface StoredInput extends ReadTable {
  relation: StoredTable
}

/**
 * The bytes that a query is charged for fetching its input. Fetched Parquet is cached, so the queries that want the same
 * split share its price: a single query fetches little, and a dashboard soon has its tables.
 * @param isHeld Whether the process reads this split from its own disk.
 */
export function chargedBytes(inputs: readonly StoredInput[], isHeld: (split: InputSplit) => boolean): number {
  let charged = 0
  for (const { relation, columns } of inputs) {
    const fraction = readFractionOf(relation, columns)
    const names = JSON.stringify(columns.map(({ name }) => name))
    for (const split of relation.splits) {
      if (isHeld(split)) continue
      const key = `${relation.scan.files[split.file]!.fileId} ${split.blockId} ${split.start} ${names}`
      const queries = relation.scan.format === 'parquet' ? (demand.get(key) ?? 0) + 1 : 1
      demand.set(key, queries)
      charged += (fraction * (split.end - split.start)) / queries
    }
  }
  return charged
}
