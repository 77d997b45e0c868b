import { DOUBLE, isScalar, type DataType } from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { contains, fieldStep, type FileValue, type RowOrigins } from '../../duckdb/file-values.ts'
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
}

/** Inferred types whose values SQL spells as files do, with rare exceptions. */
const SPELLED_ALIKE = new Set<DataType['kind']>(['integer', 'date', 'uuid', 'json'])

const DECLARATIONS = {
  csv: `as 'VARCHAR' in read_csv(path, types = {…}), or in a DataFrame's option schema`,
  json: `as 'VARCHAR' in read_json(path, columns = {…}), or in a DataFrame's option schema`,
  rdd: `as 'string' in csv(path, { types: {…}, infer: true })`,
}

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
      .filter(({ value }) => contains(value, text))
      .every(({ texts }) => texts.some(other => contains(other, text)))
    stored.push({ ...text, isReadable: isOnlyText && !(await origins.isFixed(text)) })
  }
  return stored
}

function textsFor(value: FileValue, field: Field | undefined): Omit<StoredText, 'isReadable'>[] {
  const given = withType(value)
  if (given === undefined || field === undefined) return []
  return textsIn(given, field.type).map(text => ({ ...text, field, givenType: given.type }))
}

/** Undefined unless its path leads through structs. */
function withType({ column, path }: FileValue): TypedValue | undefined {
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

/** The warning for a value that is stored in SQL's spelling of its inferred type, if that may differ from the file's. */
export function rewriteWarning(
  table: string,
  { column, spelledPath, type, field }: StoredText,
): string | undefined {
  if (!isScalar(type) || (SPELLED_ALIKE.has(type.kind) && !column.hasDateFormat)) return undefined
  // These were no text in the file.
  if (column.reader === 'json' && (isSameType(type, DOUBLE) || type.kind === 'boolean')) return undefined
  const name = column.name + spelledPath.join('')
  return (
    `column "${field.name}" of ${table} holds text, but "${name}" of the files was inferred as ${sqlName(type)} for the steps ` +
    `before this write, so the stored text may differ from that of the files: to keep it, declare "${name}" ${DECLARATIONS[column.reader]}`
  )
}
