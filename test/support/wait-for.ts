import { setTimeout as wait } from 'node:timers/promises'

const POLL_MS = 50

/**
 * Polls until the condition returns something other than undefined or false. An exception counts as "not yet".
 * @throws on timeout, with the last exception as the cause.
 */
export async function waitFor<T>(
  what: string,
  condition: () => Promise<T | undefined | false> | T | undefined | false,
  timeoutMs = 60_000,
): Promise<T> {
  const untilMs = performance.now() + timeoutMs
  let last: unknown
  for (;;) {
    try {
      const found = await condition()
      if (found !== undefined && found !== false) return found
      last = undefined
    } catch (error) {
      last = error
    }
    if (performance.now() > untilMs) {
      throw new Error(`${what}: not within ${timeoutMs} ms`, { cause: last })
    }
    await wait(POLL_MS)
  }
}
