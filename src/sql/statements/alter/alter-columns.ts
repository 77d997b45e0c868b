import { groupedCount } from '../../../base/units.ts'
import { fieldNamed, type Field } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { partitionedSchema, schemaOf } from '../../delta/write/table-layout.ts'
import { Transaction } from '../../delta/write/transaction.ts'
import { checkWritable } from '../../delta/write/writer-features.ts'
import { isSign } from '../../parser/text/tokens.ts'
import type { Cursor } from '../cursor.ts'
import { viewAdvice } from '../rename-table.ts'
import { rewriteFiles } from '../rewrite-files.ts'
import { itemsOf } from '../script.ts'
import { type Outcome, type ParsedStatement, type Session } from '../session.ts'
import type { Target } from '../target.ts'

/** Renames and drops columns. All files are rewritten in one commit, so that readers need no column mapping. */

interface ColumnChange {
  operation: string
  parameters: Record<string, string>
  /** The columns that remain, with their new names. */
  names: Map<Field, string>
}

/** `RENAME [COLUMN] a TO b`, after its first word. */
export function parseRenameColumn(cursor: Cursor, target: Target): ParsedStatement {
  cursor.accept('column')
  const from = parseName(cursor)
  cursor.expect('to')
  const to = parseName(cursor)
  cursor.end()
  const run = async (session: Session): Promise<Outcome> => {
    const snapshot = await target.snapshot(session)
    const [field, other] = [columnOf(target, snapshot, from), fieldNamed(snapshot.fields, to)]
    if (other !== undefined && other !== field)
      throw target.invalid(`the column "${other.name}" exists already`)
    const advice = await viewAdvice(session, target, [from])
    const version = await commitColumns(session, target, snapshot, {
      operation: 'RENAME COLUMN',
      parameters: { oldColumnPath: field.name, newColumnPath: to },
      names: new Map(snapshot.fields.map(each => [each, each === field ? to : each.name])),
    })
    const message = `renamed the column "${field.name}" of ${target.name} to "${to}" (version ${version})${advice}`
    return { ...target.fields, version, message }
  }
  return { command: 'ALTER TABLE', run }
}

/** `DROP [COLUMN] [IF EXISTS] a`, or `DROP COLUMNS [IF EXISTS] (a, b)`, after its first word. */
export function parseDropColumns(cursor: Cursor, target: Target): ParsedStatement {
  if (!cursor.accept('column')) cursor.accept('columns')
  const mayLack = cursor.accept('if', 'exists')
  const given = itemsOf(cursor.parenthesized() ?? cursor.skip(cursor.rest.length)).map(item => {
    const part = cursor.over(item)
    const name = parseName(part)
    // Only views can depend on a column, and these stay.
    if (!part.accept('cascade')) part.accept('restrict')
    part.end()
    return name
  })
  cursor.checkColumns(target.position, given)
  cursor.end()
  const run = async (session: Session): Promise<Outcome> => {
    const snapshot = await target.snapshot(session)
    const { fields, partitionFields } = schemaOf(snapshot)
    const wanted = given.filter(name => !mayLack || fieldNamed(fields, name) !== undefined)
    const dropped = wanted.map(name => columnOf(target, snapshot, name))
    const key = dropped.find(field => partitionFields.includes(field))
    if (key !== undefined)
      throw target.invalid(
        `"${key.name}" is a partition column: CREATE OR REPLACE TABLE changes the partitioning`,
      )
    if (dropped.length + partitionFields.length === fields.length)
      throw target.invalid('a table must keep a column that is not a partition column')
    const advice = await viewAdvice(session, target, wanted)
    const version = await commitColumns(session, target, snapshot, {
      operation: 'DROP COLUMNS',
      parameters: { columns: JSON.stringify(dropped.map(({ name }) => name)) },
      names: new Map(fields.filter(field => !dropped.includes(field)).map(field => [field, field.name])),
    })
    const message = `dropped ${groupedCount(dropped.length, 'column')} of ${target.name} (version ${version})${advice}`
    return { ...target.fields, version, message }
  }
  return { command: 'ALTER TABLE', run }
}

function parseName(cursor: Cursor): string {
  const name = cursor.name('the name of a column')
  if (isSign(cursor.next, '.'))
    throw cursor.refused(
      'RENAME and DROP take whole columns: ALTER COLUMN … TYPE … USING changes the fields of a struct',
    )
  return name
}

export function columnOf(target: Target, { fields }: Snapshot, name: string): Field {
  const field = fieldNamed(fields, name)
  if (field !== undefined) return field
  throw target.invalid(
    `${target.name} has no column "${name}"; it has ${fields.map(each => each.name).join(', ')}`,
  )
}

/** @returns the table's version afterwards */
async function commitColumns(
  session: Session,
  { position }: Target,
  snapshot: Snapshot,
  { names, ...change }: ColumnChange,
): Promise<number> {
  if (snapshot.fields.every(field => names.get(field) === field.name)) return snapshot.version
  checkWritable(snapshot, true)
  const schema = partitionedSchema(
    Array.from(names, ([field, name]) => ({ ...field, name })),
    schemaOf(snapshot).partitionFields.map(field => names.get(field)!),
  )
  using transaction = new Transaction(session, snapshot.path, snapshot)
  const removes = [...snapshot.files.values()]
  const source = { ...snapshot, fields: [...names.keys()] }
  if (removes.length > 0) await rewriteFiles(session, transaction, source, schema, { position })
  // A file that is appended meanwhile has the old columns, so it is a conflict too.
  return (await transaction.commit({ ...change, schema, removes, dependsOn: () => true }))!
}
