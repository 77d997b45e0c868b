import { copied, queriesIn, tablesIn, type Query } from './tree.ts'

/**
 * Under a LIMIT, DuckDB inlines a CTE at each of its references, which takes exponential time if such CTEs read each other.
 * This marks them as MATERIALIZED, in a copy.
 */
export function withReusedCtesMaterialized(query: Query): Query {
  const queries = queriesIn(query)
  const ctes = queries.flatMap(({ cte_map }) => cte_map.map)
  const hasLimit = queries.some(({ modifiers }) =>
    modifiers.some(each => 'limit' in each && each.limit !== null),
  )
  // Recursive and generated rows may be endless without the LIMIT.
  if (!hasLimit || ctes.length === 0 || queries.some(({ type }) => type === 'RECURSIVE_CTE_NODE'))
    return query
  const references = Map.groupBy(tablesIn(query), ({ table_name }) => table_name)
  const copy = copied(query)
  for (const { key, value } of queriesIn(copy).flatMap(({ cte_map }) => cte_map.map))
    if ((references.get(key)?.length ?? 0) > 1 && tablesIn(value).length > 0)
      value.materialized = 'CTE_MATERIALIZE_ALWAYS'
  return copy
}
