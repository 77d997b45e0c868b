import { inspect } from 'node:util'
import { sleep } from '../../../base/time/deadline.ts'
import { ShoalError } from '../../../base/errors.ts'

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

/** Repeats a call that throws, up to `retries` times. The signal ends a wait. */
export async function withRetries<T>(
  call: () => T,
  retries: number,
  signal: AbortSignal,
): Promise<Awaited<T>> {
  for (let tries = 1; ; tries++) {
    try {
      return await call()
    } catch (error) {
      // The engine's own errors, such as a destroyed broadcast, are permanent and must keep their code.
      if (retries === 0 || error instanceof ShoalError) throw error
      if (tries > retries) throw afterTries(error, tries)
    }
    await sleep(backoffMs(tries, Math.random()), { signal })
  }
}

/** A copy, because the function may throw one object for all its calls. */
function afterTries(thrown: unknown, tries: number): Error {
  const tried = `(tried ${tries} times)`
  if (!(thrown instanceof Error))
    return Object.assign(new Error(`${inspect(thrown)} ${tried}`), { stack: '' })
  const { name, message, stack, cause } = thrown
  return Object.assign(new Error(`${message} ${tried}`, { cause }), { name, stack })
}
