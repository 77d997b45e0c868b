import type { Database } from './database.ts'
import type { FragmentHost } from './fragment-host.ts'

/**
 * Warnings that the SQL of a task raises for a row. Only the writes of clients up to 0.8.0 have them. Each has a sequence, which
 * the SQL finds through a variable and advances.
 */

export async function declareWarnings(warnings: readonly string[], database: Database): Promise<void> {
  const statements = Array.from(warnings.keys(), sequenceOf).map(
    name => `CREATE TEMP SEQUENCE ${name}; SET VARIABLE ${name} = '${name}'`,
  )
  if (statements.length > 0) await database.run(statements.join(';'))
}

/** Reports those that were raised. */
export async function reportWarnings(
  warnings: readonly string[],
  database: Database,
  host: Pick<FragmentHost, 'warn'>,
): Promise<void> {
  if (warnings.length === 0) return
  const tests = warnings.map((_, index) => `nextval('${sequenceOf(index)}') > 1`)
  const [raised = []] = await database.rows<boolean[]>(`SELECT ${tests.join(', ')}`)
  for (const [index, text] of warnings.entries()) if (raised[index]) host.warn(text, text)
}

function sequenceOf(index: number): string {
  return `__warning${index}`
}
