import { beforeAll, expect, test } from 'vitest'
import { createLocal, udf } from '../../../../src/sql/index.ts'
import { WAYS } from '../../../support/sql/ways.ts'

const mesh = createLocal({ onWarning() {} })
const functions = {
  host: udf('VARCHAR', (url: string) => new URL(url).host),
  m: udf('INTEGER', (n: number | bigint) => Number(n) % 11),
  draw: udf('DOUBLE', Math.random),
}
const options = { functions, integers: 'number', tuning: WAYS['by key'] } as const

/** `host` throws for the rows that this leaves out. */
const VALID = `(from e where url like 'http%') e`

beforeAll(async () => {
  for (let p = 0; p < 3; p++) {
    const url = `case when i % 10 = 3 then 'bad' when i % 50 > 0 then 'http://h' || (i % 13) || '/' || i end`
    await mesh
      .sql(`select (i + ${p}000)::int as id, ${url} as url from range(1000) t(i)`)
      .saveAsParquet(`/e/p=${p}`)
    await mesh
      .sql(`select 'h' || (i % 15) as h, (i + ${p}00)::int as n from range(100) t(i)`)
      .saveAsParquet(`/s/p=${p}`)
  }
  mesh.registerTable('e', '/e/*/*.parquet')
  mesh.registerTable('s', '/s/*/*.parquet')
})

/** The same query with DuckDB's own functions. */
function native(sql: string): string {
  return sql
    .replaceAll('host(url)', `nullif(split_part(url, '/', 3), '')`)
    .replaceAll(/\bm\((\w+)\)/g, '($1 % 11)::int')
}

test.for([
  `select count(*) as a, sum(n) as b from ${VALID} join s on host(url) = h`,
  `select count(*) as a, sum(n) as b from ${VALID} full join s on host(url) = h`,
  `select count(*) as a from e, s where m(id) = m(n)`,
  `select count(*) as a from e where m(id) not in (select m(n) + 3 from s)`,
  `select host(url) as h, sum(m(id)) as a, count(distinct m(id)) as b from ${VALID} group by h`,
  `select host(url) as h, median(id) as a from ${VALID} group by 1`,
  `select id, rank() over (partition by host(url) order by m(id)) as r from ${VALID}`,
  `select id from e where m(p) < 3 and try(m(p)) < 3 order by m(id), id`,
])('a distributed plan gives the rows of DuckDB’s own functions: %s', async sql => {
  const rows = async (text: string, given: object): Promise<string[]> => {
    const texts = (await mesh.sql(text, given).collect()).map(row => JSON.stringify(row))
    return sql.endsWith(', id') ? texts : texts.sort()
  }
  expect(await rows(sql, options)).toEqual(await rows(native(sql), { integers: 'number' }))
  const plan = await mesh.sql(sql, options).explain({ analyze: true })
  expect(plan).not.toContain('whole')
  if (!sql.includes('not in')) expect(plan).toMatch(/by (?:key|range) \(3 tasks\)/)
})

test('a join raises the error of its key, and TRY turns it into NULL', async () => {
  const joined = (key: string) =>
    mesh.sql(`select id from e join s on ${key} = h and n < 15`, options).count()
  await expect(joined('host(url)')).rejects.toThrow(/Invalid URL/)
  expect(await joined('try(host(url))')).toBe(3000 - 300 - 60)
  expect(await mesh.sql(`select try(host('bad'))`, options).collect()).toEqual([
    { [`TRY(host('bad'))`]: null },
  ])
})

test('a LIMIT that calls a function is left to a task', async () => {
  expect(await mesh.sql('select id from e order by id limit m(13)', options).collect()).toEqual([
    { id: 0 },
    { id: 1 },
  ])
})

test('two captured values under one name do not share exchanges', async () => {
  for (const modulus of [2, 3]) {
    const m = udf('INTEGER', (n: number) => n % modulus)
    const groups = mesh.sql('select m(id) from e group by 1', { ...options, functions: { m } })
    expect(await groups.count()).toBe(modulus)
  }
})

test('only a query whose function draws random numbers runs in one task, and is stored for its readers', async () => {
  const planOf = (call: string) =>
    mesh
      .sql('from t', { tables: { t: mesh.sql(`select ${call} from e`, options) } })
      .explain({ analyze: true })
  expect(await planOf('draw()')).toMatch(/whole \(1 task\): because it calls draw\(\).*stored/)
  expect(await planOf('m(id)')).not.toContain('stored')
})

test('a function that makes ids runs for each row', async () => {
  const id = udf('VARCHAR', (prefix: string) => prefix + crypto.randomUUID())
  expect(await mesh.sql(`select distinct id('o-') from e`, { functions: { id } }).count()).toBe(3000)
})

test('the operators after a query with a function prune its columns', async () => {
  const pruned = mesh.sql('select *, m(id) as r from e where id < 3', options).map(row => row['r'])
  expect(await pruned.explain()).toMatch(/reads/)
  expect(await pruned.collect()).toEqual([0, 1, 2])
})

test('an alias of a call that DuckDB cannot reuse gets advice', async () => {
  await expect(mesh.sql('select m(id) as r from e where r = 1', options).collect()).rejects.toThrow(
    /calls a udf. Repeat the call/,
  )
})
