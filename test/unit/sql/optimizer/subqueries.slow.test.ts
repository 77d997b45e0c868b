import { expect, test } from 'vitest'
import {
  existsUnderOr,
  joinUnderOr,
  quantifiedComparison,
  sharedKeyUnderOr,
  subqueryBesideAggregates,
} from '../../../support/sql/random-subqueries.ts'
import { checkRule } from '../../../support/sql/rule-check.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { allowFallback } from '../../../support/sql/fallbacks.ts'

test.for([
  ['any-as-extremes', quantifiedComparison],
  ['key-out-of-or', sharedKeyUnderOr],
  ['exists-over-or', existsUnderOr],
  ['join-over-or', joinUnderOr],
  ['subquery-over-groups', subqueryBesideAggregates],
] as const)(
  'the rewrite %s preserves the results of random queries',
  { timeout: 120_000 },
  async ([rule, select]) => {
    // Some of these have an alias that hides a grouping key, and are not distributed.
    if (rule === 'subquery-over-groups') allowFallback('do not stand on their own')
    await checkRule({ rule, select })
  },
)

test('a condition still guards a cast when its join is split', async () => {
  const mesh = createLocal({
    files: { '/a.csv': 'id,kind,code\n1,number,2\n2,text,x\n', '/b.csv': 'id\n1\n2\n' },
  })
  const table = mesh.sql(
    `select a.id as a, b.id as b from '/a.csv' a join '/b.csv' b
     on (a.kind = 'number' and a.code::bigint = b.id) or a.id = b.id order by all`,
    { tuning: WAYS['by key'], integers: 'number' },
  )
  expect(await table.collect()).toEqual([
    { a: 1, b: 1 },
    { a: 1, b: 2 },
    { a: 2, b: 2 },
  ])
  expect(await table.explain()).toContain('join-over-or')
})

test('an aggregate in a lambda counts the rows of each group, beside a large subquery', async () => {
  const mesh = createLocal({ files: { '/t.csv': 'k\n1\n1\n1\n2\n' } })
  const sql = `select list_transform([0], lambda n: n + count(*))[1] as n from '/t.csv' t group by k
    having exists (from '/t.csv' u where u.k = t.k) order by 1`
  const table = mesh.sql(sql, { tuning: WAYS['by key'], integers: 'number' })
  expect(await table.collect()).toEqual([{ n: 1 }, { n: 3 }])
})

test('an equality under OR is not made a join key if the tables already have join keys', async () => {
  const mesh = createLocal({ files: { '/t.csv': 'id,other,kind\n1,2,a\n2,1,a\n' } })
  const sql = `select count(*) from '/t.csv' t, '/t.csv' a, '/t.csv' b where a.id = t.id and b.id = t.other
    and ((a.kind = b.kind and t.id = 1) or (a.kind = b.kind and t.id = 2))`
  expect(await mesh.sql(sql, { tuning: WAYS['by key'] }).explain()).not.toContain('key-out-of-or')
})
