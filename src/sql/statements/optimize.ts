import type { Snapshot } from '../delta/log/snapshot.ts'
import { REQUESTS_AT_ONCE } from '../delta/log/table-files.ts'
import { partitionFields, type DataFile } from '../delta/read/data-files.ts'
import { localTimeOf } from '../delta/read/partition-values.ts'
import { compactionBatches } from '../delta/read/small-files.ts'
import { schemaOf } from '../delta/write/table-layout.ts'
import { Transaction } from '../delta/write/transaction.ts'
import { checkWritable } from '../delta/write/writer-features.ts'
import type { Cursor } from './cursor.ts'
import { rewriteFiles } from './rewrite-files.ts'
import { counted, type Outcome, type ParsedStatement, type Session } from './session.ts'
import { Target } from './target.ts'
import { inParallel } from '../../base/parallel.ts'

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
    await inParallel(batchesOf(snapshot), REQUESTS_AT_ONCE, undefined, async batch => {
      const source = { ...snapshot, files: new Map(batch.map(({ path, add }) => [path, add])) }
      using transaction = new Transaction(session, snapshot.path, snapshot)
      await rewriteFiles(session, transaction, source, schemaOf(snapshot), {
        position: target.position,
        parts: 1,
      })
      const removes = batch.map(({ add }) => add)
      const committed = await transaction.commit({ operation: 'OPTIMIZE', removes, dataChange: false })
      version = Math.max(version, committed!)
      merged += batch.length
    })
    const message = `merged ${counted(merged, 'small file')} of ${target.name} (version ${version})`
    return { ...target.fields, version, message }
  }
  return { command: 'OPTIMIZE', run }
}

/** Partition times with and without an offset are merged separately: to their writer, they may be different instants. */
function batchesOf(snapshot: Snapshot): DataFile[][] {
  const columns = partitionFields(snapshot)
  const groups = Map.groupBy(snapshot.files, ([, add]) =>
    columns.map(column => localTimeOf(add.partitionValues, column) === undefined).join(),
  )
  return [...groups.values()].flatMap(files => compactionBatches({ ...snapshot, files: new Map(files) }))
}
