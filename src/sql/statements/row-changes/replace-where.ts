import type { Snapshot } from '../../delta/log/snapshot.ts'
import type { Replaced, ReplacedTables } from '../../delta/write/table-write.ts'
import type { Transaction } from '../../delta/write/transaction.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { Cursor } from '../cursor.ts'
import type { Script } from '../script.ts'
import type { Session } from '../session.ts'
import { textOf } from './assignments.ts'
import type { RowChange } from './change-queries.ts'
import { ChangeRun } from './change-run.ts'
import { refuseUnsupported } from './row-change.ts'

/**
 * Deletes the rows that satisfy a condition, in a transaction that has written their replacements.
 * @throws SQL_INVALID if a new row does not satisfy it
 */
export async function replaceWhere(
  session: Session,
  script: Script,
  transaction: Transaction,
  { written, base }: ReplacedTables,
): Promise<Replaced> {
  const [tokens, more] = script.statements
  if (more !== undefined) throw script.invalid(more[0]!.start, 'replaceWhere is one condition')
  const cursor = new Cursor(script, tokens!)
  refuseUnsupported(cursor)
  const condition = textOf(cursor, tokens!)
  const deletion = (guard: string): RowChange => ({
    prefix: '',
    alias: 'target',
    clauses: [{ side: 'target', guard, action: 'delete' }],
  })
  const run = new ChangeRun(session, transaction, 0)
  if (await run.selectsAny(deletion(`(${condition}) IS NOT TRUE`), written, 'check new rows'))
    throw sqlInvalid(`nothing was written, because a new row does not satisfy replaceWhere: ${condition}`)
  if (base === undefined) return {}
  const change = deletion(`(${condition})`)
  const { removes } = await run.stage(change, { ...base, fields: written.fields })
  // The new rows, or a subquery of the condition, may depend on any rows of the table.
  const readsAll = transaction.reads.length > 0
  const dependsOn = async (changed: Snapshot): Promise<boolean> =>
    readsAll || (await run.selectsAny(change, { ...changed, fields: written.fields }))
  return { removes, dependsOn, predicate: condition }
}
