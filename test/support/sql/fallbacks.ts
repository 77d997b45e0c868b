import { subscribe } from 'node:diagnostics_channel'
import { appendFileSync } from 'node:fs'
import { expect } from 'vitest'
import { z } from 'zod'

/**
 * A query whose syntax tree the planner does not understand runs in one task, and still has the right result.
 * `setup.ts` therefore fails each test that plans such a query in its own process, unless it calls `allowFallback`.
 */

const fallback = z.object({ reason: z.string(), sql: z.string() })
type Fallback = z.infer<typeof fallback>

/** The reasons that come from DuckDB's trees, types or catalog. The others are the planner's own limits. */
const SUSPICIOUS_REASONS = [
  /does not print/,
  /is not an expression/,
  /do not stand on their own/,
  /would change (?:its|their) types/,
  /decide the columns of its PIVOT/,
  // Parameters are read with this function, so it must not count as volatile.
  /it calls getvariable/,
]

/** With SHOAL_FALLBACKS=FILE, every fallback adds a line of JSON to that file. */
const log = process.env['SHOAL_FALLBACKS']
const seen: Fallback[] = []
const allowed: string[] = []

subscribe('shoal:sql:fallback', message => {
  const { testPath, currentTestName } = expect.getState()
  if (log) appendFileSync(log, `${JSON.stringify({ testPath, currentTestName, fallback: message })}\n`)
  seen.push(fallback.parse(message))
})

/** Lets the queries of the running test fall back to one task, for a reason that contains this text. */
export function allowFallback(reason: string): void {
  allowed.push(reason)
}

/** Checks the queries since the last call. */
export function expectNoUnexpectedFallbacks(): void {
  const reasons = allowed.splice(0)
  const unexpected = seen
    .splice(0)
    .filter(each => isSuspicious(each) && !reasons.some(reason => each.reason.includes(reason)))
  if (unexpected.length === 0) return
  const lines = unexpected.map(({ reason, sql }) => `one task, because ${reason}: ${sql}`)
  throw new Error(lines.join('\n'))
}

function isSuspicious({ reason, sql }: Fallback): boolean {
  // These read no rows, and DuckDB cannot describe them again.
  if (/^\s*(?:describe|desc|show)\b/im.test(sql)) return false
  return SUSPICIOUS_REASONS.some(pattern => pattern.test(reason))
}
