import { PART_NUMBER } from '../../../rdd/plan/fragment.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { union } from './folds.ts'

/**
 * Approximate aggregates. Each task sends a sketch of bounded size instead of its values.
 *
 *   SELECT approx_count_distinct(x) FROM t
 *
 *   each task: SELECT list(DISTINCT <the register and rank of hash(x)>) AS a0 FROM t
 *   merge:     SELECT <the estimate for list_distinct(flatten(list(a0)))> FROM partial
 */

const REGISTER_BITS = 10
const REGISTERS = 2 ** REGISTER_BITS

/**
 * DuckDB's HyperLogLog. The low bits of a value's hash choose a register, which keeps the greatest rank: the place of the lowest 1
 * among the other bits. A task sends the ranks that it has seen, as `64 * register + rank`: about twenty for a register at most.
 */
export function ranksOf(value: string): string {
  const rest = `((hash(${value}) >> ${REGISTER_BITS}) | (1::UBIGINT << ${64 - REGISTER_BITS}))`
  const rank = `(hash(${value}) & ${REGISTERS - 1}) * 64 + bit_count(xor(${rest}, ${rest} - 1))`
  return `list(DISTINCT CASE WHEN ${value} IS NOT NULL THEN (${rank})::USMALLINT END)`
}

/** Ertl's estimator, as in DuckDB. Its series for the empty registers has converged after sixteen terms. */
function estimateOf(ranks: string): string {
  const greatest = 'list_filter(r, lambda k, i: k // 64 IS DISTINCT FROM r[i + 1] // 64)'
  const ofFilled = 'list_sum(list_transform(r, lambda k: pow(0.5, k % 64)))'
  const series = `list_transform(range(1, 17), lambda k: pow(1 - len(r) / ${REGISTERS}, 1 << k) * (1 << (k - 1)))`
  const ofEmpty = `${REGISTERS} - len(r) + ${REGISTERS} * list_sum(${series})`
  const registers = `list_transform([list_sort(${ranks})], lambda r: ${greatest})`
  const estimate = `round(${REGISTERS ** 2} / (2 * ln(2)) / (${ofFilled} + ${ofEmpty}))`
  return `coalesce(list_transform(${registers}, lambda r: ${estimate})[1], 0)::BIGINT`
}

/** The registers do not depend on how the rows are divided, so the estimate is the one of a single DuckDB. */
export function distinctCountOf(ranks: string): string {
  return estimateOf(union(ranks))
}

export const DISTINCT_COUNT = distinctCountOf(ranksOf('x'))

let isEstimateKnown: boolean | undefined

/** Whether the installed DuckDB agrees with `DISTINCT_COUNT`, which mirrors its undocumented internals. */
export async function knowsDistinctCount({ database }: Binder): Promise<boolean> {
  const counts = `SELECT ${ranksOf('x')} AS ranks, approx_count_distinct(x) AS n FROM range(5000) t(x) GROUP BY floor(ln(x + 1))`
  const sql = `SELECT bool_and(${estimateOf('ranks')} = n) FROM (${counts})`
  return (isEstimateKnown ??= (await database.rows<[boolean]>(sql))[0]![0])
}

const POINTS = 512
/** Up to this many values, DuckDB's t-digest is independent of their order. */
const FEW_VALUES = 256
/** Offsets each task's points by the golden ratio, so that tasks with similar data do not leave the same gaps. */
const SHIFT = `(coalesce(${PART_NUMBER}, 0) * 0.618034::DOUBLE + 0.5) % 1`

/** A task's values, or evenly spaced quantiles of them. They are too coarse for quantiles near 0 and 1. */
export function pointsOf(value: string): string {
  const spaced = `approx_quantile(${value}, list_transform(range(${POINTS}), lambda i: ((i + ${SHIFT}) / ${POINTS})::FLOAT))`
  return `CASE WHEN count(${value}) <= ${POINTS} THEN min(${value}, ${POINTS}) ELSE ${spaced} END`
}

/** Takes points from each task in proportion to its `count` of values, and sorts them. */
export function sampleOf(count: string, points: string): string {
  const taken = `round(part.n * least(1, ${POINTS} * count(*) / sum(${count})))::BIGINT`
  const spaced = `list_transform(range(${taken}), lambda i: part.points[1 + (2 * i + 1) * len(part.points) // (2 * ${taken})])`
  const parts = `list({n: ${count}, points: ${points}}) FILTER (${points} IS NOT NULL)`
  return `list_sort(flatten(list_transform(${parts}, lambda part: ${spaced})))`
}

/** For few values, uses DuckDB's interpolated quartiles. For many, a second t-digest would only add error. */
export function quartilesOf(sample: string, count: string): string {
  const interpolated = `list_aggregate(${sample}, 'approx_quantile', [0.25, 0.5, 0.75]::FLOAT[])`
  const picked = `list_transform([1, 2, 3], lambda k: ${sample}[(len(${sample}) * k + 3) // 4])`
  return `CASE WHEN ${count} <= ${FEW_VALUES} THEN ${interpolated} ELSE ${picked} END`
}
