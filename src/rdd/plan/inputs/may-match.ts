import type { Comparison, RowCondition } from '../../../closure/index.ts'

/** Decides from statistics whether JavaScript could accept a row of a file or row group. */

/**
 * Inclusive bounds, which need not occur and are never NaN. An absent one is unknown. They have the type of the values, except that
 * dates are milliseconds and strings are `textKey`s.
 */
export interface ValueRange {
  type: 'number' | 'bigint' | 'date' | 'string'
  min?: number | bigint | string | undefined
  max?: number | bigint | string | undefined
}

/** Each row's value of a field, as functions receive it, is one of `values` or lies in `range`. */
export interface FieldStatistics {
  /** Null, NaN, undefined for a missing field, or the value of a partition column. */
  values: readonly unknown[]
  range?: ValueRange | undefined
}

type Compared = Extract<RowCondition, { op: Comparison }>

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
  return values.some(value => valueMayMatch(condition, value)) || (!!range && rangeMayMatch(condition, range))
}

function valueMayMatch({ op, value: constant, getsTime }: Compared, value: unknown): boolean {
  // A row for which the filter throws is read, so that the error stays.
  if (getsTime && !(value instanceof Date)) return true
  const left = getsTime ? Number(value) : value
  // These compare the text of a Date, which depends on the time zone.
  const isLoose = op === '==' || op === '!='
  if (isLoose && [left, constant].some(each => each instanceof Date))
    return op === '!=' || !isNullish(constant)
  return COMPARE[op](left, constant)
}

/** Within one type, coercion keeps the order of numbers, so the bounds stand for all values between them. */
function rangeMayMatch({ op, value, getsTime }: Compared, { type: stored, min, max }: ValueRange): boolean {
  if (getsTime && stored !== 'date') return true
  const type = getsTime ? 'number' : stored
  const isEquality = op === '===' || op === '=='
  if (op === '!==' || op === '!=') return true
  if (isEquality && (isNullish(value) || (op === '===' && typeof value !== type))) return false
  if (op === '==' && (type === 'date' || value instanceof Date)) return true
  // Invalid UTF-8 is read as U+FFFD, and only against ASCII do all strings sort as their bytes do.
  const unsafe = isEquality ? /\uFFFD/ : /\P{ASCII}/u
  if (type === 'string' && (typeof value !== 'string' || unsafe.test(value))) return true
  const key = type === 'string' ? textKey(String(value)) : value
  const reaches = (bound: unknown, by: Comparison): boolean => bound === undefined || COMPARE[by](bound, key)
  return isEquality ? reaches(min, '<=') && reaches(max, '>=') : reaches(op[0] === '<' ? min : max, op)
}

function isNullish(value: unknown): boolean {
  return value === null || value === undefined
}
