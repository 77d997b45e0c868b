import { identifier } from '../../duckdb/sql-text.ts'
import type { ByPart, Column } from '../../../rdd/plan/fragment.ts'
import type { Exchange, Piece, Relation, StoredTable } from './relation.ts'

/** An amount of input. */
export interface Load {
  /** Absent for CSV and JSON files, whose rows are not counted before they are read. */
  rows?: number
  /** As stored, of the columns that are read. */
  bytes: number
}

/** A table or an earlier result that a step reads. */
export interface StepInput extends Load {
  /** The paths of the stored tables that its rows come from. */
  tables: string[]
  /** Each of several tasks reads all of it. */
  isBroadcast: boolean
  /** The most that one task reads of it. */
  fullestTask: Load
}

/** A step of a query, as `explain()` tells it. */
export interface SqlStep {
  how: 'whole' | 'in place' | 'by range' | 'by key' | 'merge'
  what: string
  /** Its tasks. */
  parts: number
  /** What it has passed on to later steps, once it has run. */
  rows?: number
  bytes?: number
  /** What it reads, once the steps before it have run. */
  inputs?: StepInput[]
  /** The most that one task reads of the inputs that are not broadcast. */
  fullestTask?: Load
}

/** A table as a step reads it. */
export interface View {
  name: string
  columns: Column[]
}

export type Input = View & {
  where?: ByPart<string>
  /** The rows of the step stay the same when each task divides its inputs further by this expression. */
  hash?: string
  /** Where the task of each part is to run. */
  peers?: string[]
} & ({ relation: StoredTable; pieces: ByPart<Piece[]> } | { relation: Exchange; buckets: ByPart<number[]> })

/** A fragment that does not know yet where its rows go. */
export interface Step extends Pick<SqlStep, 'how' | 'what' | 'parts'> {
  sql: string
  columns: Column[]
  inputs: Input[]
}

/** Every task reads all of it. */
export function allOf({ name, columns }: View, relation: Relation): Input {
  return relation.kind === 'stored'
    ? { name, columns, relation, pieces: [relation.pieces] }
    : { name, columns, relation, buckets: [relation.filled] }
}

/** Tasks get different parts of it. */
export function isPartitioned(input: Input): boolean {
  return ('pieces' in input ? input.pieces : input.buckets).length > 1
}

/** Each task reads its buckets of a cut by hash, and its rows among those that were too few to cut. @param parts At most one for each bucket. */
export function bucketOf(view: View, relation: Exchange, parts: number): Input {
  const { cut, filled } = relation
  if (cut.by !== 'hash') return allOf(view, relation)
  const numbers = Array.from({ length: parts }, (_, part) => part)
  return {
    name: view.name,
    columns: view.columns,
    relation,
    hash: cut.hash,
    buckets: numbers.map(own => filled.filter(bucket => bucket % parts === own || bucket === cut.buckets)),
    ...(filled.includes(cut.buckets) && {
      where: numbers.map(own => `${cut.hash} % ${cut.buckets} % ${parts} = ${own}`),
    }),
  }
}

/** DuckDB's own tables use its hash too, and would be crowded by keys that agree in a part of it: so it is hashed again. */
export function hashOf(keys: readonly string[]): string {
  return `hash(hash(${keys.join(', ')}))`
}

/** Equal values have equal hashes only when they are of one type. */
export function keyType(type: string): string {
  return /^U?(?:TINYINT|SMALLINT|INTEGER)$/.test(type) ? 'BIGINT' : type
}

export function keyText({ name, type }: Column): string {
  return `${identifier(name)}::${keyType(type)}`
}

/** Undefined where the planner leaves it to the scheduler. */
export function plannedPeers({ inputs, parts }: Step): string[] | undefined {
  return inputs.find(({ peers }) => peers?.length === parts)?.peers
}
