import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { WrittenFile } from '../../../rdd/plan/inputs/file-pieces.ts'
import type { Action, Add, Metadata } from '../log/actions.ts'
import { fieldsOf } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import type { ReadSet } from './conflicts.ts'
import { schemaOf, type TableSchema } from './table-layout.ts'
import { protocolFor } from './writer-features.ts'

/** What a commit does besides adding the files that were written for it. */
export interface Change extends Omit<ReadSet, 'snapshot'> {
  /** Delta's name for it, such as WRITE or OPTIMIZE. */
  operation: string
  parameters?: Record<string, string>
  metrics?: Record<string, number>
  /** Files of earlier versions that it adds again. */
  restores?: readonly Add[]
  /** False if it only moves rows between files. @default true */
  dataChange?: boolean
  /** The table's columns afterwards. Required for a new table. @default unchanged */
  schema?: TableSchema
  /** Replaces all metadata, instead of `schema`. The protocol is never lowered. */
  metadata?: Metadata
}

interface Written {
  /** Uniquely identifies the commit. */
  id: string
  /** Undefined for a new table. */
  base: Snapshot | undefined
  adds: readonly Add[]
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

export function commitActions(change: Change, { id, base, adds, readsTable }: Written): Action[] {
  const { removes = [], restores = [], dataChange = true, metrics = {}, txn } = change
  const timestamp = Date.now()
  const counts = { ...metrics, numAddedFiles: adds.length + restores.length, numRemovedFiles: removes.length }
  const commitInfo = {
    timestamp,
    operation: change.operation,
    operationParameters: change.parameters ?? {},
    operationMetrics: Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, `${count}`])),
    readVersion: base?.version,
    isolationLevel: 'Serializable',
    isBlindAppend: change.dependsOn === undefined && removes.length === 0 && !readsTable,
    engineInfo: 'Shoal',
    txnId: id,
  }
  const removal = { deletionTimestamp: timestamp, dataChange, extendedFileMetadata: true }
  return [
    { commitInfo },
    ...metadataActions(change, base, timestamp),
    ...(txn === undefined ? [] : [{ txn: { ...txn, lastUpdated: timestamp } }]),
    ...removes.map(({ path, partitionValues, size, deletionVector }) => ({
      remove: { path, ...removal, partitionValues, size, deletionVector },
    })),
    ...[...restores, ...adds].map(add => ({ add: { ...add, dataChange } })),
  ]
}

/** Unchanged metadata is omitted, so that concurrent appends do not conflict with an overwrite. */
function metadataActions({ schema, metadata }: Change, base: Snapshot | undefined, nowMs: number): Action[] {
  let metaData = metadata
  if (schema !== undefined && !isDeepStrictEqual(base && schemaOf(base), schema)) {
    const schemaString = JSON.stringify({ type: 'struct', fields: schema.fields })
    const partitionColumns = schema.partitionFields.map(({ name }) => name)
    metaData = { ...(base?.metadata ?? newTable(nowMs)), schemaString, partitionColumns }
  }
  if (metaData === undefined || isDeepStrictEqual(metaData, base?.metadata)) return []
  const protocol = protocolFor(fieldsOf(base?.path ?? '', metaData.schemaString), base?.protocol)
  return protocol === undefined ? [{ metaData }] : [{ protocol }, { metaData }]
}

function newTable(createdTime: number): Omit<Metadata, 'schemaString' | 'partitionColumns'> {
  return { id: randomUUID(), format: { provider: 'parquet', options: {} }, configuration: {}, createdTime }
}

export function actionLines(actions: readonly Action[]): Uint8Array {
  return Buffer.concat(actions.map(action => Buffer.from(`${JSON.stringify(action)}\n`)))
}
