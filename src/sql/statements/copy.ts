import { posix } from 'node:path'
import { hasCode, ShoalError } from '../../base/errors.ts'
import { isDeltaTable } from '../delta/read/delta-path.ts'
import { identifier } from '../duckdb/sql-text.ts'
import { isS3Path, shownPath } from '../../rdd/plan/remote-access.ts'
import { TABLES } from '../sources/catalog/catalog.ts'
import type { SavedFormat } from '../query/saving/saved-formats.ts'
import type { EditedText } from '../parser/text/source-text.ts'
import { isSign } from '../parser/text/tokens.ts'
import type { Cursor } from './cursor.ts'
import { itemsOf, wrapping } from './script.ts'
import { spelledAs, type ParsedStatement, type Session } from './session.ts'

type Format = SavedFormat['format']

const FORMATS = new Map<string, Format>([
  ['csv', 'csv'],
  ['tsv', 'csv'],
  ['parquet', 'parquet'],
  ['pq', 'parquet'],
  ['json', 'json'],
  ['jsonl', 'json'],
  ['ndjson', 'json'],
])
/** Extensions for which defaulting to CSV would surprise the user. */
const OTHER_FORMATS = /\.(xlsx?|ods|avro|orc|arrows?|feather|xml|delta|duckdb|sqlite|db|zip|bz2|xz|lz4)\/?$/i
const PARQUET_CODECS = new Map([
  ['none', 'UNCOMPRESSED'] as const,
  ...(['UNCOMPRESSED', 'SNAPPY', 'GZIP', 'ZSTD'] as const).map(
    codec => [codec.toLowerCase(), codec] as const,
  ),
])
const TEXT_CODECS = new Map<string, 'gzip' | 'zstd' | undefined>([
  ['none', undefined],
  ['uncompressed', undefined],
  ['gzip', 'gzip'],
  ['zstd', 'zstd'],
])
const FLAGS = new Map([
  ['true', true],
  ['1', true],
  ['false', false],
  ['0', false],
])
const SYNONYMS = new Map([
  ['delim', 'delimiter'],
  ['sep', 'delimiter'],
  ['codec', 'compression'],
])
const COMMON = ['format', 'compression', 'partition_by', 'overwrite', 'append']
const OPTIONS = {
  csv: [...COMMON, 'header', 'delimiter', 'quote'],
  json: COMMON,
  parquet: [...COMMON, 'row_group_size'],
}

/** COPY … TO, which writes a directory of part files. */
export function parseCopy(cursor: Cursor): ParsedStatement {
  cursor.expect('copy')
  const query = parseSource(cursor)
  cursor.expect('to')
  const { next: token, position } = cursor
  const path = token?.kind === 'word' ? undefined : token && cursor.script.stringOf(token)
  if (path === undefined) throw cursor.expected('a path in quotes')
  if (!path.startsWith('/') && !isS3Path(path))
    throw cursor.refused(
      `COPY writes a directory of the mesh, such as '/report', or of S3, not ${shownPath(path)}: ` +
        'for a local file, use `shoal sql --format csv > FILE`',
    )
  cursor.skip()
  cursor.accept('with')
  const options = new CopyOptions(cursor)
  cursor.end()
  const other = options.has('format') ? undefined : OTHER_FORMATS.exec(path)?.[1]
  if (other !== undefined)
    throw cursor.script.refused(
      position,
      `COPY writes CSV, JSON lines and Parquet, not ${other}: name the FORMAT`,
    )
  const saved = savedFormat(path, options)
  const partitions = options.names('partition_by')
  const [overwrite, append] = [options.flag('overwrite'), options.flag('append')]
  if (overwrite === true && append === true)
    throw cursor.script.invalid(position, 'OVERWRITE and APPEND exclude each other')
  const mode = overwrite === true ? 'overwrite' : append === true ? 'append' : 'errorIfExists'
  return {
    command: 'COPY',
    query,
    run: async session => {
      const shown = shownPath(path)
      if (session.meshOnly && isS3Path(path))
        throw cursor.script.refused(position, `only paths of the mesh are available here, not ${shown}`)
      const tables = isS3Path(path) ? undefined : await tablesAt(session, path)
      if (tables !== undefined)
        throw cursor.script.refused(
          position,
          `COPY writes plain files, which do not belong in ${tables}: use another path. ` +
            'INSERT, CREATE OR REPLACE TABLE and saveAsTable() write a table, and DROP TABLE removes one',
        )
      try {
        await session.withQuery(query, async rows => {
          const partitionBy = spelledAs(await rows.columns(), partitions)
          await rows.save(path, { ...saved, partitionBy }, mode)
        })
      } catch (error) {
        if (mode !== 'errorIfExists' || !hasCode(error, 'ALREADY_EXISTS')) throw error
        const advice = 'remove it, name another path, or add the option OVERWRITE or APPEND'
        throw new ShoalError('ALREADY_EXISTS', error.details, `${shown} exists already: ${advice}`)
      }
      return { path: shown, message: `saved in ${shown}` }
    },
  }
}

/** The table, or the directory of tables, that files at this path would replace or be lost in. */
async function tablesAt({ files, signal }: Session, given: string): Promise<string | undefined> {
  const path = posix.resolve(given)
  if (path === '/') return 'the root directory'
  if (`${path}/`.startsWith(`${TABLES}/`)) return `${TABLES}, the directory of tables and views`
  for (let above = path; above !== '/'; above = posix.dirname(above))
    if (await isDeltaTable(files, above, { signal })) return `the Delta table ${above}`
  return undefined
}

function parseSource(cursor: Cursor): EditedText {
  const { script } = cursor
  const inner = cursor.parenthesized()
  if (inner !== undefined) return script.excerpt(cursor.over(inner).query())
  const table = cursor.rest.slice(0, 1)
  cursor.name('a table, or a query in parentheses')
  const names = cursor.columnNames()
  if (cursor.peek('from'))
    throw cursor.refused(
      `COPY … FROM is not supported: write INSERT INTO ${script.excerpt(table).sql} BY NAME FROM '/path'`,
    )
  return script.excerpt(
    table,
    wrapping(table, `SELECT ${names?.map(identifier).join(', ') ?? '*'} FROM `, ''),
  )
}

function savedFormat(path: string, options: CopyOptions): SavedFormat {
  const [, extension = '', compression] =
    /(?:\.(?!gz|zst)(\w+))?(?:\.(gz|zst))?\/?$/.exec(path.toLowerCase()) ?? []
  const format = options.choice('format', FORMATS) ?? FORMATS.get(extension) ?? 'csv'
  options.allow(format)
  if (format === 'parquet') {
    const codec = options.choice('compression', PARQUET_CODECS)
    const rowGroupRows = options.count('row_group_size')
    return { format, ...(codec && { codec }), ...(rowGroupRows !== undefined && { rowGroupRows }) }
  }
  const implied = compression === undefined ? undefined : compression === 'gz' ? 'gzip' : 'zstd'
  const codec = options.has('compression') ? options.choice('compression', TEXT_CODECS) : implied
  if (format === 'json') return { format, ...(codec && { codec }) }
  const isTabbed = options.text('format')?.toLowerCase() === 'tsv' || extension === 'tsv'
  return {
    format,
    ...(codec && { codec }),
    header: options.flag('header') ?? true,
    delimiter: options.separator('delimiter') ?? (isTabbed ? '\t' : ','),
    quote: options.separator('quote') ?? '"',
  }
}

/** `(NAME value, …)` */
class CopyOptions {
  /** Each cursor is positioned at its option's value. */
  readonly #given = new Map<string, Cursor>()

  constructor(cursor: Cursor) {
    for (const item of itemsOf(cursor.parenthesized() ?? [])) {
      const option = cursor.over(item)
      const given = option.name('an option').toLowerCase()
      const name = SYNONYMS.get(given) ?? given
      if (this.#given.has(name))
        throw option.script.invalid(option.start, `${name.toUpperCase()} is given twice`)
      if (isSign(option.next, '=')) option.skip()
      this.#given.set(name, option)
    }
  }

  has(name: string): boolean {
    return this.#given.has(name)
  }

  allow(format: Format): void {
    const all = OPTIONS[format].join(', ').toUpperCase()
    for (const [name, { script, start }] of this.#given)
      if (!OPTIONS[format].includes(name))
        throw script.refused(
          start,
          `COPY has no option ${name.toUpperCase()} for ${format}; there are ${all}`,
        )
  }

  text(name: string): string | undefined {
    const option = this.#given.get(name)
    if (option === undefined) return undefined
    const [token, more] = option.rest
    const text = token === undefined || more !== undefined ? undefined : option.script.settingOf(token)
    if (text === undefined) throw option.expected(`one value of ${name.toUpperCase()}`)
    return text
  }

  /** Rejects an empty separator, which DuckDB writes as NUL, and line breaks, which would be read as row ends. */
  separator(name: string): string | undefined {
    const text = this.text(name)?.replace(/^\\t$/, '\t')
    if (text === undefined || /^[^\0\r\n]+$/.test(text)) return text
    throw this.#given.get(name)!.expected(`a character for ${name.toUpperCase()}, other than a line break`)
  }

  choice<T>(name: string, choices: ReadonlyMap<string, T>): T | undefined {
    const text = this.text(name)?.toLowerCase()
    if (text === undefined || choices.has(text)) return choices.get(text ?? '')
    throw this.#given.get(name)!.expected(`one of ${[...choices.keys()].join(', ')}`)
  }

  flag(name: string): boolean | undefined {
    return this.#given.get(name)?.rest.length === 0 ? true : this.choice(name, FLAGS)
  }

  count(name: string): number | undefined {
    const text = this.text(name)?.replaceAll('_', '')
    if (text === undefined || /^[1-9]\d{0,14}$/.test(text))
      return text === undefined ? undefined : Number(text)
    throw this.#given.get(name)!.expected('a whole number from 1 on')
  }

  names(name: string): string[] {
    const option = this.#given.get(name)
    if (option === undefined) return []
    const list = option.over(option.rest)
    const names = list.columnNames() ?? [list.name('the name of a column')]
    list.end()
    return names
  }
}
