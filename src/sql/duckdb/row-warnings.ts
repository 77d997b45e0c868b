import type { Database } from './database.ts'
import type { FragmentHost } from './fragment-host.ts'

/**
 * Warnings that the SQL of a task raises for a row. Each has a sequence, since advancing one is the only side effect that
 * an expression can have. The SQL finds it through a variable, which is NULL on a peer that does not know these warnings.
 */

/** SQL that raises the warning with this index, and is true. */
export function raiseWarning(index: number): string {
  return `nextval(getvariable('${sequenceOf(index)}')::VARCHAR) IS DISTINCT FROM 0`
}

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
  host: FragmentHost,
): Promise<void> {
  if (warnings.length === 0) return
  const tests = warnings.map((_, index) => `nextval('${sequenceOf(index)}') > 1`)
  const [raised = []] = await database.rows<boolean[]>(`SELECT ${tests.join(', ')}`)
  for (const [index, text] of warnings.entries()) if (raised[index]) host.warn(text, text)
}

function sequenceOf(index: number): string {
  return `__warning${index}`
}
