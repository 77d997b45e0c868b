import { identifier } from '../duckdb/sql-text.ts'
import { FRAGMENT_BYTES_MIN, type Column, type Cut } from '../../rdd/plan/fragment.ts'
import {
  bytesOf,
  weightOf,
  weightOfAll,
  type Exchange,
  type ReadTable,
  type Relation,
} from './steps/relation.ts'
import { countOf, type Workers } from './steps/locality.ts'
import { evenRuns, assignPieces, type ScanAssignment } from './steps/shares.ts'
import type { StepRunner } from './steps/step-runner.ts'
import { bucketOf, hashOf, type Input, type Step, type View } from './steps/step.ts'
import { BUCKET_BYTES, BUCKETS_MAX, SHUFFLE_COST, PART_BYTES, type SqlTuning } from './steps/tuning.ts'
import type { Binder } from '../parser/binder.ts'
import type { Functions } from '../parser/functions.ts'

/** The tables of one query. Each place that reads one has a name of its own, so that it can be given its own rows and columns. */
export class QueryCatalog {
  readonly relations = new Map<string, Relation>()
  /** Tables that stand in for a subquery that has run. */
  readonly results = new Set<string>()
  /** Tables that a step has reduced to the rows that their query needs. */
  readonly filtered = new Set<string>()
  readonly #binder: Binder
  #named = 0
  #fresh = 0

  constructor(binder: Binder) {
    this.#binder = binder
  }

  /** Makes a name for a table whose rows come later. */
  async declare(columns: readonly Column[]): Promise<string> {
    const name = `__t${++this.#named}`
    await this.#binder.declare(name, columns)
    return name
  }

  async add(relation: Relation): Promise<string> {
    const name = await this.declare(relation.columns)
    this.relations.set(name, relation)
    return name
  }

  /** Another name for a table, for one more place that reads it. */
  async addAgain(name: string): Promise<string> {
    const other = await this.add(this.relations.get(name)!)
    for (const names of [this.results, this.filtered]) if (names.has(name)) names.add(other)
    return other
  }

  /** For an alias, a column or a WITH: `__w7`. No other call gives the same. */
  freshName(prefix: string): string {
    return `__${prefix}${++this.#fresh}`
  }
}

/** What all rules work with. */
export interface PlannerContext {
  binder: Binder
  functions: Functions
  catalog: QueryCatalog
  runner: StepRunner
  tuning: SqlTuning
  workers: Workers
  /** What a join may move between peers before it runs on fewer of them. */
  budgetBytes: number
}

/** Where the workers are not known yet, tasks are taken to have the least memory. */
export type Sizing = Pick<PlannerContext, 'tuning'> & Partial<Pick<PlannerContext, 'workers'>>

/** Rows that a task holds are to weigh this part of its memory. The rest is for hash tables, sort keys, readers and writers. */
const MEMORY_FILL_FACTOR = 1 / 2
/** However little memory a task has. */
const BUCKETS_MIN = 4

function taskBytesOf({ tuning, workers }: Sizing): number {
  return tuning.taskBytes ?? Math.max(FRAGMENT_BYTES_MIN, workers?.taskBytes ?? 0)
}

/** Whether rows of this weight are more than the memory of one task. */
export function exceedsTask(weight: number, sizing: Sizing): boolean {
  return weight > taskBytesOf(sizing)
}

/** The weight of the rows that one task is to hold. */
export function fitBytes(sizing: Sizing): number {
  return MEMORY_FILL_FACTOR * taskBytesOf(sizing)
}

/** Buckets that a task has the memory to write at once. */
export function bucketsMax(sizing: Sizing): number {
  return Math.min(BUCKETS_MAX, Math.max(BUCKETS_MIN, Math.floor(taskBytesOf(sizing) / BUCKET_BYTES)))
}

/** Buckets for rows of this weight: one for each of so many tasks, or more where these could not hold them. */
export function bucketsFor(parts: number, weight: number, planning: PlannerContext): number {
  const needed = Math.min(Math.ceil(weight / fitBytes(planning)), bucketsMax(planning))
  return Math.min(BUCKETS_MAX, Math.max(parts, planning.tuning.parts ?? needed))
}

/** Tasks for so many stored bytes: one for each worker where that is worth it, or as many rounds as it takes. */
export function partsFor(bytes: number, weight: number, planning: PlannerContext): number {
  const { tuning, workers } = planning
  const all = Math.max(1, countOf(workers))
  const rounds = Math.ceil(bytes / Math.min(PART_BYTES.max, taskBytesOf(planning)) / all)
  // Only a step of several tasks is planned so that each can be split.
  const least = exceedsTask(weight, planning) ? 2 : 1
  return tuning.parts ?? Math.max(least, Math.min(rounds * all, Math.ceil(bytes / PART_BYTES.min)))
}

export function bytesOfAll(tables: readonly ReadTable[]): number {
  return tables.reduce((sum, { relation, columns }) => sum + bytesOf(relation, columns), 0)
}

export function partsOfTables(tables: readonly ReadTable[], planning: PlannerContext): number {
  return partsFor(bytesOfAll(tables), weightOfAll(tables), planning)
}

/** What a row costs in the hash table of a join, however well it compresses. */
const ROW_BYTES_MIN = 16

/** Whether a table is too large to send to each of so many tasks. A few tasks read it for less than a shuffle costs. */
export function isLargeInput(table: ReadTable, parts: number, planning: PlannerContext): boolean {
  const { relation, columns } = table
  const bytes = bytesOf(relation, columns)
  const weight = weightOf(relation, columns)
  const load =
    relation.kind === 'exchange'
      ? Math.max(weight, ROW_BYTES_MIN * relation.rows)
      : Math.max(bytes, ROW_BYTES_MIN * relation.pieces.reduce((sum, { rows = 0 }) => sum + rows, 0))
  return (
    (parts > SHUFFLE_COST ? load : (bytes * (parts - 1)) / SHUFFLE_COST) > planning.tuning.broadcastBytes ||
    exceedsTask(weight, planning)
  )
}

/**
 * A cut by the hash of some expressions.
 * @param mayBeFew Tasks count their rows first, and leave few uncut.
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

/** Deals a relation out to tasks as it lies. @param given Its shares, where they are known. */
export function partitionInPlace(
  { name, columns }: View,
  relation: Relation,
  planning: PlannerContext,
  keepsOrder: boolean,
  given?: ScanAssignment,
): { input: Input; parts: number } {
  const count = partsFor(bytesOf(relation, columns), weightOf(relation, columns), planning)
  const view = {
    name,
    columns,
    ...(!keepsOrder && { hash: hashOf(columns.map(each => identifier(each.name))) }),
  }
  const atLeastOne = <T>(assignment: T[][]): T[][] => (assignment.length === 0 ? [[]] : assignment)
  if (relation.kind === 'exchange') {
    const buckets = atLeastOne(evenRuns(relation.filled, count, () => 1))
    return { input: { ...view, relation, buckets }, parts: buckets.length }
  }
  const assignment = given ?? assignPieces(relation.pieces, count, planning.workers, keepsOrder)
  const pieces = atLeastOne(assignment.pieces)
  const isPlaced = planning.workers.overNetwork === true && assignment.peers.length > 0
  return {
    input: { ...view, relation, pieces, ...(isPlaced && { peers: assignment.peers }) },
    parts: pieces.length,
  }
}

/**
 * The tasks and inputs of a step over exchanges with the same cut. Their buckets were sized by what their steps read. Where
 * less came out, a task takes several.
 */
export function byKey(
  cut: readonly { view: View; relation: Exchange }[],
  partsMin: number,
  planning: PlannerContext,
): Pick<Step, 'how' | 'parts' | 'inputs'> {
  const weight = cut.reduce((sum, { relation }) => sum + weightOf(relation, relation.columns), 0)
  const buckets = cut.map(({ relation }) => (relation.cut.by === 'hash' ? relation.cut.buckets : 1))
  const parts = Math.min(...buckets, bucketsFor(partsMin, weight, planning))
  return { how: 'by key', parts, inputs: cut.map(({ view, relation }) => bucketOf(view, relation, parts)) }
}

/** Whether one task is to merge all these partial results. */
export function fitsOneMerge(parts: Exchange, planning: PlannerContext): boolean {
  return parts.rows <= planning.tuning.mergeRows && weightOf(parts, parts.columns) <= fitBytes(planning)
}

/** The first one, of several that are as large. */
export function largest<T>(items: readonly T[], measure: (item: T) => number): T | undefined {
  const sizes = items.map(measure)
  return items[sizes.indexOf(Math.max(...sizes))]
}
