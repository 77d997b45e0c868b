import { createHash } from 'node:crypto'
import { LRUCache } from 'lru-cache'
import { badContent } from '../../base/content/bad-content.ts'
import { unescapeGlob } from '../../base/paths/glob.ts'
import { slashedSource } from '../../base/paths/machine-paths.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { ShoalError } from '../../base/errors.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import { tableOrFiles } from '../delta/read/delta-path.ts'
import type { KnownTable } from '../delta/read/known-table.ts'
import { adviseCompaction } from '../delta/read/small-files.ts'
import type { Database } from '../duckdb/database.ts'
import { sqlInvalid, sqlRefused } from '../duckdb/sql-errors.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { FoundFile } from '../../rdd/plan/inputs/file-layout.ts'
import type { Scan } from '../../rdd/plan/fragment.ts'
import type { FileResolver } from '../../rdd/plan/ports/job-runner.ts'
import { isRemotePath, shownPath } from '../../rdd/plan/remote-access.ts'
import type { Lister } from '../../rdd/plan/tables/table-formats.ts'
import { listingAhead } from '../../rdd/plan/tables/table-inputs.ts'
import { bytesOfSplits, type StoredTable } from '../planner/steps/relation.ts'
import { withoutWorkbooks } from './workbook/workbook-files.ts'
import type { ConnectionState } from './connection-state.ts'
import { checkNotFixed, fixedSnapshot } from './fixed-versions.ts'
import { csvTable } from './csv/csv-table.ts'
import { deltaSource } from './delta/delta-source.ts'
import { emptySave, holdsSave } from './files/empty-save.ts'
import { fileConstants } from './files/file-constants.ts'
import { inspectedFiles, type InspectionContext, type InspectionResult } from './files/file-inspection.ts'
import { jsonTable } from './json/json-table.ts'
import { parquetTable } from './parquet/parquet-table.ts'
import { checkOptionsFor, readerOptions } from './files/reader-options.ts'
import { checkNoTableFiles, tableLogOption } from './files/table-files-check.ts'
import { SKIPPING_BYTES_MIN, type TableSource } from './table-source.ts'
import { headOf } from './files/text-sample.ts'
import {
  columnWithText,
  NO_ORIGINS,
  readerOrigins,
  valuesFrom,
  type ColumnOrigins,
} from '../duckdb/values/file-values.ts'
import { SkippedFiles } from '../../rdd/plan/inputs/skipped-files.ts'

/** Files as a query names them. */
export interface NamedFiles {
  paths: readonly string[]
  /** @default by the name of the first file, else by its content */
  format?: Scan['format'] | 'xlsx' | 'delta'
  /** The version of a Delta table. @default the latest */
  version?: number | undefined
  /** Chooses the version by time instead. */
  atMs?: number | undefined
  /** The Delta table at the path, if the caller has just revalidated it. */
  known?: KnownTable
  /** Reader options, as SQL. */
  options?: ReadonlyMap<string, string>
  /** The query is that of a view whose text was stored when the files of tables were read as plain ones. */
  admitsTableFiles?: boolean
  /** Makes the source of a Delta table, in place of its rows. */
  sourceOf?: (table: Snapshot) => Promise<TableSource>
}

export interface TableLookup extends AbortOptions {
  resolver: FileResolver
  connection: ConnectionState
  database: Database
  /** The query's time zone is not UTC, so instants are read as TIMESTAMPTZ. */
  isZoned?: boolean
  /** CSV and Parquet files are read with `union_by_name`, unless the query sets that option. */
  mergesSchema?: boolean | undefined
  /** Sends a warning to the requester. */
  warn: (message: string) => void
}

type InspectedTable = StoredTable & Pick<InspectionResult, 'inference'> & { implicit?: string[] }

const TABLES = { parquet: parquetTable, csv: csvTable, json: jsonTable } as const
const EXTENSIONS = [
  ['parquet', /\.(?:parquet|pq)$/i],
  ['csv', /\.[ct]sv(?:\.gz|\.zst)?$/i],
  ['json', /\.(?:json|jsonl|ndjson)(?:\.gz|\.zst)?$/i],
] as const

/** Per table. Further warnings appear once these are fixed. */
const WARNINGS_MAX = 20

/** Keyed by file versions. The size is counted as splits times columns, but even the smallest table takes kilobytes. */
const tableCache = new LRUCache<string, InspectedTable>({ max: 1_000, maxSize: 1_000_000 })

/** Files as a table. All its uses read the same versions of them. @throws NOT_FOUND, BAD_CONTENT, SQL_INVALID, SQL_REFUSED */
export async function filesSource(named: NamedFiles, lookup: TableLookup): Promise<TableSource> {
  const { paths, format, version, atMs } = named
  const { resolver, connection, signal } = lookup
  for (const path of paths) refuseScheme(path)
  const { ignoresLog, options } = await tableLogOption(named, lookup)
  const expected = format ?? formatByName(shownPath(paths[0] ?? ''))
  const cut = expected === 'csv' ? 'csv' : expected === 'json' ? 'lines' : 'binary'
  const mayBeTable = cut === 'binary' && format !== 'xlsx' && !ignoresLog
  let directories: Lister | undefined
  const skipped = new SkippedFiles(lookup.warn)
  const resolve = (): Promise<FoundFile[]> => {
    if (mayBeTable) directories = listingAhead(paths, resolver, { signal })
    return skipped.search(skip => resolver.resolveFiles(paths, { ...skip, signal, cut, isSampled: true }))
  }
  const isLatest = version === undefined && atMs === undefined
  const mustBeTable = format === 'delta' || !isLatest
  const choice = { version, atMs, mustBeTable, signal, invalid: sqlInvalid }
  const found =
    named.known?.snapshot ??
    (mustBeTable || mayBeTable ? await tableOrFiles(resolver, paths, choice, resolve) : await resolve())
  if (!Array.isArray(found)) {
    const snapshot = isLatest ? await fixedSnapshot(resolver, connection, found, lookup) : found
    if (named.sourceOf !== undefined) return await named.sourceOf(snapshot)
    if (isLatest) adviseCompaction(connection.advisedCompaction, found, lookup.warn)
    const checked = named.known && signal && { revision: named.known.revision, signal }
    return await deltaSource({ snapshot, isLatest, resolver, checked }, options, lookup)
  }
  for (const path of paths) checkNotFixed(connection.fixedVersions, path)
  if (directories !== undefined) await checkNoTableFiles(found, named, directories, lookup)
  skipped.warn()
  const plain = { paths, options, ...(format !== undefined && format !== 'delta' && { format }) }
  return sourceOf(await storedTable(found, plain, lookup))
}

/**
 * Parquet files that this session has written, as a table. No cache retains them.
 * @param found They satisfy `hasTableEncoding`.
 * @param shown Its name in plans.
 */
export async function sessionTable(
  found: FoundFile[],
  shown: string,
  { resolver, database, signal }: Omit<TableLookup, 'connection' | 'warn'>,
): Promise<TableSource> {
  const options = await readerOptions(new Map(), database)
  const inspection = { ...inspectedFiles(found, resolver, { signal }), database, isZoned: false, options }
  const table = (await tableOf(inspection, 'parquet', false))!
  return sourceOf({ ...table, scan: { ...table.scan, paths: [shown] }, hasTableEncoding: true })
}

function hasParameters(options: ReadonlyMap<string, string>): boolean {
  return options.values().some(sql => sql.includes('getvariable'))
}

function sourceOf({ inference, implicit = [], ...relation }: InspectedTable): TableSource {
  const columns = relation.columns.map(column => ({
    ...column,
    ...(relation.scan.format === 'json' && { isField: true }),
    ...(implicit.includes(column.name) && { isImplicit: true }),
  }))
  const origins = originsOf(relation, inference)
  const source: TableSource = {
    columns: async () => columns,
    relation: async () => ({ relation, steps: [] }),
    origins: async () => origins,
    async withText(all) {
      const texts = valuesFrom(origins, all)
      if (inference === undefined || texts.length === 0) return source
      const { readings, ...rest } = inference.withText(texts)
      return sourceOf({
        ...relation,
        ...rest,
        inference,
        implicit,
        columns: relation.columns.map(column => columnWithText(texts, column)),
        scan: { ...relation.scan, readings },
      })
    },
  }
  const { scan, splits } = relation
  if (scan.format === 'parquet' && splits.length > 1 && bytesOfSplits(splits) >= SKIPPING_BYTES_MIN)
    source.skipping = filter => filter.narrowed(relation)
  return source
}

function originsOf({ columns, scan }: StoredTable, inference: InspectedTable['inference']): ColumnOrigins {
  const { format: reader, readings, constants } = scan
  if (reader === 'parquet') return NO_ORIGINS
  const inferred = new Set(inference?.names)
  const notations = readings
    .flatMap(({ checks = [] }) => checks)
    .filter(({ format, marks }) => format ?? marks)
  return readerOrigins(
    columns.map(({ name, type }) => {
      if (!inferred.has(name) || constants.includes(name)) return undefined
      const notation = notations.find(({ column }) => column === name)
      return { name, type, reader, notation, givenFormats: inference?.formats }
    }),
  )
}

/** Infers the schema of files, or takes it from the cache. */
async function storedTable(
  listed: FoundFile[],
  { paths, ...named }: NamedFiles & { format?: Scan['format'] | 'xlsx' },
  { resolver, connection, database, signal, warn, isZoned = false, mergesSchema = false }: TableLookup,
): Promise<InspectedTable> {
  const shown = paths.map(shownPath)
  const withoutColumns = async (directory: string, error: Error): Promise<StoredTable> => {
    if (!(await holdsSave(directory, resolver, { signal }))) throw error
    return emptySave(shown, warn)
  }
  if (listed.length === 0) {
    const error = new ShoalError(
      'NOT_FOUND',
      { path: shown.join(',') },
      `there is no file in ${shown.join(', ')}`,
    )
    return await withoutColumns(unescapeGlob(slashedSource(paths[0] ?? '')), error)
  }
  const { found, format, options } = await withoutWorkbooks(listed, named, {
    resolver,
    connection,
    database,
    signal,
    warn,
  })
  const inspect = async (): Promise<InspectedTable | undefined> =>
    tableOf(
      {
        ...inspectedFiles(found, resolver, { signal }),
        database,
        isZoned,
        options: await readerOptions(options, database),
      },
      format,
      mergesSchema,
    )
  const key = createHash('sha256')
    .update(JSON.stringify([found, format, [...options], isZoned, mergesSchema]))
    .digest('hex')
  // The cache key does not include parameter values.
  const isCacheable = !hasParameters(options)
  const table = tableCache.get(key) ?? (await inspect())
  if (table === undefined) {
    const { path } = found[0]!
    return await withoutColumns(
      path.replace(/[^/]*$/, ''),
      badContent(path, 'it is empty, so it has no columns'),
    )
  }
  if (isCacheable)
    tableCache.set(key, table, { size: (table.splits.length + found.length) * table.columns.length + 1 })
  for (const warning of table.warnings.slice(0, WARNINGS_MAX)) warn(warning)
  return found === listed ? { ...table, scan: { ...table.scan, paths: shown } } : table
}

/** Undefined if no file has columns. */
async function tableOf(
  inspection: InspectionContext,
  named: Scan['format'] | undefined,
  mergesSchema: boolean,
): Promise<InspectedTable | undefined> {
  const format = named ?? (await formatOf(inspection))
  checkOptionsFor(format, inspection.options)
  const { options } = inspection
  const isByName = options.isByName ?? (mergesSchema && format !== 'json' ? true : undefined)
  const inspected = await TABLES[format]({ ...inspection, mergesSchema, options: { ...options, isByName } })
  if (inspected === undefined) return undefined
  const { columns: stored, readings, readingOf, ...layout } = inspected
  const filled = new Set(layout.splits.map(({ file }) => file))
  const constants = await fileConstants(inspection, filled, stored)
  const warnings = [...layout.warnings, ...constants.flatMap(({ warning }) => warning ?? [])]
  const columns = new Map(stored.map(column => [folded(column.name), column]))
  const { filename, encoding, syntax } = inspection.options
  if (filename !== undefined && columns.has(folded(filename)))
    throw sqlInvalid(
      `${inspection.files[0]!.path} has a column "${filename}" of its own: name another, as in ${syntax.options({ filename: 'path' })}`,
    )
  for (const { name, type } of constants) columns.set(folded(name), { name, type })
  const files = inspection.files.map(({ path, fileId, blocks }, index) => ({
    path,
    fileId,
    blocks,
    reading: Math.max(0, readingOf[index]!),
    constants: constants.map(({ values }) => values[index] ?? null),
  }))
  const scan = {
    format,
    encoding,
    files,
    readings,
    constants: constants.map(({ name }) => name),
    guessedWhole: [],
  }
  const implicit = constants.filter(({ isImplicit }) => isImplicit).map(({ name }) => name)
  return { kind: 'stored', columns: [...columns.values()], scan, ...layout, warnings, implicit }
}

async function formatOf({ files }: InspectionContext): Promise<Scan['format']> {
  const first = files.find(({ sizeBytes }) => sizeBytes > 0) ?? files[0]!
  let format = formatByName(first.path)
  if (format === undefined) {
    const head = await headOf(first, 'json', 'utf-8')
    format = head.startsWith('PAR1') ? 'parquet' : /^\s*[{[]/.test(head) ? 'json' : 'csv'
    if (format === 'csv' && head.includes('\0'))
      throw badContent(first.path, 'it is neither Parquet, nor CSV, nor JSON')
  }
  const odd = files.find(({ path }) => (formatByName(path) ?? format) !== format)
  if (odd !== undefined)
    throw badContent(
      odd.path,
      `it has another format than ${first.path}: choose the files with a pattern, such as '*.${format}'`,
    )
  return format
}

function formatByName(path: string): Scan['format'] | undefined {
  return EXTENSIONS.find(([, extension]) => extension.test(path))?.[0]
}

function refuseScheme(path: string): void {
  const scheme = /^([a-z][a-z\d+]*):\/\//i.exec(path)?.[1]?.toLowerCase()
  if (scheme === undefined || scheme === 'file' || isRemotePath(path)) return
  const fetch = scheme === 'gs' ? 'gcloud storage cat ADDRESS' : 'curl -fL ADDRESS'
  throw sqlRefused(
    `a query reads the mesh, s3:// and https://, not ${scheme}:// addresses: store the file first, with \`${fetch} | shoal fs put - /PATH\``,
  )
}
