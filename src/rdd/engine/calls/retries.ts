import { inspect } from 'node:util'
import { truncate } from '../../../base/printable.ts'
import { exponentialBackoff } from '../../../base/time/backoff.ts'
import { humanMs } from '../../../base/units.ts'
import { ASYNC_CALLS } from '../../config.ts'
import { retryAfterMs } from './retry-after.ts'

/** How long to wait before a failed call is repeated, and the error after its last try. */

/** The longest wait before the first retry: enough for a dropped connection. It doubles with each retry. */
const FIRST_WAIT_MS = 200
/** No wait is longer, so that a job continues soon after a service has recovered. */
const WAIT_MS_MAX = 10_000
const SHOWN_CHARS_MAX = 400

/**
 * Exponential backoff after `tries` failures. The jitter spreads the retries of calls that failed together.
 * @param random In [0, 1).
 */
export function backoffMs(tries: number, random: number): number {
  return (exponentialBackoff(FIRST_WAIT_MS, tries - 1, WAIT_MS_MAX) * (1 + random)) / 2
}

/** Names a Retry-After that is too long to be obeyed, if the error has one. */
export function excessiveWait(thrown: unknown): string | undefined {
  const askedMs = retryAfterMs(thrown, Date.now())
  if (askedMs <= ASYNC_CALLS.retryAfterMaxMs) return undefined
  return `Retry-After asks for ${humanMs(askedMs)}, and the limit is ${humanMs(ASYNC_CALLS.retryAfterMaxMs)}`
}

/** The error of a call, on one line of a message. */
export function shownError(thrown: unknown): string {
  const text = thrown instanceof Error ? `${thrown.name}: ${thrown.message}` : inspect(thrown)
  return truncate(text.replaceAll(/\s*\n\s*/g, ' '), SHOWN_CHARS_MAX)
}

/** A copy that says how often the call was tried. */
export function afterTries(thrown: unknown, tries: number): Error {
  const excess = excessiveWait(thrown)
  return withNote(thrown, `tried ${tries} times${excess === undefined ? '' : `; ${excess}`}`)
}

/** The error with which failures end a job. Another attempt of the task would only repeat the calls. */
export function stopError(thrown: unknown, note: string): Error {
  return markExhausted(withNote(thrown, note))
}

/** A copy with a longer message, because the function may throw one object for all its calls. */
function withNote(thrown: unknown, note: string): Error {
  const isError = thrown instanceof Error
  const copy = new Error(`${isError ? thrown.message : inspect(thrown)} (${note})`)
  if (typeof thrown === 'object' && thrown !== null) copyFields(thrown, copy)
  return Object.assign(copy, isError ? { name: thrown.name, stack: thrown.stack } : { stack: '' })
}

/** `code` may be inherited, as in a DOMException. */
function copyFields(thrown: object, copy: Error): void {
  for (const key of new Set(['code', ...Object.getOwnPropertyNames(thrown)])) {
    if (key === 'message' || key === 'stack' || key === 'name' || !(key in thrown)) continue
    const enumerable = Object.prototype.propertyIsEnumerable.call(thrown, key)
    Object.defineProperty(copy, key, { get: () => Reflect.get(thrown, key), enumerable })
  }
}

const exhausted = new WeakSet<Error>()

/** Marks an error after which the task is not run again: its row has had the tries of two attempts, or it stops the job. */
export function markExhausted(error: Error): Error {
  exhausted.add(error)
  return error
}

export function isExhausted(error: unknown): boolean {
  return error instanceof Error && exhausted.has(error)
}
