/**
 * Sampling-based selection, in the style of Floyd–Rivest. A sample gives narrow ranges around each rank. One pass
 * counts the rows per range, and a second counts the values in the ranges that contain a rank. The sample affects only
 * the cost.
 *
 * Say the median has rank 500,000, the bounds are 40 and 45, and the three ranges count 499,000, 2,500 and 498,501 rows. Only
 * the values from 40 to below 45 are then shuffled, and the median has rank 1,000 among them.
 */
import { BIGINT, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { literal, renamed } from '../../duckdb/sql-text.ts'
import type { PlannerContext } from '../../planner/planner-context.ts'
import { sampleOf, sortKey, type SampledRow, type Sample } from '../../planner/sampled-ranges.ts'
import type { Exchange } from '../../planner/steps/relation.ts'
import { allOf, reading, ROWS, type Step } from '../../planner/steps/step.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import type { Quantile } from './quantile-formulas.ts'

/** The range around a rank then has about one row in 400. */
const SAMPLED_ROWS = 8_000
/** The distances of bounds from each rank, in standard deviations of the sampling error. */
const DEVIATIONS = [0.5, 1, 1.5, 2, 3, 4, 6].flatMap(each => [each, -each]).concat(0)
/** Each bound adds a comparison to the SQL. */
const BOUNDS_MAX = { ofAll: 2_048, ofGroup: 512 } as const
/** The ranges that contain a rank are broadcast. */
const WANTED_RANGES_MAX = 10_000

/** @param source Its columns are the group `__g` and the value `__v`, which is not NULL. It runs three times. */
export function sampleOfValues(source: Step, planning: PlannerContext): Promise<Sample> {
  const key = sortKey([{ text: '__v', type: source.columns[1]!.type }])
  return sampleOf(source, key, planning, { group: '__g', shown: '__v', rows: SAMPLED_ROWS })
}

/** Gives `__g` and the quantiles `__q0…` of each group that has values. @throws NotDistributable for many groups */
export async function selectQuantiles(
  { source, sampled }: Sample,
  quantiles: readonly Quantile[],
  { runner }: PlannerContext,
): Promise<Exchange> {
  const group = source.columns[0]!
  const value = source.columns[1]!
  const counts = (...names: string[]): TypedColumn[] => names.map(name => ({ name, type: BIGINT }))
  const run = (step: Step): Promise<Exchange> => runner.exchange(step, { by: 'nothing' })
  const merge = (what: string, from: Exchange, sql: string, columns: TypedColumn[]): Promise<Exchange> =>
    run({ ...reading(from, what), sql, columns })
  const range = rangeText(
    sampled,
    quantiles.flatMap(each => each.fractions),
    value.type,
  )
  const rows = `(SELECT __g, __v, (${range})::BIGINT AS __range FROM (SELECT *, hash(__g) AS __h FROM ${renamed(source.sql, source.columns)}))`

  const ofRanges = await run({
    ...source,
    what: `counts by range of ${source.what}`,
    sql: `SELECT __g, __range, count(*) FROM ${rows} GROUP BY ALL`,
    columns: [group, ...counts('__range', '__count')],
  })
  const ranks = [...new Set(quantiles.flatMap(each => each.ranks))]
  const wanted = await merge(
    'the ranges that hold a quantile',
    ofRanges,
    `SELECT __g, __range, __below, __n FROM (SELECT *, (sum(__count) OVER (PARTITION BY __g ORDER BY __range) - __count)::BIGINT AS __below, ` +
      `sum(__count) OVER (PARTITION BY __g)::BIGINT AS __n FROM (SELECT __g, __range, sum(__count) AS __count FROM ${ROWS} GROUP BY ALL)) ` +
      `WHERE ${ranks.map(rank => `${rank} BETWEEN __below AND __below + __count - 1`).join(' OR ')}`,
    [group, ...counts('__range', '__below', '__n')],
  )
  // In a dry run the sample has no values, and the row count is only an estimate.
  if (wanted.rows > WANTED_RANGES_MAX && sampled.some(({ shown }) => shown !== null))
    throw new NotDistributable('it has too many groups to broadcast the ranges of their quantiles')

  const ofValues = await run({
    ...source,
    what: `counts by value in these ranges of ${source.what}`,
    sql: `SELECT __g, __v, __below, __n, count(*) FROM ${rows} JOIN __wanted USING (__g, __range) GROUP BY ALL`,
    columns: [group, value, ...counts('__below', '__n', '__count')],
    inputs: [...source.inputs, allOf({ name: '__wanted', columns: wanted.columns }, wanted)],
  })
  const formulas = quantiles.map(each => each.formula(rank => `(min(__v) FILTER (__through > ${rank}))`))
  return await merge(
    'quantiles',
    ofValues,
    `SELECT __g, ${formulas.join(', ')} FROM (SELECT *, __below + sum(__count) OVER (PARTITION BY __g, __below ORDER BY __v) AS __through ` +
      `FROM ${ROWS}) GROUP BY __g, __n`,
    [group, ...quantiles.map(({ type }, at) => ({ name: `__q${at}`, type }))],
  )
}

/** SQL for the range number of `__v`, given its group's hash `__h`. It is monotonic in `__v` within a group. */
function rangeText(sampled: readonly SampledRow[], fractions: readonly number[], type: DataType): string {
  const groups = [
    ...Map.groupBy(
      sampled.filter(({ shown }) => shown !== null),
      each => each.group,
    ),
  ]
  const boundsMax = Math.min(BOUNDS_MAX.ofGroup, Math.ceil(BOUNDS_MAX.ofAll / groups.length))
  const cases = groups.map(([hash, some]) => {
    const bounds = boundsOf(some, fractions, boundsMax)
    const search = (from: number, to: number): string => {
      if (from === to) return String(from)
      const middle = Math.floor((from + to) / 2)
      return `CASE WHEN __v < TRY_CAST(${literal(bounds[middle]!)} AS ${sqlName(type)}) THEN ${search(from, middle)} ELSE ${search(middle + 1, to)} END`
    }
    return { hash, text: search(0, bounds.length) }
  })
  if (cases.length < 2) return cases[0]?.text ?? '0'
  return `CASE ${cases.map(({ hash, text }) => `WHEN __h = ${hash}::UBIGINT THEN ${text}`).join(' ')} ELSE 0 END`
}

/** Ascending, as text. */
function boundsOf(sampled: readonly SampledRow[], fractions: readonly number[], boundsMax: number): string[] {
  const last = sampled.length - 1
  const places = new Set<number>()
  for (const fraction of new Set(fractions)) {
    const deviation = Math.max(1, Math.sqrt(last * fraction * (1 - fraction)))
    for (const times of DEVIATIONS)
      places.add(Math.min(last, Math.max(0, Math.round(fraction * last + times * deviation))))
  }
  const bounds = new Map<string, string>()
  for (const place of [...places].sort((a, b) => a - b)) {
    const { key, shown } = sampled[place]!
    bounds.set(key, shown!)
    // A frequent value gets a range of its own.
    const next = sampled[place + 1]?.key === key ? sampled.find(each => each.key > key) : undefined
    if (next !== undefined) bounds.set(next.key, next.shown!)
  }
  const step = Math.ceil(bounds.size / boundsMax)
  return [...bounds.values()].filter((_, at) => at % step === 0)
}
