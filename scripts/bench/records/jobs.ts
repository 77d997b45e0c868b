import type { Event, ShapeName } from './shapes.ts'

/** These run on each of `--shapes`, and most of them read every field. */
export const SHAPE_JOB_NAMES = [
  'sql-map-sql',
  'sql-objects',
  'json-parquet',
  'json-table',
  'parquet-objects',
  'group',
  'deduplicate',
  'join',
  'sort',
  'array-keys',
  'csv-in',
  'csv-out',
  'filter-sum',
] as const
export const WIDE_TABLE_JOB_NAMES = [
  'wide-sum',
  'wide-distinct',
  'wide-latest',
  'wide-join',
  'wide-group',
  'wide-day',
] as const
export const WIDE_TEXT_JOB_NAMES = ['wide-csv', 'wide-json'] as const
export const WIDE_JOB_NAMES = [...WIDE_TABLE_JOB_NAMES, ...WIDE_TEXT_JOB_NAMES] as const
export const SMALL_JOB_NAMES = ['small-source', 'small-shuffle', 'small-range', 'small-lineage'] as const
export const RECORD_JOB_NAMES = [...SHAPE_JOB_NAMES, ...WIDE_JOB_NAMES, ...SMALL_JOB_NAMES] as const
export type WideJobName = (typeof WIDE_JOB_NAMES)[number]
export type SmallJobName = (typeof SMALL_JOB_NAMES)[number]
export type RecordJobName = (typeof RECORD_JOB_NAMES)[number]

/** A Delta table in Shoal. The other engines read Parquet files in a folder for each day. */
export const TABLE_OF_DAYS = 'days'
export const CHOSEN_DAY = '2025-01-17'

export type Input =
  | 'events.jsonl'
  | 'events.parquet'
  | 'events.csv'
  | 'customers.jsonl'
  | typeof TABLE_OF_DAYS

export interface RecordJob {
  title: string
  inputs: readonly [Input, ...Input[]]
  /** The format of the files that it saves. They are its answer. */
  saves?: 'parquet' | 'csv'
}

export const RECORD_JOBS: Record<RecordJobName, RecordJob> = {
  'sql-map-sql': { title: 'SQL → `map` → SQL', inputs: ['events.parquet'] },
  'sql-objects': { title: 'SQL → objects', inputs: ['events.parquet'] },
  'json-parquet': {
    title: 'JSON → `map` → Parquet',
    inputs: ['events.jsonl'],
    saves: 'parquet',
  },
  'json-table': { title: 'JSON → `map` → table', inputs: ['events.jsonl'], saves: 'parquet' },
  'parquet-objects': { title: 'Parquet → objects', inputs: ['events.parquet'] },
  group: { title: '`groupBy`', inputs: ['events.jsonl'] },
  deduplicate: { title: 'deduplication', inputs: ['events.jsonl'] },
  join: { title: 'join', inputs: ['events.jsonl', 'customers.jsonl'] },
  sort: { title: 'sort', inputs: ['events.jsonl'] },
  'array-keys': { title: 'sums by array keys', inputs: ['events.jsonl'] },
  'csv-in': { title: 'CSV → objects', inputs: ['events.csv'] },
  'csv-out': { title: 'JSON → `map` → CSV', inputs: ['events.jsonl'], saves: 'csv' },
  'filter-sum': { title: 'JSON → filter → sum', inputs: ['events.jsonl'] },
  'wide-sum': { title: 'Parquet: filter, sum', inputs: ['events.parquet'] },
  'wide-distinct': { title: 'Parquet: spread, filter, `distinct`', inputs: ['events.parquet'] },
  'wide-latest': { title: 'Parquet: latest row for each id', inputs: ['events.parquet'] },
  'wide-join': { title: 'Parquet: join', inputs: ['events.parquet', 'customers.jsonl'] },
  'wide-group': { title: 'Parquet: `groupBy`, sorted groups', inputs: ['events.parquet'] },
  'wide-day': { title: 'table: one day of 30', inputs: [TABLE_OF_DAYS, 'events.parquet'] },
  'wide-csv': { title: 'CSV: latest row for each id', inputs: ['events.csv'] },
  'wide-json': { title: 'JSON: latest row for each id', inputs: ['events.jsonl'] },
  'small-source': { title: '50 jobs: JSON, filter, sum', inputs: ['events.jsonl'] },
  'small-shuffle': { title: '25 jobs: JSON, `reduceByKey`', inputs: ['events.jsonl'] },
  'small-range': { title: '100 jobs: `range`, `map`, sum', inputs: ['events.jsonl'] },
  'small-lineage': { title: '25 jobs: each adds a shuffle to the last', inputs: ['events.jsonl'] },
}

/** What an engine is asked to compute. */
export interface RecordOrder {
  job: RecordJobName
  shape: ShapeName
  /** The paths of the job's inputs. */
  inputs: [string, ...string[]]
}

/** An order with a folder for its files, which does not exist yet. */
export type PlacedOrder = RecordOrder & { output: string }

/** The `map` of the jobs that have one. */
export function withGross(event: Event): Event & { gross: number } {
  return { ...event, gross: event.amount * 1.25 }
}

/** A small integer that depends on every field, so that no engine can skip a column. `weightSql` is its twin. */
export function weight(value: unknown): number {
  if (typeof value === 'string') return value.length
  if (typeof value === 'number') return Math.floor(value) % 1_000
  if (typeof value === 'bigint') return Number(value) % 1_000
  let sum = 0
  if (Array.isArray(value)) for (const item of value) sum += weight(item)
  else if (isObject(value)) for (const name in value) sum += weight(value[name])
  return sum
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null
}

/** Sorts the events of one customer by time, and gives a number that depends on their order. */
export function historyWeight(events: Event[]): number {
  return events
    .sort((a, b) => a.created - b.created)
    .reduce((sum, event, at) => sum + (at + 1) * weight(event), 0)
}

/** Like `historyWeight`, but it reads only two fields. */
export function rankedAmounts(events: Iterable<Event>): number {
  return [...events]
    .sort((a, b) => a.created - b.created)
    .reduce((sum, event, at) => sum + (at + 1) * Math.floor(event.amount), 0)
}

/** Consecutive rows of a sort. `byRank` sums each row's value times its rank, and so depends on their order. */
export interface SortedRun {
  count: number
  sum: number
  byRank: number
}

export function sortedRun(events: Iterable<Event>): SortedRun {
  const run = { count: 0, sum: 0, byRank: 0 }
  for (const event of events) {
    // The remainder keeps the sum exact for ten million rows.
    const value = weight(event) % 100
    run.sum += value
    run.byRank += ++run.count * value
  }
  return run
}
