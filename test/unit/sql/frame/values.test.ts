import { afterAll, describe, expect, expectTypeOf, test, vi } from 'vitest'
import { array, concat, count, createLocal, sql, udf, when } from '../../../../src/index.ts'

const mesh = createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())

describe('toDF() of objects', () => {
  test('a field that is always null combines with any type', async () => {
    const blank = mesh.parallelize<{ id: number; n: number | null }>([{ id: 1, n: null }], 1).toDF()
    const filled = mesh.parallelize([{ id: 2, n: 5 }], 1).toDF()
    const both = blank.unionByName(blank).unionByName(filled).orderBy('id')
    expect((await both.collect()).map(({ n }) => n)).toEqual([null, null, 5])
    expect(await blank.select(e => ({ n: e.n.add(1).coalesce(7) })).collect()).toEqual([{ n: 7 }])
  })

  test('empty objects stay objects, and an optional field may be absent', async () => {
    const given = [{ meta: {}, list: [{}], vector: Float32Array.of(1) }]
    const rows = await mesh.parallelize<(typeof given)[0] & { note?: string }>(given, 1).toDF().collect()
    expect(rows).toStrictEqual([{ meta: {}, list: [{}], vector: [1] }])
    expectTypeOf(rows[0]!.note).toEqualTypeOf<string | null | undefined>()
    expectTypeOf(rows[0]!.vector).toEqualTypeOf<number[]>()
  })

  test('dropNulls and explode accept optional fields', () => {
    const frame = mesh.parallelize<{ note?: string; tags?: string[] }>([], 1).toDF()
    const steps = frame.dropNulls('note').explode('tags')
    expectTypeOf(steps.collect).returns.resolves.toEqualTypeOf<{ note: string; tags: string }[]>()
  })
})

describe('a whole number as text', () => {
  const frame = mesh.parallelize([{ id: 7, half: -0.5, release: '1.0', list: [3] }], 1).toDF()

  test('has no fraction, however it was computed', async () => {
    const texts = frame.select(e => ({
      id: concat('u-', e.id),
      cast: e.id.cast('VARCHAR'),
      item: concat(e.list.at(0)),
      zero: concat(e.half.ceil()),
      sum: concat(e.id.sum().over({}), '/', count().over({}).floor(), '/', e.id.avg().over({})),
    }))
    expect(await texts.first()).toEqual({ id: 'u-7', cast: '7', item: '3', zero: '0', sum: '7/1/7' })
    const born = mesh.sql<{ year: number }>('select 1987 as year').toDF()
    const decades = born.select(e => ({ n: e.year.div(10).floor().mul(10) }))
    expect(await decades.withColumns(e => ({ text: concat(e.n, 's') })).first()).toEqual({
      n: 1980,
      text: '1980s',
    })
  })

  test('leaves texts, decimals and casts in SQL as they are', async () => {
    const texts = frame.select(e => ({
      text: concat(
        e.release,
        ' ',
        e.half,
        ' ',
        e.id.cast('DECIMAL(3,1)'),
        ' ',
        sql('VARCHAR')`${e.id}::text`,
      ),
    }))
    expect(await texts.first()).toEqual({ text: '1.0 -0.5 7.0 7.0' })
  })

  test('is printed so by show()', async () => {
    using log = vi.spyOn(console, 'log').mockImplementation(() => {})
    await frame.select('id', 'half').show()
    expect(log.mock.calls).toEqual([['id  half\n 7  -0.5']])
  })

  test('is written to CSV as by an RDD, and so are other numbers and lists', async () => {
    const numbers = [7, -0, 1e15, 1e16, 1e21, 0.1, 1e-5, -1e-7, NaN, -Infinity]
    const rows = mesh.parallelize(
      numbers.map(n => ({ n, list: ['a', 'b,c'], point: { x: 1 } })),
      1,
    )
    const options = { header: true, escapeFormulas: true }
    await rows.saveAsCsv('/of-rdd', options)
    await rows.toDF().saveAsCsv('/of-frame', options)
    expect(await mesh.textFile('/of-frame').collect()).toEqual(await mesh.textFile('/of-rdd').collect())
  })
})

test('a cast to TIMESTAMP applies an offset, or refuses it outside UTC', async () => {
  const texts = ['2026-06-01T23:30:00+02:00', '2026-06-01T21:30:00Z', '2026-06-01 21:30:00']
  const rows = mesh.parallelize(
    texts.map(at => ({ at })),
    1,
  )
  const cast = (type: string, timeZone: string) =>
    rows.toDF({ timeZone }).select(e => ({ at: e.at.cast(type) }))
  const instant = { at: new Date('2026-06-01T21:30Z') }
  expect(await cast('TIMESTAMP', 'UTC').collect()).toEqual([instant, instant, instant])
  await expect(cast('TIMESTAMP', 'Asia/Tokyo').collect()).rejects.toThrow(
    /\+02:00 has an offset.*TIMESTAMPTZ/,
  )
  expect(await cast('TIMESTAMPTZ', 'Asia/Tokyo').first()).toEqual(instant)
  expect(await cast('TIMESTAMP_NTZ', 'Asia/Tokyo').first()).toEqual({ at: new Date('2026-06-01T23:30Z') })
})

test('a long id is not rounded where it shares a column with numbers', async () => {
  const long = mesh.sql<{ id: bigint }>('select 1234567890123456789 as id').toDF()
  const short = mesh.parallelize<{ id: number | bigint | null }>([{ id: 1 }], 1).toDF()
  await expect(short.unionByName(long).collect()).rejects.toThrow(
    'cast column "id" of both DataFrames to BIGINT',
  )
  await expect(short.join(long, 'id', 'full').collect()).rejects.toThrow('column "id"')
  await expect(long.select(e => ({ id: e.id.coalesce(0.5) })).first()).rejects.toThrow('coalesce()')
  await expect(long.select(e => ({ id: array(e.id, 0.5) })).first()).rejects.toThrow('array()')
  await expect(long.select(e => ({ id: when(true, e.id).otherwise(0.5) })).first()).rejects.toThrow('when()')
  const exact = short.select(e => ({ id: e.id.cast('BIGINT') }))
  expect(await exact.unionByName(long).orderBy('id').collect()).toEqual([
    { id: 1n },
    { id: 1234567890123456789n },
  ])
  expect(await short.unionByName(exact).collect()).toEqual([{ id: 1 }, { id: 1 }])
})

test('a field that is always null has the methods of dates, lists and structs', async () => {
  type Night = { at: Date | null; stops: Date[] | null; refund: { at: Date } | null }
  const night = mesh.parallelize<Night>([{ at: null, stops: null, refund: null }], 1).toDF()
  const parts = night.select(e => ({
    year: e.at.year(),
    day: e.at.truncate('day'),
    later: e.at.addMonths(1),
    text: e.at.format('%Y'),
    item: e.stops.at(0).hour(),
    field: e.refund.field('at').dayOfWeek(),
  }))
  expect(new Set(Object.values(await parts.first()))).toEqual(new Set([null]))
  expect(await night.explode('stops').collect()).toEqual([])
})

test('unsigned integers neither wrap around nor become bigints', async () => {
  const frame = mesh.sql<{ a: bigint; b: number }>('select 1::ubigint as a, 2::uinteger as b').toDF()
  const rows = await frame.select(e => ({ a: e.a.neg(), b: e.b.coalesce(-1) })).collect()
  expect(rows).toEqual([{ a: -1n, b: 2 }])
})

test('a schema keeps the offset of a time, and accepts all declared types', async () => {
  await mesh.fs.put('/times.csv', 'at,local\n2024-01-01T10:00:00+02:00,2024-01-01 10:00:00\n')
  const frame = mesh.read.csv('/times.csv', { schema: { at: 'TIMESTAMP', local: 'TIMESTAMP_NTZ' } })
  expect(await frame.collect()).toEqual([
    { at: new Date('2024-01-01T08:00:00Z'), local: new Date('2024-01-01T10:00:00Z') },
  ])
  await mesh.fs.put('/german.csv', 'at\n22.01.2024 10:00:00\n')
  const german = mesh.read.csv('/german.csv', { schema: { at: 'TIMESTAMPTZ' } })
  expect(await german.collect()).toEqual([{ at: new Date('2024-01-22T10:00:00Z') }])
})

test('a schema in the text form of PySpark is refused with the right form', () => {
  // @ts-expect-error a schema is an object
  expect(() => mesh.read.csv('/a.csv', { schema: 'id int' })).toThrow("as in { id: 'BIGINT' }")
})

describe('a udf', () => {
  const same = udf('TIMESTAMP', (at: Date) => at)

  test('returns a Date as an instant in every time zone', async () => {
    const values = [new Date('2025-06-01T23:30:00Z')]
    const options = { values, functions: { same }, timeZone: 'Europe/Berlin' }
    expect(await mesh.sql('select same($1) = $1 as kept', options).collect()).toEqual([{ kept: true }])
  })

  test('explains that closures and plain code cannot call it', () => {
    expect(() => same(new Date(0))).toThrow(/values\.test\.ts:\d+ was called with plain values.*udf\(\) got/)
    expect(() => mesh.parallelize([new Date(0)]).map(at => same(at))).toThrow(/"same": it is a udf/)
  })
})
