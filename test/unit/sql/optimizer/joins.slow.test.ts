import { test } from 'vitest'
import {
  randomChain,
  randomCorrelated,
  randomIn,
  randomKeys,
  randomSubqueries,
  randomUsingChain,
} from '../../../support/sql/random-joins.ts'
import { checkRule } from '../../../support/sql/rule-check.ts'
import { runs } from '../../../support/seeds.ts'

/** Few tasks for each step, because these plans have many steps. */
const tuning = { parts: 2, mergeRows: 1000 }

test.for([
  ['by (k + 1), s', `select t.id, u.id from t left join u on t.k + 1 = u.x and t.s = u.s`],
  ['split-joins', `select * from t left join u using (k) full join v using (d)`],
  [
    'filter-first',
    `select t.id, u.id, v.id from t join u on t.k = u.k join v on t.id = v.id where u.n > 0 and v.k > 0`,
  ],
  ['bucket-results', `select t.id, u.id, v.id from t join u on t.s = u.s left join v on t.k = v.k`],
  ['in-as-exists', `select id, k not in (select k from u) from t`],
  ['correlated-aggregates', `select id, (select count(*) from u where u.k = t.k) from t`],
  [
    'split-subqueries',
    `select id from t where exists (from u where u.k = t.k) or exists (from v where v.id = t.id)`,
  ],
] as const)('the plan has "%s" and the result matches single-node DuckDB: %s', async ([rule, sql]) => {
  await checkRule({ rule, select: () => sql, seeds: 1, tuning })
})

test.for([
  ['keys', 'by key', randomKeys],
  ['joins on different keys', 'split-joins', randomChain],
  ['joins with USING', 'split-joins', randomUsingChain],
  ['filtered joins', 'filter-first', randomUsingChain],
  ['IN predicates', 'in-as-exists', randomIn],
  ['correlated aggregates', 'correlated-aggregates', randomCorrelated],
  ['subqueries on different keys', 'split-subqueries', randomSubqueries],
] as const)(
  'random %s match single-node DuckDB, and at least one plan has "%s"',
  { timeout: 300_000 },
  async ([, rule, select]) => {
    await checkRule({ rule, select, seeds: runs(4, 12), tuning })
  },
)
