import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { answerOf, difference, Judge, type Answer } from '../../../../scripts/bench/tpch/judge.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import type { FaultName } from '../../../../src/sql/duckdb/version/faults.ts'
import { Binder } from '../../../../src/sql/parser/binding/binder.ts'
import { avoidFaults } from '../../../../src/sql/parser/faults/avoid-faults.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { allowFallback } from '../../../support/sql/fallbacks.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const TABLES = {
  t: `select i::int as id, (i % 10)::int as k, if(i % 4 = 0, null, i % 7)::int as n, (i * 37 % 101)::int as ts,
    if(i % 9 = 0, null, date '2026-03-01' + i::int) as d, [i, i + 1] as l from range(100) r(i)`,
  u: `select *, date '2026-03-01' as d from (values (1, 50, 'ab'), (2, 60, '1'), (3, null, 'c')) v(id, k, s)`,
  long: `select if(i < 9000, i, -i) as z from range(20000) r(i)`,
}

/** Queries that meet each fault. */
const CASES: Record<Exclude<FaultName, 'unspilledTopN'>, [string, ...string[]]> = {
  castInReader: [`select try_cast(s as int) as n from texts`],
  roundedAverage: [
    `select avg(id * 123456789123456789::hugeint) = 6111111061611111000::double as same from t`,
  ],
  correlatedInequality: [
    `select id, (select t.ts + u.k from t where t.id = u.id and t.k is distinct from u.k) as v from u`,
    `select id, (select t.ts + u.k from t where t.id = u.id and t.k <> u.k) as v from u`,
  ],
  comparedTruncation: [
    `select id from t where date_trunc('hour', d) > timestamp '2026-03-04'`,
    `select date_trunc('minute', d) as m, m = timestamp '2026-03-04' as same from t`,
  ],
}

/** Queries whose results the optimizers of other versions of DuckDB have changed. They need no remedy. */
const CORRECTED = {
  windowInputTwice: [
    `select count(*) = min(c) and sum(i) = min(s) as ok from (select i, count(*) over w as c, sum(i) over w as s
      from (select 1 as g, i from range(2000) r(i) where random() < 0.5) window w as (partition by g))`,
  ],
  firstRowAmongNulls: [
    `from (values ('draft', 0, null), ('paid', 0, 9), ('open', 0, 2)) v(state, k, ts)
      qualify row_number() over (partition by k order by ts desc) = 1`,
    `select id from t qualify row_number(order by id desc)
      over (partition by k order by id rows between unbounded preceding and unbounded following) <= 1`,
  ],
  joinToUnnested: [
    `select u.id from u left join (select k, unnest(list(ts)) from t group by k) g on u.id = g.k`,
  ],
  emptyAntiJoin: [
    `select id from t anti join (from u where s = 'b') u on t.id < u.id + 1000`,
    `select id from t anti join (from u where s = 'b') u on t.id between -u.id and u.id + 1000 and u.id = 2`,
  ],
  zonedDateBounds: [`select id from u where d = timestamptz '2026-03-01 00:00:00'`],
  correlatedInequality: [
    `select id, exists (from t where t.id = u.id and t.k <> u.k) as found from u`,
    `select id from t a where exists (from t b where b.k <> a.k and b.id < a.id)`,
  ],
  joinOverLimit: [
    `select a.id from (from t limit 20) a join u on a.id = u.k`,
    `with a as (from t offset 20) select id from a where id in (select k from u)`,
  ],
  topOverLimit: [`select z from (from long limit 8000) order by z limit 2`],
  volatileFilter: [
    `select min(c) as c from (select count(*) over (partition by k) as c from t) where random() < 0.5`,
    `select min(c) as c from (select z % 50 as g, count(*) as c from long group by g having random() + g * 0 < 0.5) where g > 0`,
  ],
  innerAnchor: [`select id from u where regexp_matches(s, 'a$b')`],
  repeatedInTry: [`select try(s::int + 1) as a, try(s::int + 2) as b from u`],
  guardedInList: [`select if(s < 'a', s::int in (1, 2, 3, 4, 5, 6), null) as found from u`],
  lateralUnnest: [`select id, e from t, lateral (select unnest(l) + id as e)`],
  equalOrNull: [
    `select id from t where not (n = k or (n is null and k is null))`,
    `select (id > 5 and n = k) or (id > 5 and n is null and k is null), count(*) from t group by 1`,
    `select n = k as same, n is null and k is null as absent, same or absent as either from t`,
  ],
  comparedTruncation: [
    `select id from t where date_trunc('week', d) <> date '2026-03-01'`,
    `select date_trunc('month', d) as m, m = date '2026-03-04' as same from t`,
  ],
  comparedTryCast: [
    `select id from t where try_cast(id * 10 as tinyint) > 5`,
    `select id from t where try_cast(id * 1000 as smallint) - 1 <> 5`,
  ],
  comparedNegation: [`select id from t where id * -1 > -2147483648`],
  nestedBounds: [
    `select id from t where l >= [3, 5] and l < [9]`,
    `select id from t where l between array[3] and array[9]`,
    `select id from t where l > '[3]'::bigint[] and '[9]'::bigint[] > l`,
    `select id from t where (k, ts) > (2, 50) and (k, ts) <= (4, 20)`,
    `select id from (select id, {k: k, n: n} as s from t where s > {k: 2, n: 1}) where s < {k: 5, n: 0}`,
    `select id from t where l >= range(4, 5) and l < range(6, 7)`,
    `select k from t group by k having min(l) > [2] and min(l) < [6]`,
  ],
  streamedWindow: [
    `select id, first_value(id) over (rows between current row and unbounded following) from t`,
    `select id, first(id) over (rows between unbounded preceding and 1 preceding) as f from t`,
    `select id, last_value(n ignore nulls) over w as n, last_value(d ignore nulls) over w as d from t
      window w as (rows unbounded preceding)`,
  ],
}

const mesh = createLocal({ onWarning() {} })
const stack = new AsyncDisposableStack()
let optimized: Judge
let reference: Judge

beforeAll(async () => {
  const { path: folder } = stack.use(await tempFolder('faults'))
  optimized = stack.use(await Judge.open())
  reference = stack.use(await Judge.open())
  await reference.run('pragma disable_optimizer')
  for (const [name, rows] of Object.entries(TABLES)) {
    const path = `${folder}/${name}.parquet`
    await optimized.run(`copy (${rows}) to $1 (format parquet, row_group_size 2048)`, [path])
    for (const judge of [optimized, reference]) await judge.view(folder, name)
    mesh.files.write(`/${name}.parquet`, await readFile(path))
    mesh.registerTable(name, `/${name}.parquet`)
  }
  await optimized.run(`copy (select s from u) to $1 (format csv)`, [`${folder}/texts.csv`])
  for (const judge of [optimized, reference])
    await judge.run(`create view texts as from '${folder}/texts.csv'`)
  mesh.files.write('/texts.csv', await readFile(`${folder}/texts.csv`))
  mesh.registerTable('texts', '/texts.csv')
})
afterAll(() => stack.disposeAsync())

async function faultOf(answer: Promise<Answer>, sql: string): Promise<string | undefined> {
  return await answer.then(
    async given => difference(given, await reference.answer(sql), { isOrdered: false }),
    String,
  )
}

async function check(sql: string, options = {}, same = sql): Promise<void> {
  expect(await faultOf(answerOf(mesh.sql(sql, { ...options, asText: true })), same), sql).toBeUndefined()
}

test.for(Object.entries(CORRECTED))('the result is right for %s', async ([name, queries]) => {
  const timeZone = name === 'zonedDateBounds' ? 'Europe/Berlin' : 'UTC'
  await reference.run(`set timezone = '${timeZone}'`)
  for (const sql of queries) for (const tuning of [{}, WAYS['by key']]) await check(sql, { tuning, timeZone })
  await reference.run(`set timezone = 'UTC'`)
})

describe.for(Object.entries(CASES))('%s', ([, queries]) => {
  test('DuckDB still has the fault, or else its entry can go', async () => {
    for (const sql of queries) expect(await faultOf(optimized.answer(sql), sql), sql).toBeDefined()
  })

  test('the result is right in one step and in several', async () => {
    for (const sql of queries) for (const tuning of [{}, WAYS['by key']]) await check(sql, { tuning })
  })

  test('the result is right in a query without a syntax tree', async () => {
    allowFallback('PIVOT')
    const [sql] = queries
    const pivot = `pivot (select 1 as a, 2 as b) on a using sum(b) filter (b > 0)`
    await check(`select q.* from (${sql}) q, (${pivot})`, {}, sql)
  })
})

test('the first rows of many keys spill, which they would not with top_n_window_elimination', async () => {
  await using database = await Database.open({})
  database.directory()
  database.discard()
  await database.set('memory_limit', '100MB')
  const rows =
    'select range as k, md5(range::text) || md5((-range)::text) as s, hash(range) as ts from range(2000000)'
  const sql = `select count(s) from (from (${rows}) qualify row_number() over (partition by k order by ts) <= 2)`
  expect(await database.rows(sql)).toEqual([[2_000_000n]])
  await database.set('disabled_optimizers', '')
  await expect(database.rows(sql)).rejects.toMatchObject({ kind: 'Out of Memory' })
})

test('DuckDB still has its fault in the sum of BIGNUMs, or else bignum-sums.ts and the bias of long-numerics.ts can go', async () => {
  const rows = `select i, (if(i % 16 < 4, 5, if(i % 64 = 5, 320000, 1300)) || repeat('0', 33))::bignum as x from range(600) r(i)`
  const checks = `select sum(x) over w = list_sum(list(x) over w) as ok from (${rows}) window w as (order by i rows 40 preceding)`
  await using database = await Database.open({})
  expect(await database.rows(`select bool_and(ok) from (${checks})`)).toEqual([[false]])
})

test.for([
  `select t.id from t join u on t.n = u.k or (t.n is null and u.k is null) order by 1 limit 5`,
  `select id from t anti join u on t.id = u.id and t.k < u.k`,
  `select id from t where exists (from u where u.id = t.id and s <> 'c')`,
  `select t.id from (from t offset 0) t join u using (id) where random() < 2`,
  `select id from t where date_trunc('hour', d) <> date '2026-03-01'`,
])('a query that needs no remedy, or has been rewritten, keeps its optimizers: %s', async sql => {
  using avoid = vi.spyOn(Database.prototype, 'avoid')
  await mesh.sql(sql).collect()
  expect(avoid.mock.calls).toEqual([[[]]])
})

test('nested bounds can be parameters', async () => {
  const sql = 'select id from t where l >= $low and l < $high order by id'
  expect(await mesh.sql(sql, { values: { low: [3, 5], high: [6] } }).collect()).toEqual([
    { id: 4 },
    { id: 5 },
  ])
})

describe('a task', () => {
  test('rewrites the plan of an earlier release', async () => {
    await using database = await Database.open({})
    const planned = `SELECT count(*) FROM (SELECT DATE '2026-03-01' + i::INT AS d FROM range(9) r(i))
      WHERE date_trunc('hour', d) = TIMESTAMP '2026-03-04'`
    expect(await database.rows(await avoidFaults(planned, database))).toEqual([[1n]])
  })

  test('parses neither a plain query nor a huge one', async () => {
    await using database = await Database.open({})
    using parse = vi.spyOn(Binder.prototype, 'parse')
    using avoid = vi.spyOn(database, 'avoid')
    const plain = `SELECT k, count(*) FROM t JOIN u USING (k) WHERE n != 3 GROUP BY 1 ORDER BY 2 LIMIT 9`
    const huge = `SELECT CASE WHEN n IN (${'1,'.repeat(9_000)}2) THEN 1 END FROM t WHERE EXISTS (FROM u WHERE n <> u.k)`
    for (const sql of [plain, huge]) await avoidFaults(sql, database)
    expect(parse).not.toHaveBeenCalled()
    expect(avoid.mock.calls).toEqual([[[]], [['correlatedInequality']]])
  })
})

describe.for(['', 'partitioned by (sent, seen)'])('row changes in a table %s', layout => {
  const differs = 'not (sent = seen or (sent is null and seen is null))'
  test.for([
    `delete from mail where ${differs}`,
    `update mail set id = 0 where ${differs}`,
    `merge into mail using u on mail.id = u.id when matched and ${differs} then delete`,
    `merge into mail using (select id, 'a' as s from u) u on mail.id = u.id when matched and seen <> s then delete`,
  ])('spare the row whose condition is NULL: %s', async statement => {
    await mesh.execute(`drop table if exists mail; create table mail (id int, sent text, seen text) ${layout};
      insert into mail values (1, 'a', 'a'), (2, 'a', 'b'), (3, 'a', null); ${statement}`)
    expect(await mesh.sql('select id from mail where id > 0 order by id').collect()).toEqual([
      { id: 1 },
      { id: 3 },
    ])
  })
})

test.for([
  ['Europe/Berlin', '2026-10-25T00:30:20.5Z', '2026-10-25T00:00Z'],
  ['Europe/Berlin', '2026-10-25T01:30:20.5Z', '2026-10-25T01:00Z'],
  ['Australia/Adelaide', '2026-04-04T16:10:20.5Z', '2026-04-04T15:30Z'],
] as const)('truncate() stays within a repeated hour in %s: %s', async ([timeZone, time, hour]) => {
  const times = mesh.sql<{ seen: Date }>(`select timestamptz '${time}' as seen`, { timeZone }).toDF()
  const starts = times.select(({ seen }) => ({
    hour: seen.truncate('hour'),
    minute: seen.truncate('minute'),
    second: seen.truncate('second'),
  }))
  const before = (ms: number): Date => new Date(Date.parse(time) - ms)
  expect(await starts.first()).toEqual({ hour: new Date(hour), minute: before(20_500), second: before(500) })
})
