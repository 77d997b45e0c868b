import { identifier } from '../../sql/duckdb/sql-text.ts'
import { tokensOf } from '../../sql/parser/text/tokens.ts'
import { failure } from '../errors.ts'
import type { CopyOptions, QueryText } from '../request.ts'
import { queryText, readOnlyError } from './query-text.ts'
import type { Statement } from './statement.ts'
import type { TokenReader } from './token-reader.ts'

const FORMATS = ['text', 'csv', 'binary'] as const

/** What follows COPY. */
export function parseCopy(reader: TokenReader): Statement {
  const inner = reader.parenthesized()
  const query = inner === undefined ? tableQuery(reader) : queryText(reader.text, inner, reader.dialect)
  if (reader.accept('from')) throw readOnlyError('copy from')
  reader.expect('to')
  if (!reader.accept('stdout')) throw readOnlyError('copy to a file')
  return { kind: 'copy', query, options: parseOptions(reader) }
}

function tableQuery(reader: TokenReader): QueryText {
  const path = [reader.name()]
  while (reader.accept('.')) path.push(reader.name())
  const list = reader.parenthesized()
  const columns = list === undefined ? '*' : reader.text.slice(list[0]!.start, list.at(-1)!.end)
  const sql = `SELECT ${columns} FROM ${path.map(identifier).join('.')}`
  return queryText(sql, tokensOf(sql), reader.dialect)
}

/** Reads both `(FORMAT csv, HEADER true)` and the older `CSV HEADER`. */
function parseOptions(reader: TokenReader): CopyOptions {
  const given: Partial<CopyOptions> = {}
  reader.accept('with')
  const isList = reader.accept('(')
  while (isList ? !reader.accept(')') : reader.next !== undefined) {
    Object.assign(given, parseOption(reader))
    reader.accept(',')
  }
  const defaults =
    given.format === 'csv' ? { delimiter: ',', nullText: '' } : { delimiter: '\t', nullText: '\\N' }
  const { quote = '"' } = given
  const options: CopyOptions = {
    format: 'text',
    hasHeader: false,
    quotesAll: false,
    quote,
    escape: quote,
    ...defaults,
    ...given,
  }
  const isAmbiguous =
    options.format === 'csv' ? options.delimiter === quote : /[\\.a-z\d]/.test(options.delimiter)
  if (isAmbiguous || options.nullText.includes(options.delimiter))
    throw failure('invalidValue', `the delimiter of this COPY cannot be "${options.delimiter}"`)
  return options
}

function parseOption(reader: TokenReader): Partial<CopyOptions> {
  if (reader.acceptAny('force quote *', 'force_quote *')) return { quotesAll: true }
  const name = reader.name()
  reader.accept('as')
  switch (name) {
    case 'csv':
    case 'binary':
      return { format: name }
    case 'format': {
      const wanted = reader.constant()
      const format = FORMATS.find(each => each === wanted)
      if (format === undefined)
        throw failure('invalidValue', `COPY writes text, csv or binary, not ${wanted}`)
      return { format }
    }
    case 'header': {
      const value =
        reader.next?.kind === 'text'
          ? reader.constant()
          : reader.acceptAny('true', 'on', '1', 'false', 'off', '0')
      return { hasHeader: !/^(?:false|off|0)$/i.test(value ?? '') }
    }
    case 'null':
      return { nullText: reader.constant() }
    case 'delimiter':
    case 'quote':
    case 'escape': {
      const char = reader.constant()
      if (Buffer.byteLength(char) !== 1 || /[\r\n]/.test(char))
        throw failure('invalidValue', `the ${name} of COPY must be one ASCII character, and no line break`)
      return { [name]: char }
    }
    case 'encoding':
      if (/^utf-?8$/i.test(reader.constant())) return {}
  }
  throw failure('notSupported', `this use of the option ${name.toUpperCase()} of COPY is not supported`)
}
