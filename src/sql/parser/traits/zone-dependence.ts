import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import type { Database } from '../../duckdb/database.ts'
import { ignoreDuckError } from '../../duckdb/sql-errors.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'
import { mentionsKind, walk } from '../tree.ts'

/** Times at which the year or the month differs between UTC and a zone on either side of it, in winter and in summer. */
const SAMPLES = `(VALUES ('2025-12-31 23:59:30Z'), ('2026-01-01 00:00:30Z'), ('2026-06-30 23:59:30Z')) AS samples(sample)`

const type = z.object({ id: z.string() })
const operand = z.object({
  return_type: type.optional(),
  value: z.object({ type, value: z.unknown().optional() }).optional(),
})
/** A cast is a call too. */
const call = z.object({
  expression_class: z.literal('BOUND_FUNCTION'),
  type: z.string(),
  qname: z.object({ path: z.array(z.string()) }),
  children: z.array(operand),
  return_type: type,
})

/**
 * Whether a query in UTC would compute something else in another zone. Each cast and call of its bound plan that
 * involves a TIMESTAMPTZ is tried on sample times in both zones.
 */
export async function dependsOnZone(
  sql: string,
  clocks: readonly string[],
  zone: string,
  database: Database,
): Promise<boolean> {
  const [plan] = await database.rows<[string]>(
    `SELECT json_serialize_plan(${literal(sql)}, optimize := false)`,
  )
  const trials = new Set(clocks.filter(clock => /date|today|local/.test(clock)))
  walk(JSON.parse(plan![0].replaceAll(/(?<="value":)-?(?:Infinity|NaN)/g, 'null')), node => {
    const trial = trialOf(node)
    if (trial !== undefined) trials.add(trial)
  })
  const resultIn = async (timeZone: string, trial: string): Promise<unknown> => {
    await database.set('TimeZone', timeZone)
    return await database.rows(`SELECT ${trial} FROM ${SAMPLES}`)
  }
  const differs = async (trial: string): Promise<boolean> =>
    !isDeepStrictEqual(await resultIn(zone, trial), await resultIn('UTC', trial))
  // The samples do not suit every operand.
  for (const trial of trials) if (await differs(trial).catch(ignoreDuckError)) return true
  await database.set('TimeZone', 'UTC')
  return false
}

/** Undefined unless the node is a cast from or to TIMESTAMPTZ, or a call with such an argument. */
function trialOf(node: object): string | undefined {
  const called = call.safeParse(node).data
  if (called === undefined) return undefined
  const { children, return_type: result } = called
  const operands = children.map(sampleOf).join(', ')
  if (called.type === 'OPERATOR_CAST')
    return [{ return_type: result }, ...children].some(isZoned)
      ? `CAST(${operands} AS ${result.id})`
      : undefined
  return children.some(isZoned) ? `${identifier(called.qname.path.at(-1) ?? '')}(${operands})` : undefined
}

function isZoned({ value, return_type: type = value?.type }: z.infer<typeof operand>): boolean {
  return mentionsKind(type, 'timestamptz')
}

/** A text constant stays, because it names a unit, a format or an offset. */
function sampleOf({ value, return_type: type = value?.type }: z.infer<typeof operand>): string {
  return typeof value?.value === 'string' ? literal(value.value) : `sample::${type?.id}`
}
