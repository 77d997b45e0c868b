import { truncateToFit } from '../../base/printable.ts'
import { isObject } from '../value-shape.ts'

/** Formats the path from a function to a value that it captures, for messages: `handler > config.hosts[0]`. */

/** Formats one path segment: ".name", "[0]", "["odd key"]". */
export function pathStep(key: string | symbol): string {
  if (typeof key === 'symbol') return `[${String(key)}]`
  return /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(key) ? `.${key}` : `[${shortKey(key)}]`
}

/** Formats a map key, truncated for a message. */
export function shortKey(key: unknown): string {
  const text = typeof key === 'string' ? JSON.stringify(key) : isObject(key) ? '…' : String(key)
  return truncateToFit(text, 40)
}

/** Joins path segments, with " > " before each variable of a nested function. */
export function joinPath(steps: readonly string[]): string {
  return steps.map((step, i) => (i === 0 || /^[.[]/.test(step) ? step : ` > ${step}`)).join('')
}
