import { folded } from '../duckdb/sql-text.ts'
import { shownPath } from '../../rdd/plan/remote-access.ts'
import { isSign, isWord, tokensOf, type Token } from './text/tokens.ts'
import { isFrom, isQuery, walk, type BaseTable, type Query } from './tree.ts'

/** Renames every CTE uniquely, so that later passes can ignore scoping. @returns the references to real tables */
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

export function nameOf(table: BaseTable): string {
  return [table.catalog_name, table.schema_name, table.table_name].filter(Boolean).join('.')
}

export function isPathName(name: string): boolean {
  return /[/:]|\.(?:parquet|[ct]sv|(?:nd)?jsonl?|xlsx|gz|zst)$/i.test(name)
}

/** A file's alias is its name up to the first dot, as in DuckDB. */
export function defaultAlias(given: string): string {
  const name = shownPath(given)
  return /[*?[{]/.test(name) ? name : (/([^/:.]+)[^/:]*\/?$/.exec(name)?.[1] ?? name)
}

export function opensTable(token: Token | undefined): boolean {
  return isWord(token, 'from', 'join', 'pivot', 'pivot_wider', 'unpivot')
}

/** Where a query most likely names a table. */
export function namePosition(sql: string, name: string): number {
  const tokens = tokensOf(sql)
  const isName = ({ value }: Token): boolean => folded(value) === folded(name)
  const token = tokens.find((each, index) => isName(each) && opensTable(tokens[index - 1]))
  return (token ?? tokens.findLast(isName) ?? tokens[0])?.start ?? 0
}

/** Finds likely table names in a query without a tree: paths in table position, and known names. */
export function candidateTables(
  sql: string,
  isKnown: (name: string, startsTable: boolean) => boolean,
): string[] {
  const tokens = tokensOf(sql)
  const names = tokens.filter(({ kind, value }, index) => {
    const before = tokens[index - 1]
    const isFirst = opensTable(before) || (isSign(before, '(') && opensTable(tokens[index - 2]))
    if (kind !== 'text') return isKnown(value, isFirst || isSign(before, ','))
    if (isSign(before, ','))
      return /^(?:\/|file:|s3a?:\/\/|https?:\/\/).*\.(?:parquet|csv|jsonl?|xlsx)$/.test(value)
    return opensTable(before) && (/[/.]/.test(value) || isKnown(value, true))
  })
  return [...new Map(names.map(({ value }) => [folded(value), value])).values()]
}
