import { pushAll } from '../../../base/arrays.ts'
import { DOUBLE, HUGEINT, TIMESTAMP, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import type { Database } from '../../duckdb/database.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import type { TypedCheck } from '../../duckdb/typed-plan.ts'
import { leavesAt } from './value-checks.ts'
import { isCheckedType, isTemporal } from './type-families.ts'

/** The first records of files that share a dialect. */
export interface TextSample {
  /** The first file's path, for messages. */
  path: string
  /** A FROM item that reads all values as text. */
  rows: string
  /** It has all records of its files. */
  isComplete: boolean
  /** CSV: a job has saved its files. */
  isSaved?: boolean
  /** Set for CSV with several columns. */
  delimiter?: string
  /** CSV: the formats by which DuckDB's reader would parse DATE and TIMESTAMP. */
  formats?: ReadonlyMap<DataType['kind'], string>
}

/** The type that DuckDB has inferred for a column, or for a value nested in one. Inference corrects it in place. */
export interface InferredColumn extends Omit<TypedCheck, 'kind'> {
  sample: TextSample
  /** The sample has no value for it. */
  isEmpty?: boolean
  /** JSON only: the sample has non-integer literals beyond 2^53. */
  isVast?: boolean
}

/** The values of one class. */
export interface ValueClass {
  count: number
  /** Any value, the least and the greatest. The class OTHER has many distinct ones instead. */
  examples: string[]
}

export type Classes = Map<string, ValueClass>

export const OTHER = 'other'
const EXAMPLES_MAX = 100

/**
 * Classifies the sampled values of each column.
 * @param classify Returns the SQL for the class of `text`. Each sample is read once.
 * @param recordsMax Limits the records read from an incomplete sample.
 */
export async function classesOf(
  inferredColumns: readonly InferredColumn[],
  classify: (inferred: InferredColumn, text: string) => string,
  database: Database,
  recordsMax = Infinity,
): Promise<Map<InferredColumn, Classes>> {
  const all = new Map(inferredColumns.map((inferred): [InferredColumn, Classes] => [inferred, new Map()]))
  for (const [{ rows, isComplete }, unsorted] of Map.groupBy(inferredColumns, ({ sample }) => sample)) {
    // Columns with the same SQL share one branch, so that a wide table compiles as fast as a narrow one.
    const sampled: InferredColumn[] = []
    const branches: string[] = []
    for (const [sql, alike] of Map.groupBy(unsorted, inferred => classify(inferred, 'v')))
      branches.push(`WHEN n < ${pushAll(sampled, alike)} THEN ${sql}`)
    const isNested = sampled.some(({ path }) => path.length > 0)
    const values = sampled.map(({ column, path }) =>
      isNested ? leavesAt(path, identifier(column)) : identifier(column),
    )
    const records = isComplete || recordsMax === Infinity ? rows : `(FROM ${rows} LIMIT ${recordsMax})`
    const cells = `SELECT unnest(range(${sampled.length})) AS n, unnest([${values.join(', ')}]) AS v FROM ${records}`
    const leaves = isNested ? `SELECT n, unnest(v) AS v FROM (${cells})` : cells
    const found = await database.rows<[number, string, number, string[]]>(
      `SELECT n::INTEGER, class, count(*)::DOUBLE, ` +
        `coalesce((list(DISTINCT v) FILTER (class = '${OTHER}'))[:${EXAMPLES_MAX}], [any_value(v), min(v), max(v)]) ` +
        `FROM (SELECT n, v, CASE ${branches.join(' ')} END AS class FROM (${leaves}) WHERE v IS NOT NULL) ` +
        `GROUP BY ALL ORDER BY ALL`,
    )
    for (const [index, name, count, examples] of found)
      all.get(sampled[index]!)!.set(name, { count, examples })
  }
  return all
}

/** Marks the columns that have no value in any file. Only complete samples can show that. */
export function markEmptyColumns(
  columns: TypedColumn[],
  verified: readonly InferredColumn[],
  samples: readonly TextSample[],
): TypedColumn[] {
  if (!samples.every(({ isComplete }) => isComplete)) return columns
  const byName = Map.groupBy(verified, ({ column }) => folded(column))
  return columns.map(({ name, type }) => {
    const isEmpty = byName.get(folded(name))?.every(each => each.isEmpty)
    return isEmpty && (type.kind === 'text' || type.kind === 'json')
      ? { name, type: { ...type, meaning: 'no-values' } }
      : { name, type }
  })
}

/** The check that tasks apply to a verified column. Undefined if DuckDB's reader cannot change its values. */
export function checkOf(inferred: InferredColumn, format: 'csv' | 'json'): TypedCheck | undefined {
  const { sample, isEmpty, isVast, ...check } = inferred
  const { type } = check
  const isNative =
    sample.isComplete &&
    check.format === undefined &&
    check.marks === undefined &&
    type.kind !== 'decimal' &&
    !isSameType(type, HUGEINT) &&
    (format === 'csv' || type.kind !== 'timestamptz')
  if (isNative) return undefined
  if (isEmpty === true) return { ...check, kind: 'empty' }
  // Writing JSON's fractions as text again would cost more than reading the file.
  if (format === 'json' && isSameType(type, DOUBLE))
    return { ...check, kind: 'double', ...(isVast && { mayRound: true }) }
  if (!isCheckedType(type) || (format === 'csv' && type.kind === 'boolean')) return undefined
  return {
    ...check,
    kind: 'parsed',
    ...(isSameType(type, TIMESTAMP) && { isWallClock: true }),
    ...(isTemporal(type) && { refusesNanoseconds: true }),
  }
}
