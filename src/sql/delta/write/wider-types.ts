import {
  BIGINT,
  containsType,
  DECIMAL_DIGITS_MAX,
  decimalType,
  DOUBLE,
  INTEGER,
  isNumeric,
  isScalar,
  isUnnamedStruct,
  scaleOf,
  TIMESTAMP,
  type DataType,
  type DecimalType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { deltaName, wholeDigitsOf, type DeltaScalar } from '../../../rows/types/delta-types.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { dataTypeOf, fieldNamed, fieldsByPath, holdsText, type DeltaType, type Field } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { isWidening } from '../log/widening.ts'
import { schemaFor, UNTYPED_PART } from './table-schema.ts'
import type { NewType, TypePath } from './type-paths.ts'

/**
 * The first types of untyped columns, and the wider ones that `mergeSchema` needs. An attempt that finds a column too narrow throws `NarrowTable`. The
 * table is then widened in a commit without the write's `txn` or rows, and the write starts again.
 */

/** The metadata key of a column that became VARCHAR only because its first write had no value for it. */
export const UNTYPED_MARK = 'shoal.untyped'

/** A decimal that is widened for floats or text gets room for any BIGINT. */
const WHOLE_DIGITS = 20
/** Each step of a write finds all types that it needs at once, so a write widens its table only a few times. */
const WIDENINGS_MAX = 32

export interface Widening {
  table: Snapshot
  wider: readonly NewType[]
  /** The types for columns with the `UNTYPED_MARK`, if these still hold only NULL. */
  first: readonly TypedColumn[]
  /** The same for nested values with the mark `UNTYPED_PART`. */
  parts?: readonly NewType[]
}

/** @returns the version that it has committed, if any */
export type Widener = (widening: Widening) => Promise<number | undefined>

export class NarrowTable extends Error {
  readonly widening: Widening

  constructor(widening: Widening) {
    super(`the columns of ${widening.table.path} are too narrow for the new rows`)
    this.widening = widening
  }
}

/** @param attempt Must start from the latest version. It gets the versions of the widenings so far. */
export async function withWidening<T>(
  attempt: (widenedVersions: readonly number[]) => Promise<T>,
  widen: Widener,
): Promise<T> {
  const widenedVersions: number[] = []
  for (let count = 0; ; count++) {
    try {
      return await attempt(widenedVersions)
    } catch (error) {
      if (!(error instanceof NarrowTable) || count === WIDENINGS_MAX) throw error
      const version = await widen(error.widening)
      if (version !== undefined) widenedVersions.push(version)
    }
  }
}

/** @throws NarrowTable if the columns have types for those that the table has marked as untyped */
export function checkTyped(table: Snapshot, columns: readonly TypedColumn[]): void {
  const first = columns.flatMap(({ name, type }) => {
    const field = fieldNamed(table.fields, name)
    const isOpen = field?.metadata[UNTYPED_MARK] === true && holdsText(field.type)
    return isOpen && isBetterThanText(type) ? [{ name: field.name, type }] : []
  })
  const parts = columns.flatMap(({ name, type }) => {
    const field = fieldNamed(table.fields, name)
    if (field === undefined || !hasUntypedParts(field) || containsType(type, isUnstorable)) return []
    return firstParts(field.type, schemaFor([{ name, type }])[0]!.type, [field.name], isMarked(field))
  })
  if (first.length + parts.length > 0) throw new NarrowTable({ table, wider: [], first, parts })
}

/** @param isOpen The nearest field around `stored` has the mark. */
function firstParts(stored: DeltaType, given: DeltaType, path: TypePath, isOpen: boolean): NewType[] {
  if (typeof stored === 'string')
    return isOpen && mayBeDefault(stored) && given !== stored ? [{ path, type: given }] : []
  if (typeof given === 'string') return []
  if (stored.type === 'array' && given.type === 'array')
    return firstParts(stored.elementType, given.elementType, [...path, 'element'], isOpen)
  if (stored.type === 'map' && given.type === 'map')
    return (['key', 'value'] as const).flatMap(part =>
      firstParts(stored[`${part}Type`], given[`${part}Type`], [...path, part], isOpen),
    )
  if (stored.type !== 'struct' || given.type !== 'struct') return []
  return stored.fields.flatMap(field => {
    const member = fieldNamed(given.fields, field.name)
    return member ? firstParts(field.type, member.type, [...path, field.name], isMarked(field)) : []
  })
}

/** The types that a nested part gets for lack of a value: from inference, or from a NULL literal. */
export function mayBeDefault(type: DeltaType): boolean {
  return holdsText(type) || mayBeNull(dataTypeOf(type))
}

function isMarked({ metadata }: Field): boolean {
  return metadata[UNTYPED_PART] === true
}

function hasUntypedParts(field: Field): boolean {
  return isMarked(field) || fieldsByPath(field.type).some(([, inner]) => isMarked(inner))
}

/** The columns of a table that keep their type whatever a write brings. None if there is no table. */
export function typedColumns(table: Snapshot | undefined): TypedColumn[] {
  return (table?.fields ?? [])
    .filter(field => !isUntyped(field))
    .map(({ name, type }) => ({ name, type: dataTypeOf(type) }))
}

export function hasUntypedColumns(table: Snapshot | undefined): boolean {
  return table?.fields.some(isUntyped) === true
}

function isUntyped(field: Field): boolean {
  return field.metadata[UNTYPED_MARK] === true || hasUntypedParts(field)
}

/** A NULL literal is described as INTEGER, so only the written values show whether a column has that type. */
export function mayBeNull(type: DataType): boolean {
  return isSameType(type, INTEGER)
}

function isBetterThanText(type: DataType): boolean {
  if (containsType(type, isUnstorable)) return false
  return !isScalar(type) || !holdsText(deltaName(type)!)
}

function isUnstorable(type: DataType): boolean {
  return isScalar(type) ? deltaName(type) === undefined : type.kind === 'union' || isUnnamedStruct(type)
}

/** Whether a type is only a default, because inference saw no value. */
export function lacksValues(type: DataType): boolean {
  return 'meaning' in type && type.meaning === 'no-values'
}

/** The wider types that may hold a value which does not fit `stored`, the narrowest first. */
export function widerTypes(stored: DeltaScalar, given: DataType): DeltaScalar[] {
  return candidates(stored, given).filter(
    type => !isSameType(type, stored) && isWidening(deltaName(stored)!, deltaName(type)!),
  )
}

/** A decimal stays one, so that its sums stay exact. */
function candidates(stored: DeltaScalar, given: DataType): DeltaScalar[] {
  if (given.kind === 'timestamp') return given.meaning === 'wall-clock' ? [TIMESTAMP] : []
  if (!isNumeric(stored) || !(isNumeric(given) || given.kind === 'text')) return []
  if (stored.kind === 'float') return [DOUBLE]
  if (given.kind === 'integer' || given.kind === 'decimal') {
    const whole = Math.max(wholeDigitsOf(stored), wholeDigitsOf(given))
    return [BIGINT, decimalWith(whole, Math.max(scaleOf(stored), scaleOf(given)))]
  }
  if (stored.kind === 'integer') return [BIGINT, DOUBLE]
  const whole = Math.max(wholeDigitsOf(stored), WHOLE_DIGITS)
  return [decimalWith(whole, stored.scale), decimalWith(whole, DECIMAL_DIGITS_MAX - whole)]
}

function decimalWith(wholeDigits: number, scale: number): DecimalType {
  return decimalType(Math.min(wholeDigits + scale, DECIMAL_DIGITS_MAX), scale)
}
