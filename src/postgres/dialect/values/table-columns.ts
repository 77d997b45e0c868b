import {
  containsKind,
  containsType,
  DECIMAL_DIGITS_MAX,
  isScalar,
  type DataType,
} from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { postgresText } from '../../values/text-sql.ts'
import { postgresType, SCALARS } from '../../values/types.ts'
import { checked, refuseWhen } from './checks.ts'
import { arrayShape, cast, Value } from './value.ts'
import { mapItems } from './variables.ts'

/** A column of a table or view, as a value of the type that the catalog shows for it. */
export function columnValue(column: string, type: DataType): Value {
  const value = converted(column, type)
  if (value.type === 'json' || !containsType(type, part => isLongInteger(part) || hasNanoseconds(part)))
    return value
  return new Value(value.sql, value.shape, { ...value.facts, stored: { column, type } })
}

/** A column that goes straight to the client needs no conversion, so it keeps all its digits. */
export function asStored(value: Value): Value {
  const { stored } = value.facts
  return stored ? new Value(stored.column, value.shape, { stored }) : value
}

function isLongInteger(type: DataType): boolean {
  return type.kind === 'bignum' || (type.kind === 'integer' && type.bits === 128)
}

function hasNanoseconds(type: DataType): boolean {
  return 'unit' in type && type.unit === 'ns'
}

function converted(column: string, type: DataType): Value {
  const { name } = postgresType(type)
  if (type.kind === 'list' && isScalar(type.item)) {
    const { sql, shape } = converted(column, type.item)
    const list = new Value(column, arrayShape(shape))
    return sql === column && type.size === undefined
      ? list
      : mapItems(list, item => converted(item.sql, type.item))
  }
  if (type.kind === 'decimal') return new Value(column, { type: name, scale: type.scale })
  if (name === 'json') return new Value(jsonOf(column, type), name)
  if (sqlName(type) === SCALARS[name].sql) return new Value(column, name)
  if (isLongInteger(type)) return longInteger(column)
  if (hasNanoseconds(type)) return wholeMicroseconds(column, type, name)
  const keepsOrder = type.kind === 'integer' || name === 'timestamptz'
  return new Value(cast(column, name), name, { uncast: keepsOrder ? column : undefined })
}

/** JSON has no NaN or infinity, so PostgreSQL writes them as strings. */
function jsonOf(column: string, type: DataType): string {
  const text = cast(postgresText(column, type), 'json')
  if (!containsKind(type, 'float', 'variant')) return text
  return String.raw`CASE WHEN ${column} IS NOT NULL THEN regexp_replace(${text}, '"((?:[^"\\]|\\.)*)"|(NaN|-?Infinity)', '"\1\2"', 'g') END`
}

function longInteger(column: string): Value {
  const text = cast(column, 'text')
  const refusal = refuseWhen(
    `strlen(ltrim(${text}, '-')) > ${DECIMAL_DIGITS_MAX}`,
    `computing with an integer of more than ${DECIMAL_DIGITS_MAX} digits`,
    'cast it to VARCHAR in a view',
  )
  return new Value(checked(cast(text, 'numeric'), refusal), 'numeric')
}

function wholeMicroseconds(column: string, type: DataType, name: string): Value {
  const refusal = refuseWhen(
    `CAST(${cast(column, name)} AS ${sqlName(type)}) <> ${column}`,
    'computing with nanoseconds',
    `cast the column to ${name.toUpperCase()} in a view`,
  )
  return new Value(checked(cast(column, name), refusal), name, {
    uncast: name === 'timestamp' ? column : undefined,
  })
}
