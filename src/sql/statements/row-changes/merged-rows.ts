import { folded, identifier } from '../../duckdb/sql-text.ts'
import { defaultAlias } from '../../parser/table-names.ts'
import { isSign, isWord } from '../../parser/tokens.ts'
import type { Assignment, ChangedTable } from './changed-table.ts'
import type { Cursor } from '../cursor.ts'
import { generated, indexOfWord, itemsOf, outermost, type Tokens } from '../script.ts'
import type { Session } from '../session.ts'

/** Which rows a WHEN clause is for. */
type Side = 'matched' | 'onlyInSource' | 'onlyInTable'

interface Clause {
  side: Side
  /** True for the rows that it applies to, and that no earlier clause takes. */
  guard: string
  action: 'nothing' | 'delete' | Assignment[]
}

interface Source {
  from: string
  alias: string
  columns(): Promise<string[]>
}

/** The query that gives the rows of a table after `USING source ON … WHEN …`. @throws SQL_INVALID */
export async function mergedRows(cursor: Cursor, table: ChangedTable, session: Session): Promise<string> {
  cursor.expect('using')
  const head = cursor.skip(indexOfWord(cursor.rest, 'when'))
  const joinAt = outermost(head).findLast(index => isWord(head[index], 'on', 'using')) ?? 0
  const source = sourceOf(cursor, head.slice(0, joinAt), table, session)
  const join = cursor.over(head.slice(joinAt))
  const keys = join.accept('using') ? join.columnNames()?.map(identifier) : undefined
  const on =
    keys?.map(key => `${table.alias}.${key} = ${source.alias}.${key}`).join(' AND ') ??
    table.text(join.rest.slice(1))
  const clauses = await clausesOf(cursor, table, source)

  const isMatched = `EXISTS (FROM ${source.from} WHERE ${on})`
  const changing = (side: Side): string =>
    clauses
      .filter(clause => clause.side === side && clause.action !== 'nothing')
      .map(({ guard }) => `(${guard})`)
      .join(' OR ')
  const [matched, unmatched] = [changing('matched'), changing('onlyInTable')]
  const unchanged = [
    ...(matched === '' ? [] : [`NOT EXISTS (FROM ${source.from} WHERE (${on}) AND (${matched}))`]),
    ...(unmatched === '' ? [] : [`(${isMatched} OR (${unmatched}) IS NOT TRUE)`]),
  ]
  const changed = clauses.flatMap(({ side, guard, action }) => {
    if (typeof action === 'string') return []
    const items = action.map(({ column, value }) => `${value} AS ${column}`).join(', ')
    if (side === 'onlyInSource')
      return `SELECT ${items} FROM ${source.from} WHERE NOT EXISTS (FROM ${table.from} WHERE ${on}) AND ${guard}`
    const rows = side === 'matched' ? `, ${source.from} WHERE (${on})` : ` WHERE NOT ${isMatched}`
    return `SELECT ${table.alias}.* REPLACE (${items}) FROM ${table.from}${rows} AND ${guard}`
  })
  const untouched = `SELECT * FROM ${table.from}${unchanged.length === 0 ? '' : ` WHERE ${unchanged.join(' AND ')}`}`
  return [untouched, ...changed].join('\n  UNION ALL BY NAME ')
}

function sourceOf(cursor: Cursor, tokens: Tokens, table: ChangedTable, session: Session): Source {
  const from = table.text(tokens)
  const last = outermost(tokens).findLast(index => !isSign(tokens[index], '(', ')'))
  return {
    from,
    alias: identifier(last === undefined ? 'unnamed_subquery' : defaultAlias(tokens[last]!.value)),
    columns: async () => {
      const columns = await session.withQuery(generated(`FROM ${from}`, cursor.start), query =>
        query.columns(),
      )
      return columns.map(({ name }) => name)
    },
  }
}

async function clausesOf(cursor: Cursor, table: ChangedTable, source: Source): Promise<Clause[]> {
  const clauses: Clause[] = []
  const earlier: Record<Side, string[]> = { matched: [], onlyInSource: [], onlyInTable: [] }
  do {
    cursor.expect('when')
    const isMatched = !cursor.accept('not')
    cursor.expect('matched')
    const side = isMatched ? 'matched' : cursor.accept('by', 'source') ? 'onlyInTable' : 'onlyInSource'
    cursor.accept('by', 'target')
    const condition = cursor.accept('and')
      ? `(${table.text(cursor.skip(indexOfWord(cursor.rest, 'then')))})`
      : 'true'
    cursor.expect('then')
    const action = await actionOf(cursor.over(cursor.skip(indexOfWord(cursor.rest, 'when'))), table, source)
    const guard = [...earlier[side].map(each => `${each} IS NOT TRUE`), condition].join(' AND ')
    earlier[side].push(condition)
    clauses.push({ side, guard, action })
  } while (cursor.next !== undefined)
  return clauses
}

async function actionOf(cursor: Cursor, table: ChangedTable, source: Source): Promise<Clause['action']> {
  if (cursor.accept('do', 'nothing')) return 'nothing'
  if (cursor.accept('delete')) return 'delete'
  if (cursor.accept('update')) cursor.accept('set')
  else cursor.expect('insert')
  const isByName = cursor.accept('by', 'name')
  const isByPosition = cursor.accept('by', 'position')
  if (cursor.next === undefined || isSign(cursor.next, '*')) {
    const names = await source.columns()
    const own = new Set(table.columns.map(folded))
    const matchesNames =
      isByName || (!isByPosition && own.values().every(name => names.map(folded).includes(name)))
    const used = matchesNames ? names.filter(name => own.has(folded(name))) : names
    const values = used.map(name => `${source.alias}.${identifier(name)}`)
    return table.paired(matchesNames ? used : table.columns, values)
  }
  if (isWord(cursor.tokens[0], 'update')) return table.assignments(cursor.rest)
  const names = cursor.columnNames() ?? table.columns
  cursor.expect('values')
  return table.paired(
    names,
    itemsOf(cursor.parenthesized() ?? []).map(item => table.value(item)),
  )
}
