import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { createLocal, udf } from '../../../../src/sql/index.ts'
import { runs } from '../../../support/seeds.ts'
import { Dice } from '../../../support/sql/dice.ts'
import { planText } from '../../../../src/sql/planner/steps/step-text.ts'

declare global {
  var costlyCalls: number
}

const mesh = createLocal({ workers: async () => new Map(Object.entries({ a: 2, b: 1 })), onWarning() {} })
const ROWS = `select (i * 37 % 300)::int as id, nullif(i % 7, 3)::int as k, 'w' || i % 11 as s from range(300) r(i)`

function scrambled(n: number | bigint): number {
  if (n < 0) throw new Error('a negative number')
  return (Number(n) * 7) % 13
}
function costly(n: number | bigint): number {
  globalThis.costlyCalls++
  return scrambled(n)
}
const f = udf('INTEGER', costly)
let judge: Judge

beforeAll(async () => {
  globalThis.costlyCalls = 0
  // Only calls of `costly` advance the clock.
  const startMs = performance.now()
  vi.spyOn(performance, 'now').mockImplementation(() => startMs + 101 * globalThis.costlyCalls)
  judge = await Judge.open()
  await judge.run(`set threads = 1; create table t as ${ROWS}; create macro f(n) as (n * 7 % 13)::int`)
  await mesh.execute(`create table t as ${ROWS}`)
  mesh.registerFunction('f', f)
})
afterAll(() => {
  vi.restoreAllMocks()
  Reflect.deleteProperty(globalThis, 'costlyCalls')
  judge[Symbol.dispose]()
})

const SPREAD = 'in place (3 tasks): udf calls'

/** Asserts DuckDB's answer. */
async function planOf(sql: string, isOrdered = true): Promise<string> {
  const table = mesh.sql(sql, { asText: true })
  expect(difference(await answerOf(table), await judge.answer(sql), { isOrdered }), sql).toBeUndefined()
  // `explain({ analyze: true })` would call the function again.
  return planText(await table.steps({ analyze: true }), true)
}

test.for([
  'select *, f(id) from t',
  'select count(distinct f(id)) from t limit 1',
  'select s, list(f(id)), f(count(*)) from t group by s having f(min(id)) > 1',
  // The second run begins just before the end of a vector.
  'select i, f(i) from range(12270) r(i)',
  'select sum(n) from (select f(i) as n from range(99) r(i) group by all)',
  'select f(n) from (values (3), (1), (2), (9)) v(n)',
  'select sum(case when id > 99 then f(id - 99) end), max(try(f(id))) from t',
  'select f(n), z from (select f(id) as n, k, null as z from t) where k > 1',
  'select id, f(id) from t qualify row_number() over (partition by f(k) order by id) < 9 order by id',
  'select f(id) from t union all select k from t union all select f(k) from t',
  'select unnest([f(id), k]) as n from t order by n',
  'select f(id), id + 0 * generate_subscripts([id, k], 1) from t order by id limit 6',
  'select f(id) + generate_subscripts([id, k], 1) as a, unnest([1, 2]) as b from t order by all',
  'select list_transform([id, 1], lambda n: f(n)) as l from t',
])('costly calls run on all workers, and the rows keep their order: %s', async sql => {
  expect(await planOf(sql)).toContain(SPREAD)
})

test.for([
  'select f(a.id + b.k) from t a join t b using (id)',
  'select a.id, b.s from t a left join t b on f(a.id) = b.id + 5',
  'select count(*) from range(9) r(i), t where f(id + i) = 1',
  'with c as (select id, f(id) as n from t) from c a join c b on a.n = b.id',
  'from t where id in (select f(id) from t)',
])('costly calls in joins and subqueries run on all workers: %s', async sql => {
  expect(await planOf(sql, false)).toContain(SPREAD)
})

test('random queries with costly calls match single-node DuckDB', { timeout: 180_000 }, async () => {
  for (let seed = 0; seed < runs(6, 60); seed++) {
    const dice = new Dice(seed)
    const value = (): string => dice.one('k', 't.id', 'f(k)', 'f(f(id) + k)', 'coalesce(k, f(id))')
    const source = dice.one(
      't',
      '(select id, f(id + k) as k from t) t',
      '(from t order by id desc limit 99) t',
    )
    const from = `from ${source} ${dice.maybe(0.5, () => `where ${value()} > 1 and ${value()} <> 5`)}`
    const select = dice.one(
      `select ${dice.one('', 'distinct')} ${value()} as a, f(id) as b ${from}`,
      `select ${value()} as a, sum(f(id)) + f(max(${value()})) as b ${from} group by ${dice.one('1', 'all', 'rollup (1)')}`,
      `select f(id) as a, sum(${value()}) over (partition by ${value()} order by id) as b ${from}`,
    )
    const order = dice.one('', 'order by all', 'order by b desc, 1 limit 20 offset 2')
    expect(await planOf(`${select} ${order}`, order !== ''), `seed ${seed}`).toContain(SPREAD)
  }
})

test('files, rows in memory, DataFrames and saves are divided too', async () => {
  const rows = Array.from({ length: 90 }, (_, at) => ({ id: 90 - at }))
  const wanted = rows.map(({ id }) => ({ n: scrambled(id) }))
  const memory = mesh.parallelize(rows, 1)
  await memory.saveAsCsv('/csv', { header: true })
  await memory.saveAsParquet('/parquet')
  for (const source of ['/csv/*.csv', '/parquet', memory]) {
    const query = mesh.sql('select f(id) as n from source', { tables: { source } })
    expect(await query.collect()).toEqual(wanted)
    expect(await query.getNumPartitions()).toBe(3)
  }
  await memory
    .toDF()
    .select(e => ({ n: f(e.id) }))
    .saveAsParquet('/saved')
  expect(mesh.files.list('/saved').filter(path => path.endsWith('.parquet'))).toHaveLength(3)
  expect(await mesh.sql(`from '/saved'`).collect()).toEqual(wanted)
  await mesh.execute(`create table saved as select f(id) as n from '/parquet'`)
  expect(await mesh.sql('from saved').collect()).toEqual(wanted)
  await mesh.execute('update saved set n = f(n) where f(n) >= 0')
  expect(await mesh.sql('from saved').collect()).toEqual(wanted.map(({ n }) => ({ n: scrambled(n) })))
})

test.for(['where id < 30', 'limit 30', 'order by id limit 30'])(
  'only the rows that remain are divided and computed: %s',
  async clause => {
    const before = globalThis.costlyCalls
    expect(await planOf(`select f(id) from t ${clause}`)).toContain('fullest task: 10 of 30 rows')
    // The trial makes two calls.
    expect(globalThis.costlyCalls - before).toBe(32)
  },
)

test('a single call is made only once', async () => {
  const before = globalThis.costlyCalls
  await planOf('select f(id) from t where id = 5')
  expect(globalThis.costlyCalls - before).toBe(1)
})

test('a search that may stop at its LIMIT stays in one task', async () => {
  expect(await planOf('from range(1000000000) r(i) where f(i) = 1 limit 2')).toMatch(
    /^1. \[.*] whole.*small$/m,
  )
})

test('cheap and volatile functions stay in one task, with one trial if their source leaves doubt', async () => {
  const stepsWith = async (g: typeof f): Promise<string[]> =>
    (await mesh.sql('select g(id) from t', { functions: { g } }).steps({ analyze: true })).map(
      step => step.what,
    )
  const whole = ['because it is small']
  expect(await stepsWith(udf('INTEGER', (n: number | bigint) => String(n).trim().length))).toEqual(whole)
  expect(await stepsWith(udf('INTEGER', costly, { volatile: true }))).toEqual(whole)
  const helped = udf('INTEGER', (n: number | bigint) => scrambled(n))
  expect(await stepsWith(helped)).toEqual(['a trial of its udfs', ...whole])
  expect(await stepsWith(helped)).toEqual(whole)
})

test.for(['-1 - id', '298 - id'])(
  'the error of a costly function reaches the program: f(%s)',
  async argument => {
    await expect(mesh.sql(`select sum(f(${argument})) from t`).collect()).rejects.toThrow('a negative number')
  },
)

function countDown(text: string): number {
  let left = text.length
  while (left > 0) left--
  return left
}
const recursive = (text: string): number => (text === '' ? 0 : recursive(text.slice(1)))

test.for([
  ['one callback', false, (text: string) => text.split('').filter(each => /\d/.test(each)).length],
  [
    'nested callbacks',
    true,
    (text: string) => text.split('').filter(a => text.split('').some(b => a < b)).length,
  ],
  ['a while loop', true, countDown],
  ['recursion', true, recursive],
] as const)('a function with %s gets a trial: %s', async ([, hasTrial, fn]) => {
  const query = mesh.sql('select g(s) from t', { functions: { g: udf('INTEGER', fn) } })
  expect((await query.explain({ analyze: true })).includes('a trial')).toBe(hasTrial)
})
