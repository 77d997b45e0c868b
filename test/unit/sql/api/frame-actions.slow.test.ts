import { inspect } from 'node:util'
import { describe, expect, expectTypeOf, test, vi } from 'vitest'
import { count, sql } from '../../../../src/sql/frame/columns/functions.ts'
import { udf } from '../../../../src/sql/api/udf.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const files = {
  '/sales.csv': 'shop,cents,price\nOslo,250,1.50\nOslo,100,2.00\nRome,70,0.70\n',
  '/odd.csv': '1;n/a\n2;1,5\n',
  '/sales.json': '{"shop":"Oslo","tags":["a"],"n":1}\n',
}
const warnings: string[] = []
const mesh = createLocal({ files, onWarning: text => warnings.push(text) })
const tuning = { wholeBytes: 0, parts: 3, mergeRows: 0 }
const failure = (code: string, text: string | RegExp) => ({ code, message: expect.stringMatching(text) })

const sales = mesh.read.csv('/sales.csv', { schema: { shop: 'VARCHAR', cents: 'INTEGER' } })
const totals = sales
  .groupBy('shop')
  .agg(e => ({ orders: count(), cents: e.cents.sum() }))
  .orderBy('shop')
const TOTALS = [
  { shop: 'Oslo', orders: 2, cents: 350 },
  { shop: 'Rome', orders: 1, cents: 70 },
]

describe('mesh.read', () => {
  test('a schema selects, parses and types the columns', async () => {
    const row = await mesh.read.csv('/sales.csv', { schema: { price: 'VARCHAR', cents: 'BIGINT' } }).first()
    expectTypeOf(row).toEqualTypeOf<{ price: string | null; cents: bigint | null }>()
    expect(row).toEqual({ price: '1.50', cents: 250n })
    const json = mesh.read.json(['/sales.json'], { schema: { tags: 'VARCHAR[]', n: 'DOUBLE' } })
    expect(await json.collect()).toEqual([{ tags: ['a'], n: 1 }])
  })

  test('reader options reach DuckDB as text', async () => {
    const options = { header: false, delimiter: ';', decimal: ',', nullValues: ['n/a', `'`] }
    const odd = mesh.read.csv('/odd.csv', { ...options, schema: { id: 'INTEGER', x: 'DOUBLE' } })
    expect(await odd.collect()).toEqual([
      { id: 1, x: null },
      { id: 2, x: 1.5 },
    ])
    expect(() => mesh.read.csv('/odd.csv', { schema: {} })).toThrow(
      'schema gives the SQL type of each column',
    )
    expect(() => mesh.read.csv([])).toThrow('read.csv() takes a path or a list of paths')
  })

  test('a DataFrame and those derived from it keep the version of their first action', async () => {
    await mesh.execute('create table versions as select 1 as n')
    const [frame, table] = [mesh.read.table('versions'), mesh.table('versions')]
    expect([await frame.count(), await table.count()]).toEqual([1, 1])
    await mesh.execute('insert into versions values (2)')
    const all = [frame.select('n'), table.toDF(), mesh.read.table('versions', { version: 0 })]
    const united = all.reduce((a, b) => a.unionByName(b), mesh.read.table('versions'))
    expect(await united.count()).toBe(5)
    expect(warnings.splice(0)).toEqual(Array(2).fill(expect.stringContaining('is read at version 0')))
  })

  test('views and registered names are tables, and a missing one is named', async () => {
    await mesh.execute(`create view rome as from '/sales.csv' where shop = 'Rome'`)
    mesh.registerTable('all_sales', '/sales.csv')
    expect(await mesh.read.table('rome').join(mesh.read.table('all_sales'), 'shop', 'semi').count()).toBe(1)
    await expect(mesh.read.table('nope').count()).rejects.toMatchObject(
      failure('SQL_INVALID', 'no table nope'),
    )
  })

  test('the time zone applies to the steps, and must be the same for all sources', async () => {
    const zoned = mesh.parallelize([{ at: new Date('2025-01-01T23:30Z') }]).toDF({ timeZone: 'Asia/Tokyo' })
    expect(await zoned.select(e => ({ hour: e.at.hour() })).collect()).toEqual([{ hour: 8 }])
    await expect(zoned.crossJoin(sales).count()).rejects.toMatchObject(
      failure('SQL_INVALID', 'cannot be combined'),
    )
  })
})

describe('toDF', () => {
  test('objects stay nested, and missing values are null', async () => {
    const given: { id: number; tags: string[]; at?: { x: number | undefined } }[] = [
      { id: 1, tags: ['a'], at: { x: undefined } },
      { id: 2, tags: [], at: { x: 1 } },
      { id: 3, tags: [] },
    ]
    const rows = await mesh
      .parallelize(given, 2)
      .toDF({ types: { id: 'BIGINT' } })
      .collect()
    expectTypeOf(rows).toEqualTypeOf<
      { id: bigint | null; tags: string[]; at?: { x: number | null } | null }[]
    >()
    expect(rows).toEqual([
      { id: 1n, tags: ['a'], at: { x: null } },
      { id: 2n, tags: [], at: { x: 1 } },
      { id: 3n, tags: [], at: null },
    ])
  })

  test('an empty RDD needs its columns', async () => {
    const empty = mesh.parallelize<{ id: number }>([], 1)
    expect(
      await empty
        .toDF({ columns: { id: 'INTEGER' } })
        .select('id')
        .collect(),
    ).toEqual([])
    await expect(empty.toDF().collect()).rejects.toThrow('toDF({ columns })')
  })

  test.each([{ integers: 'number', decimals: 'string', dates: 'string' }, { asText: true }] as const)(
    'the rows of a query with %o stay the same',
    async options => {
      const query = mesh.sql(`select 1::bigint a, 1.50 b, date '2025-01-02' c, [{n: 1::bigint}] d`, options)
      const rows = await query.collect()
      expect(await query.toDF().collect()).toEqual(rows)
      expect(
        await query
          .filter(() => true)
          .toDF()
          .collect(),
      ).toEqual(rows)
    },
  )

  test('a count stays a number on its way through an RDD', async () => {
    expect(await totals.rdd.toDF().collect()).toEqual(TOTALS)
    expect(
      await totals.rdd
        .filter(row => row.orders > 0)
        .toDF()
        .collect(),
    ).toEqual(TOTALS)
  })

  test('a sorted query or RDD keeps its order', async () => {
    const sorted = Array.from({ length: 300 }, (_, at) => ({ n: 299 - at }))
    const query = mesh.sql<{ n: number }>('select n from rows order by n desc', {
      tables: { rows: mesh.parallelize(sorted.toReversed(), 4) },
      tuning,
    })
    const rdd = mesh.parallelize(sorted.toReversed(), 4).sortBy(row => -row.n)
    for (const frame of [query.toDF(), rdd.toDF({ tuning })]) {
      const rest = frame.where(e => e.n.lt(290))
      expect(await rest.collect()).toEqual(sorted.slice(10))
      expect(await rest.limit(100).collect()).toEqual(sorted.slice(10, 110))
    }
  })

  test.each(['from big', 'select n from big where n > 1'])('%s is read in place', async text => {
    await mesh.execute('create table if not exists big as select 2 as n')
    expect(await mesh.sql(text).toDF().select('n').rdd.steps()).toHaveLength(1)
  })
})

describe('actions', () => {
  test('counts and sums arrive as numbers, and are saved as BIGINT', async () => {
    expect(await Array.fromAsync(totals)).toEqual(TOTALS)
    expect((await totals.columns()).map(({ type }) => type)).toEqual(['VARCHAR', 'BIGINT', 'BIGINT'])
    await totals.saveAsTable('totals')
    expect(await mesh.read.table('totals').first()).toEqual({ shop: 'Oslo', orders: 2n, cents: 350n })
    const again = mesh.read.table('totals').agg(e => ({ cents: e.cents.sum() }))
    expect([await again.columns(), await again.first()]).toEqual([
      [{ name: 'cents', type: 'BIGINT' }],
      { cents: 420n },
    ])
    const huge = mesh.sql('select 9007199254740992 as n', { integers: 'number' }).toDF()
    await expect(huge.collect()).rejects.toThrow('column "n" has 9007199254740992, which no number holds')
  })

  test('long decimals and integers are never rounded', async () => {
    const frame = mesh.sql('select 10385578376.585467 as taxed, 12345678901234567890123 as id').toDF()
    await expect(frame.collect()).rejects.toThrow('cast it to DOUBLE')
    expect(await frame.withColumns(e => ({ taxed: e.taxed.cast('DOUBLE') })).collect()).toEqual([
      { taxed: expect.closeTo(10_385_578_376.585, 2), id: 12_345_678_901_234_567_890_123n },
    ])
  })

  test('a query that does not bind names the first step that fails, and has the stack of the caller', async () => {
    const frame = mesh.read.csv('/sales.csv').agg(e => ({ total: e.shop.sum() }))
    const error: unknown = await frame
      .where(e => e.total.gt(1))
      .collect()
      .catch(each => each)
    expect(error).toMatchObject({
      ...failure('SQL_INVALID', /^agg\(\) at frame-actions.slow.test.ts:\d+: .*sum\(VARCHAR\).*$/),
      stack: expect.stringMatching(/\n +at .*frame-actions.slow.test.ts/),
    })
  })

  test('show() cuts values, escapes control characters, and says that rows are omitted', async () => {
    using log = vi.spyOn(console, 'log').mockReturnValue()
    await mesh
      .sql(`from (values (1, chr(27) || '[2Jlong'), (20, null), (3, '')) t(n, text)`)
      .toDF()
      .show(2, { truncate: 5 })
    expect(log.mock.calls).toEqual([[' n  text\n 1  \\x1b[2J…\n20  NULL\nonly the first 2 rows']])
  })

  test('a query has show() too, which keeps its order and its stored rows, and cuts no time or number', async () => {
    using log = vi.spyOn(console, 'log').mockReturnValue()
    const whole = mesh.sql(`select timestamptz '2026-03-01 06:10:00.5Z' as t, -1.2345678901234567e-105 as x`)
    await whole.show()
    await whole.toDF().show()
    await mesh.sql(`select cents::double as cents from '/sales.csv' order by 1 desc`, { tuning }).show(1)
    const drawn = mesh.sql('select uuid()::varchar as id').cache()
    const { id } = await drawn.first()
    await drawn.show(1, { truncate: false })
    const greatest = await mesh.sql(`select max(cents) as n from '/sales.csv'`).first()
    expect(log.mock.calls.map(([text]) => text.split(/\n */)[1])).toEqual([
      '2026-03-01 06:10:00.5+00  -1.2345678901234567e-105',
      '2026-03-01 06:10:00.5+00  -1.2345678901234567e-105',
      String(greatest.n),
      id,
    ])
  })

  test('explain() has the SQL and the plan, and printing a DataFrame runs nothing', async () => {
    expect(await totals.explain()).toMatch(/^SELECT [^]*GROUP BY[^]*\n\n1\. /)
    const missing = await Promise.resolve(mesh.read.table('nope').limit(1))
    expect(inspect(missing)).toMatch(/^DataFrame limit at frame-actions.slow.test.ts:\d+/)
  })

  test('cache() serves DataFrames derived before and after it, in order, until unpersist()', async () => {
    const drawn = mesh.read
      .csv('/sales.csv', { tuning })
      .orderBy('cents')
      .select(e => ({ shop: e.shop, x: sql('DOUBLE')`random()` }))
    const before = drawn.limit(2)
    await before.collect()
    const rows = await drawn.cache().collect()
    expect(rows.map(({ shop }) => shop)).toEqual(['Rome', 'Oslo', 'Oslo'])
    expect(await before.collect()).toEqual(rows.slice(0, 2))
    expect(await drawn.select('x', 'shop').collect()).toEqual(rows)
    drawn.unpersist()
    expect(await before.collect()).not.toEqual(rows.slice(0, 2))
  })

  test('each action reads the values that a function captures, until the rows are cached', async () => {
    const rate = { percent: 10 }
    const tax = udf('DOUBLE', (cents: number) => (cents * rate.percent) / 100)
    const taxes = sales.agg(e => ({ tax: tax(e.cents).sum() }))
    expect(await taxes.collect()).toEqual([{ tax: 42 }])
    rate.percent = 20
    expect(await taxes.collect()).toEqual([{ tax: 84 }])
    await taxes.cache().count()
    rate.percent = 30
    expect(await taxes.collect()).toEqual([{ tax: 84 }])
  })

  test('INSERT and MERGE match the columns of a DataFrame by name', async () => {
    await mesh.execute('create table shops (cents int, orders int, shop text)')
    await mesh.execute('insert into shops from totals', { tables: { totals: totals.limit(1) } })
    mesh.registerTable('source', totals)
    await mesh.execute('merge into shops using source using (shop) when not matched then insert *')
    expect(await mesh.sql('from shops order by shop').collect()).toEqual(TOTALS)
    expect(() => createLocal().registerTable('other', totals)).toThrow('belongs to another connection')
  })

  test('a closure cannot capture a DataFrame', () => {
    expect(() => mesh.range(1).map(() => totals.count())).toThrow(/totals/)
  })

  test('nothing else has warned', () => {
    expect(warnings).toEqual([])
  })
})
