import { test } from 'vitest'
import {
  aggregateOverJoin,
  existenceTest,
  filteredReducer,
  joinWithWideTable,
  uncorrelatedIn,
} from '../../../support/sql/random-reductions.ts'
import { checkRule } from '../../../support/sql/rule-check.ts'
import { runs } from '../../../support/seeds.ts'

/** With few tasks, each has many rows for each key. */
const tuning = { parts: 2 }

test.for([
  ['aggregates over joins', 'aggregate-first', aggregateOverJoin],
  ['semi and anti joins', 'distinct-keys', existenceTest],
  ['uncorrelated IN predicates', 'distinct-subquery', uncorrelatedIn],
] as const)(
  'random %s match single-node DuckDB, and at least one plan has "%s"',
  { timeout: 300_000 },
  async ([, rule, select]) => {
    await checkRule({ rule, select, copies: { t: 200 }, seeds: runs(6, 40), tuning })
  },
)

test('random joins with a wide table match single-node DuckDB', { timeout: 300_000 }, async () => {
  await checkRule({
    rule: 'wide-table-last',
    select: joinWithWideTable,
    // With more copies, the texts of u would compress too well for it to count as wide.
    copies: { t: 10, u: 8 },
    seeds: runs(6, 40),
    tuning: { parts: 4 },
  })
})

test(
  'random joins whose filtered table reduces another match single-node DuckDB',
  { timeout: 300_000 },
  async () => {
    await checkRule({
      rule: 'filter-first',
      select: filteredReducer,
      copies: { t: 60 },
      seeds: runs(6, 40),
      tuning: { parts: 4, broadcastBytes: 2000, ranges: false },
    })
  },
)
