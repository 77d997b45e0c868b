import { expect, test, vi } from 'vitest'
import { DOUBLE, VARCHAR } from '../../../../src/rows/types/data-type.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { PART_NUMBER } from '../../../../src/rdd/plan/fragment.ts'
import { numberedByValues } from '../../../../src/sql/optimizer/random/seeded-values.ts'
import { measurements } from '../../../support/sql/measurements.ts'
import { randomValues } from '../../../support/sql/random-groups.ts'
import { checkRule } from '../../../support/sql/rule-check.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { runs } from '../../../support/seeds.ts'

/** The seeds of these queries differ in each run. Each bound is at least seven standard deviations wide. */

const { mesh, rows } = measurements()
const tuning = WAYS['by key']

async function drawn(sql: string): Promise<Record<string, unknown>[]> {
  const table = mesh.sql(sql, { tuning, integers: 'number' })
  expect(await table.explain()).toMatch(/\([2-9] tasks\).*with random values/)
  return await table.collect()
}

const between = (low: number, high: number): unknown =>
  expect.toSatisfy((value: number) => value >= low && value <= high)

test('generated SELECTs with random values match single-node DuckDB', { timeout: 120_000 }, async () => {
  await checkRule({ rule: 'seeded-random', select: randomValues, seeds: runs(1, 40) })
})

test('uuid() is unique per row, and all references to a CTE see the same values', async () => {
  const sql = `with w as (select uuid() as u, id from m)
    select count(distinct u) as n, count_if(a.id = b.id) as same, min(uuid_extract_version(u)) as version from w a join w b using (u)`
  expect(await drawn(sql)).toEqual([{ n: 3000, same: 3000, version: 4 }])
})

test('a percentage sample has about that share of the rows, and is aggregated in the scan tasks', async () => {
  const sql = `select count(*) as n, avg(id) as mean from m using sample 50%`
  expect(await drawn(sql)).toEqual([{ n: between(1300, 1700), mean: between(1380, 1620) }])
  expect(await mesh.sql(sql, { tuning }).explain()).toMatch(
    /^1. \[.*] in place \(3 tasks\): partial groups of m/,
  )
})

test('calls of random() are uniform, and independent of each other and of the run', async () => {
  const sql = `select avg(a) as mean, var_pop(a) as spread, corr(a, b) as ab, corr(a, id) as aid
    from (select id, random() as a, random() as b from m)`
  const first = await drawn(sql)
  const near = between(-0.13, 0.13)
  expect(first).toEqual([{ mean: between(0.46, 0.54), spread: between(0.073, 0.094), ab: near, aid: near }])
  expect(await drawn(sql)).not.toEqual(first)
})

test('a fixed-size sample is drawn from all files, before WHERE is applied', async () => {
  const ids = (await drawn(`select id from m using sample 300 rows`)).map(({ id }) => Number(id))
  expect(new Set(ids).size).toBe(300)
  expect(ids.filter(id => id < 1500).length).toEqual(between(90, 210))
  const left = await drawn(`select count(*) as n from m where id < 1500 using sample 300 rows`)
  expect(left).toEqual([{ n: between(90, 210) }])
})

test.for([
  [`select regexp_split_to_table('a b c', ' ') || id as v from m using sample 5 rows`, 15],
  [`select generate_subscripts([id, id], 1), random() as v from m where random() < 2`, 6000],
  [`select generate_subscripts([id, id], 1) + random() as v, unnest([1, 2]) from m`, 6000],
] as const)('a macro that unnests gives its rows as unnest() does: %s', async ([sql, count]) => {
  const found = await drawn(`select count(*) as n, count(distinct v) as different from (${sql})`)
  expect(found).toEqual([{ n: count, different: count }])
})

test.for([
  `select count(*) from m using sample 10% (bernoulli, 42)`,
  `select count(*) from m using sample reservoir(10%)`,
  `select site from m group by site having random() < 0.5`,
  `select id + 1 as next, count(*) from m where next * random() < 9 group by 1`,
  `select list_transform([1, 2], lambda x: random()) from m`,
  `select uuid(), uuidv7() from m`,
])('%s runs in one task', async sql => {
  expect(await mesh.sql(sql, { tuning }).explain()).toMatch(/^1. \[.*] whole [^\n]*$/)
})

test('numbering rows by value gives the same numbers for any input order', async () => {
  const columns = [
    { name: 'kind', type: VARCHAR },
    { name: 'total', type: DOUBLE },
  ]
  const numbers = (order: string, error: number): Promise<unknown> => {
    const given = `(select kind, id % 7 + ${error} as total from m where id < 50 order by ${order})`
    return rows(
      `select kind, total::integer, __row from (${numberedByValues(given, columns, true).replace(PART_NUMBER, '1')}) order by 3`,
    )
  }
  expect(await numbers('id desc', 1e-9)).toEqual(await numbers('hash(id)', 0))
})

test.for([
  [false, `select id, random() from m where n > 3`],
  [true, `select site, uuid() from m group by site`],
  [true, `select a.id, random() from m a join m b using (id)`],
  [true, `select site, uuid() from (select distinct site from m)`],
] as const)(
  'rows are numbered by value only where their order can vary (%s): %s',
  async ([isByValues, sql]) => {
    using run = vi.spyOn(Database.prototype, 'run')
    await mesh.sql(sql, { tuning }).collect()
    expect(run.mock.calls.some(([text]) => text.includes('ORDER BY hash('))).toBe(isByValues)
  },
)

test('the order of a derived table is preserved when the outer query calls random()', async () => {
  const sql = `select id + floor(random()) as id from (select id from m group by id order by id desc limit 2000)`
  const found = await mesh.sql(sql, { tuning, integers: 'number' }).collect()
  expect(found.map(({ id }) => id)).toEqual(Array.from({ length: 2000 }, (_, at) => 2999 - at))
})
