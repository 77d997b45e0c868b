import { INSTANT_MARK, type Field } from '../delta/log/schema.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import type { TableSchema } from '../delta/write/table-layout.ts'
import type { Transaction } from '../delta/write/transaction.ts'
import { generated } from './script.ts'
import { Pins, type Binding } from '../query/pins.ts'
import type { Session } from './session.ts'

/** Copies the rows of a snapshot's files into new files, matching columns by position. @param position For errors. */
export async function rewriteFiles(
  session: Session,
  transaction: Transaction,
  source: Snapshot,
  { fields, partitionFields }: TableSchema,
  { position, ...binding }: Pick<Binding, 'parts'> & { position: number },
): Promise<void> {
  const pins = new Pins()
  pins.bind('batch', source)
  const copied = fields.map(withoutLengths)
  const schema = { fields: copied, partitionFields: partitionFields.map(key => copied[fields.indexOf(key)]!) }
  const query = generated('FROM batch', position)
  await session.withQuery(query, rows => rows.stage(transaction, schema, 'position'), { pins, ...binding })
}

/** Texts are copied as they are, even if they do not have their declared length. */
function withoutLengths(field: Field): Field {
  return { ...field, metadata: { [INSTANT_MARK]: field.metadata[INSTANT_MARK] } }
}
