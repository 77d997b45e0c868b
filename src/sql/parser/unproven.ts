/** No rule shows that a query may be cut, so it runs whole. The message completes "because …" in `explain()`. */
export class Unproven extends Error {}

/** What `attempt` gives, or else what `instead` makes of the reason. */
export async function unlessUnproven<T>(
  attempt: () => Promise<T>,
  instead: (reason: string) => T | Promise<T>,
): Promise<T> {
  try {
    return await attempt()
  } catch (error) {
    if (error instanceof Unproven) return await instead(error.message)
    throw error
  }
}
