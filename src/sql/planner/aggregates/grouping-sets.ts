import { column } from '../../parser/nodes.ts'
import type { Expression, Select } from '../../parser/tree.ts'

/**
 * Many groups of ROLLUP, CUBE or GROUPING SETS. The finest groups have been computed, and dealt out by all their keys. Each task
 * makes partial groups of each set, which are then merged like those of a plain GROUP BY.
 *
 *   SELECT a, b, grouping(b), sum(n) FROM finest GROUP BY ROLLUP (a, b)
 *
 *   first:  SELECT a, b, grouping(a, b) AS s0, grouping(b) AS s1, sum(n) AS n FROM finest GROUP BY ROLLUP (a, b)
 *   second: SELECT a, b, s1, sum(n) FROM first GROUP BY a, b, s0, s1
 */

/** Tells the sets apart, and with them a key that is NULL from one that a set lacks. */
export function groupingOf(names: readonly string[]): Expression {
  return { class: 'OPERATOR', type: 'GROUPING_FUNCTION', alias: '', children: names.map(column) }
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
 * A set that is named twice gives its groups twice, and no key tells these apart. So it is computed once, and this item repeats its
 * rows with a number for each copy. Undefined if no set is repeated.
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
