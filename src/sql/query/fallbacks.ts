import { channel } from 'node:diagnostics_channel'

const fallbacks = channel('shoal:sql:fallback')

/**
 * Announces that a query runs in one task for another reason than its size. Its result is right all the same, so without
 * this, tests would not notice a syntax tree that the planner no longer understands.
 */
export function reportFallback(reason: string, sql: string): void {
  fallbacks.publish({ reason, sql })
}
