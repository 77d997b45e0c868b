import { exactIsoText, remainderOf } from '../../../../../base/values/date-remainder.ts'
import { describeTemporal, isTemporal, isTemporalTime } from '../../../../../base/values/temporal.ts'
import { scalarKind, typeOfKind } from '../../schema/column-kinds.ts'
import {
  isAnyTimestamp,
  isDateOrTimestamp,
  isInstant,
  isNumeric,
  isScalar,
  type DataType,
} from '../../../../../rows/types/data-type.ts'
import { parseDeclaredType, type ColumnTypes } from '../../../../../rows/types/declared-types.ts'
import { abbreviate } from '../../../../task/failed-element.ts'
import type { Mismatch } from './column-writers.ts'
import { parsedInteger } from './leaf-encoders.ts'
import { listTypeOf, OPERATOR, writtenText } from '../../json-values.ts'

/** The call that writes the rows. */
export interface RowTarget {
  operator: string
  columns: ColumnTypes
  /** The option by which this call declares types. */
  option: 'columns' | 'types'
  /** Whether an error suggests another type for the column. @default true */
  advises?: boolean
}

/** The suggested type suits the value that has failed, but perhaps not the others. */
const MIXED_NUMBERS = `. Fractions beside integers beyond 2^53 need 'DECIMAL(38,18)', or 'JSON' if that has too few digits`

/** Explains a row that does not fit, with the column, the value and a remedy. */
export function rowError({ value, path, field, message, scalar }: Mismatch, target: RowTarget): TypeError {
  const { operator, columns } = target
  const [column, ...inside] = path
  if (column === undefined)
    return new TypeError(
      field === undefined
        ? `${operator}(): rows must be objects, their columns by name; of pairs map(([key, value]) => ({ key, value })) makes them`
        : `${operator}(): a row has a column "${field}" that ${target.option === 'columns' ? 'is not among the columns' : 'the first rows lack'}: declare its type, ${example(target, field, 'VARCHAR')}`,
    )
  const typeName = columns[column] ?? ''
  const type = parseDeclaredType(String(column), typeName)
  const steps = inside.map(step => (typeof step === 'number' ? `[${step}]` : `.${step}`)).join('')
  const isNumber = isNumeric(type) && (typeof value === 'number' || typeof value === 'bigint')
  const remedy =
    `convert the value, or name a type that holds all values, ${example(target, column, suggestedType(type, value))}` +
    (isNumber ? MIXED_NUMBERS : '')
  const isInferred = target.option === 'types'
  const declare = (name: string): string =>
    isScalar(type) ? `use ${example(target, column, name)}` : `declare it as ${name}`
  const reason =
    (scalar && remainderRemedy(scalar, value, declare)) ??
    (scalar && driverRemedy(scalar, value, declare)) ??
    (isScalar(type) ? remedy : isInferred ? `${message}; ${remedy}` : message)
  const fault = `${operator}(): column "${column}" is ${typeName} but a row has ${described(value)} ${steps === '' ? 'in it' : `at ${column}${steps}`}`
  if (target.advises === false) return new TypeError(isScalar(type) ? fault : `${fault}: ${message}`)
  return new TypeError(`${fault}: ${reason}`)
}

/** For a `Date` that carries more digits than its type holds. */
function remainderRemedy(
  type: DataType,
  value: unknown,
  declare: (type: string) => string,
): string | undefined {
  const ns = value instanceof Date && isAnyTimestamp(type) ? remainderOf(value) : 0
  if (ns === 0) return undefined
  const toRound = `read it with { dates: 'date' } to round it down to milliseconds`
  return ns % 1_000 === 0
    ? `${declare('TIMESTAMPTZ')} to keep its microseconds, or ${toRound}`
    : `${toRound}. To keep its nanoseconds, read it as text, or select its epoch_ns() in SQL`
}

/** For the values that database drivers return: numbers as text, and days as local midnight. */
function driverRemedy(type: DataType, value: unknown, declare: (type: string) => string): string | undefined {
  if (type.kind === 'date' && value instanceof Date && !Number.isNaN(value.getTime()))
    return (
      `a DATE takes text such as '2025-01-02', or a Date at midnight UTC. If this is a day at local midnight, as database ` +
      `drivers return it, select it as text. Only if it is a point in time, ${declare('TIMESTAMP')}`
    )
  if (!isNumeric(type) || typeof value !== 'string') return undefined
  const [match, whole = '', fraction = ''] = /^[+-]?(\d+)(?:\.(\d+))?$/.exec(value) ?? []
  if (match === undefined) return undefined
  if (/^(?:\+|-?0\d)/.test(value) || whole.length + fraction.length > 38)
    return `convert the value, or to keep it as it is, make all values text and ${declare('VARCHAR')}`
  const integer = parsedInteger(value)
  const isBigint = typeof integer === 'bigint' && BigInt.asIntN(64, integer) === integer
  return `convert the value, or name a type that holds all values: ${declare(isBigint ? 'BIGINT' : `DECIMAL(38,${fraction.length})`)}`
}

function example({ operator, option }: RowTarget, column: string | number, type: string): string {
  const declared = `${option}: { ${column}: '${type}'${option === 'columns' ? ', …' : ''} }`
  if (operator === 'sql') return `{ rows, ${declared} }`
  return `${operator}(${operator === OPERATOR ? 'path' : 'name'}, { ${declared} })`
}

/** JSON accepts mixed values. */
function suggestedType(type: DataType, value: unknown): string {
  if (!isScalar(type)) return 'JSON'
  if (isNumeric(type) && typeof value === 'number') return 'DOUBLE'
  if (isNumeric(type) && typeof value === 'bigint')
    return BigInt.asIntN(64, value) === value ? 'BIGINT' : 'DECIMAL(38,0)'
  if ((isDateOrTimestamp(type) || type.kind === 'uuid') && typeof value === 'string') return 'VARCHAR'
  if (isTemporal(value))
    return isInstant(type) && isTemporalTime(value) ? typeOfKind(scalarKind(value, true)) : 'VARCHAR'
  return listTypeOf(value) ?? 'JSON'
}

function described(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return `the text ${JSON.stringify(value.slice(0, 40))}`
    case 'object':
      if (isTemporal(value)) return `the ${describeTemporal(value)}`
      if (value instanceof Date)
        return Number.isNaN(value.getTime()) ? 'an invalid date' : `the date ${exactIsoText(value)}`
      return `${Array.isArray(value) ? 'an array' : 'an object'}, ${writtenText(value)?.slice(0, 80) ?? abbreviate(value)},`
    case 'number':
    case 'bigint':
    case 'boolean':
      return `the ${typeof value} ${value}`
    default:
      return `a ${typeof value}`
  }
}
