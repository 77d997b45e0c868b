import { identifier } from '../../duckdb/sql-text.ts'
import { defaultAlias } from '../../parser/table-names.ts'
import { isSign, isWord } from '../../parser/text/tokens.ts'
import type { Cursor } from '../cursor.ts'
import { indexOfWord, outermost, type Tokens } from '../script.ts'
import { allColumns, type MergeColumns } from './all-columns.ts'
import { paired, parseAssignments, parseValues, textOf } from './assignments.ts'
import { SOURCE, type Clause, type RowChange } from './change-queries.ts'

/** Parses what follows the table of UPDATE, DELETE and MERGE, all into the clauses of a MERGE. Throws SQL_INVALID. */

type Clauses = Pick<RowChange, 'join' | 'clauses'>

/** Undefined while a script's syntax is checked. */
export type ColumnNames = MergeColumns | undefined

/** `SET … [FROM …] [WHERE …]` */
export function parseUpdate(cursor: Cursor, alias: string): Clauses {
  cursor.expect('set')
  const list = cursor.over(cursor.skip(indexOfWord(cursor.rest, 'from', 'where')))
  return parseRows(cursor, 'from', parseAssignments(list, alias))
}

/** `[FROM | USING …] [WHERE …]` @param action For each of these rows. */
export function parseRows(cursor: Cursor, word: 'from' | 'using', action: Clause['action']): Clauses {
  const from = cursor.accept(word) && textOf(cursor, cursor.skip(indexOfWord(cursor.rest, 'where')))
  const on = cursor.accept('where') ? `(${textOf(cursor, cursor.skip(cursor.rest.length))})` : 'true'
  cursor.end()
  if (from === false) return { clauses: [{ side: 'target', guard: on, action }] }
  return { join: { from, on }, clauses: [{ side: 'matched', guard: 'true', action }] }
}

/** `USING source`. The cursor stays before ON or USING. */
export function parseSource(cursor: Cursor): Tokens {
  cursor.expect('using')
  const head = cursor.rest.slice(0, indexOfWord(cursor.rest, 'when'))
  const length = outermost(head).findLast(index => isWord(head[index], 'on', 'using'))
  if (!length) throw cursor.expected('a source and ON')
  return cursor.skip(length)
}

/** `ON … WHEN …` or `USING (keys) WHEN …` */
export function parseMerge(cursor: Cursor, alias: string, source: Tokens, columns: ColumnNames): Clauses {
  const named = source.slice(0, indexOfWord(source, 'at'))
  const last = outermost(named).findLast(index => !isSign(named[index], '(', ')'))
  const sourceAlias = identifier(last === undefined ? 'unnamed_subquery' : defaultAlias(named[last]!.value))
  const keys = cursor.accept('using') ? cursor.columnNames()?.map(identifier) : undefined
  if (keys === undefined) cursor.expect('on')
  const on =
    keys?.map(key => `${alias}.${key} = ${sourceAlias}.${key}`).join(' AND ') ??
    textOf(cursor, cursor.skip(indexOfWord(cursor.rest, 'when')))
  const clauses: Clause[] = []
  const skipped: Record<Clause['side'], string[]> = { matched: [], source: [], target: [] }
  do {
    cursor.expect('when')
    const isMatched = !cursor.accept('not')
    cursor.expect('matched')
    const side = isMatched ? 'matched' : cursor.accept('by', 'source') ? 'target' : 'source'
    if (side === 'source') cursor.accept('by', 'target')
    const guard = cursor.accept('and')
      ? `(${textOf(cursor, cursor.skip(indexOfWord(cursor.rest, 'then')))})`
      : 'true'
    cursor.expect('then')
    const rest = cursor.over(cursor.skip(indexOfWord(cursor.rest, 'when')))
    if (rest.accept('do', 'nothing')) {
      rest.end()
      skipped[side].push(guard)
    } else {
      const action = parseAction(rest, side, { alias, sourceAlias }, columns)
      clauses.push({ side, guard, unless: skipped[side].splice(0), action })
    }
  } while (cursor.next !== undefined)
  return { join: { from: `${SOURCE} AS ${sourceAlias}`, on: `(${on})`, sourceAlias }, clauses }
}

function parseAction(
  cursor: Cursor,
  side: Clause['side'],
  { alias, sourceAlias }: Record<'alias' | 'sourceAlias', string>,
  columns: ColumnNames,
): Clause['action'] {
  if (side !== 'source' && cursor.accept('delete')) {
    cursor.end()
    return 'delete'
  }
  cursor.expect(side === 'source' ? 'insert' : 'update')
  if (side !== 'source') cursor.accept('set')
  const by = ['name', 'position'].find(word => cursor.accept('by', word))
  if (cursor.rest.length === (isSign(cursor.next, '*') ? 1 : 0))
    return columns === undefined ? [] : allColumns(cursor, sourceAlias, columns, by)
  if (side !== 'source') return parseAssignments(cursor, alias)
  const names = cursor.columnNames() ?? columns?.target
  cursor.expect('values')
  const values = parseValues(cursor)
  return paired(cursor, names ?? values, values)
}
