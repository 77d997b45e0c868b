import type { StoredColumnsOf } from '../../../rdd/io/formats/schema/temporal-columns.ts'
import type { GivenRows, TableFiles, VectorFiles } from '../../delta/write/table-layout.ts'
import type { TableRows } from '../../delta/write/transaction.ts'
import type { TableWrite } from '../../delta/write/table-write.ts'
import { ImplicitTxn } from '../../delta/write/implicit-txn.ts'
import { currentFences, withTxn, type Fences } from '../../delta/write/write-txn.ts'
import type { SchemaOptions } from '../../../rdd/io/formats/parquet/parquet-bytes.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import { deferred } from '../../../rdd/lineage/builders.ts'
import { implicitColumns } from '../../../rdd/lineage/implicit-columns.ts'
import type { Lineage } from '../../../rdd/lineage/lineage.ts'
import { deltaSink } from '../../../rdd/lineage/saved-lineage.ts'
import type { JobLabels } from '../../../rdd/plan/ports/job-runner.ts'
import type { ActionContext, QueryHost, SqlQuery } from '../query-engine.ts'
import type { Dataset } from '../../../rdd/dataset/dataset.ts'
import type { DatasetEnvironment } from '../../../rdd/dataset/environment.ts'
import type { ActionOptions } from '../../../rdd/dataset/run.ts'
import { modeOf, writeParts } from '../../../rdd/dataset/saving/saving.ts'
import { givenType, mergingFiles, widenerOf } from '../datasets/schema-merging.ts'
import { tablesReadBy } from '../stored-results.ts'
import { hasNoRows, typedRows, typedSource, warnOfJson } from '../datasets/typed-source.ts'
import { withAmbiguities } from '../datasets/ambiguous-columns.ts'
import { destinationOf, storingAllColumns } from '../../../rdd/plan/destination.ts'
import type { SavedTable, TableSaveOptions, TableSink } from '../../../rdd/dataset/saving/table-sink.ts'
import type { ColumnOrigins, FileValue } from '../../duckdb/values/file-values.ts'
import { datasetOrigins, datasetWithText } from '../datasets/dataset-origins.ts'
import { invariant } from '../../../base/errors.ts'
import {
  canonicalKey,
  canonicalSetting,
  DELETION_VECTORS,
  keyFault,
  valueFault,
} from '../../delta/log/properties.ts'

/** Writes queries and datasets to Delta tables. */

export const deltaTableSink: TableSink = {
  save: (dataset, name, options) =>
    saveAsTable(dataset.environment, name, datasetRows(dataset, options), options),
}

export type JobOptions = ActionOptions &
  Pick<ActionContext['options'], 'destination' | 'storedColumns'> & { replication?: number }

export type HostOf = (text: string, timeZone: string, options: JobOptions) => QueryHost

/** Rows with known columns. */
interface OpenRows extends GivenRows, Disposable {
  /** The rows have already updated their accumulators. */
  isCounted: boolean
  timeZone: string
  origins: ColumnOrigins
  /** Opens the same rows, with these values of their origins read as text. */
  withText(texts: readonly FileValue[]): RowsOpener
  /** Returns a lineage whose elements are the contents of the data files. */
  lineageOf(files: TableFiles | VectorFiles): Lineage
}

export type RowsOpener = (action: ActionContext) => Promise<OpenRows>

export function queryRows(ready: (action: ActionContext) => Promise<SqlQuery>): RowsOpener {
  return async action => {
    const query = await ready(action)
    return {
      columns: await query.columns(action),
      isZoned: query.isZoned,
      timeZone: query.timeZone,
      isCounted: false,
      origins: await query.ownOrigins(action),
      withText: texts => queryRows(later => query.withText(texts, later)),
      lineageOf: files =>
        deferred([], 'sql', probe => query.files(files, false, { ...probe, isForCaller: true })),
      [Symbol.dispose]() {},
    }
  }
}

/** The tasks that compute the rows also write the files, with no shuffle between. */
function datasetRows(dataset: Dataset, schema: SchemaOptions = {}): RowsOpener {
  return async ({ options }) => {
    const naming = { operator: 'saveAsTable', subject: 'saveAsTable(): the dataset' }
    using stack = new DisposableStack()
    const rows = stack.use(await typedRows(naming, dataset, schema, storingAllColumns(options)))
    // Without rows, `types` alone would define a table that lacks the inferred columns.
    const hasColumns = Object.keys(rows.types).length > 0 && !rows.isPartial
    if (!hasColumns && !(rows.isInferred && (await hasNoRows(rows, options))))
      throw invalid('saveAsTable(): rows must be objects with at least one column')
    const source = hasColumns ? await typedSource(naming, rows, options) : undefined
    const described = (await source?.columns()) ?? []
    const implicit = rows.isInferred ? implicitColumns(dataset.lineage) : []
    const given = described.map(column => ({
      ...column,
      type: givenType(rows, column),
      isImplicit: implicit.includes(column.name),
      isDeclared: !rows.isInferred || Object.hasOwn(schema.types ?? {}, column.name),
    }))
    const columns = await withAmbiguities(dataset, rows, given, options)
    const held = stack.move()
    return {
      columns,
      isZoned: false,
      timeZone: 'UTC',
      isCounted: rows.isCached,
      origins: datasetOrigins(dataset, described, schema),
      withText: texts => datasetRows(datasetWithText(dataset, texts), schema),
      lineageOf(files) {
        invariant(files.format === 'delta', 'only queries find the rows to delete')
        warnOfJson(naming, dataset, rows.mixed)
        return source!.files(files)
      },
      [Symbol.dispose]: () => held.dispose(),
    }
  }
}

/** @param timeZone For `replaceWhere`. @throws PLAN_INVALID for invalid options, and the errors of `writeRows` */
export async function saveAsTable(
  environment: DatasetEnvironment,
  name: string,
  open: RowsOpener,
  given: TableSaveOptions = {},
  timeZone?: () => Promise<string | undefined>,
): Promise<SavedTable> {
  const { overwrite: _overwrite, partitionBy, replaceWhere, values, autoCompact, properties, ...rest } = given
  const options = { name: 'saveAsTable', ...rest }
  if (typeof name !== 'string')
    throw invalid(`saveAsTable() takes the name of a table, as in saveAsTable('sales')`)
  const mode = tableModeOf(given)
  const names = partitionBy === undefined ? undefined : [partitionBy].flat()
  if (names?.some(each => typeof each !== 'string'))
    throw invalid(`saveAsTable(): partitionBy is a list of column names, such as ['year', 'month']`)
  for (const flag of ['mergeSchema', 'autoCompact'] as const)
    if (typeof (given[flag] ?? false) !== 'boolean') throw invalid(`saveAsTable(): ${flag} is true or false`)
  const labels = environment.runner.labels(options)
  const implicit = new ImplicitTxn(environment.connection, given)
  const fences = currentFences(environment.connection)
  const errors: Error[] = []
  const result = await withTxn('saveAsTable', given, async txn => {
    if (mode === 'ignore' && txn?.admit !== undefined)
      throw invalid(
        `saveAsTable(): mode: 'ignore' would drop every batch once the table exists: use 'append'`,
      )
    const { maintainAfterSave, rowReplacer, writablePath } = await import('../query-engine.ts')
    const write: TableWrite = { mode, partitionBy: names, txn, properties: propertiesOf(properties) }
    const { hostOf } = environment
    if (replaceWhere !== undefined)
      write.replaceWhere = rowReplacer(
        replaceWhere,
        hostOf(replaceWhere, (await timeZone?.()) ?? 'UTC', options),
        values && { values },
      )
    const path = await writablePath(environment.files, name, { signal: options.signal })
    if (fences.has(path) && (mode === 'errorIfExists' || mode === 'ignore')) throw mustAppend(path)
    const destination = destinationOf(path, fences, {
      match: [],
      mergesSchema: given.mergeSchema === true,
      partitionBy: names,
      errors,
    })
    const storedColumns = columnsOfTable(environment, path, options.signal)
    const saved = await implicit.run(mode === 'append', (own = txn) =>
      writeToTable(
        environment,
        path,
        open,
        { ...options, ...write, txn: own, fences, destination, storedColumns },
        labels,
      ),
    )
    if (mode !== 'ignore') implicit.noteWritten(path, mode === 'append' ? 'keeps' : 'removes', saved.rowCount)
    if (saved.skipped) return saved
    txn?.countRows?.(saved.rowCount)
    const host = hostOf('OPTIMIZE', 'UTC', { ...options, name: 'autoCompact' })
    await maintainAfterSave(host, { path, version: saved.version, autoCompact })
    return saved
  })
  if (errors.length > 0) throw errors[0]
  return result
}

export function columnsOfTable(
  { files }: DatasetEnvironment,
  path: string,
  signal: AbortSignal | undefined,
): StoredColumnsOf {
  return async () => {
    const { loadSnapshot, typedColumns } = await import('../query-engine.ts')
    return typedColumns(await loadSnapshot(files, path, { signal }))
  }
}

function propertiesOf(given: unknown): Record<string, string> | undefined {
  if (given === undefined) return undefined
  if (typeof given !== 'object' || given === null || Symbol.iterator in given)
    throw invalid(`saveAsTable(): properties is an object, such as { '${DELETION_VECTORS}': true }`)
  const entries = Object.entries(given).map(([written, value]: [string, unknown]) => {
    const key = canonicalKey(written)
    const isScalar = typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean'
    if (!isScalar) throw invalid(`saveAsTable(): the property ${key} is a string, a number or a boolean`)
    const fault = keyFault(key) ?? valueFault(key, String(value))
    if (fault !== undefined) throw invalid(`saveAsTable(): ${fault}`)
    return [key, canonicalSetting(key, String(value))]
  })
  return Object.fromEntries(entries)
}

function tableModeOf(options: TableSaveOptions): TableWrite['mode'] {
  const { partitionOverwriteMode = 'static', replaceWhere } = options
  if (!/^(?:static|dynamic)$/i.test(partitionOverwriteMode))
    throw invalid(`saveAsTable(): partitionOverwriteMode is 'static' or 'dynamic'`)
  const given = modeOf('saveAsTable', options, ['overwritePartitions'])
  const mode = given === 'overwrite' && /^d/i.test(partitionOverwriteMode) ? 'overwritePartitions' : given
  if (replaceWhere === undefined && options.values !== undefined)
    throw invalid('saveAsTable(): values are the parameters of replaceWhere: pass that too, or remove them')
  if (replaceWhere === undefined) return mode
  if (typeof replaceWhere !== 'string' || replaceWhere.trim() === '')
    throw invalid(`saveAsTable(): replaceWhere is a SQL condition, such as "day = '2025-06-01'"`)
  if (mode === 'overwritePartitions')
    throw invalid('saveAsTable(): replaceWhere and an overwrite of partitions exclude each other')
  if (mode !== 'overwrite')
    throw invalid(
      `saveAsTable(): replaceWhere needs mode: 'overwrite': pass that to replace rows, or remove replaceWhere`,
    )
  return mode
}

export async function writeToTable(
  environment: DatasetEnvironment,
  path: string,
  open: RowsOpener,
  { fences, ...given }: TableWrite & JobOptions & { fences: Fences },
  labels: JobLabels = environment.runner.labels(given),
): Promise<SavedTable> {
  if (fences.has(path) && given.mode === 'overwrite' && given.replaceWhere === undefined)
    throw mustAppend(path)
  labels.output = path
  const lost = fences.get(path)?.signal
  const options = lost
    ? { ...given, signal: AbortSignal.any(given.signal ? [given.signal, lost] : [lost]) }
    : given
  const { writeRows } = await import('../../delta/write/table-write.ts')
  const widen = widenerOf(() => environment.hostOf('', 'UTC', options))
  const { files, connection, onWarning: warn } = environment
  const context = { files, connection, signal: options.signal, warn, fences }
  using stack = new DisposableStack()
  let rows: TableRows | undefined
  // A rerun takes the same rows, which update their accumulators only once.
  const openOnce = async (): Promise<TableRows> => {
    rows ??= stack.use(await tableRows(environment, open, options, labels))
    return { ...rows, [Symbol.dispose]() {} }
  }
  const attempt = (): Promise<SavedTable> => writeRows(context, path, options, openOnce, widen)
  // These run again after any conflict. A plain overwrite does not, but must outlast another writer's compaction.
  if (options.isStatement || options.replaceWhere !== undefined) return await attempt()
  const { isCausedByCompaction, withReruns } = await import('../../delta/commit/conflicts.ts')
  return await withReruns(attempt, context, error => isCausedByCompaction(context.files, error, context))
}

/** Binds rows to the job that saves them as data files. */
export async function tableRows(
  environment: DatasetEnvironment,
  open: RowsOpener,
  options: JobOptions,
  labels: JobLabels = environment.runner.labels(options),
): Promise<TableRows> {
  const { signal, taskTimeoutMs, destination, storedColumns } = options
  const action = { runsJobs: true, options: { signal, taskTimeoutMs, labels, destination, storedColumns } }
  const rows = await mergingFiles(open, options)(action)
  let { isCounted } = rows
  return {
    columns: rows.columns,
    isZoned: rows.isZoned,
    origins: { values: rows.origins.values, isFixed: value => rows.origins.isFixed(value, action) },
    withText: texts => tableRows(environment, rows.withText(texts), options, labels),
    async save(files, directory, prefix) {
      const dataset = { environment, lineage: rows.lineageOf(files) }
      const sink = deltaSink(files.format === 'delta' ? files.partitionBy : [], prefix)
      const saving = { ...options, mode: 'errorIfExists' } as const
      const nodes = await writeParts(dataset, directory, sink, saving, { labels, isCounted })
      isCounted = true
      return tablesReadBy(environment.connection, nodes)
    },
    [Symbol.dispose]: () => rows[Symbol.dispose](),
  }
}

function mustAppend(path: string): Error {
  return invalid(
    `${path} is the result table of a running newRows() loop, so it must keep the rows of all batches: ` +
      `use mode: 'append', or INSERT INTO`,
  )
}
