import type { Database } from '../../duckdb/database.ts'
import type { TypedCheck } from '../../duckdb/typed-plan.ts'
import { declaredTypes, TYPE_OPTIONS, type DeclaredTypes } from './declared-types.ts'
import { flagsOf, TABLE_OPTIONS } from './reader-flags.ts'
import { sqlInvalid, sqlRefused } from '../../duckdb/sql-errors.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import type { Scan } from '../../../rdd/plan/fragment.ts'
import { FRAME_ARGUMENTS, FRAME_SYNTAX, SQL_SYNTAX, type ReaderSyntax } from '../../duckdb/reader-syntax.ts'

/** Options of `read_csv` and similar readers: parsed values for Shoal, and SQL text to pass to DuckDB. */
export interface ReaderOptions {
  encoding: string
  /** union_by_name, if the user has set it. */
  isByName: boolean | undefined
  /** The name of the column with each row's file. */
  filename: string | undefined
  /** hive_partitioning, if the user has set it. */
  hasFolders: boolean | undefined
  folderTypes: Record<string, string>
  infersFolderTypes: boolean
  /** The number of records used for type inference. */
  sampleRows: number
  /** ignore_errors and all_varchar. */
  isLenient: boolean
  isAllText: boolean
  /** decimal_separator and thousands. */
  marks: TypedCheck['marks']
  /** dateformat and timestampformat. */
  formats: { date?: string; timestamp?: string }
  /** schema, or types. */
  declared: DeclaredTypes | undefined
  /** header and auto_detect, if the user has set them. */
  hasHeader: boolean | undefined
  detects: boolean | undefined
  /** skip_empty_rows and skip_footer, which DuckDB lacks. */
  skipsEmptyRows: boolean | undefined
  footerLines: number | undefined
  /** How messages spell options. */
  syntax: ReaderSyntax
  /** `mode: 'dropMalformed'` of `mesh.read`. */
  dropsMalformed: boolean
  /** truncate_nanoseconds, if the user has set it. */
  truncatesNanoseconds: boolean | undefined
  passed: ReadonlyMap<string, string>
}

export const DATE_OPTIONS = ['dateformat', 'date_format']
export const TIMESTAMP_OPTIONS = ['timestampformat', 'timestamp_format']
/** DuckDB's default. */
const SAMPLE_ROWS = 20_480
const OWN = [
  ...TABLE_OPTIONS,
  'encoding',
  'sample_size',
  'skip_empty_rows',
  'skip_footer',
  'truncate_nanoseconds',
]
/** Passed to DuckDB, and also interpreted by Shoal. */
const SHARED = [
  'ignore_errors',
  'all_varchar',
  'decimal_separator',
  'thousands',
  'header',
  'auto_detect',
  ...DATE_OPTIONS,
  ...TIMESTAMP_OPTIONS,
]
const FOOTER_LINES_MAX = 100
/** Shoal detects these from the content, and gives DuckDB decompressed text with uniform line endings. */
const IGNORED = ['compression', 'new_line', 'files_to_sniff', 'maximum_sample_files']
/** These options need tables or keys that outlive a task. */
const REFUSED = /^(?:store_rejects|rejects_\w+|encryption_config)$/

export async function readerOptions(
  given: ReadonlyMap<string, string>,
  database: Database,
): Promise<ReaderOptions> {
  const values = new Map<string, string>()
  for (const [name, sql] of given) {
    if (REFUSED.test(name))
      throw sqlRefused(`the reader's option ${name} is not available for files of the mesh`)
    if (!OWN.includes(name) && !SHARED.includes(name)) continue
    const value = name === 'hive_types' ? `to_json(${withQuotedTypes(sql)})` : sql
    values.set(name, (await database.rows<[string]>(`SELECT coalesce((${value})::VARCHAR, '')`))[0]![0])
  }
  const syntax = given.has(FRAME_ARGUMENTS.isFrame) ? FRAME_SYNTAX : SQL_SYNTAX
  const flag = flagsOf(values)
  const filename = values.get('filename') ?? 'false'
  const sampleRows = Number(values.get('sample_size') ?? SAMPLE_ROWS)
  if (!(sampleRows >= 1 || sampleRows === -1))
    throw sqlInvalid(`${syntax.name('sampleSize')} is a number of rows, or -1 for all`)
  const footerLines = values.has('skip_footer') ? Number(values.get('skip_footer')) : undefined
  if (
    footerLines !== undefined &&
    !(Number.isInteger(footerLines) && footerLines >= 0 && footerLines <= FOOTER_LINES_MAX)
  )
    throw sqlInvalid(`${syntax.name('skipFooter')} is a number of lines from 0 to ${FOOTER_LINES_MAX}`)
  const marks = { decimal: values.get('decimal_separator') ?? '.', thousands: values.get('thousands') ?? '' }
  // DuckDB also takes the words 'iso' and 'auto' for a format.
  const formatOf = (names: readonly string[]): string | undefined =>
    names.map(name => values.get(name)).find(format => format?.includes('%'))
  const date = formatOf(DATE_OPTIONS)
  const timestamp = formatOf(TIMESTAMP_OPTIONS)
  // DuckDB validates these, and knows more spellings than `flag`.
  const isOn = (name: string): boolean | undefined =>
    values.has(name) ? !/^[fn0]/i.test(values.get(name)!) : undefined
  const withheld = [...OWN, ...IGNORED, ...TYPE_OPTIONS, ...Object.values(FRAME_ARGUMENTS)]
  return {
    syntax,
    dropsMalformed: given.has(FRAME_ARGUMENTS.dropsMalformed),
    formats: { ...(date && { date }), ...(timestamp && { timestamp }) },
    declared: await declaredTypes(given, database),
    hasHeader: isOn('header'),
    detects: isOn('auto_detect'),
    encoding: knownEncoding(values.get('encoding') ?? 'utf-8'),
    isByName: flag('union_by_name'),
    isLenient: flag('ignore_errors') ?? false,
    isAllText: flag('all_varchar') ?? false,
    marks: marks.decimal + marks.thousands === '.' ? undefined : marks,
    skipsEmptyRows: flag('skip_empty_rows'),
    footerLines,
    truncatesNanoseconds: flag('truncate_nanoseconds'),
    filename: /^(?:false|0)$/.test(filename) ? undefined : filename.replace(/^(?:true|1)$/, 'filename'),
    hasFolders: flag('hive_partitioning'),
    folderTypes: JSON.parse(values.get('hive_types') || '{}') as Record<string, string>,
    infersFolderTypes: flag('hive_types_autocast') ?? true,
    sampleRows: sampleRows === -1 ? Infinity : sampleRows,
    passed: new Map([...given].filter(([name]) => !withheld.includes(name))),
  }
}

/** @throws SQL_INVALID for Shoal's own options of CSV in another reader */
export function checkOptionsFor(
  format: Scan['format'],
  { skipsEmptyRows, footerLines, declared, truncatesNanoseconds }: ReaderOptions,
): void {
  if (format !== 'parquet' && truncatesNanoseconds !== undefined)
    throw sqlInvalid(`truncate_nanoseconds is an option of read_parquet, not of read_${format}`)
  if (format === 'parquet' && declared?.option === 'schema')
    throw sqlRefused(`the reader's option schema is not available for Parquet files of the mesh`)
  if (format !== 'csv' && declared !== undefined && declared.option !== 'schema')
    throw sqlInvalid(`${declared.option} is an option of read_csv, not of read_${format}`)
  if (format !== 'csv' && (skipsEmptyRows ?? footerLines) !== undefined)
    throw sqlInvalid(`skip_empty_rows and skip_footer are options of read_csv, not of read_${format}`)
}

/** The arguments to pass to DuckDB, except those that the planner sets itself. */
export function passedOn({ passed }: ReaderOptions, overridden: readonly string[] = []): string[] {
  return [...passed]
    .filter(([name]) => !overridden.includes(name))
    .map(([name, sql]) => `${identifier(name)} = ${sql}`)
}

/** DuckDB lets the types in hive_types stand without quotes. Quoted names are matched too, so that they are skipped. */
function withQuotedTypes(sql: string): string {
  return sql.replaceAll(/'[^']*'|"[^"]*"|:\s*(\w+)\s*(?=[,}])/g, (found, type?: string) =>
    type === undefined ? found : `: '${type}'`,
  )
}

function knownEncoding(name: string): string {
  try {
    return new TextDecoder(name.replace(/^latin-/i, 'latin')).encoding
  } catch {
    throw sqlInvalid(
      `encoding is a name that TextDecoder knows, such as 'windows-1252' or 'utf-16le', not '${name}'`,
    )
  }
}
