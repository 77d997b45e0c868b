import { afterAll, beforeAll, expect, test } from 'vitest'
import { answerOf, difference, Judge } from '../../../scripts/bench/tpch/judge.ts'
import { nastyTables } from '../../support/sql/nasty-tables.ts'
import { SHORT_PATH, WAYS } from '../../support/sql/ways.ts'
import { createLocal } from '../../../src/sql/index.ts'
import type { LocalDatasets } from '../../../src/sql/api/local-datasets.ts'
import { allowFallback } from '../../support/sql/fallbacks.ts'
import { inRotation } from '../../support/seeds.ts'

/** Corners of DuckDB's dialect that the random SELECTs do not reach, and that a planner may take for something simpler. */
const SELECTS = [
  // Names.
  `select k + 1 as j, j * 2 as i, count(*) from t where j > 1 group by all`,
  `select id % 2 as k, count(*) from t group by k, id % 2`,
  `select k, sum(id) as id from t group by k having id > 3`,
  `select sum(id) as total, total + 1 from t`,
  `select -id as id from t order by id + 0 limit 3`,
  `select #2, count(*) from t group by 1`,
  `select k, id from t order by #2 desc, #1 limit 3`,
  `select b, count(*) from t q(a, b) where a > 1 group by b`,
  `select q.id, u.n from t q(k, id) join u on q.id = u.id`,
  `select t from t join u on t.id = u.id`,
  `select s.upper(), count(*) from t group by all`,
  `select id.sum() from t`,
  `select max(columns('^(id|k)$')) from t`,
  `select id from t where columns(['k', 'big']) is not null`,
  `select * exclude (x) replace (id + 1 as k) from t join u using (id, k, x)`,
  `select * from t join u on t.id = u.id`,
  `select count(*) from t natural full join v`,
  `select list_transform([1, 2], lambda k: k + 1) as l, k, count(*) from t group by k`,
  `select p.k, count(*) from (select {k: id} as p, k from t) group by 1`,
  `with t as (select id + 1 as id from t), w(k) as (from t) select * from w join t on k = id`,
  `select id + 1 as n from t where exists (select 1 from v where v.id = n)`,
  `select "count_star()", "(k + 1)" from (select k + 1, count(*) from t group by 1)`,
  `select * from (select (select max(id) from u), id from t)`,
  `select id from (select id, s as user from t) where exists (select 1 from u where u.s = user)`,
  `select -k as k, count(*) from t group by k qualify rank() over (order by k) = 1`,
  // Aggregates that do not look like any, and rows that multiply.
  `select geomean(abs(id) + 1), wavg(id, k) from t`,
  `select (select max(t.id)) from t`,
  `select k, (select count(*) from u where u.k = t.k) from t group by k`,
  `select 1 from t having count(*) > 0`,
  `select 1 from t order by count(*)`,
  `select 1 from t group by ()`,
  `select 'a', count(*) from t where id > 999 group by all`,
  `select k, grouping(k, s), count(*), count(distinct k) from t group by grouping sets ((k), (k, s), (), ())`,
  `select k, unnest([min(id), max(id)]) from t group by k`,
  `select unnest([id, k]) as e from t order by e limit 4`,
  `select unnest({a: id, b: k}), s from t order by 2, 3, 1 limit 4`,
  `select e, count(*) from t, unnest([id, k]) z(e) group by e`,
  `select max(id, 3), min(s), arg_max(id, id), sum(ok), product(k) from t`,
  `select avg(to_days(id)), avg(d::timestamp), max([id, k]), sum(n::float) from u`,
  `select sum(id order by k), list(id order by id), histogram(k) from t`,
  `select (k, s) as r, count(distinct (id, ok)) from t where x < 1e400 group by 1`,
  // Equal values that are written differently.
  `select count(*) from t group by s collate nocase`,
  `select count(distinct c), lower(max(c)) from (select s collate nocase as c from t)`,
  `select count(*) from t join u on t.s collate nocase = u.s`,
  `select count(*) from t group by if(id % 2 = 0, interval 1 month, interval 30 day)`,
  `select id, x::varchar from t order by 1, 2 limit 99`,
  `select e, count(*) from (select (if(ok, 'z', 'a'))::enum('z', 'a') as e from t) group by e order by e limit 1`,
  `select z from (select null as z from t limit 1) union all select s from u`,
  `select '1' from t union select id from u`,
  // Joins and inner queries.
  `select t.id, u.id from t asof left join u on t.k = u.k and t.id >= u.id where u.id is null or u.id % 2 = 0`,
  `select t.id, u.id from t asof join u using (id) where u.id % 2 = 0`,
  `select t.id, u.id from t positional join u where u.k > 0`,
  `select t.id, z.id from t, lateral (select id from u where u.k = t.k order by id limit 1) z`,
  `select id from t where exists (select max(id) from u where u.k = t.k)`,
  `select id from t where exists (select distinct * from u where u.k = t.k offset 1)`,
  `select id, k in (select k from u), (id, k) in (select id, k from u) from t`,
  `select array(select id from u order by id desc) from t`,
  `select id from t join u using (id) where case when t.s = '1' then t.s::int > 0 else true end`,
  `with recursive r(i) as (select min(id) from t union select id from r join t on id = i + 1) from r`,
  `select id, s from t union all by name select s, n from u`,
  `select id, (select count(*) from v b semi join t on b.id = t.id where a.id = b.id) as n from v a`,
  // Order and limits.
  `select distinct on (k) k, id from t order by k, id desc`,
  `select id from t order by id limit 30%`,
  `select id from t order by id limit (select count(*) // 4 from u)`,
  `select id from t limit 4 offset 3`,
  `select id from (select id from t order by id desc) limit 3`,
  `select list(id) from (select id from t order by id desc)`,
  `select id, row_number() over () from t`,
  `select id, lag(id) over w, sum(id) over (w rows 1 preceding) from t window w as (partition by k order by id)`,
  `select count(*) from t using sample 5 rows`,
  `select count(distinct r) from t, (select random() as r)`,
  `select count(distinct now()) from t`,
  `from (select k, ok, id from t) pivot (sum(id) for k in (0, 1, 2))`,
  `unpivot (select id, k, n from u) on k, n`,
]

let judge: Judge
let local: LocalDatasets

beforeAll(async () => {
  judge = await Judge.open()
  local = createLocal({ files: await nastyTables(judge, 7) })
})
afterAll(() => judge[Symbol.dispose]())

test.for(SELECTS)('the result matches single-node DuckDB: %s', async sql => {
  // A subquery that refers to a grouping key does not bind after the grouping.
  if (sql.endsWith('where u.k = t.k) from t group by k')) allowFallback('do not stand on their own')
  const wanted = await judge.answer(sql)
  const ways = { ...WAYS, short: SHORT_PATH }
  for (const way of [
    'short',
    ...inRotation(['in place', 'by key'] as const, SELECTS.indexOf(sql)),
  ] as const) {
    const table = local.sql(sql, { tables: { t: '/t', u: '/u', v: '/v' }, tuning: ways[way], asText: true })
    expect(difference(await answerOf(table), wanted, { isOrdered: false }), way).toBeUndefined()
  }
})
