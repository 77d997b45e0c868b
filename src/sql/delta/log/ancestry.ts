import { z } from 'zod'
import { ignoring } from '../../../base/errors.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { actionsOf } from './actions.ts'
import { commitInfoOf } from './history.ts'
import { commitName, LOG_FOLDER } from './log-files.ts'
import type { Snapshot } from './snapshot.ts'
import { loadSnapshot } from './table-log.ts'

/** The default limit of a search, for those that only decide on a warning. */
const COMMITS_MAX = 1_000

const operationParameters = z.record(z.string(), z.unknown()).catch({})

/** A commit that has led to the current rows of a table. */
export interface Ancestor {
  version: number
  /** The version that its writer started from. */
  readVersion: number
  /** The `txnVersion` that it records for each `txnAppId`. */
  txns: ReadonlyMap<string, number>
  /** False for a compaction. */
  changesTable: boolean
  /** It removes rows, and is no UPDATE or MERGE. */
  deletesRows: boolean
  replacesAllRows: boolean
  /** For a RESTORE, the version that it has brought back, if that can still be read. */
  restored: Snapshot | undefined
}

/**
 * Reads a log backwards, without the commits that a RESTORE has undone. A table's `txn` records cannot tell as much:
 * they outlive their rows, and may expire before them. It ends early where the log has been cleaned.
 */
export async function* ancestry(
  { files, signal }: AbortOptions & { files: FileResolver },
  { path, version: latest }: Pick<Snapshot, 'path' | 'version'>,
  commitsMax = COMMITS_MAX,
): AsyncGenerator<Ancestor, void, undefined> {
  let version = latest
  for (let count = 0; version >= 0 && count < commitsMax; count++) {
    const file = `${path}/${LOG_FOLDER}/${commitName(version)}`
    const content = await files.store.read(file, { signal })
    if (content === undefined) return
    const actions = actionsOf(file, content)
    const { operation, operationParameters: given, readVersion = version - 1 } = commitInfoOf(actions)
    const parameters = operationParameters.parse(given)
    const target = operation === 'RESTORE' ? Number(parameters['version'] ?? NaN) : NaN
    const isRestore = target < version
    yield {
      version,
      readVersion,
      txns: new Map(actions.flatMap(({ txn }) => txn ?? []).map(txn => [txn.appId, txn.version])),
      changesTable: actions.some(({ add, remove, metaData }) => {
        const changed = add ?? remove
        return changed === undefined ? metaData !== undefined : changed.dataChange !== false
      }),
      deletesRows:
        operation !== 'UPDATE' &&
        operation !== 'MERGE' &&
        actions.some(({ remove }) => remove && remove.dataChange !== false),
      replacesAllRows: replacesAllRows(String(operation), parameters),
      restored: isRestore
        ? await loadSnapshot(files, path, { signal, version: target }).catch(ignoring('NOT_FOUND'))
        : undefined,
    }
    version = isRestore ? target : version - 1
  }
}

/** Spark has operations of its own for CREATE OR REPLACE. An overwrite with the table's own rows is like an UPDATE. */
function replacesAllRows(operation: string, parameters: Record<string, unknown>): boolean {
  const { mode, predicate, isDynamicPartitionOverwrite, readsTable } = parameters
  if (operation !== 'WRITE') return /^TRUNCATE$|REPLACE TABLE/.test(operation)
  return (
    mode === 'Overwrite' &&
    predicate === undefined &&
    isDynamicPartitionOverwrite !== 'true' &&
    readsTable !== 'true'
  )
}
