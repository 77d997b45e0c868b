import { column, operation } from '../../parser/nodes.ts'
import type { Expression, Select } from '../../parser/tree.ts'

/**
 * ROLLUP, CUBE and GROUPING SETS with many groups. The finest groups are computed first and hashed on all keys. Each
 * task then aggregates every set partially, and the results are merged as for a plain GROUP BY.
 *
 *   SELECT a, b, grouping(b), sum(n) FROM finest GROUP BY ROLLUP (a, b)
 *
 *   first:  SELECT a, b, grouping(a, b) AS s0, grouping(b) AS s1, sum(n) AS n FROM finest GROUP BY ROLLUP (a, b)
 *   second: SELECT a, b, s1, sum(n) FROM first GROUP BY a, b, s0, s1
 */

/** The grouping id, which distinguishes a NULL key from a key that is not in the set. */
export function groupingOf(names: readonly string[]): Expression {
  return operation('GROUPING_FUNCTION', names.map(column))
}

/** Numbers the keys as the parser does: by the first set that has them. */
export function groupedBySets(sets: readonly string[][]): Pick<Select, 'group_expressions' | 'group_sets'> {
  const names = [...new Set(sets.flat())]
  return {
    group_expressions: names.map(column),
    group_sets: sets.map(set => set.map(name => names.indexOf(name)).sort((a, b) => a - b)),
  }
}

export function distinctSets(sets: readonly number[][]): number[][] {
  return [...new Map(sets.map(set => [String(set), set])).values()]
}

/**
 * A duplicate grouping set returns its groups twice, with identical keys. It is computed once, and this select item
 * repeats its rows with a copy number. Undefined if there are no duplicates.
 */
export function copyNumber(names: readonly string[], sets: readonly number[][]): string | undefined {
  const maskOf = (set: number[]): bigint =>
    BigInt(`0b${names.map((_, at) => Number(!set.includes(at))).join('')}`)
  const cases = [...Map.groupBy(sets, maskOf)].flatMap(([mask, { length }]) =>
    length > 1 ? [`WHEN ${mask} THEN ${length}`] : [],
  )
  if (cases.length === 0) return undefined
  return `unnest(range(CASE grouping(${names.join(', ')}) ${cases.join(' ')} ELSE 1 END))`
}
