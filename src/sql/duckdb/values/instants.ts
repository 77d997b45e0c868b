import { types } from 'node:util'
import {
  containsType,
  INSTANT,
  isScalar,
  isUnnamedStruct,
  transformType,
  isInstant,
  TIMESTAMP,
  TIMESTAMPTZ,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { identifier } from '../sql-text.ts'

/** `Date` values in SQL. A column of them is a TIMESTAMP of instants in UTC, and a TIMESTAMPTZ in any other time zone. */

export const DAY_MS = 86_400_000

/** A column of timestamps with the meaning of `Date` values. Other columns stay as they are. */
export function asDates(column: TypedColumn): TypedColumn {
  if (column.type.kind === 'timestamptz')
    return { ...column, type: { kind: 'timestamptz', meaning: 'js-date', hasTimes: false } }
  return isSameType(column.type, TIMESTAMP) ? { ...column, type: INSTANT } : column
}

export function holdsDates(type: DataType): boolean {
  return isInstant(type) || (type.kind === 'timestamptz' && 'hasTimes' in type)
}

/** Whether a type holds `Date` values, of which none is known to have another time than midnight UTC. */
export function mayHoldDays(type: DataType): boolean {
  return isInstant(type) || (type.kind === 'timestamptz' && 'hasTimes' in type && !type.hasTimes)
}

/** The columns as a query outside UTC sees them. */
export function withZones(columns: readonly TypedColumn[]): TypedColumn[] {
  return columns.map(each =>
    containsType(each.type, isInstant) ? { name: each.name, type: zonedType(each.type) } : each,
  )
}

/** The type with a TIMESTAMPTZ for each instant in it. */
export function zonedType(type: DataType): DataType {
  return transformType(type, part => (isInstant(part) ? TIMESTAMPTZ : part))
}

/** Files and tables can mark only whole columns as instants, so they store those in lists, maps and structs with a zone. */
export function withNestedZones(type: DataType): DataType {
  return isScalar(type) ? type : zonedType(type)
}

/**
 * Converts a value to its `zonedType`, in any time zone.
 * @param depth The number of enclosing lambdas, used to make parameter names unique.
 */
export function zonedValue(value: string, type: DataType, depth = 0): string {
  if (!containsType(type, isInstant)) return value
  const item = `__z${depth}`
  const mapped = (list: string, its: DataType): string =>
    `list_transform(${list}, lambda ${item}: ${zonedValue(item, its, depth + 1)})`
  if (type.kind === 'list') return mapped(value, type.item)
  if (type.kind === 'map')
    return `map(${mapped(`map_keys(${value})`, type.key)}, ${mapped(`map_values(${value})`, type.value)})`
  if (type.kind !== 'struct') return atUtc(value)
  const fields = type.fields.map((field, at) => {
    const converted = zonedValue(`struct_extract_at(${value}, ${at + 1})`, field.type, depth)
    return field.name === '' ? converted : `${identifier(field.name)} := ${converted}`
  })
  return `CASE WHEN ${value} IS NOT NULL THEN ${isUnnamedStruct(type) ? 'row' : 'struct_pack'}(${fields.join(', ')}) END`
}

/** Converts between an instant and its time in UTC, in either direction and in every time zone. */
export function atUtc(value: string): string {
  return `timezone('UTC', ${value})`
}

/** Whether a value is a `Date` at midnight UTC, as which JavaScript gets a DATE. */
export function isDay(value: unknown): boolean {
  return types.isDate(value) && value.getTime() % DAY_MS === 0
}

export function isUtcMidnight(instant: string): string {
  return `epoch_us(${instant}) % ${DAY_MS * 1_000} = 0`
}

/** The DATE of a TIMESTAMPTZ. Midnight UTC is how a `Date` holds a day, so it keeps that day in every time zone. */
export function dayOf(instant: string): string {
  return `CASE WHEN ${isUtcMidnight(instant)} THEN ${atUtc(instant)}::DATE ELSE TRY_CAST(${instant} AS DATE) END`
}
