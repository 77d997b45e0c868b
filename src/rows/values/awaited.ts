import { ShoalError } from '../../base/errors.ts'

/** Accepts any thenable. */
export function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function'
}

/**
 * The error for an async function passed to a synchronous operator. A promise is always truthy, and cannot be ordered
 * or added.
 */
export function notAwaited(operator: string): ShoalError<'VALUE_REFUSED'> {
  return new ShoalError(
    'VALUE_REFUSED',
    { value: 'a promise', reason: `${operator} does not wait` },
    `${operator} does not wait for the promise that its function gives: let mapAsync() wait before it, ` +
      `as in mapAsync(async x => [x, await ask(x)])`,
  )
}
