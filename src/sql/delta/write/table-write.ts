import { randomUUID } from 'node:crypto'
import { posix } from 'node:path'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode, ShoalError } from '../../../base/errors.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { NO_COLUMNS } from '../../duckdb/sql-types.ts'
import type { TableVersion } from '../../../rdd/plan/fragment.ts'
import type { FileResolver } from '../../../rdd/plan/job-runner.ts'
import type { Add } from '../log/actions.ts'
import { fieldNamed } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { loadSnapshot } from '../log/table-log.ts'
import { checkpointIfDue } from './checkpoint.ts'
import { actionLines, addsOf, commitActions } from './commit-actions.ts'
import { commit } from './commit.ts'
import { checkConflicts, conflict, type ReadSet } from './conflicts.ts'
import { partitionKey } from './partition-values.ts'
import { StagedWrite } from './staged-write.ts'
import {
  newSchema,
  schemaOf,
  tableFiles,
  type ColumnMatch,
  type GivenRows,
  type TableFiles,
  type TableSchema,
} from './table-layout.ts'
import { textWarnings } from './text-warnings.ts'
import { checkWritable } from './writer-features.ts'
import type { TableMode } from '../../../rdd/dataset/table-sink.ts'

/** Writes rows to a Delta table: checks, the job, and the commit. */

export interface TableWrite {
  mode: TableMode
  /** Throw NOT_FOUND instead of creating the table. */
  mustExist?: boolean
  /** @default those of the table, if there is one */
  partitionBy?: readonly string[] | undefined
  /** How columns are matched to those of an existing table. @default 'name' */
  match?: ColumnMatch
  /** NOT NULL columns, if this write defines the schema. */
  notNull?: readonly string[]
}

export interface WrittenTable {
  /** The table's version after the write. */
  version: number
  rowCount: number
}

export interface TableRows extends GivenRows, Disposable {
  /** Runs a job that saves the files below `prefix` in a new directory. @returns the tables that it has read */
  save(files: TableFiles, directory: string, prefix: string): Promise<TableVersion[]>
}

interface WriteOptions extends AbortOptions {
  warn: (message: string) => void
}

/**
 * @param open Called once, and only if there is something to write.
 * @returns undefined if the table exists, and the mode is 'ignore'
 */
export async function writeRows(
  files: FileResolver,
  given: string,
  write: TableWrite,
  open: () => Promise<TableRows>,
  options: WriteOptions,
): Promise<WrittenTable | undefined> {
  const path = posix.resolve('/', given)
  using stack = new DisposableStack()
  let rows: TableRows | undefined
  // A writer that loses the race to create the table retries against the existing one.
  for (;;) {
    const base = await existingTable(files, path, write, { signal: options.signal })
    if (base !== undefined && write.mode === 'ignore') return undefined
    checkMode(path, base, write)
    rows ??= stack.use(await open())
    const written = await writeOnce(files, path, base, write, rows, options)
    if (written !== undefined) return written
  }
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
    `${path} is no table, and holds other files (${first.name}): move them away, or choose another name`,
  )
}

export function noTable(path: string): ShoalError<'NOT_FOUND'> {
  return new ShoalError('NOT_FOUND', { path }, `there is no table at ${path}`)
}

function checkMode(path: string, base: Snapshot | undefined, { mode, partitionBy }: TableWrite): void {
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
  if (mode === 'overwrite' || partitionBy === undefined) return
  const { fields, partitionFields } = schemaOf(base)
  const isSame =
    partitionBy.length === partitionFields.length &&
    partitionBy.every((name, at) => fieldNamed(fields, name) === partitionFields[at])
  const shown = (names: readonly string[] = []): string => names.join(', ') || 'no column'
  if (!isSame)
    throw sqlInvalid(`${path} is partitioned by ${shown(current)}, this write by ${shown(partitionBy)}`)
}

/** Undefined if another writer has created the table first. */
async function writeOnce(
  files: FileResolver,
  path: string,
  base: Snapshot | undefined,
  write: TableWrite,
  rows: TableRows,
  { signal, warn }: WriteOptions,
): Promise<WrittenTable | undefined> {
  const { mode, partitionBy = base?.metadata.partitionColumns ?? [], notNull = [], match = 'name' } = write
  const columns = rows.columns.length === 1 && rows.columns[0]!.name === NO_COLUMNS ? [] : rows.columns
  const options = { signal }
  if (base === undefined && columns.length === 0)
    throw sqlInvalid(
      `the table ${path} would have no columns: rows must be objects, and if there are none, name the columns with { columns: { id: 'INT64' } }`,
    )
  const isDefining = base === undefined || (mode === 'overwrite' && columns.length > 0)
  const schema = isDefining ? newSchema(columns, partitionBy, notNull) : schemaOf(base)
  const layout =
    columns.length === 0 ? undefined : tableFiles(path, schema, rows, isDefining ? 'position' : match)
  const id = randomUUID()
  using staged = new StagedWrite(files, id, options)
  const read = layout === undefined ? [] : await rows.save(layout, staged.directory, staged.prefix)
  const written = layout === undefined ? [] : await staged.writtenFiles()
  const adds = addsOf(staged.folder, written, schema)
  const rowCount = written.reduce((sum, { statistics }) => sum + statistics.rows, 0)
  if (base !== undefined && mode !== 'overwrite' && rowCount === 0) return { version: base.version, rowCount }

  const versions = read.filter(table => table.isLatest && posix.normalize(`${table.path}/`) === `${path}/`)
  const readsTable = versions.length > 0
  const replaces = replacedBy(mode, adds, schema)
  const dependsOn = replaces && (readsTable ? () => true : replaces)
  const readSet = base && { snapshot: base, ...(dependsOn && { dependsOn }) }
  if (readSet?.dependsOn !== undefined) await checkReads(files, readSet, versions, options)
  await staged.putCommit(
    actionLines(commitActions({ id, base, schema, adds, replaces, readsTable })),
    base === undefined,
  )
  const version = await commit(files, { path, id, staged, readSet }, options)
  if (version === undefined) return undefined

  if (layout !== undefined) for (const warning of textWarnings(path, schema, layout, adds)) warn(warning)
  // The write is committed, so later errors must not fail it.
  if (base !== undefined && adds.length === 0)
    await files.store.remove(`${path}/${staged.folder}`, { signal, skipTrash: true }).catch(() => undefined)
  else if (base !== undefined)
    await checkpointIfDue(files, base, version, staged.folder, options).catch((error: unknown) =>
      warn(`version ${version} of ${path} was written, but its checkpoint was not: ${String(error)}`),
    )
  return { version, rowCount }
}

function replacedBy(
  mode: TableMode,
  adds: readonly Add[],
  { partitionFields }: TableSchema,
): ReadSet['dependsOn'] {
  if (mode !== 'overwritePartitions') return mode === 'overwrite' ? () => true : undefined
  const keys = new Set(adds.map(add => partitionKey(add.partitionValues, partitionFields)))
  return file => keys.has(partitionKey(file.partitionValues, partitionFields))
}

/** Prevents lost updates: the query may have been bound to a version much older than the write's base. */
async function checkReads(
  files: FileResolver,
  readSet: ReadSet,
  reads: readonly TableVersion[],
  options: AbortOptions,
): Promise<void> {
  const { path, version: current, metadata } = readSet.snapshot
  if (reads.some(({ id }) => id !== metadata.id))
    throw conflict(path, 'it was dropped and created again after the query had read it')
  for (const version of new Set(reads.map(read => read.version))) {
    if (version === current) continue
    const snapshot = await loadSnapshot(files, path, { ...options, version }).catch((error: unknown) => {
      if (!hasCode(error, 'NOT_FOUND')) throw error
    })
    if (snapshot === undefined) throw conflict(path, `version ${version}, which the query has read, is gone`)
    checkConflicts({ ...readSet, snapshot }, readSet.snapshot)
  }
}
