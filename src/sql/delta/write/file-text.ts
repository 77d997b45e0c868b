import { DOUBLE, isDateOrTimestamp, isScalar, VARCHAR, type DataType } from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { contains, fieldStep, type FileValue, type RowOrigins } from '../../duckdb/file-values.ts'
import { fieldNamed, holdsText, type DeltaType, type Field } from '../log/schema.ts'

/** Finds the values of CSV and JSON files that a write stores as text, although another type was inferred for them. */

interface TypedValue extends FileValue {
  type: DataType
  /** Its path, with the names as the files spell them. */
  spelledPath: string[]
}

export interface StoredText extends TypedValue {
  /** The index of the column of the rows that has it. */
  position: number
  /** The path to it from that column, and from `field`. */
  innerPath: string[]
  /** The table's column that it is stored in, perhaps as a nested value. */
  field: Field
  /** The inferred type of all that `field` gets. */
  givenType: DataType
  /** Reading it as text changes nothing else. */
  isReadable: boolean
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
    values.map(value => ({ value, texts: textsFor(value, at, targets[at]) })),
  )
  const stored: StoredText[] = []
  for (const text of uses.flatMap(({ texts }) => texts)) {
    // A value that is selected twice may also go to a column of another type.
    const isOnlyText = uses
      .filter(({ value }) => contains(value, text))
      .every(({ texts }) => texts.some(other => contains(other, text)))
    stored.push({ ...text, isReadable: isOnlyText && !(await origins.isFixed(text)) })
  }
  return stored
}

function textsFor(
  value: FileValue,
  position: number,
  field: Field | undefined,
): Omit<StoredText, 'isReadable'>[] {
  const given = withType(value)
  if (given === undefined || field === undefined) return []
  return textsIn(given, field.type).map(text => ({
    ...text,
    position,
    innerPath: text.spelledPath.slice(value.path.length),
    field,
    givenType: given.type,
  }))
}

/** Undefined unless its path leads through structs. */
export function withType({ column, path }: FileValue): TypedValue | undefined {
  let type = column.type
  const spelledPath: string[] = []
  for (const step of path) {
    const field =
      type.kind === 'struct' ? type.fields.find(({ name }) => fieldStep(name) === step) : undefined
    if (field === undefined) return undefined
    type = field.type
    spelledPath.push(`.${field.name}`)
  }
  return { column, path, spelledPath, type }
}

/** The parts of a value that are text in the stored type, and not in its own. */
function textsIn(value: TypedValue, stored: DeltaType | undefined): TypedValue[] {
  const { column, path, spelledPath, type } = value
  if (typeof stored !== 'object')
    return stored !== undefined && holdsText(stored) && type.kind !== 'text' ? [value] : []
  const part = (inner: DataType, step: string, spelled = step): TypedValue => ({
    column,
    type: inner,
    path: [...path, step],
    spelledPath: [...spelledPath, spelled],
  })
  if (type.kind === 'list' && stored.type === 'array')
    return textsIn(part(type.item, '[]'), stored.elementType)
  if (type.kind === 'map' && stored.type === 'map') return textsIn(part(type.value, '{}'), stored.valueType)
  if (type.kind !== 'struct' || stored.type !== 'struct') return []
  return type.fields.flatMap(({ name, type: inner }) =>
    textsIn(part(inner, fieldStep(name), `.${name}`), fieldNamed(stored.fields, name)?.type),
  )
}

/** Whether SQL's spelling of its inferred type may differ from that of the files. */
export function mayBeRespelled({ column, type }: StoredText): boolean {
  if (!isScalar(type)) return false
  return (
    !SPELLED_ALIKE.has(type.kind) || Boolean(column.notation?.format ?? column.notation?.marks?.thousands)
  )
}

/** The warning for a value that is stored in SQL's spelling of its inferred type, if that may differ from the file's. */
export function rewriteWarning(table: string, text: StoredText): string | undefined {
  const { column, type } = text
  // Most UUIDs are in lower case already.
  if (!mayBeRespelled(text) || type.kind === 'uuid') return undefined
  // These were no text in the file.
  if (column.reader === 'json' && (isSameType(type, DOUBLE) || type.kind === 'boolean')) return undefined
  return (
    `column "${text.field.name}" of ${table} holds text, but "${nameOf(text)}" of the files was inferred as ${sqlName(text.type)} for ` +
    `the steps before this write, so the stored text may differ from that of the files: to keep it, ${declaration(text, VARCHAR)}`
  )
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
