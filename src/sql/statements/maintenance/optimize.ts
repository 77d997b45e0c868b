import { inParallel } from '../../../base/parallel.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { REQUESTS_AT_ONCE } from '../../delta/log/table-files.ts'
import type { DataFile } from '../../delta/read/data-files.ts'
import { compactionBatches } from '../../delta/read/small-files.ts'
import { schemaOf } from '../../delta/write/table-layout.ts'
import { Transaction } from '../../delta/write/transaction.ts'
import { checkWritable } from '../../delta/write/writer-features.ts'
import type { Cursor } from '../cursor.ts'
import { rewriteFiles } from '../rewrite-files.ts'
import { counted, type Outcome, type ParsedStatement, type Session } from '../session.ts'
import { Target } from '../target.ts'

/** `OPTIMIZE t`. Each batch commits on its own: it changes no rows, and a conflict then repeats only that batch. */
export function parseOptimize(cursor: Cursor): ParsedStatement {
  cursor.expect('optimize')
  const target = new Target(cursor)
  cursor.end()
  // This includes the batches that were committed before a conflict.
  let merged = 0
  const run = async (session: Session): Promise<Outcome> => {
    const snapshot = await target.snapshot(session)
    checkWritable(snapshot, false)
    let { version } = snapshot
    // After an error, the running batches end before the statement fails or runs again.
    await inParallel(compactionBatches(snapshot), REQUESTS_AT_ONCE, undefined, async batch => {
      const committed = await compactBatch(session, snapshot, batch, { position: target.position })
      version = Math.max(version, committed)
      merged += batch.length
    })
    const message = `merged ${counted(merged, 'small file')} of ${target.name} (version ${version})`
    return { ...target.fields, version, message }
  }
  return { command: 'OPTIMIZE', run }
}

/** Replaces the files with one for each of their partitions. @returns the new version @throws WRITE_CONFLICT */
export async function compactBatch(
  session: Session,
  snapshot: Snapshot,
  batch: readonly DataFile[],
  { position = 0, parameters = {} }: { position?: number; parameters?: Record<string, string> },
): Promise<number> {
  const source = { ...snapshot, files: new Map(batch.map(({ path, add }) => [path, add])) }
  using transaction = new Transaction(session, snapshot.path, snapshot)
  await rewriteFiles(session, transaction, source, schemaOf(snapshot), { position, parts: 1 })
  const removes = batch.map(({ add }) => add)
  return (await transaction.commit({ operation: 'OPTIMIZE', parameters, removes, dataChange: false }))!
}
