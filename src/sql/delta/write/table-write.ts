import { posix } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { ShoalError } from '../../../base/errors.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { NO_COLUMNS } from '../../duckdb/sql-types.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import type { Add } from '../log/actions.ts'
import { fieldNamed, holdsText, type Field } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { loadSnapshot } from '../log/table-log.ts'
import { withReruns, type ReadSet } from '../commit/conflicts.ts'
import { asVacuumConflict } from '../commit/vacuum-conflicts.ts'
import { partitionKey } from './partition-values.ts'
import { withKeptTypes } from './kept-types.ts'
import { skipWarning } from './save-warnings.ts'
import {
  mergedSchema,
  newSchema,
  schemaOf,
  withUntypedMarks,
  type GivenColumn,
  type ColumnMatch,
  type TableSchema,
} from './table-layout.ts'
import { deltaTypeOf } from './table-schema.ts'
import { Transaction, type TableRows, type WriteContext } from './transaction.ts'
import { checkTyped, hasUntypedColumns, mayBeNull, withWidening, type Widener } from './wider-types.ts'
import type { CommitStamp, WriteTxn } from './write-txn.ts'
import { checkWritable } from './writer-features.ts'
import type { SavedTable, TableMode } from '../../../rdd/dataset/saving/table-sink.ts'
import { unitedWithText } from './file-text.ts'

/** Writes rows to a Delta table: checks, the job, and the commit. */

export interface TableWrite {
  mode: TableMode
  /** Throw NOT_FOUND instead of creating the table. */
  mustExist?: boolean
  /** @default those of the table, if there is one */
  partitionBy?: readonly string[] | undefined
  /** How columns are matched to those of an existing table. @default 'name' */
  match?: ColumnMatch
  /** NOT NULL columns, if this write defines the schema. Absent for a save, which cannot declare any. */
  notNull?: readonly string[]
  /** Keeps the table's columns, adds the columns and struct fields that it lacks, and widens those that are too narrow. */
  mergeSchema?: boolean | undefined
  /** The write is skipped if the table has this version of the application, or a later one. */
  txn?: WriteTxn | undefined
  /** The table properties that it sets. */
  properties?: Record<string, string> | undefined
  stamp?: CommitStamp
  /** A statement starts again as a whole after a conflict. */
  isStatement?: boolean
  /** Limits an overwrite to some rows. It is called once the new ones are written. */
  replaceWhere?: ((transaction: Transaction, tables: ReplacedTables) => Promise<Replaced>) | undefined
}

export interface ReplacedTables {
  /** The files of the new rows. */
  written: Snapshot
  /** Undefined for a new table. */
  base: Snapshot | undefined
}

export interface Replaced extends Pick<ReadSet, 'removes' | 'dependsOn'> {
  /** The condition, for the table's history. */
  predicate?: string
}

/** @param open Called once, and only if there is something to write. */
export async function writeRows(
  context: WriteContext,
  given: string,
  write: TableWrite,
  open: () => Promise<TableRows>,
  widen: Widener,
): Promise<SavedTable> {
  const path = posix.resolve('/', given)
  const { txn } = write
  const options = { signal: context.signal }
  // These options say what is to happen to whatever the table holds by then.
  const isRerun = txn !== undefined || write.mergeSchema === true || write.replaceWhere !== undefined
  using stack = new DisposableStack()
  let lastBase: Snapshot | undefined
  let rows: TableRows | undefined
  const attempt = async (widenedVersions: readonly number[]): Promise<SavedTable> => {
    const base = await existingTable(context.files, path, write, options)
    lastBase = base
    if (base === undefined && isIncremental(write)) {
      checkMode(path, base, write)
      rows ??= stack.use(await open())
      // The table begins with its first rows. Until then, a checkpoint must not hear of it.
      if (columnsOf(rows).length === 0) return { version: -1, rowCount: 0, skipped: false }
    }
    if ((await isRepeated(context, path, base, txn)) || (base !== undefined && write.mode === 'ignore'))
      return { version: base!.version, rowCount: 0, skipped: true }
    checkMode(path, base, write)
    rows ??= stack.use(await open())
    // A writer that loses the race to create the table retries against the existing one.
    const saved = await writeOnce({ ...context, widenedVersions }, path, base, write, rows)
    return saved ?? (await attempt(widenedVersions))
  }
  const widening = (): Promise<SavedTable> =>
    withWidening(attempt, widen).catch(async (error: unknown) => {
      throw isRerun || write.isStatement ? await asVacuumConflict(error, lastBase, context) : error
    })
  if (write.isStatement) return await widening()
  // Another append may give a column its first type, which must not fail this one.
  return await withReruns(
    widening,
    context,
    async () => isRerun || (write.mode === 'append' && hasUntypedColumns(lastBase)),
  )
}

/** Whether it is one of a series of saves, of which a later one can create the table. */
function isIncremental({ mode, txn, isStatement }: TableWrite): boolean {
  return !isStatement && (mode === 'append' || mode === 'overwritePartitions' || txn !== undefined)
}

function columnsOf({ columns }: TableRows): readonly GivenColumn[] {
  return columns.length === 1 && columns[0]!.name === NO_COLUMNS ? [] : columns
}

/** Each attempt of a write asks whether its base has the `txn`. If one arrives later, the commit conflicts. */
export async function isRepeated(
  { files, signal, warn }: WriteContext,
  path: string,
  base: Snapshot | undefined,
  txn: WriteTxn | undefined,
): Promise<boolean> {
  if (txn?.admit !== undefined) return await txn.admit(path, base, signal)
  if (!txn || !base || (base.transactions.get(txn.appId)?.version ?? -1) < txn.version) return false
  const warning = await skipWarning(files, base, txn, { signal })
  if (warning !== undefined) warn(warning)
  return true
}

async function existingTable(
  files: FileResolver,
  path: string,
  { mustExist = false }: TableWrite,
  options: AbortOptions,
): Promise<Snapshot | undefined> {
  const snapshot = await loadSnapshot(files, path, options)
  if (snapshot !== undefined) return snapshot
  if (mustExist) throw noTable(path)
  const [first] = await files.store.list(path, options)
  if (first === undefined) return undefined
  // Another writer may have created it just now.
  const created = await loadSnapshot(files, path, options)
  if (created !== undefined) return created
  throw new ShoalError(
    'ALREADY_EXISTS',
    { path },
    `${path} is not a table, and holds other files (${first.name}): move them away, or choose another name`,
  )
}

export function noTable(path: string): ShoalError<'NOT_FOUND'> {
  return new ShoalError('NOT_FOUND', { path }, `there is no table at ${path}`)
}

function checkMode(path: string, base: Snapshot | undefined, write: TableWrite): void {
  const { mode, partitionBy } = write
  if (base !== undefined && mode === 'errorIfExists')
    throw new ShoalError(
      'ALREADY_EXISTS',
      { path },
      `the table ${path} exists already: add to it with INSERT or mode: 'append', or replace it with CREATE OR REPLACE or mode: 'overwrite'`,
    )
  const current = base?.metadata.partitionColumns
  if (mode === 'overwritePartitions' && (current ?? partitionBy ?? []).length === 0)
    throw sqlInvalid(
      `mode: 'overwritePartitions' needs partition columns, and ${path} has none: 'overwrite' replaces all rows`,
    )
  if (base === undefined) return
  checkWritable(base, mode !== 'append')
  if (replacesSchema(write) || partitionBy === undefined) return
  const { fields, partitionFields } = schemaOf(base)
  const isSame =
    partitionBy.length === partitionFields.length &&
    partitionBy.every((name, at) => fieldNamed(fields, name) === partitionFields[at])
  const shown = (names: readonly string[] = []): string => names.join(', ') || 'no column'
  if (!isSame)
    throw sqlInvalid(`${path} is partitioned by ${shown(current)}, this write by ${shown(partitionBy)}`)
}

function replacesSchema({ mode, mergeSchema, replaceWhere }: TableWrite): boolean {
  return mode === 'overwrite' && mergeSchema !== true && replaceWhere === undefined
}

/** The columns of a table that a write creates or replaces. Those of a statement are final. */
function definedSchema(
  base: Snapshot | undefined,
  write: TableWrite,
  columns: readonly GivenColumn[],
): TableSchema {
  const { partitionBy = base?.metadata.partitionColumns ?? [], notNull = [] } = write
  const schema = newSchema(columns, partitionBy, notNull)
  if (write.isStatement) return schema
  const marked = withUntypedMarks(schema, columns)
  return base === undefined ? marked : withKeptTypes(marked, columns, base)
}

/** The columns of a table that a write keeps. @throws NarrowTable */
function keptSchema(base: Snapshot, write: TableWrite, columns: readonly GivenColumn[]): TableSchema {
  const { match = 'name' } = write
  const names = (match === 'name' ? columns : base.fields).map(({ name }) => name)
  const targets = typeof match === 'object' && !('updates' in match) ? match : names
  // A file's values would be read as text for a text column, so the write itself could not tell their type.
  checkTyped(
    base,
    columns.flatMap(({ type }, at) => (mayBeNull(type) ? [] : { name: targets[at] ?? '', type })),
  )
  return mergedSchema(schemaOf(base), write.mergeSchema ? columns : [])
}

/** Undefined if another writer has created the table first. */
async function writeOnce(
  context: WriteContext,
  path: string,
  base: Snapshot | undefined,
  write: TableWrite,
  rows: TableRows,
): Promise<SavedTable | undefined> {
  const { mode, txn, match = 'name' } = write
  const columns = columnsOf(rows)
  if (base === undefined && columns.length === 0)
    throw sqlInvalid(
      `the table ${path} would have no columns: rows must be objects, and if there are none, name the columns with { columns: { id: 'INT64' } }`,
    )
  const isDefining = base === undefined || (replacesSchema(write) && columns.length > 0)
  const schema = isDefining ? definedSchema(base, write, columns) : keptSchema(base, write, columns)
  using transaction = new Transaction(context, path, base, write.mergeSchema)
  const keepsText = (field: Field, at: number): boolean =>
    holdsText(field.type) && deltaTypeOf(columns[at]!.type, field.name) !== field.type
  // The first of several batches is stored like the later ones, and so are rows for a text column that stays.
  const isAsQueried = isDefining && mode !== 'append' && !schema.fields.some(keepsText)
  const written = isAsQueried ? { ...rows, origins: await unitedWithText(rows) } : rows
  const rowCount =
    columns.length === 0 ? 0 : await transaction.write(written, schema, isDefining ? 'position' : match)
  const changesTable =
    mode === 'overwrite' || txn !== undefined || !isDeepStrictEqual(schema.fields, base?.fields)
  if (base !== undefined && rowCount === 0 && !changesTable)
    return { version: base.version, rowCount, skipped: false }

  const replaced = await write.replaceWhere?.(transaction, { written: transaction.written(schema), base })
  const replacement = replaced ?? replacedBy(mode, base, transaction, schema)
  const version = await transaction.commit({
    operation: 'WRITE',
    parameters: {
      mode: base === undefined ? 'ErrorIfExists' : mode === 'append' ? 'Append' : 'Overwrite',
      partitionBy: JSON.stringify(schema.partitionFields.map(({ name }) => name)),
      ...(replaced?.predicate !== undefined && { predicate: replaced.predicate }),
      ...(mode === 'overwritePartitions' && { isDynamicPartitionOverwrite: 'true' }),
      ...(mode === 'overwrite' && transaction.reads.length > 0 && { readsTable: 'true' }),
    },
    metrics: { numOutputRows: rowCount },
    schema,
    properties: write.properties,
    stamp: write.stamp,
    txn,
    ...replacement,
  })
  if (version === undefined) return undefined
  return { version, rowCount, skipped: false }
}

function replacedBy(
  mode: TableMode,
  base: Snapshot | undefined,
  { adds, reads }: Transaction,
  { partitionFields }: TableSchema,
): Replaced {
  if (base === undefined || mode === 'append') return {}
  const keys = new Set(adds.map(add => partitionKey(add.partitionValues, partitionFields)))
  const isReplaced = (file: Add): boolean =>
    mode === 'overwrite' || keys.has(partitionKey(file.partitionValues, partitionFields))
  return {
    removes: base.files.values().filter(isReplaced).toArray(),
    dependsOn: ({ files }) => reads.length > 0 || files.values().some(isReplaced),
  }
}
