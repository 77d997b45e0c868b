import { edited, type Edit } from './source-text.ts'
import { isSign, isWord, tokensOf } from './tokens.ts'
import { queriesIn, tablesIn, type Query } from './tree.ts'

/**
 * Under a LIMIT, DuckDB inlines a CTE at each of its references, which takes exponential time if such CTEs read each other.
 * This marks them as MATERIALIZED, in the text, because DuckDB's trees lose that keyword.
 * @param sql The query as DuckDB prints it.
 */
export function withReusedCtesMaterialized(query: Query, sql: string): string {
  if (!sql.includes(' LIMIT ')) return sql
  const reused = reusedCtes(query)
  if (reused.size === 0) return sql
  const tokens = tokensOf(sql)
  const edits = tokens.flatMap((token, at): Edit[] => {
    if (!isWord(token, 'as') || !isSign(tokens[at + 1], '(')) return []
    const hasColumnNames = isSign(tokens[at - 1], ')')
    const afterName = hasColumnNames ? tokens.slice(0, at).findLastIndex(each => isSign(each, '(')) : at
    const isReused = reused.has(tokens[afterName - 1]?.value ?? '')
    return isReused ? [{ start: token.end, end: token.end, text: ' MATERIALIZED' }] : []
  })
  return edited(sql, edits).sql
}

/** Leaves out recursive and generated rows, which may be endless without the LIMIT. */
function reusedCtes(query: Query): Set<string> {
  const ctes = queriesIn(query).flatMap(({ cte_map }) => cte_map.map)
  if (ctes.some(({ value }) => value.query.node.type === 'RECURSIVE_CTE_NODE')) return new Set()
  const references = Map.groupBy(tablesIn(query), ({ table_name }) => table_name)
  const reused = ctes.filter(
    ({ key, value }) => (references.get(key)?.length ?? 0) > 1 && tablesIn(value).length > 0,
  )
  return new Set(reused.map(({ key }) => key))
}
