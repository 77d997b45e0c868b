import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { WrittenFile } from '../../../rdd/plan/inputs/file-pieces.ts'
import type { Action, Add, Metadata } from '../log/actions.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { schemaOf, type TableSchema } from './table-layout.ts'
import { protocolFor } from './writer-features.ts'

/** One write to a table. */
export interface Change {
  /** Uniquely identifies the commit. */
  id: string
  /** Undefined for a new table. */
  base: Snapshot | undefined
  schema: TableSchema
  adds: Add[]
  /** Selects the files that it removes. Absent for an append. */
  replaces: ((file: Add) => boolean) | undefined
  readsTable: boolean
}

/** All files get the same modification time, so that readers order them by path. */
export function addsOf(
  folder: string,
  files: readonly WrittenFile[],
  { partitionFields }: TableSchema,
): Add[] {
  const modificationTime = Date.now()
  return files.map(({ path, values, bytes, statistics }) => ({
    path: encodeURIComponent(`${folder}/${path}`).replaceAll('%2F', '/').replaceAll('%3D', '='),
    partitionValues: Object.fromEntries(partitionFields.map(({ name }, at) => [name, values[at] ?? null])),
    size: bytes,
    modificationTime,
    dataChange: true,
    stats: statistics.json,
  }))
}

export function commitActions({ id, base, schema, adds, replaces, readsTable }: Change): Action[] {
  const timestamp = Date.now()
  const partitionColumns = schema.partitionFields.map(({ name }) => name)
  const mode = base === undefined ? 'ErrorIfExists' : replaces === undefined ? 'Append' : 'Overwrite'
  const actions: Action[] = [
    {
      commitInfo: {
        timestamp,
        operation: 'WRITE',
        operationParameters: { mode, partitionBy: JSON.stringify(partitionColumns) },
        readVersion: base?.version,
        isBlindAppend: replaces === undefined && !readsTable,
        engineInfo: 'Shoal',
        txnId: id,
      },
    },
  ]
  // Unchanged metadata is omitted, so that concurrent appends do not conflict with an overwrite.
  if (base === undefined || !isDeepStrictEqual(schemaOf(base), schema)) {
    const protocol = protocolFor(schema.fields, base?.protocol)
    if (protocol !== undefined) actions.push({ protocol })
    const schemaString = JSON.stringify({ type: 'struct', fields: schema.fields })
    actions.push({ metaData: { ...(base?.metadata ?? newTable(timestamp)), schemaString, partitionColumns } })
  }
  const removed =
    base === undefined || replaces === undefined ? [] : base.files.values().filter(replaces).toArray()
  const removes = removed.map(({ path, partitionValues, size }) => ({
    remove: {
      path,
      deletionTimestamp: timestamp,
      dataChange: true,
      extendedFileMetadata: true,
      partitionValues,
      size,
    },
  }))
  return [...actions, ...removes, ...adds.map(add => ({ add }))]
}

function newTable(createdTime: number): Omit<Metadata, 'schemaString' | 'partitionColumns'> {
  return { id: randomUUID(), format: { provider: 'parquet', options: {} }, configuration: {}, createdTime }
}

export function actionLines(actions: readonly Action[]): Uint8Array {
  return Buffer.concat(actions.map(action => Buffer.from(`${JSON.stringify(action)}\n`)))
}
