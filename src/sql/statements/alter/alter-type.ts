import { isDeepStrictEqual } from 'node:util'
import { isDateOrTimestamp } from '../../../rows/types/data-type.ts'
import {
  dataTypeOf,
  duckTypeOf,
  holdsText,
  INSTANT_MARK,
  zonedField,
  type DeltaType,
  type Field,
} from '../../delta/log/schema.ts'
import { isWidening } from '../../delta/log/widening.ts'
import { checkDeclared, DECLARED_TYPE, schemaFor } from '../../delta/write/table-schema.ts'
import { withTypeAt, type TypePath } from '../../delta/write/type-paths.ts'
import { UNTYPED_MARK } from '../../delta/write/wider-types.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import type { EditedText } from '../../parser/text/source-text.ts'
import { defaultAlias } from '../../parser/table-names.ts'
import { isSign, isWord } from '../../parser/text/tokens.ts'
import { columnOf } from './alter-columns.ts'
import { commitTypes, exactValue, selectStored } from './change-types.ts'
import { emptyQuery } from '../create.ts'
import type { Cursor } from '../cursor.ts'
import { generated, indexOfWord, itemsOf } from '../script.ts'
import type { Outcome, ParsedStatement, Session } from '../session.ts'
import type { Target } from '../target.ts'

const SUPPORTED = 'ALTER COLUMN changes the TYPE of one column: CREATE OR REPLACE TABLE makes other changes'
const OTHER_CLAUSES = ['set', 'drop', 'not', 'null', 'default', 'collate', 'comment', 'first', 'after']

interface TypeChange {
  path: TypePath
  /** A query with one column of the new type. */
  query: EditedText
  /** The SQL after USING. */
  conversion: string | undefined
}

/** `ALTER [COLUMN] a[.b] [SET DATA] TYPE t [USING …]`, after its first word, which Spark also spells CHANGE. */
export function parseAlterType(cursor: Cursor, target: Target): ParsedStatement {
  const { script, position } = cursor
  cursor.accept('column')
  const path = parsePath(cursor)
  parseTypeWords(cursor, path)
  const type = cursor.skip(indexOfWord(cursor.rest, 'using', ...OTHER_CLAUSES))
  if (type.length === 0) throw cursor.expected('a type')
  const conversion = cursor.accept('using') ? parseConversion(cursor, path) : undefined
  if (cursor.next !== undefined || itemsOf(type).length > 1) throw cursor.refused(SUPPORTED)
  const query = emptyQuery(script, [{ name: path.join('.'), type, isNotNull: false, position }])
  return {
    command: 'ALTER TABLE',
    syntax: conversion === undefined ? query : generated(`${query.sql} AND (${conversion})`, position),
    unrepeatable: conversion === undefined ? undefined : 'ALTER COLUMN with USING',
    run: session => changeType(session, target, { path, query, conversion }),
  }
}

function parsePath(cursor: Cursor): string[] {
  const path = [cursor.name('the name of a column')]
  while (isSign(cursor.next, '.')) {
    cursor.skip()
    path.push(cursor.name('the name of a field'))
  }
  return path
}

/** In place of TYPE, Hive and Spark may repeat the name: `CHANGE a a BIGINT`. */
function parseTypeWords(cursor: Cursor, path: TypePath): void {
  if (cursor.accept('type') || cursor.accept('set', 'data', 'type') || cursor.accept('set', 'type')) return
  if (isWord(cursor.next, ...OTHER_CLAUSES)) throw cursor.refused(SUPPORTED)
  if (folded(cursor.next?.value ?? '') !== folded(path.at(-1)!)) throw cursor.expected('TYPE')
  cursor.skip()
}

function parseConversion(cursor: Cursor, path: TypePath): string {
  if (path.length > 1)
    throw cursor.refused(`USING converts a whole column: give the new type of ${identifier(path[0]!)}`)
  if (itemsOf(cursor.rest).length !== 1) throw cursor.expected('one expression')
  return cursor.script.excerpt(cursor.query()).sql
}

async function changeType(session: Session, target: Target, change: TypeChange): Promise<Outcome> {
  const { path, query, conversion } = change
  const table = await target.snapshot(session)
  const declared = await session.withQuery(query, rows => rows.columns())
  for (const { name, type } of declared) checkDeclared(type, name)
  const { type } = schemaFor(declared)[0]!
  const before = columnOf(target, table, path[0]!)
  const field = changedField(target, before, path, type)
  const stored = { table, alias: defaultAlias(target.name), position: target.position }
  let { version } = table
  if (conversion !== undefined) {
    // A WHERE clause rejects aggregates and unnest(), which would change the number of rows.
    const check = { items: ['1'], condition: `(${conversion}) IS NULL` }
    await selectStored(session, stored, check, rows => rows.columns())
    const value = `CAST((${conversion}) AS ${duckTypeOf(zonedField(field).type)})`
    version = await commitTypes(session, stored, [{ field, value }], false)
  } else if (!isDeepStrictEqual(field, before)) {
    const value = exactValue(before, field, () => usingAdvice(before, field))
    version = await commitTypes(session, stored, [{ field, value }], isWidening(before.type, field.type))
  }
  const message = `the column "${path.join('.')}" of ${target.name} is now ${duckTypeOf(type)} (version ${version})`
  return { ...target.fields, version, message }
}

/** It keeps NOT NULL and its comment, and loses the metadata that described its former type. */
function changedField(target: Target, before: Field, path: TypePath, declared: DeltaType): Field {
  const type = withTypeAt(before.type, path.slice(1), declared)
  if (type === undefined)
    throw target.invalid(`there is no "${path.join('.')}": the column is ${duckTypeOf(before.type)}`)
  const { [DECLARED_TYPE]: lengths, [UNTYPED_MARK]: _mark, ...metadata } = before.metadata
  if (lengths !== undefined && path.length > 1)
    throw target.invalid(
      `column "${before.name}" has strings with a declared length: give its whole new type`,
    )
  if (type !== before.type) delete metadata[INSTANT_MARK]
  return { ...before, type, metadata }
}

function usingAdvice(before: Field, field: Field): string {
  const name = identifier(field.name)
  const type = duckTypeOf(field.type)
  const change = `ALTER COLUMN ${name} TYPE ${type} USING`
  const isText = holdsText(before.type)
  if (isText && isDateOrTimestamp(dataTypeOf(field.type)))
    return `: name its format, as in ${change} strptime(${name}, '%d/%m/%y')`
  const value = isText && typeof field.type !== 'string' ? `TRY_CAST(${name} AS JSON)` : name
  return `: to round such values, or else make them NULL, write ${change} TRY_CAST(${value} AS ${type})`
}
