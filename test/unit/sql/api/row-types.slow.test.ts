import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** Declared, inferred and surviving types of the rows of an RDD. */

const STOCK = `create table stock as select 1 n, date '2025-01-02' d, 1.10::decimal(9,2) price, ['a'] tags,
  map {1: 'x'} as names, timestamp '2025-01-02 03:04:05' seen`
const STOCK_TYPES = ['INTEGER', 'DATE', 'DECIMAL(9,2)', 'VARCHAR[]', 'MAP(INTEGER, VARCHAR)', 'TIMESTAMP']

function local() {
  const warnings: string[] = []
  const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
  const typesOf = async (from: string, options = {}) =>
    (await mesh.sql(`from ${from}`, options).columns()).map(({ type }) => type)
  return { mesh, warnings, typesOf }
}

test('column types are preserved by operators that filter or move rows, but not by map', async () => {
  const { mesh, warnings, typesOf } = local()
  await mesh.execute(STOCK)
  const stock = mesh.table<{ n: number }>('stock')
  const moved = stock
    .filter(row => row.n > 0)
    .sample(false, 1)
    .sortBy(row => row.n)
    .repartition(2)
    .union(stock)
    .distinct()
    .coalesce(1)
  await moved.saveAsTable('copy')
  expect(await typesOf('copy')).toEqual(STOCK_TYPES)
  expect(await mesh.table('copy').collect()).toEqual(await stock.collect())
  await stock.filter(row => row.n > 5).saveAsParquet('/none')
  expect(await typesOf(`'/none'`)).toEqual(STOCK_TYPES)
  expect(await typesOf('t', { tables: { t: stock.filter(() => true) } })).toEqual(STOCK_TYPES)
  expect(warnings).toEqual([])
  expect(await typesOf('t', { tables: { t: stock.map(({ n }) => ({ n })) } })).toEqual(['DOUBLE'])
})

test('parquet() preserves the column types of Parquet files and Delta tables', async () => {
  const { mesh, typesOf } = local()
  await mesh.execute(STOCK)
  await mesh.table('stock').saveAsParquet('/files')
  for (const path of ['/files', '/tables/stock']) {
    await mesh.parquet(path).repartition(2).saveAsParquet('/out', { overwrite: true })
    expect(await typesOf(`'/out'`)).toEqual(STOCK_TYPES)
  }
})

test('a union with untyped rows infers types, and warns about columns that lose theirs', async () => {
  const { mesh, warnings, typesOf } = local()
  const all = mesh.sql(`select 1 n, 'a' s`).union(mesh.parallelize([{ n: 1.5, s: 'b' }]))
  await all.saveAsParquet('/out')
  expect(await typesOf(`'/out'`)).toEqual(['DOUBLE', 'VARCHAR'])
  await all.saveAsParquet('/declared', { types: { n: 'FLOAT' } })
  expect(warnings).toEqual([expect.stringMatching(/^union\(\): column "n" is INTEGER/)])
})

test('an append keeps the types that inference gave to the existing files', async () => {
  const { mesh, warnings, typesOf } = local()
  await mesh.parallelize([{ n: 1, tags: ['a'] }], 1).saveAsParquet('/out')
  await mesh
    .sql(`select 2 n, ['b'] tags`)
    .filter(() => true)
    .saveAsParquet('/out', { mode: 'append' })
  expect(await typesOf(`'/out'`)).toEqual(['DOUBLE', 'JSON'])
  expect(warnings).toEqual([])
})

test('lists appended to a text column of a table are stored as JSON, like the existing rows', async () => {
  const { mesh } = local()
  await mesh.parallelize([{ tags: ['a b'] }]).saveAsTable('posts', { nested: false })
  await mesh.parallelize([{ tags: ['c'] }]).saveAsTable('posts', { mode: 'append', nested: true })
  expect(await mesh.sql('from posts order by 1').collect()).toEqual([{ tags: '["a b"]' }, { tags: '["c"]' }])
})

test.each([
  ['sampled', false],
  ['cached', true],
])('the types option declares some columns, and the others are inferred: %s', async (_, isMapped) => {
  const { mesh, warnings, typesOf } = local()
  const given = mesh.parallelize([{ id: 7, name: 'a', day: '2025-01-02', fee: 0.1 + 0.2 }], 2)
  const rows = isMapped ? given.map(row => row) : given
  const types = { id: 'BIGINT', day: 'DATE', fee: 'DECIMAL(9,2)' } as const
  await rows.saveAsTable('t', { types })
  expect(await typesOf('t')).toEqual(['BIGINT', 'VARCHAR', 'DATE', 'DECIMAL(9,2)'])
  const csv = mesh.sql('from r', { tables: { r: { rows, types } } }).bytes('csv')
  expect(Buffer.concat(await Array.fromAsync(csv)).toString()).toBe('id,name,day,fee\n7,a,2025-01-02,0.30\n')
  await rows.saveAsParquet('/days', { types, partitionBy: 'day' })
  expect(mesh.files.list('/days')).toContainEqual(expect.stringContaining('/day=2025-01-02/'))
  expect(warnings).toEqual([])
  await rows.saveAsParquet('/typo', { types: { idd: 'BIGINT' } })
  expect(warnings).toEqual([expect.stringContaining('"idd", which no row has')])
})

test.each([
  ['BIGINT', 1.5],
  ['TINYINT', 128],
  ['FLOAT', 1e300],
  ['TIMESTAMP_NTZ', '2025-01-02T03:04:05+02:00'],
  ['DATE', '2025-02-30'],
  ['DATE', new Date(1)],
  ['DECIMAL(4,2)', 100],
  ['DECIMAL(4,2)', '1.005'],
  ['DECIMAL(38,0)', NaN],
  ['TIMESTAMP', '2025-01-02 03:04:05.0000001'],
  ['TIMESTAMPTZ', '2025-01-02 03:04:05.0000001'],
  ['MAP(INTEGER, VARCHAR)', { a: 'b' }],
] as const)('a value that does not fit %s fails with an error that names its column: %j', async (type, x) => {
  const saved = local()
    .mesh.parallelize([{ x }])
    .saveAsTable('t', { types: { x: type } })
  await expect(saved).rejects.toThrow(`column "x" is ${type} but a row has`)
})

test.each([
  [{ types: { x: 'DECIMAL(39,0)' } }, '1 to 38 digits'],
  [{ types: { x: 'INTERVAL' } }, 'expected one of'],
  [{ types: ['x'] }, 'types are given by column'],
  [{ types: new Map() }, 'types are given by column'],
  [{ types: {}, columns: {} }, 'pass only one'],
  [{ nested: 'yes' }, 'nested is true or false'],
])('the options %j are rejected before any task runs', async (options, message) => {
  const { mesh } = local()
  await expect(mesh.parallelize([{ x: 1 }]).saveAsParquet('/out', options as {})).rejects.toThrow(message)
  expect(mesh.runner.tasksRun.size).toBe(0)
})

test.each([false, true])(
  'the nested option infers lists, structs and maps from all partitions (after map: %s)',
  async isMapped => {
    const { mesh, warnings, typesOf } = local()
    const given = mesh.parallelize<object>(
      [
        { tags: [], geo: { country: 'DE' }, vector: Float32Array.of(1), none: {} },
        { tags: ['a', 'b'], geo: { seen: [new Date(0)] }, counts: new Map([['a', 1n]]) },
      ],
      2,
    )
    await (isMapped ? given.map(row => row) : given).saveAsTable('posts', { nested: true })
    expect(await typesOf('posts')).toEqual([
      'VARCHAR[]',
      'STRUCT(country VARCHAR, seen TIMESTAMP WITH TIME ZONE[])',
      'FLOAT[]',
      'VARCHAR',
      'MAP(VARCHAR, BIGINT)',
    ])
    expect(await mesh.sql(`select len(tags) n from posts where geo.country = 'DE'`).collect()).toEqual([
      { n: 0n },
    ])
    expect(warnings).toEqual([])
  },
)

test('the nested option rejects cycles, objects with too many different keys, and mixed types', async () => {
  const { mesh } = local()
  const save = (make: (n: number) => unknown) =>
    mesh
      .range(0, 1_001, 1, 2)
      .map(n => ({ x: make(n) }))
      .saveAsParquet('/out', { nested: true })
  await expect(save(n => ({ [`k${n}`]: 1 }))).rejects.toThrow(/"x" .* different keys.*MAP/)
  await expect(save(n => [n, 'a'])).rejects.toThrow(/at x\[1\].*types: \{ x: 'JSON' \}/)
  const cyclic = () => {
    const list: unknown[] = []
    return list.push(list) && list
  }
  await expect(save(cyclic)).rejects.toThrow(/"x" .* cyclic/)
})

test('storing nested values as JSON text for their mixed shapes warns once per table or query, unless it was requested', async () => {
  const { mesh, warnings } = local()
  const rows = mesh.parallelize([{ tags: ['a', 1] }], 2)
  await rows.saveAsParquet('/out')
  await rows.saveAsTable('quiet', { nested: false })
  await rows.saveAsTable('declared', { types: { tags: 'JSON' } })
  expect(warnings).toEqual([])
  await rows.saveAsTable('posts')
  expect(await mesh.sql('select tags from t', { tables: { t: rows } }).first()).toEqual({ tags: '["a",1]' })
  expect(warnings).toEqual([
    expect.stringMatching(/"tags".*\{ tags: 'JSON' \}/),
    expect.stringMatching(/^table t .*"tags".*one shape/),
  ])
})

test('a string returned by toJSON is stored without quotes', async () => {
  const { mesh, warnings } = local()
  const rows = mesh.range(0, 1, 1, 1).map(() => {
    const fee = { toJSON: () => '1.1' }
    return { text: fee, exact: fee, inner: [fee] }
  })
  await rows.saveAsTable('fees', { types: { exact: 'DECIMAL(30,2)' }, nested: true })
  expect(await mesh.table('fees').collect()).toEqual([{ text: '1.1', exact: 1.1, inner: ['1.1'] }])
  expect(warnings).toEqual([])
})

test('an empty saved dataset reads as no rows, also through a glob or next to other outputs', async () => {
  const { mesh } = local()
  const rows = mesh.parallelize([{ a: 1, b: 2 }])
  const none = rows.filter(() => false)
  await none.saveAsParquet('/out/day=1')
  expect(await mesh.parquet('/out/day=1/*.parquet').collect()).toEqual([])
  await none.saveAsParquet('/out/day=2', { types: { a: 'DOUBLE' } })
  await rows.saveAsParquet('/out/day=3')
  expect(await mesh.sql(`select a, b from '/out'`).collect()).toEqual([{ a: 1, b: 2 }])
})

test('an empty overwrite with types keeps the inferred columns of a table', async () => {
  const { mesh, typesOf } = local()
  const rows = mesh.parallelize([{ a: 1, b: 2 }])
  const options = { types: { a: 'INT' }, mode: 'overwrite' } as const
  await rows.saveAsTable('t', options)
  await rows.filter(() => false).saveAsTable('t', options)
  expect(await typesOf('t')).toEqual(['INTEGER', 'DOUBLE'])
  expect(await mesh.table('t').count()).toBe(0)
})

test("integer types take a driver's digits as text, exactly, also in lists, partitions and appends", async () => {
  const { mesh } = local()
  const types = { id: 'BIGINT', n: 'SMALLINT', ids: 'BIGINT[]', k: 'BIGINT' } as const
  const save = (id: string, options: object) =>
    mesh.parallelize([{ id, n: '-7', ids: ['0', id], k: id }]).saveAsTable('t', options)
  await save('9223372036854775807', { types, partitionBy: 'k' })
  await save('-9223372036854775808', { mode: 'append' })
  expect(await mesh.sql('select id, n, ids, k from t order by id').collect()).toEqual(
    [-(2n ** 63n), 2n ** 63n - 1n].map(id => ({ id, n: -7, ids: [0n, id], k: id })),
  )
})

test.each([
  ['INTEGER', '9007199254740993', 'BIGINT'],
  ['DOUBLE', '9007199254740993', 'BIGINT'],
  ['BIGINT', '9223372036854775808', 'DECIMAL(38,0)'],
  ['BIGINT', '19.90', 'DECIMAL(38,2)'],
  ['BIGINT', '007', 'VARCHAR'],
  ['BIGINT', '9'.repeat(39), 'VARCHAR'],
] as const)('%s refuses the text %s, and advises %s, which keeps it', async (type, x, advised) => {
  const { mesh } = local()
  const rows = mesh.parallelize([{ x }])
  await expect(rows.saveAsTable('t', { types: { x: type } })).rejects.toThrow(`{ x: '${advised}' }`)
  await rows.saveAsTable('t', { types: { x: advised } })
  expect(await mesh.sql('select x::text x from t').collect()).toEqual([{ x }])
})

test.each([
  ['DATE', (day: unknown) => day],
  ['DATE[]', (day: unknown) => [day]],
] as const)('%s advises text for a day at local midnight', async (type, wrap) => {
  const { mesh } = local()
  const save = (day: unknown) => mesh.parallelize([{ x: wrap(day) }]).saveAsTable('t', { types: { x: type } })
  await expect(save(new Date('2025-01-02T00:00+01:00'))).rejects.toThrow(/local midnight.*select it as text/)
  await save('2025-01-02')
  expect(await mesh.table('t').collect()).toEqual([{ x: wrap(new Date('2025-01-02')) }])
})

test('partition columns are checked against their types', async () => {
  const { mesh } = local()
  const save = (k: unknown, type: 'BIGINT' | 'DATE') =>
    mesh.parallelize([{ k, n: 1 }]).saveAsParquet('/out', { types: { k: type }, partitionBy: 'k' })
  await expect(save(1.5, 'BIGINT')).rejects.toThrow('column "k" is BIGINT but a row has the number 1.5')
  await expect(save(new Date(1), 'DATE')).rejects.toThrow('column "k" is DATE')
  await save(new Date(0), 'DATE')
  expect(mesh.files.list('/out')).toContainEqual(expect.stringContaining('/k=1970-01-01/'))
})

test('toJSON strings that are appended to JSON files stay JSON', async () => {
  const { mesh } = local()
  const rows = mesh.range(0, 1, 1, 1).map(() => ({ fee: { toJSON: () => '1.1' } }))
  await rows.saveAsParquet('/out', { columns: { fee: 'JSON' } })
  await rows.saveAsParquet('/out', { mode: 'append' })
  expect(await mesh.sql(`select distinct fee::text as fee from '/out'`).collect()).toEqual([{ fee: '"1.1"' }])
})

test('a source column type is dropped when the values no longer have that type', async () => {
  const { mesh, typesOf } = local()
  const query = mesh.sql(`select 2 k, [1] list, map {'a'::blob: 1} as bytes`)
  await query.saveAsParquet('/in/k=abc')
  await query.filter(() => true).saveAsParquet('/maps')
  await mesh.parquet('/in', { folderColumns: true }).saveAsParquet('/out', { nested: false })
  expect(await typesOf(`'/out'`)).toEqual(['VARCHAR', 'JSON', 'JSON'])
  await expect(query.saveAsParquet('/cast', { types: { k: 'BIGINT' } })).rejects.toThrow('in its SELECT')
})

test('files with maps whose keys are dates, times or bytes can be saved again', async () => {
  const { mesh, typesOf } = local()
  const maps = `select map {date '2025-01-02': 1} by_day, map {timestamp '2025-01-02 03:04:05.006': 2} by_time,
    map {'a'::blob: 3} by_bytes`
  await mesh.sql(maps).saveAsParquet('/maps')
  await mesh.parquet('/maps').saveAsParquet('/copy')
  expect(await typesOf(`'/copy'`)).toEqual(['MAP(DATE, INTEGER)', 'MAP(TIMESTAMP, INTEGER)', 'JSON'])
  expect(await mesh.parquet('/copy', { columns: ['by_day', 'by_time'] }).collect()).toEqual([
    { by_day: { '2025-01-02': 1 }, by_time: { '2025-01-02T03:04:05.006Z': 2 } },
  ])
})

test('FLOAT is not preserved when only some files are sampled, because others may have DOUBLE', async () => {
  const { mesh } = local()
  await mesh.parallelize([{ x: 0.5 }], 1).saveAsParquet('/float', { types: { x: 'FLOAT' } })
  await mesh.parallelize([{ x: 0.1 }], 1).saveAsParquet('/double')
  const [float, double] = ['/float', '/double'].map(path => mesh.files.read(`${path}/part-00000.parquet`))
  const files = Array.from({ length: 258 }, (_, at) => [`/in/${100 + at}.parquet`, at === 1 ? double : float])
  const many = createLocal({ files: Object.fromEntries(files) })
  await many.parquet('/in').saveAsParquet('/out')
  expect(await many.parquet('/out').collect()).toContainEqual({ x: 0.1 })
})
