import { expect, test } from 'vitest'
import { writeTable } from '../../../support/sql/write-table.ts'
import { loadSnapshot } from '../../../../src/sql/delta/log/table-log.ts'
import { partitionKey } from '../../../../src/sql/delta/write/partition-values.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const mesh = createLocal()
let tables = 0

/** A new table whose one column `v` has this type. */
async function tableOf(type: string, notNull: string[] = []): Promise<string> {
  const path = `/t${tables++}`
  await writeTable(mesh.sql(`select null::${type} v where false`), path, { mode: 'errorIfExists', notNull })
  return path
}

function insert(path: string, value: string): ReturnType<typeof writeTable> {
  return writeTable(mesh.sql(`select ${value} as v`), path, { mode: 'append' })
}

function texts(sql: string): Promise<Record<string, unknown>[]> {
  return mesh.sql(sql, { asText: true }).collect()
}

test.each([
  ['int', '2.0', '2'],
  ['int', `' 12 '`, '12'],
  ['int', `'1e3'`, '1000'],
  ['int', `'7'::json`, '7'],
  ['decimal(18,8)', '19.99::float', '19.99000000'],
  ['decimal(10,2)', '0.1::double + 0.2::double', '0.30'],
  ['decimal(38,10)', `'1234567890123456789012345678.1234567890'`, '1234567890123456789012345678.1234567890'],
  ['decimal(38,0)', '5::uhugeint', '5'],
  ['float', '0.1::double', '0.1'],
  ['double', `'-inf'`, '-inf'],
  ['double', `'nan'::float`, 'nan'],
  ['double', '9007199254740994::decimal(38,0)', '9007199254740994.0'],
  ['double', `'-12'`, '-12.0'],
  ['double[]', `'[123456789012345670000]'::json`, '[1.2345678901234567e+20]'],
  ['double', '0.1::decimal(38,10)', '0.1'],
  ['boolean', '1', 'true'],
  ['date', `'2020-01-02'`, '2020-01-02'],
  ['date', `timestamp '2020-01-02'`, '2020-01-02'],
  ['timestamp', `'2020-01-02T03:04:05.123456000Z'`, '2020-01-02 03:04:05.123456'],
  ['timestamptz', `'2020-01-02 03:04:05+02'`, '2020-01-02 01:04:05+00'],
  ['timestamptz', `timestamp_ns '2020-01-02 03:04:05.5'`, '2020-01-02 03:04:05.5+00'],
  ['varchar', '[1]', '[1]'],
  ['int[]', 'null', null],
  ['int[]', 'array_value(1.0, 2.0)', '[1, 2]'],
  ['int[][]', `'[[1], null]'`, '[[1], NULL]'],
  ['struct(a int)[]', '[]', '[]'],
  ['struct(a int, "b c" date)', `{'A': 1.0}`, `{'a': 1, 'b c': NULL}`],
  ['struct(a int, b varchar)', `(1, 2)`, `{'a': 1, 'b': 2}`],
  ['struct(a int, b int)', `{'b': 1, 'a': 2}`, `{'a': 2, 'b': 1}`],
  ['struct(a bigint)[]', `[null, {'a': 1}]`, `[NULL, {'a': 1}]`],
  [
    'struct(a int[], "b/" varchar, c int)',
    `'{"a": [1, null], "b/": "x"}'::json`,
    `{'a': [1, NULL], 'b/': x, 'c': NULL}`,
  ],
  ['struct(a int)', `'null'::json`, null],
  ['map(int, varchar)', `'{"1": "x"}'::json`, '{1=x}'],
  ['map(varchar, bigint)', `map {1: 2.0}`, '{1=2}'],
])('a column of type %s accepts %s', async (type, value, stored) => {
  const path = await tableOf(type)
  await insert(path, value)
  expect(await texts(`from '${path}'`)).toEqual([{ v: stored }])
})

test.each([
  ['int', ['1.5', '1.5::double', `'1.5'`, `'x'`, '3000000000', `'nan'::double`, '[1]', `date '2020-01-01'`]],
  ['bigint', [`'12345678901234567.5'`, `'15e-1'`, `'{"a": 1}'::json`]],
  ['decimal(10,2)', ['1.234', '1.234::double', `'1.234'`, '1e9', `'inf'::double`]],
  ['decimal(38,0)', [`'170141183460469231731687303715884105727'::hugeint`]],
  ['float', ['1e300', `'1e300'`]],
  ['double', ['9007199254740993', `'9007199254740993'`, '9007199254740993::decimal(38,0)']],
  ['boolean', ['2']],
  [
    'date',
    [
      `timestamp '2020-01-01 10:00'`,
      `'2020-01-01 10:00'`,
      `'2020-01-01 foo'`,
      `date 'infinity'`,
      `'2020-01-01 00:00:00.0000001'`,
    ],
  ],
  [
    'timestamp',
    [
      `'2020-01-01 10:00:00+02'`,
      `timestamp_ns '2020-01-01 00:00:00.000000001'`,
      `'2020-01-01 00:00:00.0000001'`,
    ],
  ],
  ['int[]', ['1', '[1.5]', `'[1, x]'`, `'[1'`, `'{}'::json`]],
  ['struct(a int)', [`{'a': 1.5}`, `'{"a": 1, "b": 2}'::json`, `'{a: 1, b: 2}'`]],
  ['map(int, int)', [`map {1.5: 1}`, `map {1: 'x'}`]],
])(
  'a column of type %s rejects values that it cannot store exactly, and the error names the column',
  async (type, values) => {
    const path = await tableOf(type)
    const before = mesh.files.list('/')
    for (const value of values)
      await expect(insert(path, value), value).rejects.toMatchObject({
        code: 'SQL_FAILED',
        message: expect.stringMatching(/column "v[^"]*" is .*does not fit/),
      })
    expect(mesh.files.list('/')).toEqual(before)
  },
)

test('a CSV value that does not fit its column fails with the column and the value in the error', async () => {
  mesh.files.write('/late.csv', 'v\n1\n2.5\n')
  const written = writeTable(mesh.sql(`from '/late.csv'`), await tableOf('int'), { mode: 'append' })
  await expect(written).rejects.toThrow('column "v" is INTEGER, and the value 2.5 does not fit it')
})

test('an unknown struct field and a NULL in a NOT NULL column are rejected', async () => {
  await expect(insert(await tableOf('struct(a int)'), `{'b': 1}`)).rejects.toThrow(
    /column "v" .* no field "b"/,
  )
  await expect(insert(await tableOf('int', ['v']), 'null')).rejects.toThrow('column "v" is NOT NULL')
})

test.each([`time '10:00'`, 'interval 1 day', `[bit '01']`, '(1, 2)', 'union_value(a := 1)'])(
  'a table cannot be created with a column of the type of %s',
  async value => {
    await expect(insert('/refused', value)).rejects.toMatchObject({
      code: 'SQL_INVALID',
      message: expect.stringContaining('column "v"'),
    })
  },
)

test('a list of ENUM is stored as texts', async () => {
  await insert('/enums', `['a']::enum('a')[]`)
  expect(await texts(`from '/enums'`)).toEqual([{ v: '[a]' }])
})

test('file statistics cover all row groups exactly, and omit bounds that cannot be represented', async () => {
  const query = `select 9007199254740993 + i as "l,x", (i - 5)::decimal(30,0) * 0.01 d, nullif(i, 0) / 4 f, if(i = 9, 'nan', '1')::double nan,
    repeat('é', 40) s, date '0001-01-01' + i::int - 1 as day, make_timestamp(i - 1) t, i = 1 b, [i] list, null::int n from range(130000) r(i)`
  await writeTable(mesh.sql(query), '/statistics', { mode: 'errorIfExists' })
  const [add] = (await loadSnapshot(mesh.files, '/statistics'))!.files.values()
  const head = 'é'.repeat(32)
  expect(add!.stats).toBe(
    `{"numRecords":130000,"minValues":{"l,x":9007199254740993,"d":-0.05,"f":0.25,"s":"${head}","t":"1969-12-31T23:59:59.999999"},` +
      `"maxValues":{"l,x":9007199254870992,"d":1299.94,"f":32499.75,"s":"${head}\u{10FFFF}","day":"0356-12-04","t":"1970-01-01T00:00:00.129998"},` +
      `"nullCount":{"l,x":0,"d":0,"f":1,"nan":0,"s":0,"day":0,"t":0,"b":0,"n":130000}}`,
  )
})

test.each([
  ['decimal(5,2)', ['1.50', '1.5', '15E-1', '+01.5'], ['15', '-1.5']],
  ['long', ['100', '+100'], ['10', '9007199254740993', '9007199254740992']],
  ['double', ['inf', 'Infinity'], ['-inf', 'NaN', '1e+20']],
  [
    'timestamp',
    ['2020-01-01T00:00:00.500000Z', '2020-01-01 00:00:00.5', '2020-01-01T01:00:00.5+01:00'],
    ['2020-01-01 00:00:00.500001'],
  ],
  ['string', ['', null], ['null', '1', '1.0']],
])('partition values of type %s are compared by value, not by text', (type, same, others) => {
  const keys = (values: (string | null)[]): Set<string> =>
    new Set(values.map(p => partitionKey({ p }, [{ name: 'P', type, nullable: true, metadata: {} }])))
  expect(keys(same).size).toBe(1)
  expect(keys([...same, ...others]).size).toBe(1 + others.length)
})

test('saved Parquet preserves negative zeros, and still uses dictionaries when there are none', async () => {
  const zero = `if(i % 2 = 0, '0', '-0')`
  const shapes = {
    [`${zero}::double`]: 'v',
    [`{'a': [${zero}::float]}`]: 'v.a[1]',
    [`map {1: array_value(${zero}::double)}`]: 'v[1][1]',
  }
  for (const [value, leaf] of Object.entries(shapes)) {
    const table = mesh.sql(`select ${value} v, 1 p from range(100) r(i)`)
    await table.saveAsParquet('/zeros/plain', { mode: 'overwrite' })
    await table.saveAsParquet('/zeros/folders', { mode: 'overwrite', partitionBy: 'p' })
    const path = `/t${tables++}`
    await writeTable(table, path, { mode: 'errorIfExists' })
    for (const saved of ['/zeros/plain', '/zeros/folders', path])
      expect(
        await texts(`select count_if(signbit(${leaf})) n from '${saved}'`),
        `${value} in ${saved}`,
      ).toEqual([{ n: '50' }])
  }
  await mesh
    .sql(`select 0::double v, md5((i % 3)::varchar) s from range(10000) r(i)`)
    .saveAsParquet('/zeros/none', { codec: 'UNCOMPRESSED' })
  expect(mesh.files.read('/zeros/none/part-00000.parquet').length).toBeLessThan(10_000)
})

test('a saved dataset preserves negative zeros', async () => {
  const rows = Array.from({ length: 100 }, (_, at) => (at % 2 === 0 ? 0 : -0)).map(v => ({
    v,
    s: { a: [v], b: 'x', c: true },
  }))
  const columns = { v: 'DOUBLE', s: 'STRUCT(a FLOAT[], b STRING, c BOOLEAN)' } as const
  await mesh.parallelize(rows, 1).saveAsParquet('/zeros/rows', { columns })
  await mesh.parallelize(rows, 1).saveAsTable('/zeros/table', { columns })
  for (const path of ['/zeros/rows', '/zeros/table'])
    expect(await mesh.sql(`from '${path}'`).collect()).toEqual(rows)
})
