import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'vitest'
import { answerOf, difference, Judge, type Answer } from '../../../scripts/bench/tpch/judge.ts'
import type { SqlTuning } from '../../../src/sql/planner/steps/tuning.ts'
import { tempFolder } from '../temp-folder.ts'
import { runs } from '../seeds.ts'
import { Dice } from './dice.ts'
import { nastyTables } from './nasty-tables.ts'
import { scattered } from './scattered.ts'
import { OVER_NETWORK, WAYS } from './ways.ts'

interface RandomQuery {
  sql: string
  isOrdered: boolean
}

interface RuleCheck {
  /** Text that must appear in the plan of at least one query, usually the name of the optimizer rule. */
  rule: string
  /** Generates a query over t, u and v of nasty-tables.ts, and over e, which has the columns of t and no rows. */
  select: (dice: Dice) => string | RandomQuery
  /** How often each row of a table is repeated, for rules that need many rows for each key. @default 1 */
  copies?: Partial<Record<'t' | 'u' | 'v', number>>
  /** The number of queries. `SHOAL_SQL_SEEDS=100-999` selects other seeds. @default 4, or 32 with `SHOAL_SEEDS=many` */
  seeds?: number
  /** Overrides the planner settings of every query. */
  tuning?: Partial<SqlTuning>
}

const tables = { t: '/t', u: '/u', v: '/v', e: '/e' }
/** Planner settings, which the seeds use in rotation. */
const TUNINGS = [
  { ...WAYS['by key'], parts: 5 },
  WAYS['by range'],
  { ...WAYS['by key'], parts: 4, network: true, joinBudget: 0 },
  OVER_NETWORK,
]

/**
 * Asserts that seeded random queries give the same results as standalone DuckDB, and that the rule fires for at least
 * one. Each group of ten seeds shares its tables.
 */
export async function checkRule(check: RuleCheck): Promise<void> {
  const { rule, select, copies, seeds = runs(4, 32), tuning } = check
  const [first = 0, last = first] = (process.env['SHOAL_SQL_SEEDS'] ?? `10-${9 + seeds}`)
    .split('-')
    .map(Number)
  const all = Array.from({ length: last - first + 1 }, (_, at) => first + at)
  let hasFired = false
  for (const [tablesSeed, some] of Map.groupBy(all, seed => Math.floor(seed / 10))) {
    using judge = await Judge.open()
    const local = scattered(
      { ...(await nastyTables(judge, tablesSeed, copies)), ...(await emptyTable(judge)) },
      5,
    )
    for (const seed of some) {
      const made = select(new Dice(seed))
      const query = typeof made === 'string' ? { sql: made, isOrdered: false } : made
      const wanted = await referenceAnswer(judge, query)
      if (wanted === undefined) continue
      const way = { ...TUNINGS[seed % TUNINGS.length], ...tuning }
      const table = local.sql(query.sql, { tables, tuning: way, asText: true })
      const fault = await answerOf(table).then(given => difference(given, wanted, query), String)
      expect.soft(fault, `seed ${seed}: ${query.sql}`).toBeUndefined()
      if (fault === undefined) hasFired ||= (await table.explain()).includes(rule)
    }
  }
  expect(hasFired, `some plan has "${rule}"`).toBe(true)
}

async function emptyTable(judge: Judge): Promise<Record<string, Uint8Array>> {
  await using folder = await tempFolder('empty')
  const path = join(folder.path, 'part.parquet')
  await judge.run('create or replace table e as from t limit 0')
  await judge.run('copy e to $1 (format parquet)', [path])
  return { '/e/0.parquet': await readFile(path) }
}

/** DuckDB's result without its optimizer, whose faults Shoal must not share. Undefined if DuckDB rejects the query. */
export async function referenceAnswer(judge: Judge, { sql }: RandomQuery): Promise<Answer | undefined> {
  await judge.run('pragma disable_optimizer')
  return await judge.answer(sql).catch(() => undefined)
}
