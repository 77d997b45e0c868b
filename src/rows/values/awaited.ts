import { ShoalError } from '../../base/errors.ts'

/** What a function gives that is not done when it returns. */
export function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function'
}

/**
 * The error for a function that waits where its result is needed at once: a promise is true, whatever it comes to, and
 * has no order and no sum.
 */
export function notAwaited(operator: string): ShoalError<'VALUE_REFUSED'> {
  return new ShoalError(
    'VALUE_REFUSED',
    { value: 'a promise', reason: `${operator} does not wait` },
    `${operator} does not wait for the promise that its function gives: let mapAsync() wait before it, ` +
      `as in mapAsync(async x => [x, await ask(x)])`,
  )
}
