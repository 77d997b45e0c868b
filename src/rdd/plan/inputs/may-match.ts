import { isDate } from 'node:util/types'
import type { Comparison, RowCondition } from '../../../closure/index.ts'

/** Decides from statistics whether JavaScript could accept a row of a file or row group. */

/** Inclusive, never NaN, and unknown if absent. Dates are milliseconds, and strings are `textKey`s. */
type Bound = number | bigint | string | undefined
/** `number` includes bigints, and only they may have bigints as bounds. */
type ValueRange = { type: 'number' | 'date' | 'string'; min?: Bound; max?: Bound }

/** Each row's value of a field, as functions receive it, is one of `values` or lies in `range`. */
export interface FieldStatistics {
  /** Null, NaN, undefined for a missing field, or the value of a partition column. */
  values: readonly unknown[]
  range?: ValueRange | undefined
}

/** Operands may be null or undefined too, and are coerced as in the filter. */
const COMPARE: Record<Comparison, (left: unknown, right: unknown) => boolean> = {
  '<': (left, right) => left! < right!,
  '<=': (left, right) => left! <= right!,
  '>': (left, right) => left! > right!,
  '>=': (left, right) => left! >= right!,
  '===': (left, right) => left === right,
  '!==': (left, right) => left !== right,
  '==': (left, right) => left == right,
  '!=': (left, right) => left != right,
}

/** Compares with `<` as the values do: a number, the milliseconds of a date or timestamp, or the `textKey` of a string. */
export type Key = number | string

/** The stored values of a column in a file or row group. An absent bound is unknown. */
export interface ColumnStatistics {
  min?: Key | undefined
  /** For floats this may ignore NaN, which SQL orders above all other values. */
  max?: Key | undefined
  /** Includes deleted rows. */
  nulls?: number
  hasNoNulls: boolean
  hasOnlyNulls: boolean
}

/** Stored strings are ordered by their UTF-8 bytes, and those of JavaScript by UTF-16. */
export function textKey(text: string): string {
  return Buffer.from(text).toString('latin1')
}

/** False only if the condition is false for every row. @param statisticsOf Returns undefined if nothing is known. */
export function mayMatch(
  condition: RowCondition,
  statisticsOf: (field: string) => FieldStatistics | undefined,
): boolean {
  if ('parts' in condition)
    return condition.parts[condition.op === 'and' ? 'every' : 'some'](part => mayMatch(part, statisticsOf))
  const statistics = statisticsOf(condition.field)
  if (statistics === undefined) return true
  const { values, range } = statistics
  if (!('value' in condition))
    return range !== undefined || values.some(value => Boolean(value) === (condition.op === 'truthy'))
  if (condition.op === 'startsWith') return mayStartWith(statistics, condition.value)
  const { op, value: constant, getsTime } = condition
  // A row for which `getTime()` throws is read, so that the error stays.
  if (getsTime && !(values.every(isDate) && (range === undefined || range.type === 'date'))) return true
  // Loose equality compares the text of a Date, which depends on the time zone.
  const hasDates = isDate(constant) || range?.type === 'date' || values.some(isDate)
  if ((op === '==' || op === '!=') && hasDates && constant != null) return true
  if (values.some(value => COMPARE[op](getsTime ? Number(value) : value, constant))) return true
  return range !== undefined && rangeMayMatch(range, op, constant)
}

/** A value that is no string is read, so that the filter's error stays. */
function mayStartWith({ values, range }: FieldStatistics, prefix: string): boolean {
  if (values.some(value => typeof value !== 'string' || value.startsWith(prefix))) return true
  if (range === undefined) return false
  // Half a surrogate pair has no bytes, and invalid UTF-8 is read as U+FFFD.
  if (range.type !== 'string' || prefix.toWellFormed().includes('\uFFFD')) return true
  const key = textKey(prefix)
  const { min = key, max = key } = range
  return String(min).slice(0, key.length) <= key && String(max) >= key
}

/** Coercion keeps the order of numbers, so the bounds stand for all values between them. */
function rangeMayMatch({ type, min, max }: ValueRange, op: Comparison, constant: unknown): boolean {
  if (op === '!==' || op === '!=') return true
  const isEquality = op === '===' || op === '=='
  if (isEquality && constant == null) return false
  // Invalid UTF-8 is read as U+FFFD, and only against ASCII do all strings sort as their bytes do.
  const unsafe = isEquality ? /\uFFFD/ : /\P{ASCII}/u
  if (type === 'string' && (typeof constant !== 'string' || unsafe.test(constant))) return true
  const key = type === 'string' ? textKey(String(constant)) : constant
  const reaches = (bound: Bound, by: Comparison): boolean => bound === undefined || COMPARE[by](bound, key)
  return isEquality ? reaches(min, '<=') && reaches(max, '>=') : reaches(op[0] === '<' ? min : max, op)
}
