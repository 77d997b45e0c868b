import { hasCode } from '../../../base/errors.ts'
import { BIGINT, type TypedColumn } from '../../../rows/types/data-type.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { nameParts } from '../../parser/nodes.ts'
import { ownExpressions, type Expression } from '../../parser/tree.ts'
import type { Placement } from '../placement.ts'
import type { PlannerContext } from '../planner-context.ts'
import {
  bytesOfSplits,
  hasLongRows,
  readFractionOf,
  type InputSplit,
  type StoredTable,
} from '../steps/relation.ts'
import { evenRuns } from '../steps/scan-assignment.ts'
import { allOf, hashOf, type Step, type View } from '../steps/step.ts'
import type { AggregationPhases } from './phases.ts'

/**
 * Samples the keys of a GROUP BY, to find out how much partial aggregation would reduce its rows.
 *
 *   SELECT k, sum(x) FROM t GROUP BY k
 *
 *   one task: WITH t AS ((FROM group1 LIMIT 8192) UNION ALL … (FROM group8 LIMIT 8192))
 *             SELECT count(*) FROM t HAVING count(DISTINCT hash(k)) / count(*) >= 0.99
 */

/** For a smaller table, the sample would cost much of what it can save. */
const TABLE_ROWS_MIN = 2_000_000
/** The sample has the first rows of some evenly spread row groups. A filter must leave `keptMin` of them. */
const SAMPLE = { splits: 8, rows: 65_536, keptMin: 4_096 } as const
/** As fractions of one task's rows: those that may repeat a key, and those that one key may have in the whole table. */
const FRACTION_MAX = { repeats: 1 / 4, oneKey: 1 / 16 } as const

/** A task of a filter may get this multiple of an even share of the groups. */
const UNEVEN_MAX = 1.5

/** A table that is grouped where it is stored. */
export interface GroupedScan extends View, Pick<Placement, 'what' | 'parts'> {
  /** Its splits are in the order of the files. */
  relation: StoredTable
}

/** Undefined if the rows come from a join or an earlier step, or are long, so that the sample would exceed 128 MiB. */
export function groupedScanOf({ how, what, parts, inputs }: Placement): GroupedScan | undefined {
  const [input, joined] = inputs
  if (how !== 'in place' || input === undefined || joined !== undefined) return undefined
  if (!('splits' in input) || hasLongRows(input)) return undefined
  // The assignment to tasks varies with the replicas, and the sample must not.
  const splits = input.splits.flat().sort((a, b) => a.file - b.file || a.start - b.start)
  return { what, parts, name: input.name, columns: input.columns, relation: { ...input.relation, splits } }
}

/** Text has no counts of rows, so only Parquet is sampled. */
export function isWorthSample({ relation }: GroupedScan): boolean {
  return rowsOf(relation.splits) >= TABLE_ROWS_MIN
}

/** Undefined unless a sample is cheap, and the footers allow for unique keys. */
export function scanToSample(placement: Placement, keys: readonly Expression[]): GroupedScan | undefined {
  const scan = groupedScanOf(placement)
  if (scan === undefined || !isWorthSample(scan)) return undefined
  const names = new Set(ownExpressions(keys).flatMap(nameParts).map(folded))
  const columns = scan.columns.filter(({ name }) => names.has(folded(name)))
  return valuesMaxOf(scan.relation, columns) < rowsOf(scan.relation.splits) / scan.parts ? undefined : scan
}

/** Estimates how many combinations of values the columns can have. */
export function valuesMaxOf(table: StoredTable, columns: readonly TypedColumn[]): number {
  return columns.reduce((product, column) => product * valuesMax(table, column), 1)
}

/** Estimates how many values a column can have, from its stored bits per row and its range: 4 bits allow 16. */
function valuesMax(table: StoredTable, column: TypedColumn): number {
  const { splits } = table
  const bits = (8 * readFractionOf(table, [column]) * bytesOfSplits(splits)) / rowsOf(splits)
  let min = Infinity
  let max = -Infinity
  for (const split of splits) {
    const bounds = split.bounds?.get(folded(column.name))
    min = Math.min(min, Number(bounds?.min ?? -Infinity))
    max = Math.max(max, Number(bounds?.max ?? Infinity))
  }
  return Math.min(2 ** bits, max - min + 1)
}

/** Whether nearly each row is a group of its own. @param phases Their first passes on unaggregated rows. */
export async function hasUniqueKeys(
  scan: GroupedScan,
  { first, keys }: AggregationPhases,
  planning: PlannerContext,
): Promise<boolean> {
  const sql = await planning.binder.print(first)
  return await holdsOfSample(scan, planning, growth => {
    // The fraction of repeats grows in proportion to the rows, as in the birthday problem. If 4 tasks each have 20 times the
    // rows of the sample, it may have min(1/4 / 20, 1/16 / 4) = 1.25 % of repeats.
    const repeatsMax = Math.min(FRACTION_MAX.repeats / growth, FRACTION_MAX.oneKey / scan.parts)
    return (
      `SELECT count(*) FROM (${sql}) HAVING count(*) >= ${SAMPLE.keptMin} ` +
      `AND count(DISTINCT hash(${keys.join(', ')})) / count(*) >= ${1 - repeatsMax}`
    )
  })
}

interface GroupSample {
  /** It gives the columns `names` of each row that passes the query's filter. */
  sql: string
  names: readonly string[]
  /** Those of the names that divide the groups among the `tasks`. */
  spread: readonly string[]
  tasks: number
  groupsMin: number
}

/** Whether each task of a scan would have `groupsMin` partial groups, and a hash divides them evenly. */
export async function hasManyGroups(
  scan: GroupedScan,
  { sql, names, spread, tasks, groupsMin }: GroupSample,
  planning: PlannerContext,
): Promise<boolean> {
  const groups =
    `SELECT any_value(${hashOf(spread)} % ${tasks}) AS task, count(*) AS n FROM (${sql}) ` +
    `GROUP BY hash(${names.join(', ')})`
  // Chao's estimator: the groups that occur once and twice give a lower bound of those that were not seen. With 50,000
  // seen, 40,000 once and 8,000 twice, that is 100,000. Six times the rows then have 50,000 + 100,000 (1 - e^-2) = 136,000.
  const counts =
    `SELECT count(*) AS seen, count_if(n = 1)::DOUBLE AS once, once * once / (2 * count_if(n = 2) + 2) AS unseen, ` +
    `list_max(map_values(histogram(task))) AS fullest FROM (${groups})`
  return await holdsOfSample(
    scan,
    planning,
    growth =>
      `SELECT seen FROM (${counts}) WHERE once > 0 AND fullest <= ${UNEVEN_MAX / tasks} * seen ` +
      `AND seen + unseen * (1 - exp(${1 - growth} * once / unseen)) >= ${groupsMin}`,
  )
}

/**
 * Runs a sample. False in a dry run.
 * @param testOf Gives a query that has one row or none. `growth` is the rows of a task for each row of the sample.
 */
async function holdsOfSample(
  { what, parts, name, columns, relation }: GroupedScan,
  { runner }: PlannerContext,
  testOf: (growth: number) => string,
): Promise<boolean> {
  const runs = evenRuns(relation.splits, SAMPLE.splits, ({ rows = 0 }) => rows)
  const picked = runs.map(run => run[run.length >> 1]!)
  const limit = Math.ceil(SAMPLE.rows / picked.length)
  const inputs = picked.map((split, at) =>
    allOf({ name: `__sample${at}`, columns }, { ...relation, splits: [split] }),
  )
  const sample = inputs.map(input => `(FROM ${input.name} LIMIT ${limit})`).join(' UNION ALL ')
  const sampledRows = picked.reduce((sum, { rows = 0 }) => sum + Math.min(rows, limit), 0)
  const step: Step = {
    how: 'in place',
    what: `a sample of the keys of ${what}`,
    purpose: 'probe',
    parts: 1,
    sql: `WITH ${name} AS (${sample}) ${testOf(rowsOf(relation.splits) / parts / sampledRows)}`,
    columns: [{ name: 'rows', type: BIGINT }],
    inputs,
  }
  try {
    // Unlike collected rows, an exchange is reused when the query is repeated.
    const verdict = await runner.exchange(step, { by: 'nothing' }, 'sample')
    return verdict.mapRows !== undefined && verdict.rows > 0
  } catch (error) {
    // The sample's filters are not pushed into the scan, so they may fail on rows that the query skips.
    if (hasCode(error, 'SQL_FAILED')) return false
    throw error
  }
}

function rowsOf(splits: readonly InputSplit[]): number {
  return splits.reduce((sum, { rows = 0 }) => sum + rows, 0)
}
