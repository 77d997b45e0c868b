import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { environmentOf } from '../../../../src/rdd/dataset/context.ts'
import type { LocalDatasets } from '../../../../src/sql/api/local-datasets.ts'
import { restrictToTables } from '../../../../src/sql/api/served/served-query.ts'
import { count, udf } from '../../../../src/sql/client.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { ATTEMPT, FETCHES } from '../../../../src/sql/query/short/limits.ts'
import { lower } from '../../../support/web/use-http-server.ts'

const SHORT = { tuning: { shortPath: true } }
const JOB = { tuning: { shortPath: false } }
/** Takes DuckDB minutes, and little memory. */
const ENDLESS = 'select sum(hash(a.id, b.id, c.id)) from items a, items b, items c'

const warnings: string[] = []
let local: LocalDatasets

beforeAll(async () => {
  local = createLocal({ onWarning: text => warnings.push(text) })
  await local.execute(`create table items as select i::int as id, 'item ' || i as name,
    timestamptz '2026-03-01 00:00:00+00' + to_hours(i) as sold from range(5000) r(i)`)
})

afterAll(() => local.close())

async function counted<T>(action: () => Promise<T>, context = local): Promise<{ result: T; jobs: number }> {
  using run = vi.spyOn(context.runner, 'run')
  return { result: await action(), jobs: run.mock.calls.length }
}

async function jobsOf(sql: string, context = local): Promise<number> {
  return (await counted(() => context.sql(sql, SHORT).collect(), context)).jobs
}

describe('a small query runs without a job, and gives what its job gives', () => {
  const query = (options: object) =>
    local.sql('select *, [id] as ids, sold::date as day from items where id < $1 order by id', {
      ...options,
      values: [30],
      timeZone: 'Asia/Tokyo',
    })
  const frame = (options: object) =>
    local.read
      .table('items', options)
      .groupBy('name')
      .agg(() => ({ n: count() }))
      .orderBy('name')
      .limit(30)
  const bytes = async (chunks: AsyncIterable<Uint8Array>) => Buffer.concat(await Array.fromAsync(chunks))
  const shown = async (options: object) => {
    using log = vi.spyOn(console, 'log').mockImplementation(() => {})
    await frame(options).show()
    return log.mock.calls.flat()
  }

  test.for(
    Object.entries<(options: object) => Promise<unknown>>({
      collect: options => query(options).collect(),
      take: options => query(options).take(3),
      'take beside a LIMIT': options => local.sql('from items order by id limit 4000', options).take(3),
      first: options => query(options).first(),
      count: options => query(options).count(),
      'for await': options => Array.fromAsync(query(options)),
      'no rows': options => local.sql('from items where id < 0', options).collect(),
      'no table': options => local.sql('select 1 + 1 as two', options).collect(),
      CSV: options => bytes(query(options).bytes('csv')),
      JSON: options => bytes(query(options).bytes('json')),
      Parquet: options => bytes(query(options).bytes('parquet')),
      'a DataFrame': options => frame(options).collect(),
      show: shown,
    }),
  )('%s', async ([, action]) => {
    const { result, jobs } = await counted(() => action(JOB))
    expect(jobs).toBe(1)
    expect(await counted(() => action(SHORT))).toEqual({ result, jobs: 0 })
  })

  test('with its warnings', async () => {
    const lines = `${'{"a":1}\n'.repeat(3)}{"a":\n`
    await using other = createLocal({ files: { '/a.jsonl': lines }, onWarning: text => warnings.push(text) })
    const warned = async (options: object) => {
      warnings.length = 0
      await other.read.json('/a.jsonl', { ...options, mode: 'dropMalformed' }).collect()
      return [...warnings]
    }
    const wanted = await warned(JOB)
    expect(wanted).not.toEqual([])
    expect(await counted(() => warned(SHORT), other)).toEqual({ result: wanted, jobs: 0 })
  })
})

describe('these stay jobs', () => {
  test.for([
    'from range(3)',
    'select unnest(generate_series(1, id)) from items where id < 3',
    `select repeat(name, 2) from items limit 1`,
    `select name.lpad(id, ' ') from items limit 1`,
    `select printf('%5000d', id) from items limit 1`,
    `select format('{:{}}', id, id) from items where id = 1`,
    'with recursive n as (select 1 as i union all select i + 1 from n where i < 3) from n',
  ])('%s', async sql => {
    expect(await jobsOf(sql)).toBe(1)
  })

  test('but not a short padding', async () => {
    expect(await jobsOf(`select lpad(name, 20, ' '), printf('%05d', id) from items limit 1`)).toBe(0)
  })

  test('a generator in a view', async () => {
    await local.execute('create view numbers as from range(3)')
    expect(await jobsOf('from numbers')).toBe(1)
  })

  test('a udf, a function of an RDD, a cache, a save and a profile', async () => {
    const query = () => local.sql('select id from items where id = 1', SHORT)
    const twice = udf('INTEGER', (n: number) => 2 * n)
    for (const action of [
      () => local.sql('select twice(2)', { ...SHORT, functions: { twice } }).collect(),
      () => query().map(String).collect(),
      () => query().cache().collect(),
      () => query().saveAsCsv('/saved'),
      () => query().explain({ analyze: true }),
    ])
      expect((await counted<unknown>(action)).jobs).toBeGreaterThan(0)
  })

  test("a reader's query of a view that hides rows", async () => {
    await using other = createLocal()
    await other.execute(
      'create table t as select 1 as id; create view v as from t where id > 0; create view w as select id from t',
    )
    restrictToTables(other, ['*'])
    expect([
      await jobsOf('from t', other),
      await jobsOf('from w', other),
      await jobsOf('from v', other),
    ]).toEqual([0, 0, 2])
  })

  test('all queries, while the mesh has an older peer or a server asks for it', async () => {
    await using other = createLocal()
    let isUpgraded = false
    Object.assign(other.runner, { allowsAttempts: async () => isUpgraded })
    expect(await jobsOf('select 1', other)).toBe(1)
    isUpgraded = true
    expect(await jobsOf('select 1', other)).toBe(0)
    environmentOf(other).runner.limits = { hasNoAttempts: true }
    expect(await jobsOf('select 1', other)).toBe(1)
  })

  test('the queries beyond two at once', async () => {
    const all = () =>
      Promise.all([1, 2, 3, 4].map(id => local.sql(`from items where id = ${id}`, SHORT).count()))
    lower(ATTEMPT, { atOnce: 0 })
    expect(await counted(all)).toEqual({ result: [1, 1, 1, 1], jobs: 4 })
  })
})

describe('it is only an attempt', () => {
  test('a large result comes whole from a job, and the next run does not try again', async () => {
    lower(ATTEMPT, { resultBytes: 40_000 })
    const sql = 'select id, md5(name) as digest from items order by id'
    const { result: wanted } = await counted(() => local.sql(sql, JOB).collect())
    using host = vi.spyOn(environmentOf(local).queryFiles, 'host')
    for (let run = 0; run < 2; run++)
      expect(await counted(() => Array.fromAsync(local.sql(sql, SHORT)))).toEqual({ result: wanted, jobs: 1 })
    expect(host).toHaveBeenCalledTimes(1)
    const csv = await counted(() => Array.fromAsync(local.sql(sql, SHORT).bytes('csv')))
    expect([Buffer.concat(csv.result).toString().split('\n').length, csv.jobs]).toEqual([5002, 1])
  })

  test.for([{ processorMs: 0, checkMs: 1 }, { grownBytes: -Infinity, checkMs: 1 }, { elapsedMs: 1 }])(
    'a job runs the query beyond %j',
    async (limits, { task }) => {
      lower(ATTEMPT, limits)
      const sql = `select count(*)::int as n from items a, items b where hash(a.id, b.id) + ${task.name.length} > 0`
      expect(await counted(() => local.sql(sql, SHORT).collect())).toEqual({ result: [{ n: 25e6 }], jobs: 1 })
    },
  )

  test('an error is that of the job', async () => {
    const failure = (options: object) =>
      local.sql('select name::int from items', options).collect().catch(String)
    expect(await counted(() => failure(SHORT))).toEqual({ result: await failure(JOB), jobs: 1 })
  })

  test('a job reads what this process cannot', async () => {
    await using other = createLocal()
    await other.execute('create table t as select 7 as id')
    const query = other.sql('from t', SHORT)
    await query.steps({ analyze: true })
    using _read = vi.spyOn(environmentOf(other).files, 'readStored').mockImplementation(() => {
      throw new Error('the block is damaged')
    })
    using _small = vi.spyOn(environmentOf(other).files, 'readSmall').mockImplementation(() => {
      throw new Error('the block is damaged')
    })
    expect(await counted(() => query.collect(), other)).toEqual({ result: [{ id: 7 }], jobs: 1 })
  })

  test.for(['its signal', 'cancelAllJobs'])('%s ends it, and no job follows', async way => {
    lower(ATTEMPT, { processorMs: Infinity, elapsedMs: Infinity })
    const stop = new AbortController()
    using host = vi.spyOn(environmentOf(local).queryFiles, 'host')
    const ended = counted(() => local.sql(ENDLESS, SHORT).collect({ signal: stop.signal }).catch(String))
    await expect.poll(() => host.mock.calls).toHaveLength(1)
    if (way === 'its signal') stop.abort(new Error('cancelled'))
    else local.cancelAllJobs()
    expect(await ended).toEqual({ result: expect.stringContaining('cancelled'), jobs: 0 })
  })

  test("the action's time limit for tasks ends it", async () => {
    lower(ATTEMPT, { processorMs: Infinity, elapsedMs: Infinity })
    const stop = new AbortController()
    using run = vi.spyOn(local.runner, 'run')
    const ended = local.sql(ENDLESS, SHORT).collect({ taskTimeoutMs: 30, signal: stop.signal }).catch(String)
    await expect.poll(() => run.mock.calls).toHaveLength(1)
    stop.abort()
    await ended
  })
})

test('over a network, only queries that recur fetch more than a job would cost', async () => {
  lower(FETCHES.remote, { worthBytes: 10_000, bytesMax: 100_000 })
  await using other = createLocal()
  await other.execute('create table t as select hash(i)::hugeint::double as a from range(3000) r(i)')
  lower(FETCHES.local, { worthBytes: 0 })
  const jobs = []
  for (let run = 0; run < 4; run++) jobs.push(await jobsOf(`select max(a + ${run}) from t`, other))
  // The column has 24 KB.
  expect(jobs).toEqual([1, 1, 0, 0])
  await other.execute('create table large as select hash(i)::hugeint::double as a from range(15000) r(i)')
  lower(FETCHES.remote, { worthBytes: Infinity })
  expect(await jobsOf('select max(a + 1) from large', other)).toBe(1)
})

test('a query sees the commit before it, and later actions of its table read the same version', async () => {
  await local.execute('create table counts as select 1 as n')
  const query = () => local.sql('select sum(n)::int as total from counts where n > 0', SHORT)
  const first = query()
  expect(await first.take(1)).toEqual([{ total: 1 }])
  await local.execute('insert into counts values (2)')
  expect(await query().collect()).toEqual([{ total: 3 }])
  expect([await first.collect(), await first.first()]).toEqual([[{ total: 1 }], { total: 1 }])
})
