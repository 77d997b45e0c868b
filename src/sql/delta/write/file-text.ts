import {
  DOUBLE,
  isDateOrTimestamp,
  isScalar,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import {
  contains,
  fieldStep,
  type FileValue,
  type PassedValue,
  type RowOrigins,
} from '../../duckdb/values/file-values.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { fieldNamed, holdsText, type DeltaType, type Field } from '../log/schema.ts'

/** Finds the values of CSV and JSON files that a write stores as text, although another type was inferred for them. */

interface TypedValue extends FileValue {
  type: DataType
  /** Its path, with the names as the files spell them. */
  spelledPath: string[]
}

interface StoredText extends TypedValue {
  /** The table's column that it is stored in, perhaps as a nested value. */
  field: Field
  /** The inferred type of all that `field` gets. */
  givenType: DataType
  /** Reading it as text changes nothing else. */
  isReadable: boolean
  isIndirect: boolean
}

/** Inferred types whose values SQL spells as files do, with rare exceptions. */
const SPELLED_ALIKE = new Set<DataType['kind']>(['integer', 'date', 'json'])
/** The formats in which SQL spells dates and times. */
const SQL_FORMATS = new Set(['%Y-%m-%d', '%Y-%m-%d %H:%M:%S', 'iso'])

/** @param targets The table's column for each column of the rows, if it is stored. */
export async function storedTexts(
  origins: RowOrigins,
  targets: readonly (Field | undefined)[],
): Promise<StoredText[]> {
  const uses = origins.values.flatMap((values, at) =>
    values.map(value => ({ value, texts: textsFor(value, targets[at]) })),
  )
  const stored: StoredText[] = []
  for (const text of uses.flatMap(({ texts }) => texts)) {
    // A value that is selected twice may also go to a column of another type.
    const isOnlyText = uses
      .filter(({ value }) => !value.isIndirect && contains(value, text))
      .every(({ texts }) => texts.some(other => contains(other, text)))
    stored.push({ ...text, isReadable: !text.isIndirect && isOnlyText && !(await origins.isFixed(text)) })
  }
  return stored
}

/** Rows that define a table are stored as their query gives them, except for the values that a union turns into text. */
export async function unitedWithText({
  columns,
  origins,
}: {
  columns: readonly TypedColumn[]
  origins: RowOrigins
}): Promise<RowOrigins> {
  const united: FileValue[] = []
  for (const value of origins.values.filter((_, at) => columns[at]?.type.kind === 'text').flat())
    if (!value.isIndirect && !(await origins.isFixed(value))) united.push(value)
  return {
    ...origins,
    values: origins.values.map(values =>
      values.filter(value => value.isIndirect !== true && united.some(each => contains(value, each))),
    ),
  }
}

function textsFor(value: PassedValue, field: Field | undefined): Omit<StoredText, 'isReadable'>[] {
  const given = withType(value)
  if (given === undefined || field === undefined) return []
  const { nestedAt = [], isIndirect = false } = value
  return textsIn(given, nestedAt.reduce(storedPart, field.type)).map(text => ({
    ...text,
    field,
    givenType: given.type,
    isIndirect,
  }))
}

/** Undefined if the column has no such part. */
export function withType({ column, path }: FileValue): TypedValue | undefined {
  let value: TypedValue | undefined = { column, path: [], spelledPath: [], type: column.type }
  for (const step of path) value = value && partsOf(value).find(part => part.path.at(-1) === step)
  return value
}

/** The parts of a value that are text in the stored type, and not in its own. */
function textsIn(value: TypedValue, stored: DeltaType | undefined): TypedValue[] {
  if (typeof stored === 'object')
    return partsOf(value).flatMap(part => textsIn(part, storedPart(stored, part.path.at(-1)!)))
  return stored !== undefined && holdsText(stored) && value.type.kind !== 'text' ? [value] : []
}

/** The elements of a list, the values of a map, or the fields of a struct. */
function partsOf({ column, path, spelledPath, type }: TypedValue): TypedValue[] {
  const part = (inner: DataType, step: string, spelled = step): TypedValue => ({
    column,
    type: inner,
    path: [...path, step],
    spelledPath: [...spelledPath, spelled],
  })
  if (type.kind === 'list') return [part(type.item, '[]')]
  if (type.kind === 'map') return [part(type.value, '{}')]
  return type.kind === 'struct'
    ? type.fields.map(field => part(field.type, fieldStep(field.name), `.${field.name}`))
    : []
}

function storedPart(stored: DeltaType | undefined, step: string): DeltaType | undefined {
  if (typeof stored !== 'object') return undefined
  if (stored.type === 'array') return step === '[]' ? stored.elementType : undefined
  if (stored.type === 'map') return step === '{}' ? stored.valueType : undefined
  return step.startsWith('.') ? fieldNamed(stored.fields, step.slice(1))?.type : undefined
}

/** Whether SQL's spelling of its inferred type may differ from that of the files. */
export function mayBeRespelled({ column, type }: TypedValue): boolean {
  // Most UUIDs are in lower case already.
  if (!isScalar(type) || type.kind === 'uuid') return false
  // These were no text in the file.
  if (column.reader === 'json' && (isSameType(type, DOUBLE) || type.kind === 'boolean')) return false
  return (
    !SPELLED_ALIKE.has(type.kind) || Boolean(column.notation?.format ?? column.notation?.marks?.thousands)
  )
}

/**
 * Checks a value that would be stored in SQL's spelling of its inferred type.
 * @returns a warning if the program may mean that
 * @throws SQL_INVALID if it only passes the value on
 */
export function checkRespelled(table: string, text: StoredText): string | undefined {
  if (!mayBeRespelled(text)) return undefined
  const type = sqlName(text.type)
  const message =
    `column "${text.field.name}" of ${table} holds text, but "${nameOf(text)}" of the files was inferred as ${type} for ` +
    `the steps before this write, so the stored text may differ from that of the files: to keep it, ${declaration(text, VARCHAR)}`
  if (text.isIndirect) return message
  throw sqlInvalid(`${message}. To store SQL's spelling, declare its inferred type there`)
}

/** The warning for a value that is read as text, although an option of the reader names its format. */
export function unusedFormatWarning(table: string, text: StoredText): string | undefined {
  const { column, type, field } = text
  const format = column.givenFormats?.[type.kind === 'date' ? 'date' : 'timestamp']
  if (!isDateOrTimestamp(type) || format === undefined || SQL_FORMATS.has(format)) return undefined
  return (
    `column "${field.name}" of ${table} holds text, so it gets "${nameOf(text)}" as the files spell it, and the format ${format} has ` +
    `no effect: to store ISO 8601, ${declaration(text, type)}. Declared as text, it stays as it is without this warning`
  )
}

/** Tells the user how to declare a type for the value. */
export function declaration(value: TypedValue, type: DataType): string {
  const { reader } = value.column
  const start = `declare "${nameOf(value)}" as`
  if (reader === 'rdd') return `${start} '${rddTypeName(type)}' in csv(path, { types: {…}, infer: true })`
  const call = reader === 'csv' ? 'read_csv(path, types = {…})' : 'read_json(path, columns = {…})'
  return `${start} '${sqlName(type)}' in ${call}, or in a DataFrame's option schema`
}

function rddTypeName(type: DataType): string {
  if (type.kind === 'text') return 'string'
  if (type.kind === 'boolean') return 'boolean'
  return isDateOrTimestamp(type) ? 'date' : 'number'
}

function nameOf({ column, spelledPath }: TypedValue): string {
  return column.name + spelledPath.join('')
}
