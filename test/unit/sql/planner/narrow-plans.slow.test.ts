import { afterAll, beforeAll, expect, test } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { PART_BYTES } from '../../../../src/sql/planner/steps/tuning.ts'
import { nastyTables } from '../../../support/sql/nasty-tables.ts'
import { runs } from '../../../support/seeds.ts'
import { plainGroups } from '../../../support/sql/random-groups.ts'
import { randomSelect } from '../../../support/sql/random-select.ts'
import { checkRule } from '../../../support/sql/rule-check.ts'
import { scattered } from '../../../support/sql/scattered.ts'
import type { LocalDatasets } from '../../../../src/sql/api/local-datasets.ts'

/** `tuning.parts` stops a join from using fewer workers, so these tests lower the minimum task size instead. */

const tables = { t: '/t', u: '/u', v: '/v' }
const { min } = PART_BYTES
let judge: Judge
let local: LocalDatasets

beforeAll(async () => {
  Object.assign(PART_BYTES, { min: 20 })
  judge = await Judge.open()
  local = scattered(await nastyTables(judge, 60), 5)
})
afterAll(() => {
  Object.assign(PART_BYTES, { min })
  judge[Symbol.dispose]()
})

const QUERIES = [
  'select t.id as a, u.id as b from t full join u on t.k = u.k',
  'select t.id as a, u.id as b from t left join u on t.k = u.k and u.n > 0',
  'select t.id as a, v.id as b from t right join v on t.k = v.k where v.d is not null',
  'select t.id, t.s from t anti join u on t.k = u.k',
  'select t.id, t.k not in (select k from u where n > 0) as lacks from t',
  'select t.k, count(*) as n, count(v.id) as m from t join u on t.s = u.s left join v on v.k = u.k group by 1',
]

test.for(QUERIES)('a join that runs on fewer workers matches single-node DuckDB: %s', async sql => {
  const wanted = await judge.answer(sql)
  for (const broadcastBytes of [0, 1e6])
    for (const joinBudget of [0, 0.03]) {
      const tuning = { wholeBytes: 0, network: true, broadcastBytes, joinBudget }
      const given = await answerOf(local.sql(sql, { tables, tuning, asText: true }))
      expect(difference(given, wanted, { isOrdered: false }), JSON.stringify(tuning)).toBeUndefined()
    }
})

test('a join that would exceed its network budget runs in fewer tasks', async () => {
  const tasks = (joinBudget: number): Promise<number> =>
    local
      .sql(QUERIES[0]!, { tables, tuning: { wholeBytes: 0, network: true, joinBudget } })
      .getNumPartitions()
  expect(await tasks(0)).toBeLessThan(await tasks(Infinity))
})

test.for([false, true])(
  'random short queries on fewer peers match single-node DuckDB, with network: %s',
  { timeout: 120_000 },
  async network => {
    await checkRule({
      rule: 'fewer-peers',
      select: dice => (dice.chance(0.5) ? randomSelect(dice.between(0, 1e6)) : plainGroups(dice)),
      seeds: runs(15, 100),
      tuning: { parts: undefined, wholeBytes: 600, taskBytes: 2_000, network },
    })
  },
)
