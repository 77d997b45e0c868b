import { posix } from 'node:path'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { ShoalError } from '../../../base/errors.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { NO_COLUMNS } from '../../duckdb/sql-types.ts'
import type { FileResolver } from '../../../rdd/plan/job-runner.ts'
import type { Add } from '../log/actions.ts'
import { fieldNamed } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { loadSnapshot } from '../log/table-log.ts'
import { partitionKey } from './partition-values.ts'
import { newSchema, schemaOf, type ColumnMatch, type TableSchema } from './table-layout.ts'
import { Transaction, type TableRows, type WriteContext } from './transaction.ts'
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

/**
 * @param open Called once, and only if there is something to write.
 * @returns undefined if the table exists, and the mode is 'ignore'
 */
export async function writeRows(
  context: WriteContext,
  given: string,
  write: TableWrite,
  open: () => Promise<TableRows>,
): Promise<WrittenTable | undefined> {
  const path = posix.resolve('/', given)
  using stack = new DisposableStack()
  let rows: TableRows | undefined
  // A writer that loses the race to create the table retries against the existing one.
  for (;;) {
    const base = await existingTable(context.files, path, write, { signal: context.signal })
    if (base !== undefined && write.mode === 'ignore') return undefined
    checkMode(path, base, write)
    rows ??= stack.use(await open())
    const written = await writeOnce(context, path, base, write, rows)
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
  context: WriteContext,
  path: string,
  base: Snapshot | undefined,
  write: TableWrite,
  rows: TableRows,
): Promise<WrittenTable | undefined> {
  const { mode, partitionBy = base?.metadata.partitionColumns ?? [], notNull = [], match = 'name' } = write
  const columns = rows.columns.length === 1 && rows.columns[0]!.name === NO_COLUMNS ? [] : rows.columns
  if (base === undefined && columns.length === 0)
    throw sqlInvalid(
      `the table ${path} would have no columns: rows must be objects, and if there are none, name the columns with { columns: { id: 'INT64' } }`,
    )
  const isDefining = base === undefined || (mode === 'overwrite' && columns.length > 0)
  const schema = isDefining ? newSchema(columns, partitionBy, notNull) : schemaOf(base)
  using transaction = new Transaction(context, path, base)
  const rowCount =
    columns.length === 0 ? 0 : await transaction.write(rows, schema, isDefining ? 'position' : match)
  if (base !== undefined && mode !== 'overwrite' && rowCount === 0) return { version: base.version, rowCount }

  const replaces = replacedBy(mode, transaction.adds, schema)
  const version = await transaction.commit({
    operation: 'WRITE',
    parameters: {
      mode: base === undefined ? 'ErrorIfExists' : replaces === undefined ? 'Append' : 'Overwrite',
      partitionBy: JSON.stringify(schema.partitionFields.map(({ name }) => name)),
    },
    metrics: { numOutputRows: rowCount },
    schema,
    removes: replaces && base?.files.values().filter(replaces).toArray(),
    dependsOn: replaces && (({ files }) => transaction.reads.length > 0 || files.values().some(replaces)),
  })
  return version === undefined ? undefined : { version, rowCount }
}

function replacedBy(
  mode: TableMode,
  adds: readonly Add[],
  { partitionFields }: TableSchema,
): ((file: Add) => boolean) | undefined {
  if (mode !== 'overwritePartitions') return mode === 'overwrite' ? () => true : undefined
  const keys = new Set(adds.map(add => partitionKey(add.partitionValues, partitionFields)))
  return file => keys.has(partitionKey(file.partitionValues, partitionFields))
}
