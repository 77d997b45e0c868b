/** No rule shows that a query may be cut, so it runs whole. The message completes "because …" in `explain()`. */
export class NotDistributable extends Error {}

/** What `attempt` gives, or else what `instead` makes of the reason. */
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
