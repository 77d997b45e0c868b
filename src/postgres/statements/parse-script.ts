import { isSign, isWord, tokensOf, type Token } from '../../sql/parser/text/tokens.ts'
import { POSTGRES, type Dialect } from '../config.ts'
import { failure, PostgresError } from '../errors.ts'
import { parseCopy } from './parse-copy.ts'
import { parseLocalSelect } from './parse-local.ts'
import { queryText } from './query-text.ts'
import type { Statement } from './statement.ts'
import { TokenReader } from './token-reader.ts'

/** By their first keyword. Each reads what follows it. All other statements are queries. */
const COMMANDS: Readonly<Record<string, (reader: TokenReader) => Statement>> = {
  begin: parseBegin,
  start: parseBegin,
  commit: reader => parseEnd('commit', reader),
  end: reader => parseEnd('commit', reader),
  rollback: reader => parseEnd('rollback', reader),
  abort: reader => parseEnd('rollback', reader),
  savepoint: reader => ({ kind: 'savepoint', name: reader.name() }),
  release: reader => ({ kind: 'release', name: savepointName(reader) }),
  set: parseSet,
  reset: parseReset,
  show: parseShow,
  declare: parseDeclare,
  fetch: reader => parseFetch('FETCH', reader),
  move: reader => parseFetch('MOVE', reader),
  close: reader => ({ kind: 'close', name: nameOrAll(reader) }),
  deallocate(reader) {
    reader.accept('prepare')
    return { kind: 'deallocate', name: nameOrAll(reader) }
  },
  discard: reader =>
    reader.accept('all')
      ? { kind: 'discard' }
      : { kind: 'ignored', tag: `DISCARD ${reader.name().toUpperCase()}` },
  unlisten(reader) {
    reader.take()
    return { kind: 'ignored', tag: 'UNLISTEN' }
  },
  copy: parseCopy,
  prepare: refusePrepare,
  execute: refusePrepare,
}

/** Splits a client's text into statements. There is at least one. */
export function parseScript(text: string, dialect: Dialect = 'shoal'): Statement[] {
  const parts: Token[][] = [[]]
  for (const token of tokensOf(text)) {
    if (isSign(token, ';')) parts.push([])
    else parts.at(-1)!.push(token)
  }
  const statements = parts.filter(({ length }) => length > 0)
  if (statements.length > POSTGRES.statementsMax)
    throw failure('limitExceeded', `a message may have ${POSTGRES.statementsMax} statements`)
  return statements.length === 0
    ? [{ kind: 'empty' }]
    : statements.map(tokens => parseOrRefuse(text, tokens, dialect))
}

function parseOrRefuse(text: string, tokens: readonly Token[], dialect: Dialect): Statement {
  try {
    return parseStatement(text, tokens, dialect)
  } catch (error) {
    if (error instanceof PostgresError) return { kind: 'refused', error: error.fields }
    throw error
  }
}

function parseStatement(text: string, tokens: readonly Token[], dialect: Dialect): Statement {
  const reader = new TokenReader(text, tokens, dialect)
  const showsTables =
    dialect === 'shoal' &&
    isWord(tokens[0], 'show') &&
    tokens.some(token => isWord(token, 'tables', 'tblproperties'))
  const command = showsTables ? undefined : reader.acceptAny(...Object.keys(COMMANDS))
  if (command === undefined) {
    const items = parseLocalSelect(reader)
    return items
      ? { kind: 'local', tag: 'SELECT 1', items }
      : { kind: 'query', query: queryText(text, tokens, dialect) }
  }
  const statement = COMMANDS[command]!(reader)
  reader.end()
  return statement
}

function parseBegin(reader: TokenReader): Statement {
  reader.acceptAny('transaction', 'work')
  return { kind: 'begin', isolation: parseTransactionModes(reader) }
}

/**
 * Drivers ask for READ WRITE without meaning to write, so only the writes themselves are refused.
 * @returns the isolation level, if one is named
 */
function parseTransactionModes(reader: TokenReader): string | undefined {
  let isolation: string | undefined
  do {
    if (reader.accept('serializable'))
      throw failure('notSupported', 'the isolation level SERIALIZABLE is not provided: use REPEATABLE READ')
    isolation = reader.acceptAny('read committed', 'read uncommitted', 'repeatable read') ?? isolation
  } while (
    reader.acceptAny('isolation level', ',', 'read only', 'read write', 'deferrable', 'not deferrable')
  )
  return isolation
}

function parseEnd(kind: 'commit' | 'rollback', reader: TokenReader): Statement {
  reader.acceptAny('transaction', 'work')
  if (kind === 'rollback' && reader.accept('to')) return { kind: 'rollback-to', name: savepointName(reader) }
  return { kind, isChained: reader.acceptAny('and chain', 'and no chain') === 'and chain' }
}

function savepointName(reader: TokenReader): string {
  reader.accept('savepoint')
  return reader.name()
}

function parseSet(reader: TokenReader): Statement {
  const modesOf = reader.acceptAny('transaction', 'session characteristics as transaction')
  if (modesOf !== undefined) {
    const name = modesOf === 'transaction' ? 'transaction_isolation' : 'default_transaction_isolation'
    const value = parseTransactionModes(reader)
    if (value === undefined) return { kind: 'ignored', tag: 'SET' }
    return { kind: 'set', name, value, isLocal: false, tag: 'SET' }
  }
  if (reader.acceptAny('session authorization default', 'role none')) return { kind: 'ignored', tag: 'SET' }
  const isLocal = reader.acceptAny('local', 'session') === 'local'
  const set = { kind: 'set', name: settingName(reader), isLocal, tag: 'SET' } as const
  reader.acceptAny('to', '=')
  if (reader.acceptAny('default', 'local')) return { ...set, value: undefined }
  if (set.name === 'TimeZone' && reader.accept('interval')) return { ...set, value: hoursEast(reader) }
  const values = [reader.constant()]
  while (reader.accept(',')) values.push(reader.constant())
  return { ...set, value: values.join(', ') }
}

/** The rest of `INTERVAL '+02:00' HOUR TO MINUTE`, as a bare number. The setting refuses an offset with minutes. */
function hoursEast(reader: TokenReader): string {
  const offset = reader.constant()
  reader.expect('hour', 'to', 'minute')
  return offset.replace(/:00$/, '')
}

function parseReset(reader: TokenReader): Statement {
  if (reader.accept('all')) return { kind: 'reset-all' }
  if (reader.acceptAny('session authorization', 'role')) return { kind: 'ignored', tag: 'RESET' }
  return { kind: 'set', name: settingName(reader), value: undefined, isLocal: false, tag: 'RESET' }
}

function parseShow(reader: TokenReader): Statement {
  const name = settingName(reader)
  return { kind: 'local', tag: 'SHOW', items: [{ name, call: 'current_setting', operands: [name] }] }
}

function settingName(reader: TokenReader): string {
  if (reader.acceptAny('time zone', 'timezone')) return 'TimeZone'
  if (reader.accept('transaction', 'isolation', 'level')) return 'transaction_isolation'
  if (reader.acceptAny('authorization', 'session authorization')) return 'session_authorization'
  if (reader.accept('names')) return 'client_encoding'
  return reader.accept('schema') ? 'search_path' : reader.constant()
}

function parseDeclare(reader: TokenReader): Statement {
  const name = reader.name()
  const isBinary = reader.accept('binary')
  while (reader.acceptAny('insensitive', 'asensitive', 'no scroll'));
  if (reader.accept('scroll')) throw onlyForward()
  reader.expect('cursor')
  const isHeld = reader.acceptAny('with hold', 'without hold') === 'with hold'
  reader.expect('for')
  return {
    kind: 'declare',
    name,
    isBinary,
    isHeld,
    query: queryText(reader.text, reader.query(), reader.dialect),
  }
}

function parseFetch(tag: 'FETCH' | 'MOVE', reader: TokenReader): Statement {
  if (tag === 'MOVE' && reader.accept('backward', 'all')) {
    reader.acceptAny('from', 'in')
    return { kind: 'rewind', name: reader.name() }
  }
  reader.acceptAny('forward', 'next')
  if (reader.acceptAny('prior', 'first', 'last', 'absolute', 'relative', 'backward', '-', '0'))
    throw onlyForward()
  let count = reader.accept('all') ? undefined : 1
  if (reader.next?.kind === 'word' && /^\d{1,15}$/.test(reader.next.value))
    count = Number(reader.take().value)
  reader.acceptAny('from', 'in')
  return { kind: 'fetch', name: reader.name(), count, tag }
}

function nameOrAll(reader: TokenReader): string | undefined {
  return reader.accept('all') ? undefined : reader.name()
}

function onlyForward(): Error {
  return failure('notSupported', 'a cursor can only move forward, by a number of rows')
}

function refusePrepare(): never {
  throw failure(
    'notSupported',
    "PREPARE and EXECUTE are not supported: use your driver's prepared statements",
  )
}
