import { isS3Path } from '../../rdd/plan/remote-access.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import { literal, literalList } from '../duckdb/sql-text.ts'
import { findStored, tablePath } from '../sources/catalog/catalog.ts'
import { isPathName } from '../parser/table-names.ts'
import { isSign, isWord } from '../parser/text/tokens.ts'
import { parseAlter } from './alter/alter.ts'
import { parseCopy } from './copy.ts'
import { parseCreate } from './create.ts'
import type { Cursor } from './cursor.ts'
import { parseInsert } from './insert.ts'
import { parseOptimize, parseReorg } from './maintenance/optimize.ts'
import { parseShowProperties } from './maintenance/table-properties.ts'
import { parseDrop, parseVacuum } from './removals.ts'
import { ROW_CHANGES, RowChangeStatement } from './row-changes/row-change.ts'
import { generated, outermost, wrapping, type Tokens } from './script.ts'
import type { ParsedStatement, Session } from './session.ts'
import { refuseSparkSyntax } from '../parser/text/spark-syntax.ts'
import { parseHistory, parseRestore } from './versions.ts'

const PARSERS = new Map([
  ['create', parseCreate],
  ['alter', parseAlter],
  ['copy', parseCopy],
  ['drop', parseDrop],
  ['vacuum', parseVacuum],
  ['optimize', parseOptimize],
  ['reorg', parseReorg],
  ['restore', parseRestore],
  ['explain', parseExplain],
  ['describe', parseDescribe],
  ['desc', parseDescribe],
])
/** Unsupported statements by their first keyword, with the reason. */
const REFUSALS = [
  ['begin start commit end rollback abort', 'each statement commits on its own'],
  ['set reset pragma', 'the time zone is the only setting, and it is an option'],
  ['install load force', 'extensions are never loaded'],
  ['attach detach use import export checkpoint', 'the mesh is the only database'],
  ['prepare execute deallocate', 'parameters take their values from an option'],
  [
    'call analyze comment grant revoke',
    'the statements are CREATE, ALTER, INSERT, UPDATE, DELETE, MERGE, TRUNCATE, COPY, DROP, OPTIMIZE, REORG, RESTORE, VACUUM, EXPLAIN and queries',
  ],
] as const

/** Anything unknown counts as a query, so that it gets DuckDB's syntax error. @throws SQL_INVALID, SQL_REFUSED */
export function parseStatement(cursor: Cursor): ParsedStatement {
  refuseSparkSyntax(cursor.rest)
  const prefix = cursor.skip(prefixLength(cursor.rest))
  const word = cursor.next?.kind === 'word' ? cursor.next.value : ''
  if (word === 'insert') return parseInsert(cursor, prefix)
  if (cursor.accept('show', 'tblproperties')) return parseShowProperties(cursor)
  const change = ROW_CHANGES.find(command => command.toLowerCase() === word)
  if (change !== undefined) return new RowChangeStatement(change, cursor, prefix)
  const [, reason] = REFUSALS.find(([words]) => words.split(' ').includes(word)) ?? []
  if (reason !== undefined) throw cursor.refused(`${word.toUpperCase()} is not supported: ${reason}`)
  return (PARSERS.get(word) ?? parseQuery)(cursor)
}

/** The number of tokens in a WITH clause that precedes a write statement. */
function prefixLength(tokens: Tokens): number {
  if (!isWord(tokens[0], 'with')) return 0
  const end = outermost(tokens).find(
    index =>
      isSign(tokens[index - 1], ')') && !isSign(tokens[index], ',') && !isWord(tokens[index], 'as', 'using'),
  )
  return end !== undefined && isWord(tokens[end], 'insert', 'update', 'delete', 'merge') ? end : 0
}

function parseQuery(cursor: Cursor): ParsedStatement {
  const query = cursor.script.excerpt(cursor.query())
  return { command: 'SELECT', query, run: async () => ({ message: '', rows: query }) }
}

/** For a write statement, explains its query and writes nothing. */
function parseExplain(cursor: Cursor): ParsedStatement {
  cursor.expect('explain')
  const analyze = cursor.accept('analyze') || cursor.accept('analyse')
  const { position } = cursor
  const inner = cursor.peek('explain') ? undefined : parseStatement(cursor.over(cursor.query()))
  const query = inner?.query
  if (query === undefined)
    throw cursor.script.refused(position, 'EXPLAIN takes a query, CREATE, INSERT or COPY')
  return {
    command: 'EXPLAIN',
    query,
    run: async session => {
      const plan = await session.withQuery(query, rows => rows.explain(analyze))
      return { message: plan, rows: generated(`SELECT ${literal(plan)} AS plan`, position) }
    },
  }
}

/** DuckDB knows only names and types. For a stored table, this adds NOT NULL and the partition columns. */
function parseDescribe(cursor: Cursor): ParsedStatement {
  const { script, rest: tokens } = cursor
  // Without a name after it, HISTORY is itself the name of a table.
  if (isWord(tokens[1], 'history') && tokens[2] !== undefined && tokens[2].kind !== 'sign')
    return parseHistory(cursor.over(tokens.slice(1)))
  const plain = parseQuery(cursor)
  const [table, more] = tokens.slice(isWord(tokens[1], 'table') ? 2 : 1)
  const name = table === undefined || more !== undefined ? undefined : script.stringOf(table)
  if (name === undefined) return plain
  return {
    ...plain,
    run: async session => {
      const { files, signal } = session
      const path = await storedPath(session, name)
      const snapshot = path === undefined ? undefined : await loadSnapshot(files, path, { signal })
      if (snapshot === undefined) return await plain.run(session)
      const among = (names: readonly string[]): string =>
        `list_contains(${literalList(names)}::VARCHAR[], column_name)`
      const notNull = snapshot.fields.filter(({ nullable }) => !nullable).map(field => field.name)
      const head =
        `SELECT * REPLACE (CASE WHEN ${among(notNull)} THEN 'NO' ELSE 'YES' END AS "null", ` +
        `CASE WHEN ${among(snapshot.metadata.partitionColumns)} THEN 'partition' END AS extra) FROM (`
      return { message: '', rows: script.excerpt(tokens, wrapping(tokens, head, ')')) }
    },
  }
}

async function storedPath(session: Session, name: string): Promise<string | undefined> {
  if (session.isRegistered(name)) return undefined
  if (isPathName(name)) {
    const isAvailable = name.startsWith('/') || (isS3Path(name) && !session.meshOnly)
    return isAvailable && /^.[^\\*?[{]+$/.test(name) ? name.replace(/\/+$/, '') : undefined
  }
  const { view, isTable } = await findStored(session.files, name, { signal: session.signal })
  return isTable && view === undefined ? tablePath(name) : undefined
}
