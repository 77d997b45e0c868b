import type { Database } from '../../duckdb/database.ts'
import { flagsOf, TABLE_OPTIONS } from './reader-flags.ts'
import { sqlInvalid, sqlRefused } from '../../duckdb/sql-errors.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import type { Scan, ValueCheck } from '../../../rdd/plan/fragment.ts'

/** Options of `read_csv` and similar readers: parsed values for Shoal, and SQL text to pass to DuckDB. */
export interface ReaderOptions {
  encoding: string
  /** union_by_name, if the user has set it. */
  isByName: boolean | undefined
  /** The name of the column with each row's file. */
  filename: string | undefined
  /** hive_partitioning. If undefined, it applies when all files have the same partition columns. */
  hasFolders: boolean | undefined
  folderTypes: Record<string, string>
  infersFolderTypes: boolean
  /** The number of records used for type inference. */
  sampleRows: number
  /** ignore_errors and all_varchar. */
  isLenient: boolean
  isAllText: boolean
  /** decimal_separator and thousands. */
  marks: ValueCheck['marks']
  /** skip_empty_rows and skip_footer, which DuckDB lacks. */
  skipsEmptyRows: boolean | undefined
  footerLines: number | undefined
  passed: ReadonlyMap<string, string>
}

/** DuckDB's default. */
const SAMPLE_ROWS = 20_480
const OWN = [...TABLE_OPTIONS, 'encoding', 'sample_size', 'skip_empty_rows', 'skip_footer']
/** Passed to DuckDB, and also interpreted by Shoal. */
const SHARED = ['ignore_errors', 'all_varchar', 'decimal_separator', 'thousands']
const FOOTER_LINES_MAX = 100
/** Shoal detects these from the content, and gives DuckDB decompressed text with uniform line endings. */
const IGNORED = ['compression', 'new_line', 'files_to_sniff', 'maximum_sample_files']
/** These options need tables or keys that outlive a task, or remap columns. */
const REFUSED = /^(?:store_rejects|rejects_\w+|encryption_config|schema)$/

export async function readerOptions(
  given: ReadonlyMap<string, string>,
  database: Database,
): Promise<ReaderOptions> {
  const values = new Map<string, string>()
  for (const [name, sql] of given) {
    if (REFUSED.test(name))
      throw sqlRefused(`the reader's option ${name} is not available for files of the mesh`)
    if (!OWN.includes(name) && !SHARED.includes(name)) continue
    // DuckDB lets the types in hive_types stand without quotes.
    const value =
      name === 'hive_types' ? `to_json(${sql.replaceAll(/:\s*(\w+)\s*(?=[,}])/g, ": '$1'")})` : sql
    values.set(name, (await database.rows<[string]>(`SELECT coalesce((${value})::VARCHAR, '')`))[0]![0])
  }
  const flag = flagsOf(values)
  const filename = values.get('filename') ?? 'false'
  const sampleRows = Number(values.get('sample_size') ?? SAMPLE_ROWS)
  if (!(sampleRows >= 1 || sampleRows === -1))
    throw sqlInvalid('sample_size is a number of rows, or -1 for all')
  const footerLines = values.has('skip_footer') ? Number(values.get('skip_footer')) : undefined
  if (
    footerLines !== undefined &&
    !(Number.isInteger(footerLines) && footerLines >= 0 && footerLines <= FOOTER_LINES_MAX)
  )
    throw sqlInvalid(`skip_footer is a number of lines from 0 to ${FOOTER_LINES_MAX}`)
  const marks = { decimal: values.get('decimal_separator') ?? '.', thousands: values.get('thousands') ?? '' }
  return {
    encoding: knownEncoding(values.get('encoding') ?? 'utf-8'),
    isByName: flag('union_by_name'),
    isLenient: flag('ignore_errors') ?? false,
    isAllText: flag('all_varchar') ?? false,
    marks: marks.decimal + marks.thousands === '.' ? undefined : marks,
    skipsEmptyRows: flag('skip_empty_rows'),
    footerLines,
    filename: /^(?:false|0)$/.test(filename) ? undefined : filename.replace(/^(?:true|1)$/, 'filename'),
    hasFolders: flag('hive_partitioning'),
    folderTypes: JSON.parse(values.get('hive_types') || '{}') as Record<string, string>,
    infersFolderTypes: flag('hive_types_autocast') ?? true,
    sampleRows: sampleRows === -1 ? Infinity : sampleRows,
    passed: new Map([...given].filter(([name]) => !OWN.includes(name) && !IGNORED.includes(name))),
  }
}

/** @throws SQL_INVALID for Shoal's own options of CSV in another reader */
export function checkOptionsFor(
  format: Scan['format'],
  { skipsEmptyRows, footerLines }: ReaderOptions,
): void {
  if (format !== 'csv' && (skipsEmptyRows ?? footerLines) !== undefined)
    throw sqlInvalid(`skip_empty_rows and skip_footer are options of read_csv, not of read_${format}`)
}

/** The arguments to pass to DuckDB, except those that the planner sets itself. */
export function passedOn({ passed }: ReaderOptions, overridden: readonly string[] = []): string[] {
  return [...passed]
    .filter(([name]) => !overridden.includes(name))
    .map(([name, sql]) => `${identifier(name)} = ${sql}`)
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
