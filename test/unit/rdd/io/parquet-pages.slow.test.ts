import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { lazySnappy } from '../../../../src/rdd/io/formats/parquet/codecs.ts'
import { loadLibrary } from '../../../../src/sql/duckdb/library.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { Duck } from '../../../support/sql/duckdb.ts'

// Otherwise the oracle drops a leading U+FEFF, unless an earlier test has run a query.
loadLibrary()
const duck = await Duck.open()
afterAll(() => duck[Symbol.asyncDispose]())

/** A local context with the query's result in `/f.parquet`. */
async function meshWith(query: string, options = 'format parquet') {
  const path = duck.newPath('.parquet')
  await duck.query(`copy (${query}) to '${path}' (${options})`)
  const warnings: string[] = []
  const files = { '/f.parquet': readFileSync(path) }
  return Object.assign(createLocal({ files, onWarning: text => warnings.push(text) }), { warnings })
}

test.each(['compression snappy', 'compression zstd, dictionary_size_limit 0', 'parquet_version v2'])(
  'columns with no, some and only nulls are read across row groups and batches, with %s',
  async options => {
    const values = [
      `repeat(['a', 'ü', '東', '🐟', chr(65279)][1 + i % 5], i % 17)`,
      `repeat('x', i % 15) || i`,
      `'constant'`,
      'i',
      'i / 7',
      'i % 3 = 0',
      'make_timestamp((i - 99) * 1000000007000)',
      `[{s: 'tag ' || i, n: nullif(i % 3, 0)}, null][:i % 3]`,
    ]
    const items = values.flatMap((value, index) => [
      `${value} a${index}`,
      `case when hash(i, ${index}) % 3 = 0 and i > 2500 then ${value} end b${index}`,
    ])
    const query = `select ${items.join()} from range(6500) t(i)`
    await using mesh = await meshWith(query, `${options}, row_group_size 4096`)
    expect(await mesh.parquet('/f.parquet').collect()).toEqual(await duck.query(query))
  },
)

test('small pages of version 2 are read, with required fields and dictionaries that overflow', async () => {
  // Written by pyarrow.
  const path = join(import.meta.dirname, '../../../fixtures/parquet/small-v2-pages.parquet')
  await using mesh = createLocal({ files: { '/f': readFileSync(path) } })
  expect(await mesh.parquet('/f').collect()).toEqual(await duck.query(`from '${path}'`))
})

test('parquet() reads maps, variants and wide decimals as SQL does', async () => {
  await using mesh =
    await meshWith(`select map {'__proto__': [i, null], 'b': null} a, map {1.50: {x: map {i: 0.25}}} b,
    [map {}, null, map {'k': i}] c, {n: i::int, s: 'x'}::variant d, (i / 10)::decimal(9, 1)::decimal(38, 18) e from range(30) t(i)`)
  const rows = await mesh.parquet('/f.parquet', { integers: 'number' }).collect()
  expect(rows).toEqual(await mesh.sql(`from '/f.parquet'`, { integers: 'number' }).collect())
  expect(JSON.stringify(rows[1])).toContain(
    '{"a":{"__proto__":[1,null],"b":null},"b":{"1.50":{"x":{"1":0.25}}}',
  )
})

test('column names such as __proto__ or code fragments are read literally', async () => {
  const names = ['__proto__', 'constructor', '"};throw 1//', '\\', '\n\u2028', '${0}`', 'a.b']
  const items = names.map((name, index) => `${index} as "${name.replaceAll('"', '""')}"`)
  await using mesh = await meshWith(`select ${items.join()}`)
  expect(Object.entries(await mesh.parquet<object>('/f.parquet').first())).toEqual(
    names.map((name, index) => [name, index]),
  )
})

test.each(['parquet', 'sql'])('%s() rounds times down to the milliseconds of a Date', async reader => {
  const time = `'1969-12-31 23:59:59.9985'`
  await using mesh = await meshWith(
    `select ${time}::timestamp micros, ${time}::timestamp_ns nanos, [{t: ${time}::timestamptz}] nested,
      timestamp '1969-12-31 23:59:59.998' whole from range(5000)`,
    'row_group_size 2048',
  )
  const read = (options: { dates?: 'date' }) =>
    (reader === 'sql'
      ? mesh.sql(`from '/f.parquet'`, options)
      : mesh.parquet('/f.parquet', options)
    ).collect()
  const t = new Date(-2)
  const row = { micros: t, nanos: t, nested: [{ t }], whole: t }
  expect((await read({ dates: 'date' }))[0]).toEqual(row)
  expect((await read({}))[0]).toEqual(row)
  expect(mesh.warnings).toEqual([])
})

test('a Snappy page that is shorter than its header says is refused', () => {
  const uncompress = lazySnappy()
  const literal = Uint8Array.of(2, 4, 7, 8)
  expect(uncompress(literal, 2)).toEqual(Uint8Array.of(7, 8))
  expect(() => uncompress(literal, 3)).toThrow('does not match')
  expect(() => uncompress(literal, 1)).toThrow('does not match')
  expect(() => uncompress(literal.with(0, 3), 3)).toThrow('premature end')
})

test('rows do not share mutable objects from a dictionary page', async () => {
  const mesh = await meshWith(`select date '1970-01-01' d, 'a'::blob b, '[]'::json j from range(100)`)
  const changed = mesh
    .parquet<{ d: Date; b: Uint8Array; j: number[] }>('/f.parquet')
    .map(({ d, b, j }) => [d.setTime(d.getTime() + 1), ++b[0]!, j.push(0)].join())
  expect(await changed.distinct().collect()).toEqual(['1,98,1'])
})

describe('the length of an RLE run', () => {
  /** A column of 1,000 rows whose last page has runs of 600 and 400, and the offset of the first run's header. */
  async function fileOf(value: string): Promise<{ bytes: Buffer; at: number }> {
    const path = duck.newPath('.parquet')
    await duck.query(
      `copy (select ${value} as a from range(1000) t(i)) to '${path}' (compression uncompressed)`,
    )
    const bytes = readFileSync(path)
    const at = bytes.indexOf(Uint8Array.of(0xb0, 0x09))
    expect(bytes.subarray(at + 3, at + 5)).toEqual(Buffer.of(0xa0, 0x06))
    return { bytes, at }
  }

  test.each([
    ['levels', 'case when i < 600 then i end'],
    ['dictionary indexes', `case when i < 600 then 'x' else 'y' end`],
  ])('of %s is rejected if it far exceeds the page', async (_, value) => {
    const { bytes, at } = await fileOf(value)
    // The header of a run of 2^26 values.
    bytes.set([0x80, 0x80, 0x80, 0x40], at)
    await using mesh = createLocal({ files: { '/f': bytes } })
    await expect(mesh.parquet('/f').collect()).rejects.toThrow('a run of values is longer than its page')
  })

  test('may exceed the page slightly, as padding', async () => {
    const { bytes, at } = await fileOf(`case when i < 600 then 'x' else 'y' end`)
    bytes[at + 4]!++
    await using mesh = createLocal({ files: { '/f': bytes } })
    const rows = await mesh.parquet<{ a: string }>('/f').collect()
    expect(rows.map(({ a }) => a).join('')).toBe('x'.repeat(600) + 'y'.repeat(400))
  })
})

test.each([`(1, 'a')`, '(1, (2, 3))', `[{nested: (1, 'a')}]`])(
  'a struct whose fields have one name, %s, fails with a specific error even with ignoreCorruptFiles',
  async value => {
    await using mesh = await meshWith(`select 7 as id, ${value} as pair`)
    // Earlier versions of DuckDB gave all fields of such a struct the empty name.
    const written = Buffer.from(mesh.files.read('/f.parquet')).toString('latin1')
    mesh.files.write('/f.parquet', Buffer.from(written.replaceAll('element2', 'element1'), 'latin1'))
    await expect(mesh.parquet('/f.parquet', { ignoreCorruptFiles: true }).collect()).rejects.toMatchObject({
      code: 'BAD_CONTENT',
      message: expect.stringContaining(
        'column "pair" has a struct with unnamed fields or duplicate field names',
      ),
    })
    expect(await mesh.parquet('/f.parquet', { columns: ['id'] }).collect()).toEqual([{ id: 7 }])
  },
)

test.each(['{a: 1}', '[{a: 1}]', 'map {1: 2}'])('a map with the key %s is refused', async key => {
  const path = duck.newPath('.parquet')
  await duck.query(`copy (select map([${key}], [1]) as m, map([[1, 2]], [3]) as lists) to '${path}'`)
  const mesh = createLocal({ files: { '/maps.parquet': readFileSync(path) } })
  await expect(mesh.parquet('/maps.parquet').collect()).rejects.toThrow('column "m" has a map whose keys')
  expect(await mesh.parquet('/maps.parquet', { columns: ['lists'] }).first()).toEqual({ lists: { '1,2': 3 } })
})

test.each(['make_timestamp(2000), make_timestamp(2001)', "['a,b'], ['a', 'b']"])(
  'a map whose keys %s become one property is refused, and SQL keeps both',
  async keys => {
    const path = duck.newPath('.parquet')
    await duck.query(`copy (select map([${keys}], [1, 2]) as m) to '${path}'`)
    await using mesh = createLocal({ files: { '/maps.parquet': readFileSync(path) } })
    const rounded = mesh.parquet('/maps.parquet', { dates: 'date' })
    await expect(rounded.collect()).rejects.toThrow('column "m" has a map with two keys')
    const { m } = await mesh.sql("from '/maps.parquet'").first()
    expect(Object.values(m)).toEqual([1, 2])
  },
)

test('a Parquet save names the fields of a tuple, so that RDDs and SQL can read it', async () => {
  await using mesh = createLocal()
  await mesh.sql(`select (1, ('a', 2::hugeint)) as pair, list_zip([3], ['b']) as pairs`).saveAsParquet('/out')
  const rows = [
    {
      pair: { element1: 1, element2: { element1: 'a', element2: 2 } },
      pairs: [{ element1: 3, element2: 'b' }],
    },
  ]
  expect(await mesh.parquet('/out').collect()).toEqual(rows)
  expect(await mesh.sql(`from '/out'`).collect()).toEqual(rows)
})
