import { isDeepStrictEqual } from 'node:util'
import { hasCode } from '../../../base/errors.ts'
import { transformType } from '../../../rows/types/data-type.ts'
import {
  columnOfField,
  duckTypeOf,
  fieldsByPath,
  INSTANT_MARK,
  zonedField,
  type DeltaType,
  type Field,
} from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { isWidening } from '../../delta/log/widening.ts'
import { checkedCast, type CastOptions } from '../../delta/write/checked-cast.ts'
import { newSchema, schemaOf, withFields } from '../../delta/write/table-layout.ts'
import { typesIn, UNTYPED_PART } from '../../delta/write/table-schema.ts'
import { Transaction, type WriteContext } from '../../delta/write/transaction.ts'
import { alterStatement, withNewTypes, type NewType, type TypePath } from '../../delta/write/type-paths.ts'
import { mayBeDefault, UNTYPED_MARK, type Widening } from '../../delta/write/wider-types.ts'
import { checkWritable } from '../../delta/write/writer-features.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'
import { generated } from '../script.ts'
import { Pins } from '../../query/pins.ts'
import type { ScriptQuery, Session } from '../session.ts'

/** Changes the types of columns, for ALTER, `mergeSchema` and first values. All files are rewritten in one commit. */

type QueryContext = WriteContext & Pick<Session, 'withQuery'>

/** A version of a table, as the queries of a change read it. */
export interface StoredRows {
  table: Snapshot
  alias: string
  /** For errors. */
  position: number
}

interface ColumnChange {
  /** The column afterwards. */
  field: Field
  /** SQL for its new values. Absent if only its metadata changes. */
  value?: string
}

/** Runs `SELECT items FROM table WHERE condition`. */
export function selectStored<T>(
  context: QueryContext,
  { table, alias, position }: StoredRows,
  { items, condition }: { items: readonly string[]; condition?: string },
  use: (query: ScriptQuery) => Promise<T>,
): Promise<T> {
  const pins = new Pins()
  pins.bind('__stored', table)
  const where = condition === undefined ? '' : ` WHERE ${condition}`
  const sql = `SELECT ${items.join(', ')} FROM __stored AS ${identifier(alias)}${where}`
  return context.withQuery(generated(sql, position), use, { pins })
}

/** SQL that converts a stored column, and fails if that would change a value. */
export function exactValue(before: Field, after: Field, advise: CastOptions['advise']): string {
  // As text, the code 10115 must not end in .0.
  const type = transformType(columnOfField(zonedField(before)).type, part =>
    part.kind === 'float' ? { ...part, meaning: 'js-number' } : part,
  )
  const value = `${identifier(before.name)}::${duckTypeOf(zonedField(before).type)}`
  return checkedCast(`(${value})`, type, after, { isExact: true, advise })
}

/**
 * @param keepsValues It is a widening, so that readers of the table's changes can pass over it.
 * @returns the new version
 */
export async function commitTypes(
  context: QueryContext,
  stored: StoredRows,
  changes: readonly ColumnChange[],
  keepsValues: boolean,
): Promise<number> {
  const { table } = stored
  checkWritable(table, !keepsValues)
  const byName = new Map(changes.map(change => [change.field.name, change]))
  const schema = withFields(schemaOf(table), field => byName.get(field.name)?.field ?? field)
  using transaction = new Transaction(context, table.path, table)
  const isRewritten = changes.some(({ value }) => value !== undefined)
  if (isRewritten) {
    const items = table.fields.map(
      ({ name }, at) => `${byName.get(name)?.value ?? identifier(name)} AS __value${at}`,
    )
    // Other columns are copied as they are, even if their texts do not have their declared length.
    const copied = withFields(schema, field => ({
      ...field,
      metadata: { [INSTANT_MARK]: field.metadata[INSTANT_MARK] },
    }))
    await selectStored(context, stored, { items }, rows => rows.stage(transaction, copied, 'position'))
  }
  const version = await transaction.commit({
    operation: 'CHANGE COLUMN',
    parameters: { columns: JSON.stringify(changes.map(({ field }) => field)), keepsValues: `${keepsValues}` },
    schema,
    dataChange: !keepsValues,
    // A file that is appended meanwhile has the old types, so it is a conflict too.
    ...(isRewritten && { removes: [...table.files.values()], dependsOn: () => true }),
  })
  return version!
}

/** Gives a table the types that a write needs. @throws SQL_FAILED if a stored value would change; WRITE_CONFLICT */
export async function widenTable(
  context: QueryContext,
  { table, wider, first, parts = [] }: Widening,
): Promise<number | undefined> {
  const stored = { table, alias: 'stored', position: 0 }
  // Only a BIGINT that becomes a DOUBLE can fail.
  const advise = (path: TypePath): string =>
    `, so mergeSchema cannot widen it for the new rows: make room for both with ${alterStatement(table.path, { path, type: 'decimal(38,18)' })}`
  const widened = table.fields.flatMap(before => {
    const field = withNewTypes(before, wider)
    return isDeepStrictEqual(field, before) ? [] : [{ field, value: exactValue(before, field, advise) }]
  })
  const typed = first.length === 0 ? [] : await firstTypes(context, stored, first)
  const nested = parts.length === 0 ? [] : await firstPartTypes(context, stored, parts)
  // Numbers that become text for the sake of a code are other values to a reader of changes.
  const keepsValues = table.fields.every(field => isWidening(field.type, withNewTypes(field, wider).type))
  try {
    return await commitTypes(context, stored, [...widened, ...typed, ...nested], keepsValues)
  } catch (error) {
    // Several appends may race to give a column its first type. The next attempt sees who has won.
    if (!hasCode(error, 'WRITE_CONFLICT') || (wider.length > 0 && table.files.size > 0)) throw error
    return undefined
  }
}

/** A column that has got text meanwhile only loses its mark, so that no later write searches it again. */
async function firstTypes(
  context: QueryContext,
  stored: StoredRows,
  columns: Widening['first'],
): Promise<ColumnChange[]> {
  const items = columns.map(({ name }, at) => `count(${identifier(name)}) AS __count${at}`)
  const [row = {}] = await selectStored(context, stored, { items }, query => query.rows())
  const counts = Object.values(row)
  return newSchema(columns, [], []).fields.map((typed, at) => {
    const before = stored.table.fields.find(({ name }) => name === typed.name)!
    const { [UNTYPED_MARK]: _mark, ...metadata } = before.metadata
    if (Number(counts[at]) > 0) return { field: { ...before, metadata } }
    const field = { ...before, type: typed.type, metadata: { ...metadata, ...typed.metadata } }
    return { field, value: `NULL::${duckTypeOf(field.type)}` }
  })
}

/** The same for nested values. A part that takes a type keeps its mark only while that may be a default again. */
async function firstPartTypes(
  context: QueryContext,
  stored: StoredRows,
  parts: readonly NewType[],
): Promise<ColumnChange[]> {
  const columns = stored.table.fields.filter(({ name }) => parts.some(({ path }) => path[0] === name))
  const items = parts.map(({ path: [name, ...steps] }, at) => {
    const { type } = columns.find(column => column.name === name)!
    return `count(*) FILTER (${hasValueAt(identifier(name!), type, steps)}) AS __count${at}`
  })
  const [row = {}] = await selectStored(context, stored, { items }, query => query.rows())
  const counts = Object.values(row)
  const empty = parts.filter((_, at) => Number(counts[at]) === 0)
  const final = parts.filter(part => !empty.includes(part) || !typesIn(part.type).some(mayBeDefault))
  return columns.map(before => {
    const field = structuredClone(before)
    const marked = fieldsByPath({ type: 'struct', fields: [field] })
    for (const { path } of final) {
      const nearest = marked.findLast(([own]) => own.every((step, at) => step === path[at]))
      delete nearest?.[1].metadata[UNTYPED_PART]
    }
    if (!empty.some(({ path }) => path[0] === field.name)) return { field }
    const typed = withNewTypes(field, empty)
    return { field: typed, value: `${identifier(field.name)}::${duckTypeOf(typed.type)}` }
  })
}

/** SQL that is true if a value has anything but NULL at the end of these steps. */
function hasValueAt(value: string, type: DeltaType, [step, ...rest]: TypePath): string {
  if (step === undefined || typeof type === 'string') return `${value} IS NOT NULL`
  if (type.type === 'struct') {
    const field = type.fields.find(({ name }) => name === step)!
    return hasValueAt(`struct_extract(${value}, ${literal(step)})`, field.type, rest)
  }
  const list = type.type === 'array' ? value : `map_${step}s(${value})`
  const inner = type.type === 'array' ? type.elementType : step === 'key' ? type.keyType : type.valueType
  const item = `__item${rest.length}`
  return `len(list_filter(${list}, lambda ${item}: ${hasValueAt(item, inner, rest)})) > 0`
}
