import { inParallel } from '../../../base/parallel.ts'
import { groupedCount } from '../../../base/units.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { REQUESTS_AT_ONCE } from '../../delta/log/table-files.ts'
import type { DataFile } from '../../delta/read/data-files.ts'
import { compactionBatches, purgeBatches } from '../../delta/read/small-files.ts'
import { schemaOf } from '../../delta/write/table-layout.ts'
import { Transaction } from '../../delta/write/transaction.ts'
import { checkWritable } from '../../delta/write/writer-features.ts'
import type { Cursor } from '../cursor.ts'
import { rewriteFiles } from '../rewrite-files.ts'
import { type Outcome, type ParsedStatement, type Session } from '../session.ts'
import { Target } from '../target.ts'
import { isWord } from '../../parser/text/tokens.ts'

/** `OPTIMIZE t` */
export function parseOptimize(cursor: Cursor): ParsedStatement {
  cursor.expect('optimize')
  const target = new Target(cursor)
  cursor.end()
  return rewriting('OPTIMIZE', target, compactionBatches)
}

/** `REORG [TABLE] t APPLY (PURGE)` */
export function parseReorg(cursor: Cursor): ParsedStatement {
  cursor.expect('reorg')
  cursor.accept('table')
  const target = new Target(cursor)
  cursor.expect('apply')
  const action = cursor.parenthesized()
  if (action?.length !== 1 || !isWord(action[0], 'purge')) throw cursor.expected('APPLY (PURGE)')
  cursor.end()
  return rewriting('REORG', target, purgeBatches)
}

/** Each batch commits on its own: it changes no rows, and a conflict then repeats only that batch. */
function rewriting(
  command: 'OPTIMIZE' | 'REORG',
  target: Target,
  batchesOf: (snapshot: Snapshot) => DataFile[][],
): ParsedStatement {
  // These include the batches that were committed before a conflict.
  let fileCount = 0
  let purgedRows = 0
  const run = async (session: Session): Promise<Outcome> => {
    const snapshot = await target.snapshot(session)
    checkWritable(snapshot, false)
    let { version } = snapshot
    // After an error, the running batches end before the statement fails or runs again.
    await inParallel(batchesOf(snapshot), REQUESTS_AT_ONCE, undefined, async batch => {
      const committed = await compactBatch(session, snapshot, batch, {
        position: target.position,
        operation: command,
      })
      version = Math.max(version, committed)
      fileCount += batch.length
      for (const { add } of batch) purgedRows += add.deletionVector?.cardinality ?? 0
    })
    const summary =
      command === 'OPTIMIZE' && purgedRows === 0
        ? `merged ${groupedCount(fileCount, 'small file')} of ${target.name}`
        : `rewrote ${groupedCount(fileCount, 'file')} of ${target.name} without ${groupedCount(purgedRows, 'deleted row')}`
    return { ...target.fields, version, message: `${summary} (version ${version})` }
  }
  return { command, run }
}

/** Replaces the files with one for each of their partitions. @returns the new version @throws WRITE_CONFLICT */
export async function compactBatch(
  session: Session,
  snapshot: Snapshot,
  batch: readonly DataFile[],
  {
    position = 0,
    operation = 'OPTIMIZE',
    parameters = {},
  }: { position?: number; operation?: string; parameters?: Record<string, string> },
): Promise<number> {
  const source = { ...snapshot, files: new Map(batch.map(({ path, add }) => [path, add])) }
  using transaction = new Transaction(session, snapshot.path, snapshot)
  await rewriteFiles(session, transaction, source, schemaOf(snapshot), { position, parts: 1 })
  const removes = batch.map(({ add }) => add)
  return (await transaction.commit({ operation, parameters, removes, dataChange: false }))!
}
