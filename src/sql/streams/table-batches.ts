import { ignoring } from '../../base/errors.ts'
import type { Txn } from '../delta/log/actions.ts'
import { ancestry, type Ancestor } from '../delta/log/ancestry.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import type { ConnectionContext } from '../delta/write/transaction.ts'
import type { WrittenTable } from './written-table.ts'

/** Finds out which batches a table has. Each search reads only the commits since the batch that it asks about. */

export const TXN_RETENTION = 'delta.setTransactionRetentionDuration'

export interface FoundBatch {
  status: 'absent' | 'committed' | 'unknown'
  /** The version that has committed it, if the log still has that. */
  version?: number
  /** Only compactions have followed that version. */
  isLastChange?: boolean
  /** A later commit may have deleted its rows. */
  precedesDeletion?: boolean
}

export function appIdOf(checkpoint: string, { id }: { id: string }): string {
  return `${checkpoint}-${id}`
}

/** By a write with this `txnAppId`, the user states that the table has nothing of the batch any more. */
export function undoAppId({ appId, version }: Txn): string {
  return `${appId}-undo-${version}`
}

/** Shoal keeps every `txn`, but other Delta writers drop old ones if the table has this property. */
export function mayExpire(known: WrittenTable, table: Snapshot | undefined): boolean {
  return known.begun !== undefined || table?.metadata.configuration[TXN_RETENTION] !== undefined
}

/** The last batch that the table has recorded, even if that record has expired. */
export async function lastBatchIn(
  context: ConnectionContext,
  known: WrittenTable,
  table: Snapshot,
  appId: string,
): Promise<number | undefined> {
  const recorded = table.transactions.get(appId)?.version
  if (recorded !== undefined || !mayExpire(known, table)) return recorded
  for await (const { txns } of ancestry(context, table)) if (txns.has(appId)) return txns.get(appId)
  return undefined
}

/** Whether a table has the unfinished batch `txn`. After an overwrite it has, since the new rows may include it. */
export async function findBatch(
  context: ConnectionContext,
  known: WrittenTable,
  table: Snapshot | undefined,
  txn: Txn,
): Promise<FoundBatch> {
  if (table === undefined || precedes(known, table, txn)) return { status: 'absent' }
  const { begun } = known
  const baseVersion = begun?.tableId === table.metadata.id ? (begun.version ?? -1) : -1
  if (table.version === baseVersion) return { status: 'absent' }
  let isLastChange = true
  let precedesDeletion = false
  for await (const { version, txns, restored, changesTable, deletesRows } of ancestry(
    context,
    table,
    Infinity,
  )) {
    const batch = txns.get(txn.appId)
    if (batch !== undefined && batch >= txn.version)
      return { status: 'committed', version, isLastChange, precedesDeletion }
    const isUndone = txns.has(undoAppId(txn)) || (restored !== undefined && precedes(known, restored, txn))
    if (batch !== undefined || isUndone || version <= baseVersion + 1) return { status: 'absent' }
    if (changesTable) isLastChange = false
    if (deletesRows) precedesDeletion = true
  }
  return { status: table.transactions.has(txn.appId) ? 'committed' : 'unknown' }
}

/** Whether it is certain without the log that this version of the table lacks the unfinished batch. */
function precedes(known: WrittenTable, table: Snapshot, txn: Txn): boolean {
  const recorded = table.transactions.get(txn.appId)?.version
  if (recorded !== undefined) return recorded < txn.version
  if (known.begun !== undefined) return known.begun.batch < txn.version
  return known.batch === undefined && !mayExpire(known, table)
}

/** Whether the table has lost finished batches since the last of them began to write it. */
export async function hasLostBatches(
  context: ConnectionContext,
  known: WrittenTable,
  table: Snapshot | undefined,
  appId: string,
): Promise<boolean> {
  const { batch } = known
  if (batch === undefined) return false
  if (table === undefined) return true
  for await (const commit of ancestry(context, table)) {
    const written = commit.txns.get(appId)
    if (written !== undefined && written < batch) return true
    if (commit.replacesAllRows) return written === undefined
    if (written === batch) return await lostDuring(context, known, table, commit, appId)
    if (commit.version === 0 || lacksRecord(known, commit.restored, { appId, version: batch })) return true
  }
  return lacksRecord(known, table, { appId, version: batch })
}

/** An append does not conflict with a RESTORE or TRUNCATE that commits while its job runs. */
async function lostDuring(
  context: ConnectionContext,
  known: WrittenTable,
  table: Snapshot,
  { version, readVersion }: Ancestor,
  appId: string,
): Promise<boolean> {
  const { files, signal } = context
  const before = { path: table.path, version: version - 1 }
  for await (const commit of ancestry(context, before, before.version - readVersion)) {
    if (commit.version <= readVersion) break
    if (!commit.replacesAllRows && commit.restored === undefined) continue
    const base = await loadSnapshot(files, table.path, { signal, version: readVersion }).catch(
      ignoring('NOT_FOUND'),
    )
    const earlier = base?.transactions.get(appId)
    if (earlier === undefined) break
    if (commit.replacesAllRows || lacksRecord(known, commit.restored, earlier)) return true
  }
  return false
}

function lacksRecord(known: WrittenTable, table: Snapshot | undefined, txn: Txn): boolean {
  if (table === undefined) return false
  const recorded = table.transactions.get(txn.appId)?.version
  return recorded === undefined ? !mayExpire(known, table) : recorded < txn.version
}
