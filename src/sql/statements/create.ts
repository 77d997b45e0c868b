import { groupedCount } from '../../base/units.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import { checkDeclared } from '../delta/write/table-schema.ts'
import { isRepeated } from '../delta/write/table-write.ts'
import { identifier } from '../duckdb/sql-text.ts'
import { checkName, findStored, storeView, viewPath, writablePath } from '../sources/catalog/catalog.ts'
import type { Edit, EditedText } from '../parser/text/source-text.ts'
import { isWord } from '../parser/text/tokens.ts'
import type { Cursor } from './cursor.ts'
import { parseProperties } from './maintenance/table-properties.ts'
import { indexOfWord, itemsOf, replacing, wrapping, type Script, type Tokens } from './script.ts'
import { spelledAs, type ParsedStatement } from './session.ts'
import { Target } from './target.ts'

type Mode = 'errorIfExists' | 'overwrite' | 'ignore'

interface ColumnDefinition {
  name: string
  type: Tokens
  isNotNull: boolean
  position: number
}

const TABLE_CONSTRAINTS = ['primary', 'unique', 'check', 'foreign', 'constraint']
const COLUMN_CLAUSES = [
  ...TABLE_CONSTRAINTS,
  'references',
  'default',
  'generated',
  'as',
  'collate',
  'comment',
  'first',
  'after',
]

/** CREATE TABLE and CREATE VIEW. */
export function parseCreate(cursor: Cursor): ParsedStatement {
  cursor.expect('create')
  const isReplace = cursor.accept('or', 'replace')
  if (isWord(cursor.next, 'temp', 'temporary', 'local', 'global'))
    throw cursor.refused('there are no temporary tables or views: use WITH, or registerTable() in a program')
  const isView = cursor.accept('view')
  if (!isView && !cursor.accept('table'))
    throw cursor.refused('CREATE makes a TABLE or a VIEW, and nothing else')
  if (isReplace && cursor.peek('if', 'not', 'exists'))
    throw cursor.script.invalid(cursor.position, 'OR REPLACE and IF NOT EXISTS exclude each other')
  const mode = isReplace ? 'overwrite' : cursor.accept('if', 'not', 'exists') ? 'ignore' : 'errorIfExists'
  return (isView ? parseView : parseTable)(cursor, new Target(cursor), mode)
}

function parseView(cursor: Cursor, target: Target, mode: Mode): ParsedStatement {
  const { name } = target
  checkName(name)
  const columns = cursor.columnNames()
  cursor.expect('as')
  const tokens = cursor.query()
  const parameter = tokens.find(({ kind }) => kind === 'parameter')
  if (parameter !== undefined) throw cursor.script.refused(parameter.start, 'a view cannot have parameters')
  const query = renamedQuery(cursor.script, tokens, columns)
  return {
    command: 'CREATE VIEW',
    query,
    run: async session => {
      const { files, signal } = session
      const { view, isTable } = await findStored(files, name, { signal })
      const overwrite = mode === 'overwrite'
      let owner = isTable ? 'table' : view === undefined || overwrite ? undefined : 'view'
      if (owner === undefined) {
        await session.withQuery(query, bound => bound.columns(), { view: name })
        owner = await storeView(files, name, query.sql, { overwrite, signal })
      }
      if (owner === undefined)
        return { name, message: `${view === undefined ? 'created' : 'replaced'} the view ${name}` }
      if (owner === 'table') throw target.invalid(`${name} is a table, not a view`)
      if (mode !== 'ignore') throw target.exists('view', viewPath(name))
      return { name, message: `the view ${name} exists already, and was left as it is` }
    },
  }
}

function parseTable(cursor: Cursor, target: Target, mode: Mode): ParsedStatement {
  const { script, position } = cursor
  const list = cursor.parenthesized()
  const columns = list && itemsOf(list).map(item => parseColumn(cursor.over(item)))
  const names = columns?.map(({ name }) => name)
  if (names !== undefined) cursor.checkColumns(position, names)
  if (cursor.accept('using') && !cursor.accept('delta'))
    throw cursor.refused('tables are Delta tables; COPY … TO writes other formats')
  const isPartitioned = cursor.accept('partitioned', 'by') || cursor.accept('partition', 'by')
  const partitions = isPartitioned ? cursor.columnNames() : []
  if (partitions === undefined) throw cursor.expected('the names of columns in parentheses')
  if (cursor.peek('location'))
    throw cursor.refused(
      `LOCATION is not supported: write CREATE TABLE '/path' …, and name it with CREATE VIEW`,
    )
  const properties = cursor.accept('tblproperties') ? parseProperties(cursor) : undefined
  const hasQuery = cursor.accept('as')
  if (!hasQuery && (columns === undefined || cursor.next !== undefined))
    throw cursor.expected(
      columns === undefined ? 'a list of columns, or AS and a query' : 'AS, or the end of the statement',
    )
  const odd = columns?.find(({ type }) => type.length > 0 === hasQuery)
  if (odd !== undefined)
    throw script.invalid(
      odd.position,
      hasQuery
        ? `the query decides the type of "${odd.name}": cast it there`
        : `the column "${odd.name}" needs a type`,
    )
  const query = hasQuery ? renamedQuery(script, cursor.query(), names) : emptyQuery(script, columns!)
  const notNull = columns?.filter(({ isNotNull }) => isNotNull).map(({ name }) => name) ?? []
  // IF NOT EXISTS takes effect once by itself, so it leaves the `txn` to a write that follows it.
  const takesTxn = mode !== 'ignore'
  return {
    command: 'CREATE TABLE',
    query,
    writes: takesTxn ? target.path : undefined,
    unrepeatable: takesTxn && !hasQuery ? 'CREATE TABLE without IF NOT EXISTS or a query' : undefined,
    run: async session => {
      const { files, signal } = session
      const { name, fields } = target
      const path = await writablePath(files, name, { signal })
      const left = { ...fields, message: `the table ${name} exists already, and was left as it is` }
      const txn = takesTxn ? session.txn : undefined
      const table = mode === 'overwrite' && !txn ? undefined : await loadSnapshot(files, path, { signal })
      if (await isRepeated(session, path, table, txn)) return target.skipped(table!.version)
      if (table !== undefined && mode !== 'overwrite') {
        if (mode === 'ignore') return left
        throw target.exists('table', path)
      }
      const written = await session.withQuery(query, async rows => {
        const given = await rows.columns()
        if (!hasQuery) for (const column of given) checkDeclared(column.type, column.name)
        const partitionBy = spelledAs(given, partitions)
        return await rows.write(path, { mode, partitionBy, notNull, properties, txn })
      })
      if (written.skipped) return takesTxn ? target.skipped(written.version) : left
      const { version, rowCount } = written
      const done = `${version === 0 ? 'created' : 'replaced'} the table ${name}`
      return {
        ...fields,
        version,
        rowCount,
        message: `${done} with ${groupedCount(rowCount, 'row')} (version ${version})`,
      }
    },
  }
}

/** `name type [NOT NULL]`. The type may be empty. */
export function parseColumn(cursor: Cursor): ColumnDefinition {
  const { position } = cursor
  const refuseClause = (words: readonly string[]): void => {
    if (!isWord(cursor.next, ...words)) return
    const clause = cursor.peek('as') ? 'a generated column' : cursor.next!.value.toUpperCase()
    throw cursor.refused(`${clause} is not supported: a column has a name, a type, and perhaps NOT NULL`)
  }
  refuseClause(TABLE_CONSTRAINTS)
  const name = cursor.name('the name of a column')
  const type = cursor.skip(indexOfWord(cursor.rest, 'not', 'null', ...COLUMN_CLAUSES))
  const isNotNull = cursor.accept('not', 'null')
  if (!isNotNull) cursor.accept('null')
  refuseClause(COLUMN_CLAUSES)
  if (cursor.next !== undefined) throw cursor.expected('a comma or a closing parenthesis')
  return { name, type, isNotNull, position }
}

function renamedQuery(script: Script, tokens: Tokens, names: readonly string[] | undefined): EditedText {
  return script.excerpt(
    tokens,
    names && wrapping(tokens, 'FROM (', `) AS named(${names.map(identifier).join(', ')})`),
  )
}

/** A query without rows, so that DuckDB parses the types, and its errors point at them. */
export function emptyQuery(script: Script, columns: readonly ColumnDefinition[]): EditedText {
  const tokens = columns.flatMap(({ type }) => type)
  const edits = columns.map(({ name, type }, index): Edit => {
    const { end } = replacing(type, '')
    const next = columns[index + 1]?.type[0]!.start
    const text = `) AS ${identifier(name)}${next === undefined ? ' WHERE false' : ', CAST(NULL AS '}`
    return { start: end, end: next ?? end, text }
  })
  const { start } = tokens[0]!
  return script.excerpt(tokens, [{ start, end: start, text: 'SELECT CAST(NULL AS ' }, ...edits])
}
