import { BIGINT, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import type { ByPart, QueryTraits } from '../../../rdd/plan/fragment.ts'
import type { ComputedColumn } from '../../../rdd/plan/traces/query-trace.ts'
import type { MapRange } from '../../../rdd/plan/task.ts'
import type { Exchange, InputSplit, Relation, StoredTable } from './relation.ts'
import type { StepProfile } from '../../../rdd/plan/schema/step-profile.ts'

/** An amount of input. */
export interface Load {
  /** Absent for CSV and JSON files, whose rows are not counted before they are read. */
  rows?: number
  /** The stored size of the columns that are read. */
  bytes: number
}

/** A table or an earlier result that a step reads. */
export interface StepInput extends Load {
  /** The paths of the source tables of these rows. */
  tables: string[]
  /** The step has several tasks, and each reads the whole input. */
  isBroadcast: boolean
  /** The most that one task reads of it. */
  fullestTask: Load
}

/** A step of a query, as `explain()` reports it. */
export interface SqlStep {
  /**
   * `whole`: one task runs the query. `in place`: a scan where the data is stored. `by range`: range partitioning. `by
   * key`: a hash shuffle. `merge`: one task combines partial results.
   */
  how: 'whole' | 'in place' | 'by range' | 'by key' | 'merge'
  /**
   * What it does, such as 'scan', 'filter', 'join', 'udf', 'aggregate', 'window' and 'sort'. A step that only serves the
   * planner has its purpose instead, such as 'sample', 'udf trial' or 'repartition'.
   */
  operations?: string[]
  /** A description of its rows, or why it is a single task. */
  what: string
  /** The number of tasks. */
  parts: number
  /** The rows of its output, once the step has run. */
  rows?: number
  /** The size of its output, once the step has run. */
  bytes?: number
  /** What it reads, once the preceding steps have run. */
  inputs?: StepInput[]
  /** The most that one task reads of the inputs that are not broadcast. */
  fullestTask?: Load
}

/** A step of a query that has run for `explain({ analyze: true })`. */
export interface ProfiledStep extends SqlStep {
  profile?: StepProfile
}

/** A table as a step reads it. */
export interface View {
  name: string
  columns: TypedColumn[]
}

export type Input = View & {
  where?: ByPart<string>
  /** A task that runs out of memory may process its inputs in slices by this hash, without changing the result. */
  hash?: string
  /** Its rows are divided among tasks arbitrarily, so a task may slice it between any two. */
  isLinear?: boolean
  /** The row count by which every task orders its joins. Set once the step is planned. */
  plannedRows?: number | undefined
  /** The preferred peer of each task. */
  peers?: string[]
} & (
    | { relation: StoredTable; splits: ByPart<InputSplit[]> }
    | {
        relation: Exchange
        buckets: ByPart<number[]>
        /** Where tasks share buckets: the map outputs that each task reads, and its rows from them. */
        maps?: { range: MapRange; rows: number }[]
      }
  )

/** A plan fragment whose output is not yet chosen. */
export interface Step extends Pick<SqlStep, 'how' | 'parts' | 'operations'> {
  /** Prose for `descriptionOf`. Nothing is decided by it. */
  what: string
  /** `probe`: reads only the first rows of its splits. `limit`, `sort`: merges rows for a LIMIT, or only for ORDER BY. */
  purpose?: 'probe' | 'limit' | 'sort'
  /** The optimizer rules that led to it, in the order of their use. */
  rules?: string[]
  sql: string
  /** Set once the step is planned. SQL that is wrapped around it afterwards must add none. */
  traits?: QueryTraits
  /** For the web UI. Set once the step is planned. */
  computes?: ComputedColumn[]
  /** As in a fragment. */
  mapsRows?: true
  columns: TypedColumn[]
  inputs: Input[]
}

/** The text that plans, job names and warnings show for a step. */
export function descriptionOf({ what, rules }: Step): string {
  return rules === undefined ? what : `${what}; rewritten by ${rules.join(', ')}`
}

/** A broadcast input: every task reads the whole relation. */
export function allOf({ name, columns }: View, relation: Relation): Input {
  return relation.kind === 'stored'
    ? { name, columns, relation, splits: [relation.splits] }
    : { name, columns, relation, buckets: [relation.filled] }
}

/** One task that runs a whole query. */
export function wholeStep(what: string, sql: string, columns: TypedColumn[], inputs: Input[]): Step {
  return { how: 'whole', what, parts: 1, sql, columns, inputs }
}

/** For the `freshName` of a column that only restores the order of rows after a shuffle. */
export const POSITION = 'position'

/** The view through which a step reads its only exchange. */
export const ROWS = '__rows'

/** One task for each bucket. */
export function bucketByBucket(relation: Exchange, what: string): Step {
  const { columns, filled } = relation
  const buckets = filled.length === 0 ? [[]] : filled.map(bucket => [bucket])
  return {
    ...reading(relation, what),
    how: 'in place',
    parts: buckets.length,
    inputs: [{ name: ROWS, columns, relation, buckets }],
  }
}

/** One task for all buckets. */
export function reading(relation: Exchange, what: string): Step {
  const { columns } = relation
  return {
    how: 'merge',
    what,
    parts: 1,
    sql: `FROM ${ROWS}`,
    columns,
    inputs: [allOf({ name: ROWS, columns }, relation)],
  }
}

/** Whether tasks read different parts of the input. */
export function isPartitioned(input: Input): boolean {
  return ('splits' in input ? input.splits : input.buckets).length > 1
}

/**
 * Each task reads its hash buckets, and filters the unpartitioned small outputs. @param parts At most one per bucket.
 */
export function bucketOf(view: View, relation: Exchange, parts: number): Input {
  const { cut, filled } = relation
  if (cut.by !== 'hash') return allOf(view, relation)
  const numbers = Array.from({ length: parts }, (_, part) => part)
  return {
    name: view.name,
    columns: view.columns,
    relation,
    hash: cut.hash,
    buckets: numbers.map(part => filled.filter(bucket => bucket % parts === part || bucket === cut.buckets)),
    // Without `rowsMin` that bucket stays empty, and the filter would drop rows whose NULL keys were salted.
    ...(cut.rowsMin > 0 &&
      filled.includes(cut.buckets) && {
        where: numbers.map(part => `${cut.hash} % ${cut.buckets} % ${parts} = ${part}`),
      }),
  }
}

/** Hashes twice, because DuckDB's hash tables use the same function, and a bucket's keys would collide in them. */
export function hashOf(keys: readonly string[]): string {
  return `hash(hash(${keys.join(', ')}))`
}

/** Equal values have equal hashes only when they are of one type. */
export function keyType(type: DataType): DataType {
  return type.kind === 'integer' && type.bits < 64 ? BIGINT : type
}

export function keyText({ name, type }: TypedColumn): string {
  return `${identifier(name)}::${sqlName(keyType(type))}`
}

/** Undefined if task placement is left to the scheduler. */
export function plannedPeers({ inputs, parts }: Step): string[] | undefined {
  return inputs.find(({ peers }) => peers?.length === parts)?.peers
}
