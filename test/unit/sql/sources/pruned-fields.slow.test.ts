import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { BatchFile } from '../../../../src/rdd/io/formats/parquet/rewrite/batch-file.ts'
import { ParquetCopy } from '../../../../src/sql/duckdb/parquet/parquet-copy.ts'
import { ParquetFooter } from '../../../../src/rdd/io/formats/parquet/footer/parquet-footer.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

/** Queries fetch only the leaves that they use, and answer as DuckDB does over an ordinary table. */

const EVENTS = `select i::int as id, if(i % 11 = 0, null, {
    ref: sha256(i::text), Size: nullif(i % 9, 4)::int, tags: map {'k': i % 3},
    commits: if(i % 7 = 0, null, [if(k = 2, null, {sha: md5((i + k)::text), author: {name: 'n' || k, age: i % 5}}) for k in range(i % 5)])
  }) as p from range(1500) r(i)`
const ALL = 'Size age key name ref sha value'

const mesh = createLocal({ onWarning() {}, memoryLimitBytes: 96 * 2 ** 20 })
let judge: Judge

async function store(path: string, sql: string): Promise<void> {
  await using folder = await tempFolder('nested')
  await judge.run(`copy (${sql}) to '${folder.path}/t.parquet'`)
  mesh.files.write(path, await readFile(`${folder.path}/t.parquet`))
}

beforeAll(async () => {
  judge = await Judge.open()
  await judge.run(`create table t as ${EVENTS}`)
  // Small files are joined, and share a reader with the large one.
  for (const [at, rows] of ['id < 20', 'id between 20 and 39', 'id >= 40'].entries())
    await store(`/files/${at}.parquet`, `from t where ${rows}`)
  await mesh.execute(`create table '/delta' as from '/files'`)
})
afterAll(async () => {
  judge[Symbol.dispose]()
  await mesh[Symbol.asyncDispose]()
})

/**
 * The names of the leaves, other than `id`, of the files that tasks stage during an action. Each scan must use `p`: an
 * unused column is not fetched, but stays whole in the footer.
 */
async function fetchedBy(action: () => Promise<unknown>): Promise<string> {
  using tailFor = vi.spyOn(ParquetFooter.prototype, 'tailFor')
  using ofTrusted = vi.spyOn(ParquetFooter, 'ofTrusted')
  await action()
  // The small files of a shuffle are joined too.
  const ofShuffles = new Set(ofTrusted.mock.results.map(({ value }) => value))
  const names: string[] = tailFor.mock.contexts
    .filter((footer, at) => tailFor.mock.calls[at][0].length > 0 && !ofShuffles.has(footer))
    .flatMap(footer => footer.elements())
    .flatMap(({ name, children }) => (children === 0 && name !== 'id' ? [name] : []))
  return [...new Set(names)].sort().join(' ')
}

async function expectRight(sql: string, path: string, tuning = {}): Promise<void> {
  const given = await answerOf(mesh.sql(sql, { tables: { t: path }, tuning, asText: true }))
  expect(difference(given, await judge.answer(sql), { isOrdered: false })).toBeUndefined()
}

test.for([
  [
    `select sum(p.size), max(t.P.SIZE), min(p['size']), count((p).size), max(struct_extract(p, 'size')) from t`,
    'Size',
  ],
  ['select p.size, count(*) from t where p.size > 2 group by all order by all', 'Size'],
  ['select count(p), count_if(p is null), sum(len(p.commits)) from t', 'sha'],
  ['select id from t where p is null or p.commits[3] is not null', 'sha'],
  ['select p.commits[id % 3].author from t', 'age name'],
  [`select sum(p.tags['k']) from t`, 'key value'],
  ['with a as (from t), b as (select id, p as q from a) select q.size from b order by id limit 20', 'Size'],
  ['select p.size from (select t.* exclude (id) from t order by id limit 50)', 'Size'],
  ['select c.author.name, count(*) from (select unnest(p.commits) as c from t) group by 1', 'name'],
  ['select min(c.sha) from (select unnest(c) as c from (select p.commits as c from t))', 'sha'],
  ['select ref, size from (select unnest(p) as ref from t)', 'Size ref'],
  [`select p.commits['1'].author.age as age from t`, 'age name sha'],
  [`select p['r' || 'ef'] as ref from t`, ALL],
  ['select max(c.sha) from t, unnest(p.commits) u(c)', 'sha'],
  [
    'select [c.author.age for c in p.commits] as a, list_transform(p.commits, lambda c, i: c.sha[i]) as b from t',
    'age sha',
  ],
  ['select p.size, p_1.ref from (from t a join t b on a.id = b.id + 1)', 'Size ref'],
  ['select a.p.size from t a where exists (from t b where b.p.size = a.id)', 'Size'],
  ['select sum(p.size) over (partition by id % 7 order by id) as s from t', 'Size'],
  ['select a.*, b.p.size from t a join t b using (id)', ALL],
  ['select p.size, to_json(p) from t', ALL],
  ['select p.size, p.to_json() as j from t', ALL],
  ['select p.* from t where p.size = 1', ALL],
  ['select ref from (select unnest(p) from t where p.size = 1)', 'Size ref'],
  ['select count(distinct p), max(p.size) from t', ALL],
  ['select p.size from (select distinct p from t)', ALL],
  ['select p.size from (select p from t group by 1)', ALL],
  ['select p.size from (select p from t where id > 0 group by all)', ALL],
  ['select p.size from (select p from t order by 1 limit 9)', ALL],
  ['select p.size from (select p from t order by all limit 8)', ALL],
  ['select p.size from (select p from t union select p from t)', ALL],
  ['select count(p.size) from t a join t b using (p)', ALL],
  ['select count(p.size) from t natural join (select p from t)', ALL],
  ['with c as (select p from t) select hash(c), p.size from c', ALL],
  ['select hash(unnamed_subquery), p.size from (select p from t)', ALL],
  ['with c(q) as (select p from t) select q.ref from c', ALL],
  ['select q.ref from t x(id, q)', ALL],
  ['select q.ref from (select * rename (p as q) from t)', ALL],
  ['select hash(#2) as h, p.size from t', ALL],
  [`select hash(columns('p')), p.size from t`, ALL],
  ['select (select p from t where id = 1) as q', ALL],
] as const)('%s fetches: %s', async ([sql, leaves]) => {
  expect(await fetchedBy(() => expectRight(sql, '/files', WAYS['by key']))).toBe(leaves)
  expect(await fetchedBy(() => expectRight(sql, '/delta'))).toBe(leaves)
})

test('DataFrames and views fetch only the leaves that they use', async () => {
  const frame = mesh.read
    .parquet('/files')
    .select(row => ({ commit: row.p.field('commits') }))
    .explode('commit')
    .filter(row => row.commit.field('author').field('name').eq('n1'))
    .select(row => ({ name: row.commit.field('author').field('name') }))
  const [[count]] = await judge.rows('select count(*) from t where len(p.commits) > 1')
  expect(await fetchedBy(async () => expect(await frame.count()).toBe(Number(count)))).toBe('name')
  await mesh.execute(`create view events as select id, p as payload from '/delta'`)
  expect(await fetchedBy(() => mesh.sql('select max(payload.size) from events').collect())).toBe('Size')
})

test('a plan counts the bytes of the leaves that are fetched', async () => {
  await store('/one.parquet', 'select {size: p.size, ref: p.ref, commits: p.commits} as p from t')
  using write = vi.spyOn(ParquetCopy.prototype, 'write')
  const query = mesh.sql(`select sum(p.size) from '/one.parquet'`)
  await query.collect()
  const fetchedBytes = write.mock.calls.reduce((sum, [bytes]) => sum + bytes.length, 0)
  const [step] = await query.steps({ analyze: true })
  expect(fetchedBytes).toBeLessThan(mesh.files.read('/one.parquet').length / 50)
  expect(step!.inputs![0]!.bytes).toBeLessThan(2 * fetchedBytes)
})

test('files with different fields are read whole', async () => {
  await store('/mixed/0.parquet', 'select {a: 1} as p')
  await store('/mixed/1.parquet', 'select {a: 2, b: 3} as p')
  const query = mesh.sql(`select p.b from read_parquet('/mixed', union_by_name = true)`)
  expect(await query.collect()).toEqual([{ b: null }, { b: 3 }])
})

test('changes that name one field keep the others', async () => {
  await mesh.execute(`create table '/changed' as from '/files'`)
  await judge.run('begin')
  for (const change of [
    'update TARGET set id = -id where p.size = 1',
    'delete from TARGET where p.size = 2',
    'merge into TARGET a using (select 3 as n) b on a.p.size = n when matched then update set id = a.p.size',
  ]) {
    await mesh.execute(change.replace('TARGET', `'/changed'`))
    await judge.run(change.replace('TARGET', 't'))
  }
  await expectRight('from t', '/changed').finally(() => judge.run('rollback'))
})

test('a long field is rewritten without its siblings, and only for the queries that use it', async () => {
  await store('/long.parquet', `select {n: i, body: repeat(md5(i::text), 1000)} as p from range(700) r(i)`)
  const sumOf = (term: string) => mesh.sql(`select sum(${term})::int as sum from '/long.parquet'`).first()
  using add = vi.spyOn(BatchFile.prototype, 'add')
  expect(await sumOf('p.n')).toEqual({ sum: 699 * 350 })
  expect(add).not.toHaveBeenCalled()
  expect(await sumOf('strlen(p.body)')).toEqual({ sum: 700 * 32_000 })
  expect(add.mock.lastCall[0].leaves.size).toBe(1)
})
