import { inspect } from 'node:util'
import { humanMs } from '../../../base/units.ts'
import { ASYNC_CALLS } from '../../config.ts'

/** How long to wait before a failed call is repeated, and the error after its last try. */

/** The longest wait before the first retry: enough for a dropped connection. It doubles with each retry. */
const FIRST_WAIT_MS = 200
/** No wait is longer, so that a job continues soon after a service has recovered. */
const WAIT_MS_MAX = 10_000

/**
 * Exponential backoff after `tries` failures. The jitter spreads the retries of calls that failed together.
 * @param random In [0, 1).
 */
export function backoffMs(tries: number, random: number): number {
  return (Math.min(FIRST_WAIT_MS * 2 ** (tries - 1), WAIT_MS_MAX) * (1 + random)) / 2
}

/**
 * The wait that a service has asked for, or 0. It is the error's `retryAfterMs`, or a header in its `headers`, as SDKs
 * have them, or in its `response.headers`, as HTTP clients do.
 */
export function retryAfterMs(error: unknown, epochMs: number): number {
  const given = fieldOf(error, 'retryAfterMs')
  if (typeof given === 'number') return given > 0 ? given : 0
  const headers = fieldOf(error, 'headers') ?? fieldOf(fieldOf(error, 'response'), 'headers')
  const exactMs = Number(headerOf(headers, 'retry-after-ms'))
  if (exactMs > 0) return exactMs
  const text = headerOf(headers, 'retry-after')
  const seconds = Number(text)
  const waitMs = Number.isNaN(seconds) ? Date.parse(text) - epochMs : seconds * 1_000
  return waitMs > 0 ? waitMs : 0
}

/** Empty if the header is missing. */
function headerOf(headers: unknown, name: string): string {
  if (typeof headers !== 'object' || headers === null) return ''
  const value: unknown =
    'get' in headers && typeof headers.get === 'function'
      ? headers.get(name)
      : Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1]
  const first: unknown = Array.isArray(value) ? value[0] : value
  return typeof first === 'string' || typeof first === 'number' ? String(first) : ''
}

function fieldOf(holder: unknown, name: string): unknown {
  return typeof holder === 'object' && holder !== null ? Reflect.get(holder, name) : undefined
}

/** A copy that says how often the call was tried, because the function may throw one object for all its calls. */
export function afterTries(thrown: unknown, tries: number): Error {
  const askedMs = retryAfterMs(thrown, Date.now())
  const tooLong =
    askedMs > ASYNC_CALLS.retryAfterMaxMs
      ? `; Retry-After asks for ${humanMs(askedMs)}, and the limit is ${humanMs(ASYNC_CALLS.retryAfterMaxMs)}`
      : ''
  const note = `(tried ${tries} times${tooLong})`
  const isError = thrown instanceof Error
  const copy = new Error(`${isError ? thrown.message : inspect(thrown)} ${note}`)
  if (typeof thrown === 'object' && thrown !== null) copyFields(thrown, copy)
  return Object.assign(copy, isError ? { name: thrown.name, stack: thrown.stack } : { stack: '' })
}

/** `code` may be inherited, as in a DOMException. */
function copyFields(thrown: object, copy: Error): void {
  for (const key of new Set(['code', ...Object.getOwnPropertyNames(thrown)])) {
    if (key === 'message' || key === 'stack' || key === 'name' || !(key in thrown)) continue
    const enumerable = Object.prototype.propertyIsEnumerable.call(thrown, key)
    Object.defineProperty(copy, key, { get: () => fieldOf(thrown, key), enumerable })
  }
}

const exhausted = new WeakSet<Error>()

/** Marks the error of a row that has had the tries of two task attempts, so that the task is not run again. */
export function markExhausted(error: Error): Error {
  exhausted.add(error)
  return error
}

export function isExhausted(error: unknown): boolean {
  return error instanceof Error && exhausted.has(error)
}
