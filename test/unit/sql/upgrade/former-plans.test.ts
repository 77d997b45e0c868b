import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { LocalRunner } from '../../../../src/rdd/local/local-runner.ts'
import { createLocal, udf } from '../../../../src/sql/index.ts'
import { hasFormerSql, repeatableShuffles } from '../../../../src/sql/upgrade/former-plans.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { runAsFormer } from './as-former.ts'

const mesh = createLocal()
const options = {
  tuning: { ...WAYS['by key'], taskBytes: 200, reuse: false },
  functions: { same: udf('BIGINT', n => n) },
}

beforeAll(() =>
  mesh.execute(`create table t partitioned by (part) as
    select i as id, i % 7 as k, i / 3 as price, i % 3 as part from range(60) t(i)`),
)
afterAll(() => mesh.close())

test.for([
  ['select k, sum(price) from t group by k', true],
  ['select a.id from t a join t b using (k)', true],
  ['select id from t order by k', true],
  // The last step writes no shuffle.
  ['select row_number() over (partition by k) from t', true],
  ['select distinct on (k) id from t', false],
  ['select v, count(*) from (select any_value(id) v from t group by k) group by v', false],
  ['select n, count(*) from (select row_number() over (partition by k) n from t) group by n', false],
  ['select same(k), count(*) from t group by 1', false],
  ['select sum(price) as total from t group by id order by total', false],
])('all shuffles of `%s` are repeatable: %s', async ([sql, areRepeatable]) => {
  using former = runAsFormer()
  await mesh.sql(sql, options).collect()
  const plan = former.plans.at(-1)!
  const shuffles = plan.nodes.filter(({ op }) => op === 'shuffle')
  expect(shuffles).not.toEqual([])
  expect(repeatableShuffles(plan).size === shuffles.length).toBe(areRepeatable)
})

test("no shuffle after a program's function is repeatable", async () => {
  using former = runAsFormer()
  const tables = { drawn: mesh.range(0, 60, 1, 3).map(() => ({ k: Math.random() })) }
  await mesh.sql('select k, count(*) from drawn group by k', { ...options, tables }).collect()
  expect(repeatableShuffles(former.plans.at(-1)!)).toEqual(new Set())
})

test('the shuffles of this release are compared by their checksums', async () => {
  using run = vi.spyOn(LocalRunner.prototype, 'run')
  await mesh.sql('select k, count(*) from t group by k', options).collect()
  const [plan] = run.mock.lastCall!
  expect([hasFormerSql(plan), repeatableShuffles(plan).size]).toEqual([false, 0])
})
