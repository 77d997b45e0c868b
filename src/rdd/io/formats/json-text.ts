import { types } from 'node:util'
import { exactIsoText, remainderOf } from '../../../base/values/date-remainder.ts'

/** Bounds nesting, so that a cycle cannot overflow the stack. */
const DEPTH_MAX = 1_000

/**
 * Extends `JSON.stringify` with exact bigints, Python's NaN and Infinity, maps as objects, sets and typed arrays as
 * arrays, and bytes as base64.
 * @param operator For error messages, as is `path`.
 * @param onBytes Called for bytes in the value, which no reader can tell from text afterwards.
 * @throws TypeError for values that would become `{}` or null: promises, invalid dates, maps with object keys.
 */
export function jsonText(
  value: unknown,
  operator: string,
  path: readonly (string | number)[] = [],
  onBytes?: () => void,
): string {
  const text = isPlain(value, 0)
    ? JSON.stringify(value)
    : written(value, { operator, path: [...path], onBytes })
  // Omitting the line would lose an element.
  if (text === undefined) throw noJson(`${typeof value},`, { operator, path: [...path] })
  return text
}

/**
 * Writes numbers beyond 2^53 with an exponent, so that readers do not parse them as bigints. `String` does so only from
 * 1e21.
 */
export function numberText(value: number): string {
  return Number.isInteger(value) && !Number.isSafeInteger(value) ? value.toExponential() : String(value)
}

/** A string, or the one that an object's `toJSON` returns, as a Decimal or a URL does. Dates and bytes are not text. */
export function textOf(value: unknown): string | undefined {
  if (typeof value === 'string') return value
  const text = hasToJson(value) ? value.toJSON('') : undefined
  return typeof text === 'string' ? text : undefined
}

/** False for dates and bytes, which have types of their own. */
export function hasToJson(value: unknown): value is { toJSON(key: string): unknown } {
  if (typeof value !== 'object' || value === null || !('toJSON' in value)) return false
  return typeof value.toJSON === 'function' && !(value instanceof Date) && !(value instanceof Uint8Array)
}

/** The location of a value, for errors. */
interface ValuePath {
  operator: string
  path: (string | number)[]
  onBytes?: (() => void) | undefined
}

/** Whether `JSON.stringify` suffices, which is several times faster. */
function isPlain(value: unknown, depth: number): boolean {
  switch (typeof value) {
    case 'string':
    case 'boolean':
    case 'undefined':
      return true
    case 'number':
      return Number.isSafeInteger(value) || (Number.isFinite(value) && !Number.isInteger(value))
    case 'object':
      return value === null || (depth < DEPTH_MAX && isPlainObject(value, depth))
    default:
      return false
  }
}

function isPlainObject(value: object, depth: number): boolean {
  if (Array.isArray(value)) return value.every(item => isPlain(item, depth + 1))
  if (Object.getPrototypeOf(value) !== Object.prototype)
    return types.isDate(value) && !Number.isNaN(value.getTime()) && remainderOf(value) === 0
  const row = value as Record<string, unknown>
  for (const name in row) if (!isPlain(row[name], depth + 1)) return false
  return true
}

/** Undefined for what JSON leaves out of objects: undefined, functions, symbols. */
function written(value: unknown, place: ValuePath): string | undefined {
  switch (typeof value) {
    case 'bigint':
      return String(value)
    case 'number':
      return numberText(value)
    case 'object':
      return value === null ? 'null' : writtenObject(value, place)
    default:
      return JSON.stringify(value)
  }
}

function writtenObject(value: object, place: ValuePath): string | undefined {
  if (place.path.length > DEPTH_MAX) throw noJson(`cyclic, or nested deeper than ${DEPTH_MAX},`, place)
  if (Array.isArray(value)) return arrayText(value, place)
  if (Object.getPrototypeOf(value) === Object.prototype && !('toJSON' in value))
    return objectText(value as Record<string, unknown>, place)
  if (value instanceof Uint8Array) {
    place.onBytes?.()
    return JSON.stringify(value.toBase64())
  }
  if (types.isTypedArray(value)) return arrayText([...value], place)
  if (types.isSet(value)) return arrayText([...value], place)
  if (types.isMap(value)) return objectText(Object.fromEntries(mapEntries(value, place)), place)
  if (types.isDate(value) && Number.isNaN(value.getTime())) throw noJson('an invalid date', place)
  if (types.isDate(value) && remainderOf(value) !== 0) return `"${exactIsoText(value)}"`
  if ('toJSON' in value && typeof value.toJSON === 'function')
    return written((value.toJSON as (name: string) => unknown)(String(place.path.at(-1) ?? '')), place)
  if (types.isBoxedPrimitive(value)) return written(value.valueOf(), place)
  const own = { ...value }
  // Promises, errors, regular expressions, buffers: their content is not in their properties.
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1)
  if (Object.keys(own).length === 0 && tag !== 'Object') throw noJson(`of type ${tag}`, place)
  return objectText(own, place)
}

function arrayText(values: readonly unknown[], place: ValuePath): string {
  const items = values.map((value, index) => inside(value, index, place) ?? 'null')
  return `[${items.join(',')}]`
}

function objectText(row: Readonly<Record<string, unknown>>, place: ValuePath): string {
  let members = ''
  for (const name in row) {
    const text = inside(row[name], name, place)
    if (text !== undefined) members += `${members === '' ? '' : ','}${JSON.stringify(name)}:${text}`
  }
  return `{${members}}`
}

function inside(value: unknown, name: string | number, place: ValuePath): string | undefined {
  place.path.push(name)
  const text = written(value, place)
  place.path.pop()
  return text
}

function mapEntries(map: ReadonlyMap<unknown, unknown>, place: ValuePath): [string, unknown][] {
  const entries = [...map].map(([key, value]): [string, unknown] => {
    const name = nameOf(key)
    if (name === undefined) throw noJson('a Map that has an object as a key,', place)
    return [name, value]
  })
  if (new Set(entries.map(([name]) => name)).size < entries.length)
    throw noJson('a Map in which a number and a text are the same name,', place)
  return entries
}

function nameOf(key: unknown): string | undefined {
  switch (typeof key) {
    case 'string':
    case 'number':
    case 'bigint':
    case 'boolean':
      return String(key)
    default:
      return undefined
  }
}

function noJson(what: string, { operator, path }: ValuePath): TypeError {
  const where = path.length === 0 ? 'an element' : `the value at ${path.slice(0, 10).join('.')}`
  return new TypeError(
    `${operator}(): ${where} is ${what} and cannot be written as JSON: map it to plain data first, or use saveAsObjectFile()`,
  )
}
