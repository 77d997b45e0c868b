import { folded, identifier } from '../../duckdb/sql-text.ts'
import { bytesOfSplits, hasIntegerBounds, type InputSplit } from '../steps/relation.ts'
import { evenSplits } from '../steps/scan-assignment.ts'
import { hashOf, keyText, type Input } from '../steps/step.ts'
import type { ColumnOrigin } from '../scope.ts'

/**
 * Range partitioning without a shuffle. Tables are often clustered by an id or a date. Row group statistics then locate
 * each key range, so each task reads its range of every table directly.
 *
 *   FROM orders o JOIN items i ON i.order_id = o.id
 *
 *   one task: FROM (the row groups of orders with ids from 1000 to 1999) o
 *             JOIN (the row groups of items that overlap these ids) i ON i.order_id = o.id
 *
 * Here i.order_id is a follower of the key o.id. If equal keys must meet, as for GROUP BY, a task whose row groups reach
 * into other ranges also filters them: `WHERE id >= 1000 AND id < 2000`.
 */

/**
 * The maximum read amplification, not counting two row groups that are read twice at each boundary. Of 100 equal row
 * groups in 4 ranges, a task may read 1.25 × 25 + 2 = 33, and all together 125 + 6 = 131.
 */
const OVERLAP_MAX = 1.25
/** Days from 1970 that DuckDB can add, far short of its infinite dates. */
const DAYS_MAX = 10_000_000n

/** Both bounds are inclusive. */
export interface Range {
  min: bigint
  max: bigint
}

type BoundedSplits = readonly (InputSplit & Range)[]

/** By the splits of a table, which queries of one version share, and by column. Each rule and layout asks again. */
const boundedOfColumns = new WeakMap<readonly InputSplit[], Map<string, BoundedSplits | undefined>>()

/** Disjoint ranges of similar size that cover all values. Undefined unless the table is clustered by the key. */
export function rangesOf(key: ColumnOrigin, parts: number): Range[] | undefined {
  const bounded = boundedSplits(key)?.toSorted((a, b) => Number(a.min - b.min)) ?? []
  const starts = [...new Set(evenSplits(bounded, parts).map(([first]) => first!.min))]
  // So few ranges would leave half of the tasks or more without work.
  if (starts.length < 2 || starts.length <= parts / 2) return undefined
  const ranges = rangesFrom(starts, key)
  if (ranges === undefined) return undefined
  // Unclustered row groups all start near the minimum, so the last task would get them all.
  const bytesMax = (OVERLAP_MAX / ranges.length + 2 / bounded.length) * bytesOfSplits(bounded)
  return splitsIn(key, ranges)?.every(splits => bytesOfSplits(splits) <= bytesMax) === true
    ? ranges
    : undefined
}

/** The ranges that start at these ascending values, and cover all others. Undefined if SQL cannot name one of them. */
export function rangesFrom(starts: readonly bigint[], { column }: ColumnOrigin): Range[] | undefined {
  if (column.type.kind === 'date' && starts.some(days => days > DAYS_MAX || days < -DAYS_MAX))
    return undefined
  return starts.map((min, at) => ({
    min: at === 0 ? -(2n ** 63n) : min,
    max: (starts[at + 1] ?? 2n ** 63n) - 1n,
  }))
}

/**
 * The task inputs for the key's table and for the followers clustered by it. Empty if the table itself is not.
 * @param isTogether Rows with equal keys must be in one task.
 */
export function inputsByRange(
  [key, ...followers]: readonly ColumnOrigin[],
  ranges: readonly Range[],
  isTogether: boolean,
): Input[] {
  const overlapping = splitsIn(key!, ranges)
  if (overlapping === undefined) return []
  // Prefer whole row groups: DuckDB assumes a selectivity of 20% for a filter, and then picks a worse join order.
  const startingIn = overlapping.map((splits, at) => splits.filter(({ min }) => min >= ranges[at]!.min))
  const isFiltered = startingIn.some(
    ({ length }, at) => length < overlapping[at]!.length && (isTogether || length === 0),
  )
  const needed = isFiltered
    ? ranges
    : ranges.map(({ min, max }, at) => ({
        min,
        max: startingIn[at]!.reduce((most, split) => (split.max > most ? split.max : most), max),
      }))
  const inputOf = (
    { occurrence: { name, columns, relation }, column }: ColumnOrigin,
    splits: InputSplit[][] | undefined,
  ): Input[] =>
    splits === undefined || relation.kind !== 'stored'
      ? []
      : [
          {
            name,
            columns,
            relation,
            splits,
            hash: hashOf([keyText(column)]),
            ...(isFiltered && { where: conditionsOf(column, ranges) }),
          },
        ]
  return [
    ...inputOf(key!, isFiltered ? overlapping : startingIn),
    ...followers.flatMap(each => inputOf(each, splitsIn(each, needed))),
  ]
}

/** A condition for each of the ranges of `rangesFrom`. */
export function conditionsOf({ name, type }: ColumnOrigin['column'], ranges: readonly Range[]): string[] {
  const borders = ranges
    .slice(1)
    .map(({ min }) => (type.kind === 'date' ? `DATE '1970-01-01' + (${min})` : String(min)))
  const test = (sign: string, border: string | undefined): string[] =>
    border === undefined ? [] : [`${identifier(name)} ${sign} ${border}`]
  return ranges.map((_, at) => [...test('>=', borders[at - 1]), ...test('<', borders[at])].join(' AND '))
}

/** The row groups that overlap each range. Undefined where the tasks would read too many of them twice. */
function splitsIn(key: ColumnOrigin, ranges: readonly Range[]): (InputSplit & Range)[][] | undefined {
  const bounded = boundedSplits(key)
  if (bounded === undefined) return undefined
  const splits = ranges.map(({ min, max }) => bounded.filter(split => split.max >= min && split.min <= max))
  const bytesMax = (OVERLAP_MAX + (2 * (ranges.length - 1)) / bounded.length) * bytesOfSplits(bounded)
  return bytesOfSplits(splits.flat()) > bytesMax ? undefined : splits
}

/** Undefined unless every split has bounds of the key. */
export function boundedSplits({ occurrence: { relation }, column }: ColumnOrigin): BoundedSplits | undefined {
  if (relation.kind !== 'stored' || !hasIntegerBounds(column.type)) return undefined
  // The value of a partition column comes from the path, so the footer does not describe it.
  if (relation.scan.constants.includes(column.name)) return undefined
  const { splits } = relation
  const known = boundedOfColumns.getOrInsertComputed(splits, () => new Map())
  return known.getOrInsertComputed(folded(column.name), name => {
    const bounded = splits.flatMap(split => {
      const bounds = split.bounds?.get(name)
      return bounds === undefined ? [] : [{ ...split, ...bounds }]
    })
    return bounded.length === splits.length ? bounded : undefined
  })
}
