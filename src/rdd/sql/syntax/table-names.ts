import { folded } from '../../duckdb/sql-text.ts'
import { isSign, tokensOf } from './tokens.ts'
import { isFrom, isQuery, walk, type BaseTable, type Query } from './tree.ts'

/**
 * Gives each common table expression a name that nothing else in the query has, so that later steps need not know where which
 * name holds. @returns the tables that are none of them
 */
export function outerTables(query: Query): BaseTable[] {
  const outer: BaseTable[] = []
  let renamed = 0
  const visit = (tree: unknown, names: ReadonlyMap<string, string>): void =>
    walk(tree, node => {
      if (isFrom(node) && node.type === 'BASE_TABLE') {
        const own = ['', 'recurring'].includes(node.schema_name)
          ? names.get(folded(node.table_name))
          : undefined
        if (own === undefined) outer.push(node)
        else Object.assign(node, { alias: node.alias || node.table_name, table_name: own })
      }
      if (!isQuery(node)) return true
      const { cte_map: ctes, ...rest } = node
      let known = names
      for (const entry of ctes.map) {
        const body = entry.value.query.node
        const name = `__c${++renamed}`
        const later = new Map(known).set(folded(entry.key), name)
        entry.key = name
        if (body.type === 'RECURSIVE_CTE_NODE') body.cte_name = name
        visit(body, body.type === 'RECURSIVE_CTE_NODE' ? later : known)
        known = later
      }
      visit(rest, known)
      return false
    })
  visit(query, new Map())
  return outer
}

const BEFORE_TABLE = new Set(['from', 'join', 'pivot', 'pivot_wider', 'unpivot'])

/** What may name a table in a query that has no tree: paths where a table begins, and known names anywhere. */
export function guessedTables(sql: string, isKnown: (name: string) => boolean): string[] {
  const tokens = tokensOf(sql)
  const names = tokens.filter(({ kind, value }, index) => {
    const before = tokens[index - 1]
    if (kind !== 'text') return isKnown(value)
    if (isSign(before, ','))
      return /^(?:\/|file:|s3a?:\/\/|https?:\/\/).*\.(?:parquet|csv|jsonl?|xlsx)$/.test(value)
    return before?.kind === 'word' && BEFORE_TABLE.has(before.value) && /[/.]/.test(value)
  })
  return [...new Map(names.map(({ value }) => [folded(value), value])).values()]
}
