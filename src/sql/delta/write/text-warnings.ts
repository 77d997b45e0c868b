import { INTEGER, isScalar, type DataType } from '../../../rows/types/data-type.ts'
import { deltaName } from '../../../rows/types/delta-types.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { LOSSES } from '../../conversions/losses.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { dataTypeOf, duckTypeOf, type DeltaType, type Field } from '../log/schema.ts'
import { alterStatement } from './type-paths.ts'

/** Warnings for a table's columns whose type does not suit their new values, such as numbers in text. */

/** The warning for a column that gets values of this type, if numbers or booleans among them are stored as text. */
export function numbersWarning(path: string, field: Field, type: DataType): string | undefined {
  const own = duckTypeOf(field.type)
  const better = retyped(field.type, type, false)
  if (duckTypeOf(better) === own) return undefined
  return (
    `column "${field.name}" of ${path} is ${own}, so its new ${sqlName(type)} values are stored as text, in which '9' > '100': ` +
    `write strings, or change its type with ${alterStatement(path, { path: [field.name], type: better })}`
  )
}

/** The warning for a column that gets booleans where it holds numbers. */
export function booleansWarning(path: string, field: Field, type: DataType): string | undefined {
  if (!hasBooleanForNumber(type, dataTypeOf(field.type))) return undefined
  return (
    `column "${field.name}" of ${path} is ${duckTypeOf(field.type)}, so true and false are stored as 1 and 0 where it holds ` +
    `numbers. A cast to a number does that without this warning`
  )
}

function hasBooleanForNumber(given: DataType, stored: DataType): boolean {
  if (given.kind === 'list' && stored.kind === 'list') return hasBooleanForNumber(given.item, stored.item)
  if (given.kind === 'map' && stored.kind === 'map') return hasBooleanForNumber(given.value, stored.value)
  if (given.kind !== 'struct' || stored.kind !== 'struct') return LOSSES.truth.applies(given, stored)
  const types = new Map(stored.fields.map(({ name, type }) => [folded(name), type]))
  return given.fields.some(({ name, type }) => hasBooleanForNumber(type, types.get(folded(name)) ?? type))
}

/** The stored type, with the given type wherever a number or boolean becomes text. */
function retyped(stored: DeltaType, given: DataType | undefined, isInner = true): DeltaType {
  if (typeof stored === 'string') {
    // Inner INTEGERs may be those of `[]` or `{a: NULL}`, which no statistics tell from values.
    if (given === undefined || (isInner && isSameType(given, INTEGER))) return stored
    return isScalar(given) && LOSSES.order.applies(given, dataTypeOf(stored)) ? deltaName(given)! : stored
  }
  if (stored.type === 'array' && given?.kind === 'list')
    return { ...stored, elementType: retyped(stored.elementType, given.item) }
  if (stored.type === 'map' && given?.kind === 'map')
    return { ...stored, valueType: retyped(stored.valueType, given.value) }
  if (stored.type !== 'struct' || given?.kind !== 'struct') return stored
  const types = new Map(given.fields.map(({ name, type }) => [folded(name), type]))
  const fields = stored.fields.map(each => ({
    ...each,
    type: retyped(each.type, types.get(folded(each.name))),
  }))
  return { ...stored, fields }
}
