import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { udf } from '../../../../src/index.ts'
import type { LocalDatasets } from '../../../../src/sql/api/local-datasets.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { scattered } from '../../../support/sql/scattered.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

/** The plans that the cost model chooses by default, for a table that is just large enough. */

/** `wide` has few values, which its footers do not show. Most rows have one value of `skewed`. */
const ROWS = `select hash(i % 1500000) as id, hash(hash(i) % 3000) as wide, if(i % 5 = 0, hash(i), 0) as skewed,
  nullif(i % 7, 3)::int as n, hash(i) % 1000 as permille from range(2000000) r(i)`
let files: Record<string, Uint8Array>
let judge: Judge

beforeAll(async () => {
  judge = await Judge.open()
  await using folder = await tempFolder('tasks')
  const path = join(folder.path, 't.parquet')
  await judge.run(`create table t as ${ROWS}`)
  await judge.run('copy t to $1 (dictionary_size_limit 1000, compression uncompressed)', [path])
  files = { '/t.parquet': await readFile(path) }
}, 60_000)

afterAll(() => judge[Symbol.dispose]())

function meshOf(peers: number): LocalDatasets {
  const mesh = scattered(files, peers)
  mesh.registerTable('t', '/t.parquet')
  return mesh
}

/** Checks the answer. @returns each step, with its tasks */
async function stepsOf(mesh: LocalDatasets, sql: string, tuning = {}): Promise<string[]> {
  const table = mesh.sql(sql, { tuning: { network: true, ...tuning }, asText: true })
  expect(difference(await answerOf(table), await judge.answer(sql))).toBeUndefined()
  return (await table.steps({ analyze: true })).map(({ parts, what }) => `${parts} ${what}`)
}

describe('many groups on three peers', () => {
  const SAMPLE = '1 a sample of the keys of t'
  const top = (rest: string): string => `select ${rest} order by all desc limit 20`
  // The query is otherwise short enough for one peer.
  const ALL_PEERS = { wholeBytes: 2 ** 22 }

  test.for([
    ['count(*), id from t group by id', [SAMPLE, '3 t by id, without a shuffle']],
    ['list(n), id, n + 1 from t group by all', [SAMPLE, '3 t by id, without a shuffle']],
    [
      'count(distinct id), avg(permille), n from t group by n',
      [SAMPLE, '3 partial groups of t by id, without a shuffle'],
    ],
    ['count(*), wide from t group by wide', [SAMPLE, '3 partial groups of t']],
    ['count(*), id from t where permille = 7 group by id', [SAMPLE, '3 partial groups of t']],
    ['count(distinct id), skewed from t group by skewed', [SAMPLE, '3 partial groups of t']],
    ['max(id), n from t group by n', ['3 partial groups of t']],
  ] as const)('%s', async ([sql, wanted]) => {
    expect((await stepsOf(meshOf(3), top(sql), ALL_PEERS)).slice(0, wanted.length)).toEqual(wanted)
  })

  test('are shuffled if the tuning says so', async () => {
    const tuning = { ...ALL_PEERS, groupsByFilter: false }
    expect((await stepsOf(meshOf(3), top('count(*), id from t group by id'), tuning)).join()).not.toContain(
      'without a shuffle',
    )
  })

  test('are computed in slices if they exceed the memory of a task', async () => {
    using run = vi.spyOn(Database.prototype, 'run')
    const mesh = createLocal({ files, memoryLimitBytes: 96 * 2 ** 20 })
    mesh.registerTable('t', '/t.parquet')
    // Each group has 8 MB, which DuckDB cannot spill.
    const sql = top('len(list(repeat(id::varchar, 200))), permille from t where permille < 40 group by 2')
    const steps = await stepsOf(mesh, sql, { groupsByFilter: true, parts: 2, wholeBytes: 0 })
    expect(steps[0]).toBe('2 t by permille, without a shuffle')
    expect(run.mock.calls.some(([statement]) => statement.includes('>> 32'))).toBe(true)
  })
})

describe('a short query on eight peers', () => {
  const SHORT = 'select n, max(id) as id, max(wide) as wide from t group by n'
  const isNarrow = async (sql: string, options = {}): Promise<boolean> =>
    (await meshOf(8).sql(sql, options).explain()).includes('fewer-peers')

  test('is one task', async () => {
    expect(await stepsOf(meshOf(8), SHORT)).toEqual([expect.stringMatching(/^1 .*fewer-peers/)])
  })

  test('is one task for each action that returns or writes its rows', async () => {
    const mesh = meshOf(8)
    using run = vi.spyOn(mesh.runner, 'run')
    const actions = [
      () => mesh.sql(SHORT).collect(),
      () => mesh.sql(SHORT).take(3),
      () => mesh.sql(SHORT).count(),
      () => Array.fromAsync(mesh.sql(SHORT).bytes('json')),
      () => mesh.sql(SHORT).saveAsParquet('/saved'),
      () => mesh.execute(`create table copy as ${SHORT}`),
      () =>
        mesh.read
          .parquet('/t.parquet')
          .groupBy('n')
          .agg(e => ({ id: e.id.max(), wide: e.wide.max() }))
          .orderBy('n')
          .collect(),
    ]
    for (const action of actions) {
      run.mockClear()
      await action()
      const nodes = run.mock.calls.flatMap(([plan]) => plan.nodes).filter(({ op }) => op === 'fragment')
      expect(new Set(nodes.map(({ partitions }) => partitions)), String(action)).toEqual(new Set([1]))
    }
  })

  test('keeps its partitions for RDD functions, also after its rows were collected', async () => {
    const mesh = meshOf(8)
    const sql = 'select now() as at, skewed, max(wide) from t group by skewed having skewed % 1000 = 1'
    const wanted = await mesh.sql(sql, { tuning: { wholeBytes: 0 } }).getNumPartitions()
    expect(wanted).toBeGreaterThan(1)
    const table = mesh.sql(sql)
    const [row] = await table.collect()
    expect(await table.explain()).toContain('fewer-peers')
    const parts = await table.mapPartitions(rows => [Array.from(rows)]).collect()
    expect(parts).toHaveLength(wanted)
    expect(await table.getNumPartitions()).toBe(wanted)
    expect(parts.flat()[0].at).toEqual(row.at)
    expect(await mesh.sql(sql).getNumPartitions()).toBe(wanted)
  })

  test('includes joins and subqueries with an equality', async () => {
    expect(await isNarrow('select count(*) from t a join t b on a.id = b.wide')).toBe(true)
    expect(await isNarrow('select max(a.id) from t a where a.n > (select avg(b.wide) from t b)')).toBe(true)
  })

  test('may apply costly functions to its one row of totals', async () => {
    const totals = `select [regexp_replace(max(id)::varchar, '1', ''), sum(wide)::varchar] as texts from t`
    expect(await isNarrow(`select unnest(texts) from (${totals})`)).toBe(true)
  })

  test.for([
    `select regexp_replace(max(wide)::varchar, '1', '') from t group by id`,
    `select max(n) from (select unnest([id, wide]) as n from t)`,
    'select count(*) from t a, t b where a.id < b.wide',
    'select count(*) from t a where exists (from t b where a.id < b.wide)',
    `select max(id), count(*) filter (regexp_matches(wide::varchar, '1.*2')) from t`,
    'select max(id + wide) from t, range(100)',
    'select max(twice(id % 9)), max(wide) from t',
    'select id, wide from t',
  ])('does not include %s', async sql => {
    const twice = udf('BIGINT', (value: bigint) => 2n * value)
    expect(await isNarrow(sql, { functions: { twice } })).toBe(false)
  })
})
