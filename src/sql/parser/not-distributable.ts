/**
 * A transformation cannot be proven to preserve the result. The caller falls back to another plan, in the end to a
 * single task. The message completes "because …" in `explain()`.
 */
export class NotDistributable extends Error {}

/** Runs `attempt`, and calls `fallback` with the reason if it throws `NotDistributable`. */
export async function withFallback<T>(
  attempt: () => Promise<T>,
  fallback: (reason: string) => T | Promise<T>,
): Promise<T> {
  try {
    return await attempt()
  } catch (error) {
    if (error instanceof NotDistributable) return await fallback(error.message)
    throw error
  }
}

/** The result of `attempt`, or undefined if it throws `NotDistributable`. */
export function ifDistributable<T>(attempt: () => Promise<T>): Promise<T | undefined> {
  return withFallback<T | undefined>(attempt, () => undefined)
}
