import type { Database } from '../../duckdb/database.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import { leavesAt } from './value-checks.ts'
import type { ValueCheck } from '../../../rdd/plan/fragment.ts'

/** The first records of files that are written alike. */
export interface TextSample {
  /** Of the first file, for messages. */
  path: string
  /** An item of FROM that gives each value as text. */
  rows: string
  /** It has all records of its files. */
  isComplete: boolean
  /** Of CSV with several columns. */
  delimiter?: string
}

/** The type that DuckDB has inferred for a column, or for a value nested in one. Inference corrects it in place. */
export interface Guess extends Omit<ValueCheck, 'kind'> {
  sample: TextSample
  /** The sample has no value of it. */
  isEmpty?: boolean
  /** Of JSON: the sample has numbers beyond 2^53 that are no integers. */
  isVast?: boolean
}

/** The values of one class. */
export interface Seen {
  count: number
  /** One value, or many distinct ones for the class OTHER. */
  examples: string[]
}

export type Classes = Map<string, Seen>

/** Types whose values are checked. */
export const CHECKED_TYPE =
  /^(?:BIGINT|HUGEINT|DOUBLE|DECIMAL\(38,\d+\)|BOOLEAN|DATE|TIME|TIMESTAMP(?: WITH TIME ZONE)?)$/

/** Of a DECIMAL. */
export const DIGITS_MAX = 38

export const OTHER = 'other'
const EXAMPLES_MAX = 100

/**
 * Sorts the sampled values of each guess into classes.
 * @param classify Gives the SQL for the class of `text`. Each sample is read once.
 * @param recordsMax Of a sample that is not complete, so many records are enough.
 */
export async function classesOf(
  guesses: readonly Guess[],
  classify: (guess: Guess, text: string) => string,
  database: Database,
  recordsMax = Infinity,
): Promise<Map<Guess, Classes>> {
  const all = new Map(guesses.map((guess): [Guess, Classes] => [guess, new Map()]))
  for (const [{ rows, isComplete }, unsorted] of Map.groupBy(guesses, ({ sample }) => sample)) {
    // Guesses with the same SQL share one branch, so that a wide table compiles as fast as a narrow one.
    const sampled: Guess[] = []
    const branches: string[] = []
    for (const [sql, alike] of Map.groupBy(unsorted, guess => classify(guess, 'v')))
      branches.push(`WHEN n < ${sampled.push(...alike)} THEN ${sql}`)
    const isNested = sampled.some(({ path }) => path.length > 0)
    const values = sampled.map(({ column, path }) =>
      isNested ? leavesAt(path, identifier(column)) : identifier(column),
    )
    const records = isComplete || recordsMax === Infinity ? rows : `(FROM ${rows} LIMIT ${recordsMax})`
    const cells = `SELECT unnest(range(${sampled.length})) AS n, unnest([${values.join(', ')}]) AS v FROM ${records}`
    const leaves = isNested ? `SELECT n, unnest(v) AS v FROM (${cells})` : cells
    const found = await database.rows<[number, string, number, string[]]>(
      `SELECT n::INTEGER, class, count(*)::DOUBLE, ` +
        `coalesce((list(DISTINCT v) FILTER (class = '${OTHER}'))[:${EXAMPLES_MAX}], [any_value(v)]) ` +
        `FROM (SELECT n, v, CASE ${branches.join(' ')} END AS class FROM (${leaves}) WHERE v IS NOT NULL) ` +
        `GROUP BY ALL ORDER BY ALL`,
    )
    for (const [index, name, count, examples] of found)
      all.get(sampled[index]!)!.set(name, { count, examples })
  }
  return all
}

/** How tasks check the values of a guess that has been verified. Undefined where DuckDB's reader changes none. */
export function checkOf(guess: Guess, format: 'csv' | 'json'): ValueCheck | undefined {
  const { sample, isEmpty, isVast, ...check } = guess
  const { type } = check
  const isNative =
    sample.isComplete &&
    check.format === undefined &&
    check.marks === undefined &&
    !/^DECIMAL|HUGEINT/.test(type)
  if (isNative) return undefined
  if (isEmpty === true) return { ...check, kind: 'empty' }
  // Writing JSON's fractions as text again would cost more than reading the file.
  if (format === 'json' && type === 'DOUBLE')
    return isVast === true ? undefined : { ...check, kind: 'double' }
  if (!CHECKED_TYPE.test(type) || (format === 'csv' && type === 'BOOLEAN')) return undefined
  return { ...check, kind: 'parsed' }
}
