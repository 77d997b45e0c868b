import { readFile, writeFile } from 'node:fs/promises'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode } from '../../../base/errors.ts'
import { parseColumns } from '../../../rows/types/duckdb-types.ts'
import { Database } from '../../duckdb/database.ts'
import { columnsOption, literal } from '../../duckdb/sql-text.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { writeFolderOf } from '../commit/staged-write.ts'
import type { Action } from '../log/actions.ts'
import { checkpointName, LAST_CHECKPOINT, LOG_FOLDER } from '../log/log-files.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { loadSnapshot } from '../log/table-log.ts'
import { actionLines } from './commit-actions.ts'
import { retentionMs } from '../log/retention.ts'
import { checkWriterProtocol, mayCheckpoint } from './writer-features.ts'

/** A checkpoint costs time in proportion to all files, and a hundred small commits are read in one request. */
const CHECKPOINT_VERSIONS = 100
/** A checkpoint must repeat all recent tombstones. With many it comes later, so that its cost per version is bounded. */
const TOMBSTONES_PER_VERSION = 50
/** An overdue checkpoint is attempted only at multiples of this, so that concurrent writers do not all write one. */
const TRY_EVERY_VERSIONS = 10

const TEXTS = 'MAP(VARCHAR, VARCHAR)'
const VECTOR =
  'deletionVector STRUCT(storageType VARCHAR, pathOrInlineDv VARCHAR, "offset" INTEGER, sizeInBytes INTEGER, cardinality BIGINT)'
const COLUMNS = Object.entries({
  txn: 'appId VARCHAR, version BIGINT, lastUpdated BIGINT',
  add: `path VARCHAR, partitionValues ${TEXTS}, size BIGINT, modificationTime BIGINT, dataChange BOOLEAN, stats VARCHAR, tags ${TEXTS}, ${VECTOR}`,
  remove: `path VARCHAR, deletionTimestamp BIGINT, dataChange BOOLEAN, extendedFileMetadata BOOLEAN, partitionValues ${TEXTS}, size BIGINT, ${VECTOR}`,
  metaData:
    `id VARCHAR, name VARCHAR, description VARCHAR, format STRUCT(provider VARCHAR, options ${TEXTS}), ` +
    `schemaString VARCHAR, partitionColumns VARCHAR[], createdTime BIGINT, configuration ${TEXTS}`,
  protocol:
    'minReaderVersion INTEGER, minWriterVersion INTEGER, readerFeatures VARCHAR[], writerFeatures VARCHAR[]',
}).map(([name, fields]) => ({ name, type: `STRUCT(${fields})` }))

/**
 * Writes a checkpoint if one is due after a commit.
 * @param base The table before the write.
 * @param folder The write's data folder.
 */
export async function checkpointIfDue(
  files: FileResolver,
  base: Snapshot,
  version: number,
  folder: string,
  options: AbortOptions,
): Promise<void> {
  const isDue = ({ checkpointVersion = 0, tombstones }: Snapshot): boolean =>
    version - checkpointVersion >= Math.max(CHECKPOINT_VERSIONS, tombstones.size / TOMBSTONES_PER_VERSION)
  if (version % TRY_EVERY_VERSIONS !== 0 || !isDue(base)) return
  const snapshot = await loadSnapshot(files, base.path, options)
  if (snapshot === undefined || !isDue(snapshot)) return
  // The folder of a write that has only deleted rows is empty, so VACUUM may remove it at any time.
  await writeCheckpoint(files, snapshot, liveFolderOf(snapshot) ?? folder, options)
}

/** The folder of some write that still has a data file in this version. */
export function liveFolderOf({ files }: Snapshot): string | undefined {
  return files
    .keys()
    .map(writeFolderOf)
    .find(folder => folder !== '')
}

/**
 * Does nothing for a table whose checkpoints Shoal cannot write.
 * @param folder Any data folder of the table. Files are renamed from there into the log, which fails if the table was
 * dropped.
 */
export async function writeCheckpoint(
  files: FileResolver,
  snapshot: Snapshot,
  folder: string,
  options: AbortOptions,
): Promise<void> {
  if (!mayCheckpoint(snapshot)) return
  const { path } = snapshot
  // A newer protocol may have actions that the snapshot has dropped.
  checkWriterProtocol(snapshot)
  const actions = stateOf(snapshot)
  const publish = async (name: string, content: Uint8Array, overwrite: boolean): Promise<void> => {
    const temporary = `${path}/${folder}/_checkpoint-${crypto.randomUUID()}`
    await files.store.put(temporary, content, options)
    try {
      await files.store.rename(temporary, `${path}/${LOG_FOLDER}/${name}`, { ...options, overwrite })
    } catch (error) {
      await files.store.remove(temporary, { ...options, skipTrash: true })
      if (!hasCode(error, 'ALREADY_EXISTS')) throw error
    }
  }
  await publish(checkpointName(snapshot.version), await parquetOf(actions, options), false)
  await publish(
    LAST_CHECKPOINT,
    Buffer.from(JSON.stringify({ version: snapshot.version, size: actions.length })),
    true,
  )
}

function stateOf(snapshot: Snapshot): Action[] {
  const { protocol, metadata, transactions, files, tombstones } = snapshot
  const expiredMs = Date.now() - (retentionMs(snapshot) ?? Infinity)
  return [
    { protocol },
    { metaData: metadata },
    ...transactions.values().map(txn => ({ txn })),
    ...files.values().map(add => ({ add: { ...add, dataChange: false } })),
    ...tombstones
      .values()
      .filter(({ deletionTimestamp = 0 }) => deletionTimestamp > expiredMs)
      .map(remove => ({ remove: { ...remove, dataChange: false } })),
  ]
}

async function parquetOf(actions: readonly Action[], options: AbortOptions): Promise<Uint8Array> {
  await using database = await Database.open(options)
  const json = database.newPath()
  const parquet = database.newPath()
  await writeFile(json, actionLines(actions), options)
  const rows = `read_json(${literal(json)}, format = 'newline_delimited', hive_partitioning = false, ${columnsOption(parseColumns(COLUMNS))})`
  await database.run(`COPY (FROM ${rows}) TO ${literal(parquet)} (format parquet)`)
  return await readFile(parquet, options)
}
