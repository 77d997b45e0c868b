import { copyDate } from '../../../base/values/date-remainder.ts'
import { ShoalError } from '../../../base/errors.ts'
import { isTemporalTime } from '../../../base/values/temporal.ts'
import type { StreamContext } from '../../task/stream-step.ts'
import { jsonText, textOf } from './json-text.ts'

/** Values for columns of the type JSON. An object is serialized before its row is buffered, and marked as JSON text. */

/** The default operator name in messages. */
export const OPERATOR = 'saveAsParquet'

export type Warner = Pick<StreamContext, 'warn'>

/** Marks a value that is already serialized as JSON. */
const JSON_TEXT = '\0json'

interface Written {
  [JSON_TEXT]: string
  /** For a typed array, the list type that could store it. */
  list?: string
  /** Some of its strings are bytes in base64. */
  hasBytes?: true
}

/** Converts a value so that it survives the row codec, without changing how a column that is not nested stores it. */
export function parquetValue(value: unknown, column: string, operator: string = OPERATOR): unknown {
  if (value === null || isWritten(value)) return value
  // A generator may reuse these for its next row.
  if (value instanceof Date) return copyDate(value)
  if (value instanceof Uint8Array) return new Uint8Array(value)
  if (typeof value !== 'object' && typeof value !== 'function' && typeof value !== 'symbol') return value
  if (isTemporalTime(value)) return value
  return textOf(value) ?? serialized(value, column, operator)
}

/** Serializes a value as JSON, unless `parquetValue` has done so. */
export function serialized(value: unknown, column: string, operator: string): Written {
  if (isWritten(value)) return value
  const written = asWritten('')
  written[JSON_TEXT] = jsonText(value, operator, [column], () => (written.hasBytes = true))
  const list = listTypeOf(value)
  if (list !== undefined) written.list = list
  return written
}

/** A value that is stored as this JSON text. */
export function asWritten(text: string): Written {
  return { [JSON_TEXT]: text }
}

/** The JSON of what `parquetValue` made of an object; undefined for other values. */
export function writtenText(value: unknown): string | undefined {
  return isWritten(value) ? value[JSON_TEXT] : undefined
}

function isWritten(value: unknown): value is Written {
  return typeof value === 'object' && value !== null && JSON_TEXT in value
}

export function warnOfTypedArray(column: string, value: unknown, task: Warner): void {
  const list = listTypeOf(value)
  if (list === undefined) return
  task.warn(
    `typed arrays in ${column}`,
    `column "${column}" has typed arrays, which are stored as JSON text: a Float32Array then takes about 4.5 times ` +
      `its size. To store lists, pass { types: { ${column}: '${list}' } } or { nested: true }`,
  )
}

/** For a column whose type is inferred. @param value From `parquetValue` or `serialized`. @throws VALUE_REFUSED */
export function refuseBytesInJson(column: string, value: unknown): void {
  if (!isWritten(value) || value.hasBytes !== true) return
  const reason =
    `${OPERATOR}(): column "${column}" is stored as JSON text, so the bytes in it would come back as base64 text. Pass ` +
    `{ nested: true } to store structs and lists with bytes, or { types: { ${column}: 'JSON' } } to accept that`
  throw new ShoalError('VALUE_REFUSED', { value: 'bytes', reason }, reason)
}

/** Undefined unless the value is a typed array other than bytes. */
export function listTypeOf(value: unknown): string | undefined {
  if (isWritten(value)) return value.list
  if (!ArrayBuffer.isView(value) || value instanceof Uint8Array || value instanceof DataView) return undefined
  if (value instanceof Float64Array) return 'DOUBLE[]'
  if (value instanceof Float32Array || value instanceof Float16Array) return 'FLOAT[]'
  const isWide =
    value instanceof Uint32Array || value instanceof BigInt64Array || value instanceof BigUint64Array
  return isWide ? 'BIGINT[]' : 'INTEGER[]'
}
