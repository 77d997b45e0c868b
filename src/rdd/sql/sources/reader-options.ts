import type { Database } from '../../duckdb/database.ts'
import { sqlInvalid, sqlRefused } from '../../duckdb/sql-errors.ts'
import { identifier } from '../../duckdb/sql-text.ts'

/** The options of `read_csv` and its like: the values of those that Shoal acts on, and the SQL of those for DuckDB. */
export interface ReaderOptions {
  encoding: string
  isByName: boolean
  /** The name of the column with each row's file. */
  filename: string | undefined
  /** Whether folders name columns. Undefined: when all files have the same ones. */
  hasFolders: boolean | undefined
  folderTypes: Record<string, string>
  guessesFolderTypes: boolean
  /** So many records decide the types of text. */
  sampleRows: number
  passed: ReadonlyMap<string, string>
}

/** As DuckDB has it. */
const SAMPLE_ROWS = 20_480
const OWN = [
  'encoding',
  'union_by_name',
  'filename',
  'hive_partitioning',
  'hive_types',
  'hive_types_autocast',
  'sample_size',
]
/** The content tells these, and DuckDB gets it unpacked and with one kind of line end. */
const NEEDLESS = ['compression', 'new_line', 'files_to_sniff', 'maximum_sample_files']
/** They need tables or keys that outlast a task, or change which column is which. */
const REFUSED = /^(?:store_rejects|rejects_\w+|encryption_config|schema)$/

export async function readerOptions(
  given: ReadonlyMap<string, string>,
  database: Database,
): Promise<ReaderOptions> {
  const values = new Map<string, string>()
  for (const [name, sql] of given) {
    if (REFUSED.test(name))
      throw sqlRefused(`the reader's option ${name} is not available for files of the mesh`)
    if (!OWN.includes(name)) continue
    // DuckDB lets the types in hive_types stand without quotes.
    const value =
      name === 'hive_types' ? `to_json(${sql.replaceAll(/:\s*(\w+)\s*(?=[,}])/g, ": '$1'")})` : sql
    values.set(name, (await database.rows<[string]>(`SELECT coalesce((${value})::VARCHAR, '')`))[0]![0])
  }
  const flag = (name: string): boolean | undefined => {
    const value = values.get(name)
    if (value === undefined) return undefined
    if (!/^(?:true|false|[01])$/i.test(value)) throw sqlInvalid(`${name} is true or false, not ${value}`)
    return /true|1/i.test(value)
  }
  const filename = values.get('filename') ?? 'false'
  const sampleRows = Number(values.get('sample_size') ?? SAMPLE_ROWS)
  if (!(sampleRows >= 1 || sampleRows === -1))
    throw sqlInvalid('sample_size is a number of rows, or -1 for all')
  return {
    encoding: knownEncoding(values.get('encoding') ?? 'utf-8'),
    isByName: flag('union_by_name') ?? false,
    filename: /^(?:false|0)$/.test(filename) ? undefined : filename.replace(/^(?:true|1)$/, 'filename'),
    hasFolders: flag('hive_partitioning'),
    folderTypes: JSON.parse(values.get('hive_types') || '{}') as Record<string, string>,
    guessesFolderTypes: flag('hive_types_autocast') ?? true,
    sampleRows: sampleRows === -1 ? Infinity : sampleRows,
    passed: new Map([...given].filter(([name]) => !OWN.includes(name) && !NEEDLESS.includes(name))),
  }
}

/** The options for DuckDB as arguments, without those that the planner has settled. */
export function passedOn({ passed }: ReaderOptions, settled: readonly string[] = []): string[] {
  return [...passed]
    .filter(([name]) => !settled.includes(name))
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
