import { groupedCount } from '../../base/units.ts'
import type { SavedTable } from '../../rdd/dataset/saving/table-sink.ts'
import { BIGINT, containsType, isNumeric, isScalar, type DataType } from '../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../rows/types/duckdb-types.ts'
import { withoutCode } from '../conversions/losses.ts'
import { dataTypeOf, fieldNamed } from '../delta/log/schema.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import type { StoredColumns } from '../../rdd/plan/destination.ts'
import { isRepeated } from '../delta/write/table-write.ts'
import { lacksValues, UNTYPED_MARK } from '../delta/write/wider-types.ts'
import { isDay } from '../duckdb/values/instants.ts'
import { folded, literal, identifier, nameList } from '../duckdb/sql-text.ts'
import type { Edit, EditedText } from '../parser/text/source-text.ts'
import { isSign, isWord } from '../parser/text/tokens.ts'
import type { TableColumn } from '../sources/table-source.ts'
import { firstMisplaced, goesByName, positionWarning, surplusOf, withoutImplicit } from './column-matching.ts'
import type { Cursor } from './cursor.ts'
import {
  generated,
  indexOfWord,
  itemsOf,
  outermost,
  replacing,
  wrapping,
  type Script,
  type Tokens,
} from './script.ts'
import { type ParsedStatement, type ScriptQuery, type Session } from './session.ts'
import { withTargetTypes } from './target-types.ts'
import { Target } from './target.ts'
import { constantColumns, queryOfLists } from './values-as-lists.ts'

const TO_REPLACE = `MERGE replaces rows by key, saveAsTable()'s replaceWhere by a condition, and CREATE OR REPLACE TABLE all`

/** @param prefix The WITH clause before INSERT, if any. */
export function parseInsert(cursor: Cursor, prefix: Tokens): ParsedStatement {
  const { script } = cursor
  cursor.expect('insert')
  if (cursor.peek('or') || cursor.peek('overwrite'))
    throw cursor.refused(`INSERT only appends rows: ${TO_REPLACE}`)
  cursor.expect('into')
  cursor.accept('table')
  const target = new Target(cursor)
  const isByName = cursor.accept('by', 'name')
  const isByPosition = !isByName && cursor.accept('by', 'position')
  if (cursor.peek('replace')) throw cursor.refused(`INSERT only appends rows: ${TO_REPLACE}`)
  const { position } = cursor
  const inner = cursor.over(cursor.rest).parenthesized()
  const names = inner && itemsOf(inner).every(({ length }) => length <= 1) ? cursor.columnNames() : undefined
  if (isByName && names !== undefined) throw script.invalid(position, 'BY NAME takes no list of columns')
  if (cursor.peek('default', 'values'))
    throw cursor.refused('columns have no defaults: write VALUES (NULL, …)')
  const tokens = cursor.query()
  refuseClauses(script, tokens)
  const rows = rowsOf(cursor.over(tokens))
  const defaults = rows.flat().filter(item => item.length === 1 && isWord(item[0], 'default'))
  const queryWith = (casts: readonly Edit[]): EditedText => {
    const edits = [...defaults.map(item => replacing(item, 'NULL')), ...casts]
    if (prefix.length === 0) return script.excerpt(tokens, edits)
    const { start, end } = replacing(tokens, '')
    const head = { start: prefix.at(-1)!.end, end: start, text: ' FROM (' }
    return script.excerpt([...prefix, ...tokens], [head, ...edits, { start: end, end, text: ')' }])
  }
  const constants = prefix.length === 0 ? constantColumns(script, rows) : undefined
  return {
    command: 'INSERT',
    query: queryWith([]),
    // Rows of plain constants have no syntax to check.
    ...(constants !== undefined && { syntax: generated('SELECT 1', position) }),
    writes: target.path,
    run: async session => {
      const { txn } = session
      const snapshot = await target.snapshot(session)
      if (await isRepeated(session, target.path, snapshot, txn)) return target.skipped(snapshot.version)
      const types = isByName ? [] : typesOf(snapshot, names)
      const casts = castsOf(script, rows, types)
      const numbers = plainNumbers(script, rows, types)
      const isUnedited = constants?.every(
        (column, at) => (casts[at] ?? []).length === 0 || column.every(({ kind }) => kind === 'null'),
      )
      const lists =
        constants && isUnedited && numbers.length === 0
          ? queryOfLists(constants, types, tokens[0]!.start)
          : undefined
      const query = lists?.query ?? queryWith([...casts.flat(), ...numbers])
      const fields = names?.flatMap(name => fieldNamed(snapshot.fields, name) ?? []) ?? snapshot.fields
      const columns = {
        names: names ?? fields.map(({ name }) => name),
        isListed: names !== undefined,
        hasStar: selectsAll(cursor.over(tokens)),
      }
      const insert = async (source: ScriptQuery): Promise<SavedTable> => {
        const { byName = isByName, warning } =
          isByName || isByPosition || rows.length > 0
            ? {}
            : implicitMatch(session, target, await source.givenColumns(), columns)
        const written = await source.write(target.path, {
          mode: 'append',
          mustExist: true,
          match: byName ? 'name' : (names ?? 'position'),
          mergeSchema: byName && session.mergeSchema,
          txn,
        })
        if (warning !== undefined) session.warn(warning)
        return written
      }
      // By position, there is no place for the columns that only later files have.
      const mayAddColumns = session.mergeSchema === true && !isByPosition && names === undefined
      const match = prefix.length > 0 || isByPosition ? [] : storedColumns(tokens, names, isByName)
      const table = { path: target.path, fields, match, mergesSchema: mayAddColumns }
      const binding = {
        mergesSchema: mayAddColumns && isByName,
        mergesFrames: mayAddColumns,
        values: lists?.values,
      }
      const { version, rowCount, skipped } = await withTargetTypes(session, query, table, typed =>
        session.withQuery(typed, insert, binding),
      )
      if (skipped) return target.skipped(version)
      const message = `inserted ${groupedCount(rowCount, 'row')} into ${target.name} (version ${version})`
      return { ...target.fields, version, rowCount, message }
    },
  }
}

/** The columns that go unchanged into those of the same name, if the query only selects columns of one table. */
function storedColumns(
  query: Tokens,
  listed: readonly string[] | undefined,
  isByName: boolean,
): StoredColumns {
  const from = indexOfWord(query, 'from')
  if (from !== query.length - 2 || (from > 0 && !isWord(query[0], 'select'))) return []
  const items = from === 0 ? [] : itemsOf(query.slice(1, from))
  if (items.some(item => item.length !== 1)) return []
  if (items.every(([token]) => isSign(token, '*')))
    return listed !== undefined ? [] : isByName ? 'name' : 'insert'
  const selected = items
    .flat()
    .map(({ kind, value }) => (kind === 'word' || kind === 'name' ? folded(value) : ''))
  if (selected.includes('')) return []
  return listed === undefined ? selected : selected.filter((name, at) => name === folded(listed[at] ?? ''))
}

/** Whether the query takes the order of its columns from its source, by `*` or without a select list. */
function selectsAll(query: Cursor): boolean {
  const enclosed = query.parenthesized()
  if (enclosed !== undefined) return selectsAll(query.over(enclosed))
  // The first branch of a set operation names the columns.
  const first = query.rest.slice(0, indexOfWord(query.rest, 'union', 'except', 'intersect'))
  const rest = first.slice(indexOfWord(first, 'select') + 1)
  const isStar = (item: Tokens): boolean =>
    outermost(item).some(
      at =>
        isSign(item[at], '*') &&
        (at === 0 || isSign(item[at - 1], '.') || isWord(item[at - 1], 'distinct', 'all')),
    )
  return rest.length === 0 || itemsOf(rest.slice(0, indexOfWord(rest, 'from'))).some(isStar)
}

/** As in standard SQL, columns go by position, except for the fields of objects. The names of `*` must not contradict that. */
function implicitMatch(
  { mergeSchema }: Session,
  target: Target,
  given: readonly TableColumn[],
  { names, isListed, hasStar }: { names: readonly string[]; isListed: boolean; hasStar: boolean },
): { byName?: boolean; warning?: string } {
  const source = mergeSchema ? given : withoutImplicit(given, names)
  const surplus = surplusOf(source, names)
  // A list of columns may rename fields, and needs a value for each.
  const mayGoByName = !isListed || (surplus.length === 0 && source.length === names.length)
  if (mayGoByName && goesByName(source, names)) {
    if (surplus.length === 0 || mergeSchema) return { byName: true }
    throw target.invalid(
      `${target.name} has no column ${nameList(surplus)}: add it with the option mergeSchema, omit it with ` +
        `SELECT * EXCLUDE (…), or write BY POSITION to ignore the names`,
    )
  }
  const at = firstMisplaced(source, names)
  if (at < 0 || at >= names.length) return {}
  const remedy = isListed ? 'select the columns in the order of the list' : 'write BY NAME'
  if (hasStar)
    throw target.invalid(
      `${identifier(source[at]!.name)} would be stored in the column ${identifier(names[at]!)} of ${target.name}, ` +
        `because columns are matched by position: ${remedy}, or write BY POSITION after the table if that is intended`,
    )
  if (isListed && !source[at]!.isField) return {}
  return { warning: positionWarning(target.name, source[at]!.name, names[at]!, remedy) }
}

function refuseClauses(script: Script, tokens: Tokens): void {
  const returning = tokens[indexOfWord(tokens, 'returning')]
  if (returning !== undefined) throw script.refused(returning.start, 'RETURNING is not supported')
  const conflict = outermost(tokens).find(
    index =>
      isWord(tokens[index], 'on') &&
      isWord(tokens[index + 1], 'conflict') &&
      (isWord(tokens[index + 2], 'do', 'on') || isSign(tokens[index + 2], '(')),
  )
  if (conflict !== undefined)
    throw script.refused(
      tokens[conflict]!.start,
      `tables have no keys, so there is no ON CONFLICT: ${TO_REPLACE}`,
    )
}

/** The items of each row, if the query is nothing but VALUES. */
function rowsOf(cursor: Cursor): Tokens[][] {
  const enclosed = cursor.parenthesized()
  if (enclosed !== undefined) return cursor.next === undefined ? rowsOf(cursor.over(enclosed)) : []
  if (!cursor.accept('values')) return []
  const rows: Tokens[][] = []
  for (const item of itemsOf(cursor.rest)) {
    const row = cursor.over(item)
    const inner = row.parenthesized()
    if (inner === undefined || row.next !== undefined) return []
    rows.push(itemsOf(inner))
  }
  return rows.flat().some(({ length }) => length === 0) ? [] : rows
}

function typesOf({ fields }: Snapshot, names: readonly string[] | undefined): (DataType | undefined)[] {
  const wanted = names?.map(name => fields.find(field => folded(field.name) === folded(name))) ?? fields
  return wanted.map(
    field =>
      field &&
      (UNTYPED_MARK in field.metadata ? { kind: 'text', meaning: 'no-values' } : dataTypeOf(field.type)),
  )
}

/**
 * As a query, VALUES coerces each column to one type: 2 next to 1.5 would become the string '2.0', a large integer next
 * to 1e3 would be rounded, and a string next to a number fails. Such items are passed as text, which the write casts
 * and checks.
 * @returns the edits of each column
 */
function castsOf(
  script: Script,
  rows: readonly Tokens[][],
  types: readonly (DataType | undefined)[],
): Edit[][] {
  const isText = ([token, next]: Tokens): boolean =>
    next === undefined &&
    (token!.kind === 'text' || token!.kind === 'parameter') &&
    script.stringOf(token!) !== undefined
  const isNull = ([token, next]: Tokens): boolean =>
    next === undefined && (isWord(token, 'null', 'default') || script.boundTo(token!) === null)
  const isBoundNumber = ([token, next]: Tokens): boolean =>
    next === undefined && typeof script.boundTo(token!) === 'number'
  const isBoundDay = ([token, next]: Tokens): boolean => next === undefined && isDay(script.boundTo(token!))
  const isNested = (item: Tokens): boolean =>
    (isSign(item[0], '[', '{') && isSign(item.at(-1), ']', '}')) ||
    (item.length === 1 && Array.isArray(script.boundTo(item[0]!)))
  return types.map((type, column) => {
    const items = rows.flatMap(row => row.slice(column, column + 1))
    const values = items.filter(item => !isNull(item))
    const others = values.filter(item => !isText(item))
    // A column of NULLs would be an INTEGER.
    if (type !== undefined && values.length === 0)
      return items.flatMap(item => wrapping(item, 'CAST(', ` AS ${sqlName(type)})`))
    // An untyped column takes the type of its first values.
    if (type !== undefined && lacksValues(type) && others.length === values.length) return []
    // The write converts a single value itself, and warns of a number.
    if (type?.kind === 'text' && values.length === 1) return []
    if (type?.kind === 'text')
      return others.flatMap(item =>
        isNested(item)
          ? wrapping(item, 'CAST(to_json(', ') AS VARCHAR)')
          : wrapping(item, 'CAST(', ' AS VARCHAR)'),
      )
    // As text, a Date would have the time of day of the query's zone.
    if (type?.kind === 'date' && others.length < values.length && others.every(isBoundDay))
      return others.flatMap(item => wrapping(item, 'CAST(CAST(', ' AS DATE) AS VARCHAR)'))
    const mayChange =
      type !== undefined && !isScalar(type)
        ? containsType(type, part => part.kind === 'text' || isSameType(part, BIGINT)) &&
          others.some(hasFraction)
        : (isSameType(BIGINT, type) || type?.kind === 'decimal') &&
          !others.every(isNumeral) &&
          !others.every(isBoundNumber)
    const needsText = (mayChange && others.length > 1) || others.length < values.length
    if (!needsText) return []
    // A write takes only JSON for a list of texts.
    const isTextList = type?.kind === 'list' && type.item.kind === 'text'
    return others.flatMap(item =>
      isTextList
        ? wrapping(item, 'CAST(to_json(CAST(', ' AS VARCHAR[])) AS VARCHAR)')
        : wrapping(item, 'CAST(', ' AS VARCHAR)'),
    )
  })
}

/** As in PostgreSQL, the literal `'007'` is the number 7 in a numeric column. The write would refuse it as a code. */
function plainNumbers(
  script: Script,
  rows: readonly Tokens[][],
  types: readonly (DataType | undefined)[],
): Edit[] {
  return rows.flatMap(row =>
    row.flatMap((item, column) => {
      const type = types[column]
      const text = item.length === 1 && item[0]!.kind === 'text' ? script.stringOf(item[0]!) : undefined
      if (text === undefined || type === undefined || !isNumeric(type)) return []
      const plain = withoutCode(text)
      return plain === text ? [] : replacing(item, literal(plain))
    }),
  )
}

/** Whether the item contains a number with a decimal point or an exponent. */
function hasFraction(item: Tokens): boolean {
  return item.some(
    ({ kind, value }, index) =>
      kind === 'word' && /^\d/.test(value) && (value.includes('e') || isSign(item[index - 1], '.')),
  )
}

/** An integer or a decimal, and not a DOUBLE. */
function isNumeral(item: Tokens): boolean {
  return /^-?[\d.]+$/.test(item.map(({ value }) => value).join(''))
}
