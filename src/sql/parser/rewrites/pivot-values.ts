import { hasCode } from '../../../base/errors.ts'
import { literalList } from '../../duckdb/sql-text.ts'
import type { Binder } from '../binding/binder.ts'
import { bareName, constantValue, derivedTable, select, star } from '../nodes.ts'
import { edited, editedAgain, type Edit } from '../text/source-text.ts'
import type { Statement } from '../statement.ts'
import { isSign, isWord, tokensOf, type Token } from '../text/tokens.ts'
import { copied, isExpression, isFrom, isQuery, walk, type Query } from '../tree.ts'
import { NotDistributable } from '../not-distributable.ts'

/**
 * DuckDB has no tree for a PIVOT whose data decide its columns. So its values are found first, as DuckDB would find them.
 *
 *   PIVOT t ON kind USING sum(n)
 *
 *   SELECT DISTINCT kind::VARCHAR FROM t WHERE kind IS NOT NULL ORDER BY 1
 *   PIVOT t ON kind IN ('a', 'b') USING sum(n)
 */

/** Longer IN lists would be too expensive to plan. */
const VALUES_MAX = 10_000
const MARK = '__pivot_values_'
const QUERY_WORDS = ['select', 'from', 'with', 'values', 'table']

/**
 * Adds an explicit IN list to each PIVOT. Returns the statement unchanged if the values cannot be listed.
 * @param run Returns the strings of a single-column query, in any order.
 */
export async function withPivotValues(
  statement: Statement,
  binder: Binder,
  run: (values: Statement) => Promise<string[]>,
): Promise<Statement> {
  const tokens = statement.tree === undefined ? tokensOf(statement.sql) : []
  const lists = placesOfLists(tokens).map((at, index): Edit => ({
    start: at,
    end: at,
    text: inList([MARK + index]),
  }))
  // A collation would decide the order of the values.
  if (lists.length === 0 || tokens.some(token => isWord(token, 'collate'))) return statement
  try {
    // One at a time, because an outer PIVOT may read the columns of an inner one.
    for (let left = lists.length; left > 0; left--) {
      const tree = await binder.parseNamed(edited(statement.sql, lists).sql)
      const first = tree && (await firstUnknown(tree, binder))
      if (first === undefined) return statement
      const list = lists[first.index]!
      const sql = await binder.print(first.query)
      const values = await run({
        ...statement,
        sql,
        tree: first.query,
        origin: () => statement.origin(list.start),
      })
      if (values.length === 0 || values.length > VALUES_MAX || values.some(isUnfit)) return statement
      list.text = inList(values.sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))))
    }
    const listed = editedAgain(statement, lists)
    return { ...statement, ...listed, tree: await binder.parseNamed(listed.sql) }
  } catch (error) {
    // The original query will raise the error against the user's own text.
    if (error instanceof NotDistributable || hasCode(error, 'SQL_INVALID') || hasCode(error, 'NOT_FOUND'))
      return statement
    throw error
  }
}

/** Edits that give a dynamic PIVOT a tree, though not its result. The text that the user wrote all stays. */
export function anyPivotValues(tokens: readonly Token[]): Edit[] {
  return itemsOfOn(tokens).flatMap((item): Edit[] => {
    const { end } = item.at(-1)!
    const keyword = item.find(each => isWord(each, 'in'))
    if (keyword === undefined) return [{ start: end, end, text: inList([MARK]) }]
    // A subquery becomes one of several values.
    const open = tokens[tokens.indexOf(keyword) + 1]
    if (!isSign(open, '(')) return []
    const list = tokens.filter(({ start }) => start >= open!.start && start < end)
    return isWord(
      list.find(each => !isSign(each, '(')),
      ...QUERY_WORDS,
    )
      ? [
          { start: keyword.end, end: keyword.end, text: ' (NULL, ' },
          { start: end, end, text: ')' },
        ]
      : []
  })
}

function inList(values: readonly string[]): string {
  return ` IN (${literalList(values).slice(1, -1)})`
}

/** No literal can hold a NUL. */
function isUnfit(value: string): boolean {
  return value.includes('\0') || value.startsWith(MARK)
}

/** The end offsets of the ON items that lack an IN list. */
function placesOfLists(tokens: readonly Token[]): number[] {
  return itemsOfOn(tokens).flatMap(item => (item.some(each => isWord(each, 'in')) ? [] : item.at(-1)!.end))
}

/** The outermost tokens of each ON item. */
export function itemsOfOn(tokens: readonly Token[]): Token[][] {
  return tokens.flatMap((token, index) => {
    if (!isWord(token, 'pivot', 'pivot_wider')) return []
    const own = outermost(tokens.slice(index + 1))
    const on = own.findLastIndex(each => isWord(each, 'on'))
    if (on < 0 || isStandardForm(tokens.slice(index + 1))) return []
    const items: Token[][] = [[]]
    for (const each of own.slice(on + 1)) {
      if (isWord(each, 'using', 'group', 'order', 'limit', 'offset')) break
      if (isSign(each, ',')) items.push([])
      else items.at(-1)!.push(each)
    }
    return items.filter(({ length }) => length > 0)
  })
}

/** The standard form, `t PIVOT (sum(n) FOR kind IN (…))`, already lists its values. */
function isStandardForm([open, ...rest]: readonly Token[]): boolean {
  return isSign(open, '(') && outermost(rest).some(each => isWord(each, 'for'))
}

/** The top-level tokens up to the end of the current query. A bracketed group leaves only its closing bracket. */
function outermost(tokens: readonly Token[]): Token[] {
  const own: Token[] = []
  let depth = 0
  for (const token of tokens) {
    if (isSign(token, '(', '[', '{')) depth++
    if (isSign(token, ')', ']', '}') && --depth < 0) break
    if (depth > 0) continue
    if (isWord(token, 'union', 'except', 'intersect')) break
    own.push(token)
  }
  return own
}

/** The first marked list that depends on no other, and the query for its values. */
async function firstUnknown(
  tree: Query,
  binder: Binder,
): Promise<{ index: number; query: Query } | undefined> {
  const texts = await binder.parse(
    `SELECT DISTINCT __value::VARCHAR AS value FROM __source WHERE __value IS NOT NULL LIMIT ${VALUES_MAX + 1}`,
  )
  const found: { index: number; query: Query }[] = []
  const visit = (part: unknown, scopes: readonly Query['cte_map'][]): void =>
    walk(part, node => {
      if (isQuery(node)) {
        const { cte_map: ctes, ...rest } = node
        for (const [at, { value }] of ctes.map.entries())
          visit(value, [...scopes, { map: ctes.map.slice(0, at) }])
        visit(rest, [...scopes, ctes])
        return false
      }
      if (!isFrom(node) || node.type !== 'PIVOT') return true
      visit(node.source, scopes)
      for (const {
        entries,
        pivot_expressions: [value],
      } of node.pivots) {
        const mark = String(constantValue(entries[0]?.star_expr ?? undefined))
        if (!mark.startsWith(MARK)) continue
        const own = copied(texts!, each => {
          if (isFrom(each)) return node.source
          return isExpression(each) && bareName(each) === '__value' ? value : undefined
        })
        const query = scopes
          .filter(({ map }) => map.length > 0)
          .reduceRight((inner, ctes) => ({ ...select([star()], derivedTable(inner)), cte_map: ctes }), own)
        found.push({ index: Number(mark.slice(MARK.length)), query })
      }
      return false
    })
  visit(tree, [])
  return found[0]
}
