import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { answerOf, difference, Judge } from '../../../scripts/bench/tpch/judge.ts'
import { nastyTables } from '../../support/sql/nasty-tables.ts'
import { withOtherValues } from '../../support/sql/other-values.ts'
import { randomSelect } from '../../support/sql/random-select.ts'
import { referenceAnswer } from '../../support/sql/rule-check.ts'
import { scattered } from '../../support/sql/scattered.ts'
import { OVER_NETWORK, SHORT_PATH, WAYS } from '../../support/sql/ways.ts'
import type { LocalDatasets } from '../../../src/sql/api/local-datasets.ts'
import { inRotation, runs } from '../../support/seeds.ts'

/** `SHOAL_SQL_SEEDS=100-999` runs other seeds, `SHOAL_SQL_SEEDS=7` one. A seed is one query; ten seeds share their tables. */
const [FIRST = 0, LAST = FIRST] = (process.env['SHOAL_SQL_SEEDS'] ?? `10-${runs(19, 59)}`)
  .split('-')
  .map(Number)
const SEEDS = Array.from({ length: LAST - FIRST + 1 }, (_, at) => FIRST + at)
const tables = { t: '/t', u: '/u', v: '/v' }
const TUNINGS = {
  ...WAYS,
  'small tasks': { taskBytes: 200 },
  'by key, from all replicas': { ...WAYS['by key'], network: true, joinBudget: 0 },
  'groups by a filter': { ...WAYS['in place'], groupsByFilter: true },
  'over a network': OVER_NETWORK,
  'by bytes': { wholeBytes: 0, broadcastBytes: 800, parts: 5, network: true, joinBudget: 0 },
}
describe.for([...Map.groupBy(SEEDS, seed => Math.floor(seed / 10))])(
  'tables of edge-case values, seed %i',
  ([tablesSeed, seeds]) => {
    let judge: Judge
    let local: LocalDatasets
    beforeAll(async () => {
      judge = await Judge.open()
      local = scattered(await nastyTables(judge, tablesSeed), 5)
    })
    afterAll(() => judge[Symbol.dispose]())

    test.for(seeds)(
      'random SELECT %i matches single-node DuckDB, however it is partitioned',
      async (seed, { skip }) => {
        const query = randomSelect(seed)
        const wanted = (await referenceAnswer(judge, query)) ?? skip('DuckDB has no answer')
        const whole = Object.entries({ whole: {}, 'short path': SHORT_PATH })
        for (const [way, tuning] of [...whole, ...inRotation(Object.entries(TUNINGS), seed)]) {
          const table = local.sql(query.sql, { tables, tuning, asText: true })
          const fault = await answerOf(table).then(given => difference(given, wanted, query), String)
          expect(fault, `${way}: ${query.sql}`).toBeUndefined()
        }
      },
    )

    test.for(seeds)(
      'the kept shape of random SELECT %i matches it with other values',
      async (seed, { skip }) => {
        const query = randomSelect(seed)
        if ((await referenceAnswer(judge, query)) === undefined) skip('DuckDB has no answer')
        for (const sql of [query.sql, ...withOtherValues(query.sql, seed)]) {
          const wanted = await referenceAnswer(judge, { ...query, sql })
          if (wanted === undefined) continue
          const table = local.sql(sql, { tables, tuning: SHORT_PATH, asText: true })
          expect(
            await answerOf(table).then(given => difference(given, wanted, query), String),
            sql,
          ).toBeUndefined()
        }
      },
    )
  },
)

test.for([
  ['BIGINT', ['9007199254740992'], ['9007199254740993']],
  ['DOUBLE', ['0.0'], [null]],
  ['DOUBLE', ['nan'], ['inf']],
  ['DOUBLE', ['1.0'], ['1.000000001']],
  ['VARCHAR', ['a', 'a', 'b'], ['a', 'b', 'b']],
] as const)('the result comparison distinguishes %s %j from %j', ([type, given, wanted]) => {
  const answer = (cells: readonly (string | null)[]) => ({
    columns: [{ name: 'c', type }],
    rows: cells.map(cell => [cell]),
  })
  expect(difference(answer(given), answer(wanted), { isOrdered: false })).toContain('instead of')
})
