import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { tempFolder } from '../../../support/temp-folder.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** Windows, sorts and quantiles over more rows than one task should get. Single-node DuckDB is the reference. */

const ROWS = 4_000
const tuning = { wholeBytes: 0, broadcastBytes: 4_000, mergeRows: 100, parts: 3, ranges: false }
const mesh = createLocal()
let judge: Judge

beforeAll(async () => {
  judge = await Judge.open()
  const pick = (salt: string, count: number): string => `(hash(id || '${salt}') % ${count})::integer`
  const tables = {
    events: `select id, 1 as tenant, ${pick('u', 1500)} as user_id, ${pick('p', 1500)} as page, id * 7919 % 4001 as ts,
      if(id % 9 = 0, 'b', 'a') as kind, nullif(${pick('a', 100_000)}, id) as amount, if(id % 500 = 0, id, null) as rare,
      if(id % 2 = 0, id::varchar, 'none') as code from range(${ROWS}) r(id) order by hash(id)`,
    users: `select id as user_id, 'c' || ${pick('c', 30)} as country from range(1500) r(id) order by hash(id)`,
  }
  await using folder = await tempFolder('windows')
  for (const [name, rows] of Object.entries(tables)) {
    await judge.run(`create table ${name} as ${rows}`)
    for (const part of [0, 1, 2]) {
      const size = `(select count(*) // 3 + 1 from ${name})`
      await judge.run(`copy (from ${name} limit ${size} offset ${part} * ${size}) to $1 (format parquet)`, [
        `${folder.path}/part`,
      ])
      mesh.files.write(`/${name}/${part}.parquet`, await readFile(`${folder.path}/part`))
    }
    mesh.registerTable(name, `/${name}`)
  }
})
afterAll(() => judge[Symbol.dispose]())

/** Asserts the answer. @returns the plan, and the most rows that a task gets */
async function planOf(sql: string, isOrdered = false): Promise<{ text: string; rowsMax: number }> {
  const table = mesh.sql(sql, { tuning, asText: true })
  expect(difference(await answerOf(table), await judge.answer(sql), { isOrdered })).toBeUndefined()
  const steps = await table.steps({ analyze: true })
  const rowsOf = ({ fullestTask, inputs = [] }: (typeof steps)[number]): number =>
    inputs.reduce((sum, { isBroadcast, rows = 0 }) => sum + (isBroadcast ? rows : 0), fullestTask?.rows ?? 0)
  return {
    text: steps.map(({ how, what }) => `${how}: ${what}`).join('\n'),
    rowsMax: Math.max(...steps.map(rowsOf)),
  }
}

async function expectSpread(sql: string, plan: RegExp, isOrdered = false): Promise<void> {
  const { text, rowsMax } = await planOf(sql, isOrdered)
  expect(text).toMatch(plan)
  expect(rowsMax, text).toBeLessThan(0.65 * ROWS)
}

test.for([
  ['select id, ts from events order by ts desc', /by range: ORDER BY$/],
  ['select distinct on (user_id) * from events order by user_id, ts desc', /by key: DISTINCT ON/],
  [
    'select distinct on (page % 1000) id from events order by ts limit 5 offset 2',
    /merge: DISTINCT ON, ORDER BY, LIMIT$/,
  ],
  ['select *, sum(amount) over (order by ts) from events order by ts', /totals of.*\nby range.*windows$/],
  [
    'select id, lag(id) over (order by ts desc) from events order by ts desc',
    /last rows of.*\nby range.*windows$/,
  ],
  ['select id, ts from events order by ts offset 1500', /by range: ORDER BY$/],
  ['select id, kind from events order by ts desc limit 2500 offset 1400', /by range: ORDER BY$/],
  ['select id, rank() over (order by rare) from events order by rare, id', /by range: ORDER BY$/],
  ['select id, rank() over (order by ts) from events order by ts desc', /by range: ORDER BY$/],
  [
    'select id, row_number() over () from events where kind = $$a$$',
    /^in place: totals of events\nin place: events$/,
  ],
] as const)('a query is spread over tasks and returns its rows in order: %s', ([sql, plan]) =>
  expectSpread(sql, plan, true),
)

describe.for([
  [
    'DISTINCT ON',
    [
      'select distinct on (user_id) id from events',
      'select distinct on (kind) kind, id from events order by ts',
      'select distinct on (user_id) user_id, page, count(*) as n from events group by 1, 2 order by n desc, page',
    ],
  ],
  [
    'totals of',
    [
      'select id, avg(amount) over w, dense_rank() over w, percent_rank() over w from events window w as (partition by kind order by page)',
      // Most rows tie: at the end, at the start, in the middle, and in one partition.
      ...[
        'order by rare',
        'partition by tenant order by kind',
        'order by coalesce(rare, 1700) desc',
        'partition by kind',
      ].map(
        keys =>
          `select id, rank() over w, dense_rank() over w, percent_rank() over w, cume_dist() over w, avg(amount) over w,
            min(rare) over (w range between current row and unbounded following) from events window w as (${keys})`,
      ),
      'select count(distinct n), max(r) from (select row_number() over w as n, rank() over w as r, id from events window w as (order by rare)) where id >= 0',
      'select id, ntile(7) over (order by ts), last_value(rare ignore nulls) over (order by ts) from events',
      'select id, lag(rare ignore nulls) over w, lead(rare ignore nulls) over w from events window w as (order by ts)',
      'select id, first_value(rare) over (partition by tenant order by ts), count(*) over (partition by tenant) from events',
    ],
  ],
  [
    'first and last rows',
    [
      'select id, ts - lag(ts) over w, avg(amount) over (w rows 6 preceding) from events window w as (partition by kind order by ts)',
      'select a, lead(a, 30) over (order by e) from events t(a, b, c, d, e) where c > 99 qualify lag(d) over (order by e) > 9',
      // Whatever the order of rows that tie, each but the first has one row before it.
      'select count(distinct before), count(before) from (select lag(id) over (order by kind) as before from events)',
    ],
  ],
  [
    'window-over-groups',
    [
      'select user_id, kind from events group by 1, 2 qualify rank() over (partition by user_id order by sum(amount)) = 1',
      'select ts, sum(sum(amount)) over (order by ts) from events group by ts',
      `select code::integer from events group by code qualify rank() over (order by code desc) > 1`,
    ],
  ],
  [
    'window-over-join',
    [
      'select * from events join users using (user_id) qualify row_number() over (partition by country order by ts) % 50 = 3',
      'select id, rank() over (partition by day order by ts) from (select *, ts // 9 as day from events)',
      'select id, lag(id) over (order by ts) from events where user_id in (select user_id from users where user_id < 300)',
    ],
  ],
  [
    'window-levels',
    [
      'select id, sum(amount) over (partition by user_id), sum(amount) over (partition by page) from events',
      'select id, count(*) over (partition by tenant, user_id), count(*) over (partition by tenant, page) from events',
      'select id, rank() over (partition by page order by ts), row_number() over () from events',
      'select id, sum(amount) over (order by ts), lag(amount) over (order by ts) from events',
    ],
  ],
  [
    'total-window',
    [
      'select id, (amount - avg(amount) over ()) / stddev(amount) over () from events',
      'select id, amount - median(amount) over (partition by kind) from events',
      `select id from events where code <> 'none' qualify code::integer > avg(id) over ()`,
    ],
  ],
  [
    'window-aliases',
    ['select id, ts // 9 as day, rank() over (partition by day order by ts) as r, r + 1 from events'],
  ],
  [
    'window-keys',
    [
      'select id, rank() over (partition by 1, kind.upper() order by ts) from events',
      'select id, row_number() over (order by (select null)) from events',
    ],
  ],
  [
    'exact-quantiles',
    [
      'select median(amount), quantile_disc(ts, [0.1, 0.9]), count(*) from events',
      'select kind, median(amount) as m, sum(ts) from events group by all having m > 0',
      'select median(amount) filter (ts > 9), median(tenant), median(rare) from events join users using (user_id)',
    ],
  ],
] as const)('a query is spread over tasks by a plan with "%s"', ([rule, queries]) => {
  test.for(queries)('%s', sql => expectSpread(sql, new RegExp(rule)))
})

test.for([
  'select id, rank() over (partition by user_id order by ts), count(*) over (partition by user_id, kind) from events',
  'select id, sum(amount) over (order by ts range 5 preceding) from events',
  'select id, lag(rare, 2 ignore nulls) over (order by ts) from events',
  'select list_transform([1], lambda e: e + count(*)) as l, rank() over () from events group by kind',
  'select id, lag(id) over () from events',
  'select user_id, median(amount) from events group by 1',
  'select median(distinct amount) from events',
  'select quantile_disc(amount, -0.3), percentile_disc(0.3) within group (order by ts desc) from events',
])('no rewrite or range partitioning applies to %s', async sql => {
  expect((await planOf(sql)).text).not.toMatch(/rewritten|by range/)
})

test.for([
  'amount',
  'amount::hugeint << 70',
  'amount / 7',
  '(amount / 7)::float',
  '(amount / 7 - 7000)::decimal(9, 3)',
  '(amount / 700000)::decimal(4, 4)',
  '(amount * 1e9 / 7)::decimal(30, 8)',
  `date '1900-01-01' + amount`,
  `timestamp '1969-12-31' + to_microseconds(amount::bigint * 1234567)`,
  `timestamptz '2024-01-01' + to_microseconds(amount::bigint * 1234567)`,
  `if(id % 5 = 0, 'nan'::double, amount)`,
])('quantiles of %s match single-node DuckDB', async value => {
  const calls = [
    'median(v)',
    'quantile_cont(v, [0, 0.123, 0.55, 0.9, 1])',
    'quantile_disc(v, [0.07, 0.55])',
    'quantile_disc(v, 0.28::double)',
  ]
  const items = calls.map(call => call.replace('(v', `(${value}`))
  const sql = `select ${items.join(', ')} from events`
  const table = mesh.sql(sql, { tuning, asText: true })
  const { rows } = await answerOf(table)
  // Lists of 128-bit integers cannot be shuffled.
  if (!value.includes('hugeint')) expect(await table.explain()).toContain('exact-quantiles')
  const { columns, rows: wanted } = await judge.answer(sql)
  // SQL cannot repeat how DuckDB rounds between two doubles.
  const digitsOf = (row: (typeof wanted)[number]) =>
    row.map((cell, at) =>
      columns[at]!.type === 'DOUBLE[]'
        ? cell?.replaceAll(/\d+\.\d+(?:e[+-]\d+)?/g, each => Number(each).toPrecision(14))
        : cell,
    )
  expect(rows.map(digitsOf)).toEqual(wanted.map(digitsOf))
})

test('a partial sample suffices for evenly sized window partitions, and a skewed one is still split', async () => {
  await using folder = await tempFolder('windows')
  await judge.run(
    `create table long as select id, id % 999 as even, least(id, 40_000) as late from range(100_000) r(id)`,
  )
  await judge.run(`copy long to $1 (format parquet, row_group_size 2048)`, [`${folder.path}/long`])
  mesh.files.write('/long.parquet', await readFile(`${folder.path}/long`))
  mesh.registerTable('long', '/long.parquet')
  const by = (key: string): ReturnType<typeof planOf> =>
    planOf(
      `select id from long qualify row_number() over (partition by ${key} order by id) % 1000 = 7 and id < 9000`,
    )
  expect((await by('even')).text.match(/a sample of .{4}/g)).toEqual(['a sample of some'])
  expect((await by('late')).rowsMax).toBeLessThan(50_000)
})

test.for([
  'select if(id % 5 = 0, page, null) as k, median(amount) as m, count(*) from events group by 1 order by m, k',
  'select tenant, code like $$%5$$ or null, if(id % 5 = 0, code, $$$$), quantile_cont(ts, 0.9) from events where ts > 9 group by all having count(*) > 0 order by all',
])('a quantile over one huge group among many small ones is spread over tasks: %s', sql =>
  expectSpread(sql, /frequent-groups/, true),
)

test.for([
  'select id, rank() over (order by code::integer) from #',
  'select id, rank() over (partition by code::integer % 500 order by ts) from #',
  'select code::integer % 2, median(amount) from # group by 1',
  'select if(id % 10 = 0, code::integer, code::integer * 0), median(amount) from # group by 1',
])('a key that cannot be cast in rows that a join drops does not fail the query: %s', async sql => {
  await planOf(sql.replace('#', 'events join (values (0), (2)) v(rest) on id % 4 = rest'))
})

test('a forward fill with last_value gives tied rows the same value', async () => {
  await planOf('select id, last_value(if(id = 7, id, null) ignore nulls) over (order by rare) from events')
})

test('all steps of a window see the same random values', async () => {
  const drawn = `select id, (1000 * random())::integer as r from events`
  const totals = `select id, r, sum(r) over w as s, lag(r) over w as before from (${drawn}) window w as (order by id)`
  const rows = await mesh.sql(`${totals} order by id`, { tuning, integers: 'number' }).collect()
  let sum = 0
  const wanted = rows.map(({ r }, id) => ({
    id,
    r,
    s: (sum += Number(r)),
    before: rows[id - 1]?.['r'] ?? null,
  }))
  expect(rows).toHaveLength(ROWS)
  expect(rows).toEqual(wanted)
})

test('columns without an alias keep their names when the query is distributed', async () => {
  const sql = `select list_transform([id], lambda e: e + 1), date '2025-01-01' + interval 7 days, [id].apply(e -> e), $1 from events`
  const columns = await mesh.sql(sql, { values: [1] }).columns()
  expect(columns.map(({ name }) => name)).toEqual([
    'list_transform(main.list_value(id), (lambda e: (e + 1)))',
    `(CAST('2025-01-01' AS "DATE") + to_days(CAST(trunc(CAST(7 AS DOUBLE)) AS INTEGER)))`,
    'apply(main.list_value(id), (e -> e))',
    '$1',
  ])
})

test('medians of times and intervals are computed in parallel', async () => {
  const sql = `select median(time '00:00' + to_seconds(amount)), median(to_seconds(amount)) from events`
  await expectSpread(sql, /exact-quantiles/)
})

test('the result of a range-partitioned sort is saved and streamed in order', async () => {
  const table = mesh.sql('select id::integer as id, code from events order by id desc', { tuning })
  const wanted = Array.from({ length: ROWS }, (_, at) => ROWS - 1 - at)
  const streamed = []
  for await (const { id } of table.toLocalIterator()) streamed.push(id)
  expect(streamed).toEqual(wanted)
  await table.saveAsParquet('/sorted')
  expect((await mesh.sql(`from '/sorted'`).collect()).map(({ id }) => id)).toEqual(wanted)
})
