import { INSTANT, type Field } from '../delta/log/schema.ts'
import { inBatches } from '../delta/log/table-files.ts'
import type { DataFile } from '../delta/read/data-files.ts'
import { compactionBatches } from '../delta/read/small-files.ts'
import { schemaOf } from '../delta/write/table-layout.ts'
import { Transaction } from '../delta/write/transaction.ts'
import { checkWritable } from '../delta/write/writer-features.ts'
import type { Cursor } from './cursor.ts'
import { generated } from './script.ts'
import { Pins } from './select/pins.ts'
import { counted, type Outcome, type ParsedStatement, type Session } from './session.ts'
import { Target } from './target.ts'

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
    const errors: unknown[] = []
    const compact = async (batch: readonly DataFile[]): Promise<void> => {
      if (errors.length > 0) return
      const pins = new Pins()
      pins.bind('batch', { ...snapshot, files: new Map(batch.map(({ path, add }) => [path, add])) })
      using transaction = new Transaction(session, snapshot.path, snapshot)
      const schema = schemaOf({ ...snapshot, fields: snapshot.fields.map(withoutLengths) })
      const query = generated('FROM batch', target.position)
      await session.withQuery(query, rows => rows.stage(transaction, schema, 'position'), { pins, parts: 1 })
      const removes = batch.map(({ add }) => add)
      const committed = await transaction.commit({ operation: 'OPTIMIZE', removes, dataChange: false })
      version = Math.max(version, committed!)
      merged += batch.length
    }
    // The other batches must end before the statement fails or runs again.
    await inBatches(compactionBatches(snapshot), batch => compact(batch).catch(error => errors.push(error)))
    if (errors.length > 0) throw errors[0]
    const message = `merged ${counted(merged, 'small file')} of ${target.name} (version ${version})`
    return { ...target.fields, version, message }
  }
  return { command: 'OPTIMIZE', run }
}

/** Texts are copied as they are, even if they do not have their declared length. */
function withoutLengths(field: Field): Field {
  return { ...field, metadata: { [INSTANT]: field.metadata[INSTANT] } }
}
