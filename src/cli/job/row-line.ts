import { inspect } from 'node:util'
import { shown } from '../terminal/terminal.ts'

const ONE_LINE = { breakLength: Infinity, compact: true }
/** Beyond these, `inspect` abbreviates. */
const DEPTH_MAX = 2
const ITEMS_MAX = 100
const CHARS_MAX = 10_000
const PLAIN_KEY = /^(?!__proto__$)[a-z_]\w*$/i
const NEEDS_ESCAPE = /['\\\p{Cc}\p{Cs}]/u

/** A row as `inspect` shows it, on one line. Plain data is formatted here, because `inspect` costs several times as much as collecting a row. */
export function rowLine(row: unknown): string {
  return (process.stdout.isTTY ? undefined : plainText(row, 0)) ?? shown(row, ONE_LINE)
}

/** Undefined if the value needs `inspect`. */
function plainText(value: unknown, depth: number): string | undefined {
  if (typeof value === 'string')
    return value.length > CHARS_MAX || NEEDS_ESCAPE.test(value) ? inspect(value, ONE_LINE) : `'${value}'`
  if (typeof value === 'number') return Object.is(value, -0) ? '-0' : String(value)
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value === 'boolean' || value === null || value === undefined) return String(value)
  if (typeof value !== 'object' || depth > DEPTH_MAX || Object.getOwnPropertySymbols(value).length > 0)
    return undefined
  const prototype: unknown = Object.getPrototypeOf(value)
  const keys = Object.keys(value)
  if (value instanceof Date && prototype === Date.prototype && keys.length === 0)
    return value.toJSON() ?? undefined
  const isArray = Array.isArray(value)
  if (prototype !== (isArray ? Array.prototype : Object.prototype)) return undefined
  if (isArray && (keys.length !== value.length || keys.length > ITEMS_MAX)) return undefined
  let text = ''
  for (const [at, key] of keys.entries()) {
    if (isArray ? key !== String(at) : !PLAIN_KEY.test(key)) return undefined
    const property = Object.getOwnPropertyDescriptor(value, key)
    const item =
      property !== undefined && 'value' in property ? plainText(property.value, depth + 1) : undefined
    if (item === undefined) return undefined
    text += `${at === 0 ? ' ' : ', '}${isArray ? '' : `${key}: `}${item}`
  }
  const inner = text === '' ? '' : `${text} `
  return isArray ? `[${inner}]` : `{${inner}}`
}
