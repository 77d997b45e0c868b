import { compileFunction } from 'node:vm'
import { beforeAll, expect, test } from 'vitest'
import { createLocal, udf, type SqlOptions, type Udf } from '../../../../src/sql/index.ts'

const PLANES = `select 55::bigint as seats, 2::bigint as engines, 2::integer as pilots, [2::bigint] as doors,
  { rows: 9::bigint } as cabin`
const mesh = createLocal({ onWarning() {} })

/** The source of a program has no types to get in the way of its mistakes. */
function run(program: string, planes: unknown = mesh.sql(PLANES)): Promise<unknown> {
  const constants = 'const two = 2, twins = new Set([2]), isTwin = n => n === 2'
  return compileFunction(`${constants}; return planes.${program}`, ['planes'])(planes)
}

beforeAll(() => mesh.sql(PLANES).saveAsParquet('/planes'))

test.each([
  'filter(row => row.engines === 2).count()',
  'filter(({ engines }) => two !== engines).count({ optimize: false })',
  'filter(row => row.engines === -1).count()',
  'filter(row => (row.engines ?? 0) === 2).count()',
  'filter(row => row.seats % row.engines === 0).count()',
  'filter(row => row.engines === row.pilots).count()',
  'filter(row => [2, 4].includes(row.engines)).count()',
  'filter(row => twins.has(row.engines)).count()',
  'filter(row => row.doors.includes(2)).count()',
  'filter(row => row.cabin.rows === 9).count()',
  'map(row => { switch (row.engines) { case 2: return 1; default: return 0 } }).sum()',
  'map(row => row.engines).filter(isTwin).count()',
  'map(row => ({ ...row, n: row.engines })).repartition(2).forEach(row => isTwin(row.n))',
  'keyBy(row => row.pilots).join(planes.keyBy(row => row.pilots)).filter(([, [a]]) => a.engines === 2).count()',
])('a bigint column is not compared with a number: %s', async program => {
  await expect(run(program)).rejects.toThrow(
    /^the function of (?:the action|\w+(?: \(\S+\))?) compares the bigints of ".*integers: 'number'/,
  )
})

test.each([
  'map(row => row.seats / row.engines).collect()',
  'map(row => Number((row.seats - row.engines) / row.engines)).collect()',
  'map(row => { row.ratio = row.seats / row.engines; return row }).collect()',
  'map(row => [row.seats, row.engines]).sortBy(([a, b]) => a / b).collect()',
])('two bigint columns are not divided: %s', async program => {
  await expect(run(program)).rejects.toThrow(
    /divides the bigints of "seats" and "engines".*integers: 'number'/,
  )
})

test.each([
  ['row.engines === 2n', true],
  ['row.engines == 2', true],
  ['(row.engines ?? -1) === -1', false],
  ['row.pilots === 2', true],
  ['Number(row.engines) === 2', true],
  ['row.engines === row.doors[0]', true],
  ['row.engines === 2 || row.engines === 2n', true],
  ['[null, NaN].includes(row.engines)', false],
  ['typeof row.engines === "number" && row.engines === 2', false],
  ['(row.engines = Number(row.engines), row.engines === 2)', true],
  ['(Object.assign(row, { engines: 2 }), row.engines === 2)', true],
  ['(Reflect.set(row, "engines", 2), row.engines === 2)', true],
  ['row.seats * 100n / row.engines', 2750n],
  ['BigInt(row.seats) / row.engines', 27n],
  ['Number(row.seats) / Number(row.engines)', 27.5],
  ['({ ...row, engines: Number(row.engines) })).map(row => row.engines === 2', true],
  ['{ for (const key in row) row[key] = Number(row[key]); return row }).map(row => row.engines === 2', true],
  ['row).filter(row => row.engines = 2).map(row => row.engines === 2', true],
])('a correct function runs: %s', async (body, result) => {
  expect(await run(`map(row => ${body}).first()`)).toBe(result)
})

const SEATS = 'map(row => [row.engines, row.seats])'

test.each([
  ...['join', 'leftOuterJoin', 'rightOuterJoin', 'fullOuterJoin'].map(join => `${join}(planes.${SEATS})`),
  `cogroup(planes.${SEATS}).filter(([, [a, b]]) => a.length === 1 && b.length !== 0)`,
  'groupByKey().filter(([, values]) => values.length === 1)',
  'glom().filter(pairs => pairs.length === 1 && pairs[0].length === 2)',
  `cartesian(planes.${SEATS}).filter(pair => pair.length === 2)`,
  'zipWithIndex().filter(([, index]) => index === 0)',
  `subtractByKey(planes.${SEATS}.filter(([key]) => key === 0n))`,
])('the length of a list of bigints is a number: %s', async program => {
  expect(await run(`${SEATS}.${program}.count()`)).toBe(1)
})

test('all sources are checked, and the option is the remedy', async () => {
  await mesh.sql(PLANES).saveAsTable('planes')
  const sources = [
    options => mesh.parquet('/planes', options),
    options => mesh.parquet('/tables/planes', options),
    options => mesh.table('planes', options),
    options => mesh.read.parquet('/planes', options).rdd,
  ]
  const divide = 'map(row => row.seats / row.engines).first()'
  for (const source of sources) {
    await expect(run(divide, source({}))).rejects.toMatchObject({ code: 'PLAN_INVALID' })
    expect(await run(divide, source({ integers: 'number' }))).toBe(27.5)
    expect(await run(divide, source({ integers: 'bigint' }))).toBe(27n)
    expect(await run('filter(row => row.pilots === 2).count()', source({}))).toBe(1)
  }
})

test('the option of the connection applies to every source that has none', async () => {
  await using own = createLocal({ integers: 'number', files: { '/n.csv': 'n\n7\n' } })
  await own.execute(`create table t as from '/n.csv'`)
  const sources = [
    own.sql(`from '/n.csv'`),
    own.table('t'),
    own.parquet('/tables/t'),
    own.read.csv('/n.csv'),
    own.read.table('t', { schema: { n: 'BIGINT' } }),
    (await own.execute('from t')).table!,
  ]
  for (const source of sources) expect(await source.first()).toEqual({ n: 7 })
  for await (const { rows } of own.tableChanges('t', { checkpoint: 'c' }))
    expect(await rows.first()).toMatchObject({ n: 7 })
  expect(await own.table('t', { integers: 'bigint' }).first()).toEqual({ n: 7n })
  const frame = own.parallelize([{ n: 7n }]).toDF()
  expect(await frame.first()).toEqual({ n: 7n })
  expect(() => createLocal({ integers: 'Number' })).toThrow(`integers is 'bigint' or 'number'`)
})

const ratio = (a: number, b: number): number => a / b

test.each([
  ['f(seats, engines)', udf('DOUBLE', ratio), /f\(\) divides the bigints of argument 1 and argument 2/],
  ['try(f(seats, engines))', udf('DOUBLE', ratio), /divides/],
  ['f(engines)', udf('INTEGER', (n: number) => (n === 2 ? 1 : 0)), /argument 1 with the number 2/],
  ['f(doors)', udf('BOOLEAN', (doors: number[]) => doors.includes(2)), /compares/],
  ['f(cabin)', udf('BOOLEAN', (cabin: { rows: number }) => cabin.rows === 9), /argument 1.rows/],
])('a udf does not take bigints for numbers: %s', async (call, f, message) => {
  await expect(
    mesh.sql(`select ${call} from (${PLANES})`, { functions: { f } }).first(),
  ).rejects.toMatchObject({
    code: 'PLAN_INVALID',
    message: expect.stringMatching(new RegExp(`${message.source}.*integers: 'number' } to udf`)),
  })
})

test('a udf divides numbers, and bigints where it asks for that', async () => {
  await using own = createLocal({ integers: 'number' })
  const quotient = async (f: Udf, options: SqlOptions = {}, context = mesh, args = 'seats, engines') =>
    (
      await context
        .sql(`select f(${args})::double as q from (${PLANES})`, { ...options, functions: { f } })
        .first()
    )?.['q']
  expect(await quotient(udf('DOUBLE', ratio, { integers: 'number' }))).toBe(27.5)
  expect(await quotient(udf('DOUBLE', ratio), {}, own)).toBe(27.5)
  expect(await quotient(udf('DOUBLE', ratio), {}, mesh, '55, pilots')).toBe(27.5)
  expect(await quotient(udf('BIGINT', ratio))).toBe(27)
  expect(await quotient(udf('DOUBLE', ratio, { integers: 'bigint' }), {}, own)).toBe(27)
  expect(await quotient(udf('DOUBLE', ratio), { integers: 'bigint' })).toBe(27)
  const percent = udf('DOUBLE', (a: bigint, b: bigint) => Number((100n * a) / b))
  expect(await quotient(percent, { integers: 'number' })).toBe(2750)
})

test('a udf in a DataFrame gets the integers of its source', async () => {
  const divided = udf('DOUBLE', ratio)
  const quotient = (options: { integers?: 'number' }) =>
    mesh.read
      .parquet('/planes', options)
      .select(e => ({ q: divided(e.seats, e.engines) }))
      .first()
  await expect(quotient({})).rejects.toThrow('divides the bigints')
  expect(await quotient({ integers: 'number' })).toEqual({ q: 27.5 })
})
