import { remainderOf } from '../../base/values/date-remainder.ts'
import { temporalKey, type TemporalValue } from '../../base/values/temporal.ts'
import { asNumber, checkKeyDepth, KIND, kindOf, viewBytes } from './value-kind.ts'

/**
 * Compares keys by content: arrays, plain objects (in any key order), dates, `Temporal` values, typed arrays of one type,
 * maps and sets (in insertion order). `NaN` equals itself, `-0` is `0`, `1n` is `1`, `1` is not `"1"`.
 */
export function keyEquals(left: unknown, right: unknown): boolean {
  if (left === right) return true
  if (typeof left !== 'object' || typeof right !== 'object') {
    if (typeof left === 'number' && typeof right === 'number') return left !== left && right !== right
    return isSameNumber(left, right)
  }
  return equalContent(left, right, 0)
}

function equalContent(left: unknown, right: unknown, depth: number): boolean {
  if (left === right) return true
  const kind = kindOf(left)
  if (kind !== kindOf(right)) return isSameNumber(left, right)
  switch (kind) {
    case KIND.number:
      return left !== left && right !== right
    case KIND.date:
      return (
        Object.is((left as Date).getTime(), (right as Date).getTime()) &&
        remainderOf(left as Date) === remainderOf(right as Date)
      )
    case KIND.bytes:
      return equalBytes(left as ArrayBufferView, right as ArrayBufferView)
    case KIND.array:
      return equalArrays(left as unknown[], right as unknown[], depth + 1)
    case KIND.map:
    case KIND.set:
      return equalArrays([...(left as Iterable<unknown>)], [...(right as Iterable<unknown>)], depth + 1)
    case KIND.object:
      return equalObjects(left as Record<string, unknown>, right as Record<string, unknown>, depth + 1)
    case KIND.temporal:
      return temporalKey(left as TemporalValue) === temporalKey(right as TemporalValue)
    default:
      return false
  }
}

/** A number and a bigint are compared by value, exactly. */
function isSameNumber(left: unknown, right: unknown): boolean {
  return (
    (typeof left === 'bigint' && typeof right === 'number' && asNumber(left) === right) ||
    (typeof left === 'number' && typeof right === 'bigint' && left === asNumber(right))
  )
}

function equalArrays(left: readonly unknown[], right: readonly unknown[], depth: number): boolean {
  checkKeyDepth(depth)
  if (left.length !== right.length) return false
  for (let i = 0; i < left.length; i++) {
    if (!equalContent(left[i], right[i], depth)) return false
  }
  return true
}

function equalObjects(left: Record<string, unknown>, right: Record<string, unknown>, depth: number): boolean {
  checkKeyDepth(depth)
  const names = Object.keys(left)
  const others = Object.keys(right)
  if (names.length !== others.length) return false
  if (names.some((name, i) => name !== others[i])) {
    names.sort()
    others.sort()
  }
  return names.every((name, i) => name === others[i] && equalContent(left[name], right[name], depth))
}

function equalBytes(left: ArrayBufferView, right: ArrayBufferView): boolean {
  if (Object.prototype.toString.call(left) !== Object.prototype.toString.call(right)) return false
  const a = viewBytes(left)
  const b = viewBytes(right)
  return a.length === b.length && a.every((byte, i) => byte === b[i])
}
