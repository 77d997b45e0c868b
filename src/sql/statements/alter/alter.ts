import { groupedCount } from '../../../base/units.ts'
import { fieldNamed } from '../../delta/log/schema.ts'
import { isDeltaTable } from '../../delta/read/delta-path.ts'
import { checkDeclared, schemaFor } from '../../delta/write/table-schema.ts'
import { schemaOf } from '../../delta/write/table-layout.ts'
import { Transaction } from '../../delta/write/transaction.ts'
import { checkWritable } from '../../delta/write/writer-features.ts'
import { isSign, isWord } from '../../parser/text/tokens.ts'
import { parseDropColumns, parseRenameColumn } from './alter-columns.ts'
import { parseAlterType } from './alter-type.ts'
import { emptyQuery, parseColumn } from '../create.ts'
import type { Cursor } from '../cursor.ts'
import { parseAlterProperties } from '../maintenance/table-properties.ts'
import { parseRenameTable } from '../rename-table.ts'
import { itemsOf } from '../script.ts'
import { type ParsedStatement } from '../session.ts'
import { Target } from '../target.ts'

const SUPPORTED =
  'ALTER TABLE adds, renames and drops columns, changes their types, sets TBLPROPERTIES, and renames a table: CREATE OR REPLACE makes other changes'
/** Without COLUMN before them, these words begin other forms of DROP. */
const OTHER_OBJECTS = ['constraint', 'partition', 'feature']

/** `ALTER TABLE [IF EXISTS] t` with ADD, ALTER, RENAME or DROP. */
export function parseAlter(cursor: Cursor): ParsedStatement {
  if (!cursor.accept('alter', 'table')) throw cursor.refused(SUPPORTED)
  const mayLack = cursor.accept('if', 'exists')
  const target = new Target(cursor)
  const statement = parseAction(cursor, target)
  return {
    ...statement,
    run: async session => {
      if (mayLack && !(await isDeltaTable(session.files, target.path, { signal: session.signal })))
        return { ...target.fields, message: `there is no table ${target.name} to alter` }
      return await statement.run(session)
    },
  }
}

function parseAction(cursor: Cursor, target: Target): ParsedStatement {
  if (cursor.peek('set', 'tblproperties') || cursor.peek('unset', 'tblproperties'))
    return parseAlterProperties(cursor, target)
  if (cursor.accept('rename', 'to')) return parseRenameTable(cursor, target)
  if (cursor.accept('rename')) return parseRenameColumn(cursor, target)
  if (cursor.accept('alter') || cursor.accept('change')) return parseAlterType(cursor, target)
  if (cursor.accept('add')) return parseAddColumns(cursor, target)
  const [, object, more] = cursor.rest
  if ((isWord(object, ...OTHER_OBJECTS) && more !== undefined) || !cursor.accept('drop'))
    throw cursor.refused(SUPPORTED)
  return parseDropColumns(cursor, target)
}

/** `ADD [COLUMN] [IF NOT EXISTS] a INT`, or `ADD COLUMNS (a INT, b DATE)`, after its first word. It rewrites no file. */
function parseAddColumns(cursor: Cursor, target: Target): ParsedStatement {
  const { script } = cursor
  if (!cursor.accept('column')) cursor.accept('columns')
  const mayExist = cursor.accept('if', 'not', 'exists')
  const { position } = cursor
  const list = cursor.parenthesized() ?? cursor.skip(cursor.rest.length)
  cursor.end()
  const columns = itemsOf(list).map(item => parseColumn(cursor.over(item)))
  const names = columns.map(({ name }) => name)
  cursor.checkColumns(position, names)
  for (const { name, type, isNotNull, position: at } of columns) {
    if (type.length === 0) throw script.invalid(at, `the column "${name}" needs a type`)
    if (isSign(type[0], '.'))
      throw script.refused(at, 'ADD takes whole columns: mergeSchema adds fields to a struct')
    if (isNotNull) throw script.refused(at, `a new column cannot be NOT NULL: existing rows get NULL in it`)
  }
  const query = emptyQuery(script, columns)
  return {
    command: 'ALTER TABLE',
    query,
    run: async session => {
      const snapshot = await target.snapshot(session)
      checkWritable(snapshot, false)
      const given = await session.withQuery(query, rows => rows.columns())
      for (const { name, type } of given) checkDeclared(type, name)
      const { fields, partitionFields } = schemaOf(snapshot)
      const taken = given.filter(({ name }) => fieldNamed(fields, name) !== undefined)
      if (taken.length > 0 && !mayExist)
        throw script.invalid(position, `the column "${taken[0]!.name}" exists already`)
      const added = schemaFor(given.filter(column => !taken.includes(column)))
      const schema = { fields: [...fields, ...added], partitionFields }
      const parameters = { columns: JSON.stringify(added.map(column => ({ column }))) }
      using transaction = new Transaction(session, snapshot.path, snapshot)
      const change = { operation: 'ADD COLUMNS', parameters, schema }
      const version = added.length === 0 ? snapshot.version : await transaction.commit(change)
      const message = `added ${groupedCount(added.length, 'column')} to ${target.name} (version ${version})`
      return { ...target.fields, version: version!, message }
    },
  }
}
