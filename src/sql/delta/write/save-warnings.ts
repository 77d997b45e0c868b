import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import type { Txn } from '../log/actions.ts'
import { ancestry } from '../log/ancestry.ts'
import type { Snapshot } from '../log/snapshot.ts'

/** Warnings for saves that follow their options, with an effect that is rarely wanted. */

/** Explains a save that `txnVersion` skips, unless it repeats the latest batch and the table still holds that. */
export async function skipWarning(
  files: FileResolver,
  table: Snapshot,
  { appId, version }: Txn,
  options: AbortOptions,
): Promise<string | undefined> {
  const recorded = table.transactions.get(appId)!
  const skipped = `the write to ${table.path} with txnAppId ${JSON.stringify(appId)} and txnVersion ${version} was skipped`
  const remedy = `to write these rows, pass a higher txnVersion than ${recorded.version}, or another txnAppId`
  if (version < recorded.version)
    return `${skipped}, because the table has recorded ${recorded.version}: ${remedy}`
  const undoing = await undoingVersion(files, table, recorded, options)
  if (undoing === undefined) return undefined
  return `${skipped}, although version ${undoing} has since restored, emptied or replaced the table: ${remedy}`
}

/** Searches the log backwards for a commit that has discarded the rows of `txn`. The record outlives them. */
async function undoingVersion(
  files: FileResolver,
  table: Snapshot,
  txn: Txn,
  { signal }: AbortOptions,
): Promise<number | undefined> {
  for await (const { version, txns, replacesAllRows, restored } of ancestry({ files, signal }, table)) {
    if (txns.has(txn.appId)) return undefined
    if (replacesAllRows) return version
    if (restored !== undefined && restored.transactions.get(txn.appId)?.version !== txn.version)
      return version
  }
  return undefined
}
