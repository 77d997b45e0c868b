import { fieldNamed } from '../delta/log/schema.ts'
import { checkDeclared, schemaFor } from '../delta/write/delta-types.ts'
import { schemaOf } from '../delta/write/table-layout.ts'
import { Transaction } from '../delta/write/transaction.ts'
import { checkWritable } from '../delta/write/writer-features.ts'
import { parseSqlType } from '../duckdb/sql-types.ts'
import { emptyQuery, parseColumn } from './create.ts'
import type { Cursor } from './cursor.ts'
import { itemsOf } from './script.ts'
import { counted, type ParsedStatement } from './session.ts'
import { Target } from './target.ts'

const ONLY_ADDS = 'ALTER only adds columns: CREATE OR REPLACE TABLE … AS SELECT makes other changes'

/** `ALTER TABLE t ADD [COLUMN] [IF NOT EXISTS] a INT`, or `… ADD COLUMNS (a INT, b DATE)`. It rewrites no file. */
export function parseAlter(cursor: Cursor): ParsedStatement {
  const { script } = cursor
  if (!cursor.accept('alter', 'table')) throw cursor.refused(ONLY_ADDS)
  const target = new Target(cursor)
  if (!cursor.accept('add')) throw cursor.refused(ONLY_ADDS)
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
      for (const { name, type } of given) checkDeclared(parseSqlType(type), name)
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
      const message = `added ${counted(added.length, 'column')} to ${target.name} (version ${version})`
      return { ...target.fields, version: version!, message }
    },
  }
}
