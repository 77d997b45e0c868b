import { folded, identifier } from '../../duckdb/sql-text.ts'
import { isSign, isWord } from '../../parser/text/tokens.ts'
import type { Cursor } from '../cursor.ts'
import { itemsOf, type Tokens } from '../script.ts'

export interface Assignment {
  column: string
  /** SQL. */
  value: string
}

export function textOf(cursor: Cursor, tokens: Tokens): string {
  if (tokens.length === 0) throw cursor.expected('an expression')
  return cursor.script.excerpt(tokens).sql
}

/** `(1, DEFAULT)` */
export function parseValues(cursor: Cursor): string[] {
  const values = itemsOf(cursor.parenthesized() ?? []).map(item => valueOf(cursor, item))
  cursor.end()
  return values
}

function valueOf(cursor: Cursor, tokens: Tokens): string {
  return tokens.length === 1 && isWord(tokens[0], 'default') ? 'NULL' : textOf(cursor, tokens)
}

/** `a = 1, (b, c) = (2, 3)` @param alias Of the table, which Spark allows before a column. */
export function parseAssignments(list: Cursor, alias: string): Assignment[] {
  const assignments = itemsOf(list.rest).flatMap(item => {
    const cursor = list.over(item)
    if (isSign(item[1], '.') && folded(identifier(item[0]!.value)) === folded(alias)) cursor.skip(2)
    const several = cursor.columnNames()
    const names = several ?? [cursor.name('a column')]
    if (!isSign(cursor.next, '=')) throw cursor.expected('= after the name of a whole column')
    cursor.skip()
    return paired(cursor, names, several ? parseValues(cursor) : [valueOf(cursor, cursor.rest)])
  })
  const columns = assignments.map(({ column }) => column)
  list.checkColumns(list.position, columns)
  return assignments
}

export function paired(cursor: Cursor, names: readonly string[], values: readonly string[]): Assignment[] {
  if (names.length === 0 || names.length !== values.length) throw cursor.expected('a value for each column')
  return names.map((column, index) => ({ column, value: values[index]! }))
}
