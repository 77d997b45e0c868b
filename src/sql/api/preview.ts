import { bodyOf } from '../../base/transport/body.ts'
import { hasCode, invariant } from '../../base/errors.ts'
import { escapeGlob } from '../../base/paths/glob.ts'
import { truncate } from '../../base/printable.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import { printColumns } from '../../rows/types/duckdb-types.ts'
import { Database } from '../duckdb/database.ts'
import { withoutPeer, type FragmentHost } from '../duckdb/fragment-host.ts'
import { JOINED } from '../sources/files/joined-files.ts'
import { DuckError, sqlInvalid } from '../duckdb/sql-errors.ts'
import { skipsRows, type Column, type Reading, type Scan } from '../../rdd/plan/fragment.ts'
import type { FileResolver } from '../../rdd/plan/ports/job-runner.ts'
import type { ConnectionState } from '../sources/connection-state.ts'
import { filesSource } from '../sources/files-source.ts'
import { firstRecords } from '../sources/files/text-sample.ts'
import { fragmentOf } from '../planner/steps/fragment-of.ts'
import type { InputSplit, StoredTable } from '../planner/steps/relation.ts'
import { allOf, wholeStep } from '../planner/steps/step.ts'
import { requesterInput } from '../../rdd/io/formats/file-input.ts'
import { plainSettings } from '../query/computed-source.ts'

export interface Preview {
  columns: Column[]
  /** Formatted by DuckDB. Long values are truncated. */
  rows: (string | null)[][]
  moreRows: boolean
  moreColumns: boolean
  warnings: string[]
  /** Set for CSV that `mesh.csv` parses the same way: a header in the first line, and standard quoting. */
  delimiter?: string
}

const ROWS = 100
/** Records to read from a text file. Blank lines count as records but yield no rows. */
const RECORDS = 4 * ROWS
const COLUMNS = 200
const CELL_CHARS = 500
/** DuckDB decodes 2,048 rows at a time. */
const DECODED_ROWS = 4_096
/** No further row groups or files are read once either limit is reached. */
const SPLITS = { count: 16, bytes: 2 ** 20 } as const
const MEMORY_BYTES = 512 * 2 ** 20

interface Environment {
  files: FileResolver
  connection: ConnectionState
}

/**
 * The first rows of a file or directory, with the schema that a query would get. No job runs: one task reads the beginning in
 * this process, whereas a query with LIMIT scans every partition.
 */
export async function preview(path: string, environment: Environment, signal: AbortSignal): Promise<Preview> {
  const warnings: string[] = []
  const table = await tableAt(path, environment, text => warnings.push(text), signal)
  const { scan } = table
  const columns = table.columns.slice(0, COLUMNS)
  let isTruncated = firstSplits(table).length < startingSplits(table).length
  const host = hostOf(scan, environment.files, () => (isTruncated = true), signal)
  const rows = await firstRows(table, columns, { ...host, firstRows: DECODED_ROWS }, signal).catch(
    async (error: unknown) => {
      // The first rows may have longer lists than the pages that were fetched.
      const isUnreadable = hasCode(error, 'BAD_CONTENT') || hasCode(error, 'SQL_FAILED')
      if (scan.format !== 'parquet' || !isUnreadable) throw error
      return await firstRows(table, columns, host, signal)
    },
  )
  const delimiter = scan.format === 'csv' ? plainDelimiter(scan.readings[0]!) : undefined
  return {
    columns: printColumns(columns),
    rows: rows.slice(0, ROWS),
    moreRows: rows.length > ROWS || isTruncated,
    moreColumns: table.columns.length > COLUMNS,
    warnings,
    ...(delimiter !== undefined && { delimiter }),
  }
}

/** Fetches one extra row, to detect whether there are more. */
async function firstRows(
  table: StoredTable,
  columns: TypedColumn[],
  host: FragmentHost,
  signal: AbortSignal,
): Promise<Preview['rows']> {
  const inputs = [allOf({ name: 'previewed', columns }, { ...table, splits: firstSplits(table) })]
  const node = fragmentOf(
    wholeStep('preview', `FROM previewed LIMIT ${ROWS + 1}`, columns, inputs),
    { kind: 'rows', options: { asText: true } },
    plainSettings(),
  )
  // Programs that only plan queries do not load it.
  const { runFragment } = await import('../execution/run-fragment.ts')
  const rows: Preview['rows'] = []
  for await (const batch of runFragment(node.fragment, host, signal))
    for (const row of batch) rows.push(columns.map(({ name }) => truncated(Reflect.get(Object(row), name))))
  return rows
}

function plainDelimiter({ headLines, headOptions, options, quoting }: Reading): string | undefined {
  const isPlain =
    headLines === 1 &&
    headOptions.includes('header = true') &&
    quoting?.quote === '"' &&
    quoting.escape === '"' &&
    quoting.delimiter.length === 1 &&
    !options.some(option => /^comment = '[^']/.test(option))
  return isPlain ? quoting.delimiter : undefined
}

async function tableAt(
  path: string,
  { files: resolver, connection }: Environment,
  warn: (text: string) => void,
  signal: AbortSignal,
): Promise<StoredTable> {
  await using database = await Database.open({ signal })
  try {
    await database.applySettings(plainSettings())
    const source = await filesSource(
      { paths: [escapeGlob(path)] },
      { resolver, connection, database, signal, warn },
    )
    const { relation } = await source.relation({ runsJobs: false, options: { signal } })
    invariant(relation.kind === 'stored', 'files are a stored table')
    return relation
  } catch (error) {
    throw error instanceof DuckError ? sqlInvalid(error.reason) : error
  }
}

/** Text is always read from the start of its file, so only each file's first split is used. */
function startingSplits({ splits, scan }: StoredTable): InputSplit[] {
  return scan.format === 'parquet' ? splits : splits.filter(({ start }) => start === 0)
}

function firstSplits(table: StoredTable): InputSplit[] {
  const taken: InputSplit[] = []
  let rows = 0
  let bytes = 0
  for (const split of startingSplits(table)) {
    taken.push(split)
    if (!skipsRows(table.scan.files[split.file]!)) rows += split.rows ?? 0
    bytes += split.end - split.start
    if (rows > ROWS || bytes >= SPLITS.bytes || taken.length === SPLITS.count) break
  }
  return taken
}

function hostOf(
  scan: Scan,
  resolver: FileResolver,
  onTruncated: () => void,
  signal: AbortSignal,
): FragmentHost {
  const { format, files, readings } = scan
  return {
    partition: 0,
    partitions: 1,
    operator: 'preview',
    native: withoutPeer('preview', MEMORY_BYTES),
    open(file) {
      const stored = requesterInput(file, resolver, { signal })
      if (format === 'parquet') return stored
      // A JSON document (reading 1) cannot be truncated, and small files are concatenated from their stored bytes.
      const { reading } = files.find(({ path }) => path === file.path)!
      const isDocument = format === 'json' && reading === 1
      const isJoined = files.length > 1 && stored.sizeBytes <= JOINED.fileBytes
      if (isDocument || isJoined) return stored
      // An error's line number includes the lines of the empty range before the split.
      return {
        ...stored,
        bytes: (start, end) =>
          start === end
            ? bodyOf(new Uint8Array())
            : firstRecords(stored, scan, readings[reading]!, RECORDS, onTruncated),
      }
    },
    readParent: () => Promise.reject(new Error('a preview has no parents')),
    reserve: () => true,
    awaitMemory: async totalBytes => totalBytes <= MEMORY_BYTES,
    economize: () => {},
    free: () => {},
    warn: () => {},
    countRead: () => {},
  }
}

function truncated(value: unknown): string | null {
  return typeof value === 'string' ? truncate(value, CELL_CHARS) : null
}
