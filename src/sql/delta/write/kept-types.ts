import { isDeepStrictEqual } from 'node:util'
import { fieldNamed, holdsText, INSTANT_MARK, type DeltaType, type Field } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { statisticsOf } from '../read/statistics.ts'
import { withFields, type GivenColumn, type TableSchema } from './table-layout.ts'
import { DECLARED_TYPE, UNTYPED_PART } from './table-schema.ts'
import { UNTYPED_MARK } from './wider-types.ts'

/**
 * The schema after an overwrite by a save. The rows choose the columns, and those that stay keep NOT NULL, and their type
 * unless the save declares another.
 * @param defined The schema that `columns` would give a new table.
 */
export function withKeptTypes(
  defined: TableSchema,
  columns: readonly GivenColumn[],
  base: Snapshot,
): TableSchema {
  return withFields(defined, (field, at) => {
    const before = fieldNamed(base.fields, field.name)
    if (before === undefined) return field
    const { nullable } = before
    if (columns[at]!.isDeclared || UNTYPED_MARK in before.metadata || isUntyped(before, base))
      return { ...field, nullable }
    const marks = Object.entries(before.metadata).filter(
      ([key]) => key === INSTANT_MARK || key === DECLARED_TYPE,
    )
    const type = DECLARED_TYPE in before.metadata ? before.type : keptType(before.type, field.type)
    return {
      name: field.name,
      type,
      nullable,
      metadata: { ...partMark(field, type), ...Object.fromEntries(marks) },
    }
  })
}

/** A type that stays in place of a default is final. */
function partMark({ type, metadata }: Field, kept: DeltaType): Field['metadata'] {
  return UNTYPED_PART in metadata && isDeepStrictEqual(type, kept) ? { [UNTYPED_PART]: true } : {}
}

/** A column that had only nulls became VARCHAR for lack of a better type. */
export function isUntyped(field: Field, { files }: Snapshot): boolean {
  const statistics = statisticsOf(field)
  return holdsText(field.type) && files.size > 0 && files.values().every(add => statistics(add).hasOnlyNulls)
}

/** Structs gain, lose and reorder fields, as a table does its columns. A list or struct would not survive as text. */
function keptType(stored: DeltaType, given: DeltaType): DeltaType {
  if (typeof given === 'string') return stored
  if (typeof stored === 'string') return holdsText(stored) ? given : stored
  if (stored.type === 'array' && given.type === 'array')
    return { ...stored, elementType: keptPart(stored.elementType, given.elementType) }
  if (stored.type === 'map' && given.type === 'map')
    return {
      ...stored,
      keyType: keptPart(stored.keyType, given.keyType),
      valueType: keptPart(stored.valueType, given.valueType),
    }
  if (stored.type !== 'struct' || given.type !== 'struct') return stored
  const fields = given.fields.map(field => {
    const before = fieldNamed(stored.fields, field.name)
    if (before === undefined) return field
    const type = keptPart(before.type, field.type)
    return { ...field, type, nullable: before.nullable, metadata: partMark(field, type) }
  })
  return { ...stored, fields }
}

/** A nested VARCHAR may stand for a part without values, which no statistics can rule out. */
function keptPart(stored: DeltaType, given: DeltaType): DeltaType {
  return holdsText(stored) ? given : keptType(stored, given)
}
