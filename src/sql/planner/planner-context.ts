import type { TypedColumn } from '../../rows/types/data-type.ts'
import { identifier } from '../duckdb/sql-text.ts'
import { FRAGMENT_BYTES_MIN, type Cut } from '../../rdd/plan/fragment.ts'
import {
  bytesOf,
  hasLongRows,
  weightOf,
  weightOfAll,
  type Exchange,
  type ReadTable,
  type Relation,
} from './steps/relation.ts'
import { amountOf, joinCosts } from './steps/cost-model.ts'
import { countOf, type Workers } from './steps/locality.ts'
import { evenRuns, assignSplits, type ScanAssignment } from './steps/scan-assignment.ts'
import type { StepRunner } from './steps/step-runner.ts'
import { bucketOf, hashOf, reading, ROWS, type Input, type Step, type View } from './steps/step.ts'
import { BUCKET_BYTES, BUCKETS_MAX, SHUFFLE_COST, PART_BYTES, type SqlTuning } from './steps/tuning.ts'
import type { Binder } from '../parser/binding/binder.ts'
import type { Functions } from '../parser/functions.ts'

/**
 * The state that all planning shares, and the rules for the sizes of tasks and buckets. "Bytes" are the stored bytes of the
 * columns that are read, and a "weight" is their estimated size in memory. A task that runs out of memory runs again over
 * slices of its input.
 */

/** The tables of one query. Each reference has a unique name, so that it can be filtered and projected separately. */
export class QueryCatalog {
  readonly relations: Map<string, Relation>
  /** Tables that hold a materialized subquery. */
  readonly results: Set<string>
  /** Tables that an earlier step has already filtered. */
  readonly filtered: Set<string>
  /** Tables whose duplicate rows cannot affect the result, and are worth removing in each task of a scan. */
  readonly deduplicated: Set<string>
  readonly #binder: Binder
  /** Precedes the numbers in its names: `2_` in the second branch. */
  readonly #path: string
  #named = 0
  #fresh = 0
  #branches = 0

  constructor(binder: Binder, parent?: QueryCatalog) {
    this.#binder = binder
    this.relations = parent?.relations ?? new Map()
    this.results = parent?.results ?? new Set()
    this.filtered = parent?.filtered ?? new Set()
    this.deduplicated = parent?.deduplicated ?? new Set()
    this.#path = parent === undefined ? '' : `${parent.#path}${++parent.#branches}_`
  }

  /** The same tables, with separately numbered names. Names enter fingerprints, so they must not depend on timing. */
  branch(): QueryCatalog {
    return new QueryCatalog(this.#binder, this)
  }

  /** Declares a table whose relation is supplied later. */
  async declare(columns: readonly TypedColumn[]): Promise<string> {
    const name = `__t${this.#path}${++this.#named}`
    await this.#binder.declare(name, columns)
    return name
  }

  async add(relation: Relation): Promise<string> {
    const name = await this.declare(relation.columns)
    this.relations.set(name, relation)
    return name
  }

  /** Registers a new name for another reference to a table. */
  async addAgain(name: string): Promise<string> {
    const other = await this.add(this.relations.get(name)!)
    for (const names of [this.results, this.filtered]) if (names.has(name)) names.add(other)
    return other
  }

  /** A unique name for an alias, column or CTE, such as `__w7`. */
  freshName(prefix: string): string {
    return `__${prefix}${this.#path}${++this.#fresh}`
  }
}

/** The per-query state that the planner and the optimizer share. */
export interface PlannerContext {
  binder: Binder
  functions: Functions
  catalog: QueryCatalog
  runner: StepRunner
  tuning: SqlTuning
  workers: Workers
  /** The network budget. A join that would exceed it runs on fewer peers. */
  budgetBytes: number
  /** Runs a step whose output cannot be recomputed, and stores that with replicas. */
  store(step: Step): Promise<Exchange>
}

/** While the workers are unknown, tasks are assumed to have the minimum memory. */
export type Sizing = Pick<PlannerContext, 'tuning'> & Partial<Pick<PlannerContext, 'workers'>>

/** The fraction of a task's memory planned for rows. The rest is for hash tables, sort keys, readers and writers. */
const MEMORY_FILL_FACTOR = 1 / 2
/** A scan task's weight, as a multiple of its memory. Such a task needs far fewer slices than it may have. */
const PART_WEIGHT_MAX = 16
/** The lower bound, regardless of task memory. */
const BUCKETS_MIN = 4

function taskBytesOf({ tuning, workers }: Sizing): number {
  return tuning.taskBytes ?? Math.max(FRAGMENT_BYTES_MIN, workers?.taskBytes ?? 0)
}

/** Whether rows of this weight (estimated in-memory size) exceed one task's memory. */
export function exceedsTask(weight: number, sizing: Sizing): boolean {
  return weight > taskBytesOf(sizing)
}

/** The target weight of one task's rows. */
export function fitBytes(sizing: Sizing): number {
  return MEMORY_FILL_FACTOR * taskBytesOf(sizing)
}

/** The number of buckets that a task has the memory to write concurrently. */
export function bucketsMax(sizing: Sizing): number {
  return Math.min(BUCKETS_MAX, Math.max(BUCKETS_MIN, Math.floor(taskBytesOf(sizing) / BUCKET_BYTES)))
}

/** One bucket per task, or more if a bucket would not fit in a task's memory. */
export function bucketsFor(parts: number, weight: number, planning: PlannerContext): number {
  const needed = Math.min(Math.ceil(weight / fitBytes(planning)), bucketsMax(planning))
  return Math.min(BUCKETS_MAX, Math.max(parts, planning.tuning.parts ?? needed))
}

/**
 * The task count for `bytes` of stored input: one per worker if that pays, or several waves for large inputs. On 8
 * workers with 1 GiB each, 10 MiB get 3 tasks and 1 GiB gets 8. 10 GiB need 20 tasks of 512 MiB, and get 3 waves of 8.
 */
export function partsFor(bytes: number, weight: number, planning: PlannerContext): number {
  const { tuning, workers } = planning
  const all = Math.max(1, countOf(workers))
  const taskBytes = taskBytesOf(planning)
  const needed = Math.max(bytes / Math.min(PART_BYTES.max, taskBytes), weight / (PART_WEIGHT_MAX * taskBytes))
  const rounds = Math.ceil(needed / all)
  // Values that compress very well are still much work.
  const worthwhile = Math.ceil(Math.max(bytes / PART_BYTES.min, weight / PART_BYTES.max))
  // Only steps with several tasks are planned to allow slicing.
  const least = exceedsTask(weight, planning) ? 2 : 1
  return tuning.parts ?? Math.max(least, Math.min(rounds * all, worthwhile))
}

export function bytesOfAll(tables: readonly ReadTable[]): number {
  return tables.reduce((sum, { relation, columns }) => sum + bytesOf(relation, columns), 0)
}

export function partsOfTables(tables: readonly ReadTable[], planning: PlannerContext): number {
  return partsFor(bytesOfAll(tables), weightOfAll(tables), planning)
}

/** The minimum size of a row in a join's hash table, however well it compresses. */
const ROW_BYTES_MIN = 16

/**
 * Whether a table is too large to broadcast to `parts` tasks. With few tasks, a broadcast beats a shuffle: by default
 * the limit is 192 MiB for two tasks, 96 MiB for three, and 64 MiB for more.
 */
export function isLargeInput(table: ReadTable, parts: number, planning: PlannerContext): boolean {
  const { relation, columns } = table
  const bytes = bytesOf(relation, columns)
  const weight = weightOf(relation, columns)
  const load =
    relation.kind === 'exchange'
      ? Math.max(weight, ROW_BYTES_MIN * relation.rows)
      : Math.max(bytes, ROW_BYTES_MIN * relation.splits.reduce((sum, { rows = 0 }) => sum + rows, 0))
  return (
    (parts > SHUFFLE_COST ? load : (bytes * (parts - 1)) / SHUFFLE_COST) > planning.tuning.broadcastBytes ||
    exceedsTask(weight, planning)
  )
}

/** Below this fraction of `broadcastBytes`, tables are broadcast, whatever the number of tasks. */
const SHUFFLE_FRACTION_MIN = 1 / 16

/** Whether the tables together are large enough to consider a shuffle. */
export function mayShuffle(tables: readonly ReadTable[], { tuning }: Sizing): boolean {
  const hasManyRows = tables.some(table => ROW_BYTES_MIN * amountOf(table).rows > tuning.broadcastBytes)
  return hasManyRows || bytesOfAll(tables) > SHUFFLE_FRACTION_MIN * tuning.broadcastBytes
}

/** Whether a shuffle of all these tables would take less time than `parts` tasks that each read all of the others. */
export function isWorthShuffle(
  main: ReadTable,
  others: readonly ReadTable[],
  parts: number,
  planning: PlannerContext,
): boolean {
  if (!mayShuffle(others, planning)) return false
  const { broadcast, shuffle } = joinCosts(main, others, parts, planning)
  return shuffle.elapsedNs < broadcast.elapsedNs
}

/**
 * Hash partitioning by the given expressions.
 * @param mayBeFew Tasks count their rows first, and write a small output as one unpartitioned file.
 */
export function hashCut(
  keys: readonly string[],
  buckets: number,
  { tuning }: PlannerContext,
  mayBeFew: boolean,
): Cut & { by: 'hash' } {
  // With few buckets, small files cost less than counting.
  const rowsMin = mayBeFew && buckets > 2 ? Math.ceil(Math.min(tuning.mergeRows, 2 ** 32) / buckets) : 0
  return { by: 'hash', hash: hashOf(keys), buckets, rowsMin }
}

/** Divides a relation among tasks without a shuffle. @param given A precomputed assignment of its splits. */
export function partitionInPlace(
  { name, columns }: View,
  relation: Relation,
  planning: PlannerContext,
  keepsOrder: boolean,
  given?: ScanAssignment,
): { input: Input; parts: number } {
  const count = partsFor(bytesOf(relation, columns), weightOf(relation, columns), planning)
  // A slice holds consecutive rows, or, where their order is free, those with some hashes of the whole row.
  const view = {
    name,
    columns,
    isLinear: true,
    ...(!keepsOrder && { hash: hashOf(columns.map(each => identifier(each.name))) }),
  }
  // Only steps with several tasks may be sliced, so long rows that cannot be divided get an empty second task.
  const needsSlices = hasLongRows({ relation, columns }) && exceedsTask(weightOf(relation, columns), planning)
  const padded = <T>(assignment: T[][]): T[][] =>
    Array.from({ length: Math.max(assignment.length, needsSlices ? 2 : 1) }, (_, at) => assignment[at] ?? [])
  if (relation.kind === 'exchange') {
    const buckets = padded(evenRuns(relation.filled, count, () => 1))
    const peers = writersOf(relation, buckets).filter(peer => planning.workers.has(peer))
    const input = { ...view, relation, buckets, ...(peers.length === buckets.length && { peers }) }
    return { input, parts: buckets.length }
  }
  const assignment = given ?? assignSplits(relation.splits, count, planning.workers, keepsOrder)
  const splits = padded(assignment.splits)
  const isPlaced = planning.workers.overNetwork === true && assignment.peers.length === splits.length
  return {
    input: { ...view, relation, splits, ...(isPlaced && { peers: assignment.peers }) },
    parts: splits.length,
  }
}

/** The peer that has the first bucket of each task. Empty if that is not known, or if every writer has a part of it. */
function writersOf({ cut, peers = [] }: Exchange, buckets: readonly number[][]): string[] {
  return cut.by === 'part' ? buckets.flatMap(([first = 0]) => peers[first] ?? []) : []
}

/** A step that returns the rows of an exchange, divided among tasks without a shuffle. */
export function rescan(rows: Exchange, what: string, planning: PlannerContext, keepsOrder: boolean): Step {
  const { input, parts } = partitionInPlace({ name: ROWS, columns: rows.columns }, rows, planning, keepsOrder)
  return { ...reading(rows, what), how: 'in place', parts, inputs: [input] }
}

/**
 * The tasks and inputs of a step over co-partitioned exchanges. The bucket count was based on the producers' input, so
 * buckets are coalesced if the output turned out smaller.
 */
export function byKey(
  exchanges: readonly { view: View; relation: Exchange }[],
  partsMin: number,
  planning: PlannerContext,
): Pick<Step, 'how' | 'parts' | 'inputs'> {
  const weight = exchanges.reduce((sum, { relation }) => sum + weightOf(relation, relation.columns), 0)
  const buckets = exchanges.map(({ relation }) => (relation.cut.by === 'hash' ? relation.cut.buckets : 1))
  const parts = Math.min(...buckets, bucketsFor(partsMin, weight, planning))
  return {
    how: 'by key',
    parts,
    inputs: exchanges.map(({ view, relation }) => bucketOf(view, relation, parts)),
  }
}

/** Whether a single task should merge these partial results. */
export function fitsOneMerge(parts: Exchange, planning: PlannerContext): boolean {
  return parts.rows <= planning.tuning.mergeRows && weightOf(parts, parts.columns) <= fitBytes(planning)
}

/** The first item wins a tie. */
export function largest<T>(items: readonly T[], measure: (item: T) => number): T | undefined {
  const sizes = items.map(measure)
  return items[sizes.indexOf(Math.max(...sizes))]
}
