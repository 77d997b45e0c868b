import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { writeExchange, type WriteBuffers } from '../../../../src/sql/execution/output/written-files.ts'
import { tempFolder } from '../../../support/temp-folder.ts'
import { runs } from '../../../support/seeds.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** Queries over more rows than fit in the memory of a task. Single-node DuckDB is the reference. */

const MIB = 2 ** 20
/** The table is about six times this size. */
const SMALL_TASKS = { taskBytes: 24_000 }
/** Windows run several steps over all ranges, so they use fewer ranges unless `SHOAL_SEEDS=many`. */
const WINDOW_TASKS = { taskBytes: runs(48_000, 24_000) }
const mesh = createLocal()
let judge: Judge

beforeAll(async () => {
  judge = await Judge.open()
  await judge.run(`
    create table t as select id, if(id % 10 = 0, nullif(id % 70, 20), 0) as k, md5(id::varchar) as s, nullif(id * 7 % 50, 9) as n,
      ['-0.0', '0', 'nan', '-inf', null, '1.5'][id % 6 + 1]::double as x, [id % 3, nullif(id % 2, 0)] as l,
      ['', 'a', 'A', 'a ', 'é', null, 'a' || chr(0)][id % 7 + 1] as w from range(1200) r(id)`)
  await using folder = await tempFolder('large')
  for (const part of [0, 1]) {
    await judge.run(`copy (from t where id % 2 = ${part}) to $1 (format parquet)`, [`${folder.path}/part`])
    mesh.files.write(`/t/${part}.parquet`, await readFile(`${folder.path}/part`))
  }
  mesh.registerTable('t', '/t')
})
afterAll(() => judge[Symbol.dispose]())

async function explained(sql: string, isOrdered = false, tuning = SMALL_TASKS): Promise<string> {
  const table = mesh.sql(sql, { tuning, asText: true })
  expect(difference(await answerOf(table), await judge.answer(sql), { isOrdered })).toBeUndefined()
  return await table.explain()
}

test.for([
  ['a scan', 'from t order by s', /^1.*a sample of t\n2.*\n3. \[.*] by range \(\d\d tasks\): ORDER BY$/],
  ['directions, NULL and NaN', 'select id, s from t order by x desc nulls first, w, l desc, id', /by range/],
  ['a key of few bytes', 'select id::integer as i, s, w from t order by i desc', /by range/],
  ['a filter that leaves many rows', 'from t where n > 3 order by w desc, id', /by range/],
  ['a filter that leaves few', 'from t where n = 3 order by s', /^1.*\n2. \[.*] merge/],
  [
    'intervals, which compare by length',
    `select s from t order by if(id % 2 = 0, to_months((id % 5)::int), to_days((id % 150)::int)), id`,
    /by range/,
  ],
] as const)('a sort of a table larger than task memory is correct: %s', async ([, sql, plan]) => {
  expect(await explained(sql, true)).toMatch(plan)
})

test.for([
  'id % 2 = 0',
  '(id % 200 - 100)::tinyint',
  'x::float',
  `date '1969-12-01' + n::integer`,
  `timestamptz '1970-01-01' - to_hours(n)`,
  `time '00:00' + to_minutes(n)`,
  '(n - 20)::decimal(4, 1)',
  '(n - 20)::hugeint',
  'id::uhugeint',
  's::uuid',
  'encode(w)',
  `['b', 'a', 'c'][id % 3 + 1]::enum('b', 'a', 'c')`,
  '{a: n, b: w}',
])('a range-partitioned sort is correct for the key %s', async key => {
  expect(
    await explained(`select id, s, l, ${key} as key from t order by key desc, id::smallint`, true),
  ).toMatch(/by range/)
})

test('rows with equal sort keys are spread over the ranges', async () => {
  const sizes = await mesh
    .sql('from t order by k', { tuning: SMALL_TASKS })
    .mapPartitions(rows => [Array.from(rows).length])
    .collect()
  expect(Math.max(...sizes)).toBeLessThan(200)
})

test.for([
  ['groups', 'select s, count(*) from t group by s'],
  ['a join', 'select a.id, a.s, b.s from t a left join t b on a.k = b.id'],
  ['DISTINCT', 'select distinct s, k from t'],
  ['EXCEPT', 'select s from t except select s from t where n = 3'],
  ['windows over small partitions', 'select s, rank() over (partition by id % 300 order by s) from t'],
] as const)('the number of tasks is derived from task memory: %s', async ([, sql]) => {
  expect(await explained(sql)).toMatch(/by key \([34] tasks\).*$/)
})

test.for([
  'select *, row_number() over (partition by k order by s) from t',
  'select s, rank() over (partition by k > 0 order by n::smallint) from t',
  'select id, rank() over w, sum(n) over w, count(n) filter (id > 99) over w, min(s) over w from t window w as (partition by k order by n desc)',
  'select id, max(s) over (partition by k), count(*) over (partition by k), sum(n) over (partition by k order by s rows unbounded preceding) from t',
  `select s, row_number() over (order by x, s) as r from t where w <> 'a' qualify r % 7 = 0`,
])('a window partition larger than task memory is split by range: %s', async sql => {
  expect(await explained(sql, false, WINDOW_TASKS)).toMatch(/totals of t.*\n.*by range/)
})

test('a window function that cannot be split by range keeps each partition in one task', async () => {
  expect(await explained('select id, nth_value(s, 2) over (partition by k order by s) from t')).toMatch(
    /by key.*$/,
  )
})

test('a window over COLUMNS() is expanded, and then runs by ranges', async () => {
  expect(await explained(`select id, sum(columns('^(n|k)$')) over (order by id) from t`)).toMatch(/by range/)
})

test('a window keeps its WHERE when a sample shows that its partitions fit', async () => {
  await judge.run(
    'create table sorted as select range // 3 as g, md5(range::varchar) as s, range % 7 as n from range(2400)',
  )
  await using folder = await tempFolder('large')
  for (let part = 0; part < 8; part++) {
    await judge.run(`copy (from sorted where g // 100 = ${part}) to $1 (format parquet)`, [
      `${folder.path}/part`,
    ])
    mesh.files.write(`/sorted/${part}.parquet`, await readFile(`${folder.path}/part`))
  }
  mesh.registerTable('sorted', '/sorted')
  expect(
    await explained(`select g, rank() over (partition by g order by n) from sorted where s < 'a'`),
  ).toMatch(/a sample of .*\n2. \[.*] by range/)
})

test('a query that fits in memory runs in a single task', async () => {
  expect(await mesh.sql('from t order by s').explain()).toMatch(/^1. \[.*] whole/)
})

describe('tasks that run out of memory', () => {
  const tight = createLocal({ memoryLimitBytes: 96 * MIB })
  /** The planner cannot foresee these 250 MB: they are computed from 25,000 numbers. */
  const wide = `repeat(id::varchar, 10000 // length(id::varchar))`
  const tuning = { wholeBytes: 0, broadcastBytes: 0, parts: 2, ranges: false }
  beforeAll(async () => {
    await tight.sql('select range as id from range(25000)').saveAsParquet('/ids', { rowGroupRows: 4096 })
  })

  test('are split and return all rows', async () => {
    const sql = `select id, len(list(${wide})) as n from '/ids' a join '/ids' b using (id) group by id`
    const rows = await tight.sql(sql, { tuning, integers: 'number' }).collect()
    expect(new Set(rows.map(({ id }) => id)).size).toBe(25_000)
    expect(rows.filter(({ n }) => n === 1).length).toBe(25_000)
  })

  test('can return structs with unnamed fields', async () => {
    await tight.sql('select range as id from range(8000000)').saveAsParquet('/long')
    const sql = `select (id, count(*)) as pair from '/long' group by id having max(id) < 3`
    expect(await tight.sql(sql, { tuning: { ...tuning, mergeRows: 0 } }).collect()).toHaveLength(3)
  })

  test.for([
    [2, 2],
    [900, 3_600],
    [3_600, 3_600],
  ] as const)(
    'write only to buckets that readers expect: %i rows at first, %i when split',
    async ([plainRows, slicedRows]) => {
      await using database = await Database.open({})
      const cut = { by: 'hash', hash: 'hash(id)', buckets: 4, rowsMin: 1_000 } as const
      const buffers = { savedBytes: MIB, exchangeBytes: MIB, flushRows: 2_048, isSliced: true }
      const write = (rows: number, given?: WriteBuffers) =>
        writeExchange(
          database,
          `(select range % ${plainRows} as id from range(${rows}))`,
          [{ name: 'id', type: 'BIGINT' }],
          { cut },
          0,
          given,
        )
      const attempts = [await write(plainRows), await write(slicedRows, buffers)]
      const written = attempts.flatMap(({ files }) => files.map(({ bucket }) => bucket))
      for (const { filled } of attempts) expect(filled).toEqual(expect.arrayContaining(written))
      expect(attempts[0]!.filled).toHaveLength(plainRows === 2 ? 1 : plainRows === 900 ? 5 : 4)
    },
  )

  test('fail with an error that names only the actual cause', async () => {
    const failed = await tight
      .sql(`select len(list(${wide})) from '/ids'`)
      .collect()
      .catch((error: unknown) => error)
    expect(failed).toMatchObject({ code: 'TASK_MEMORY', message: expect.stringContaining('list()') })
    expect(String(failed)).not.toMatch(/median|window|join/)
  })

  test('write smaller row groups, unless rowGroupRows is set', async () => {
    const table = tight.sql('select repeat(md5(range::varchar), 60) as s from range(130000)')
    await table.saveAsParquet('/wide')
    expect(await tight.sql(`select count(distinct s) as n from '/wide'`).collect()).toEqual([{ n: 130_000n }])
    await expect(table.saveAsParquet('/named', { rowGroupRows: 130_000 })).rejects.toThrow(
      /lower rowGroupRows/,
    )
  })
})

test('mapPartitions over a filtered scan of a large table succeeds under a low memory limit', async () => {
  await using tight = createLocal({ memoryLimitBytes: 96 * MIB })
  await tight
    .sql('select range as id, md5((id % 9)::varchar) as s from range(12000000)')
    .saveAsParquet('/many')
  const counts = await tight
    .sql(`select repeat(s, 20) || id as s from '/many' where id < 60000`)
    .mapPartitions(rows => [Array.from(rows).length])
    .collect()
  expect(counts.reduce((sum, count) => sum + count)).toBe(60_000)
})
