import { afterAll, describe, expect, expectTypeOf, test } from 'vitest'
import { createLocal, udf } from '../../../../src/index.ts'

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
  await expect(german.collect()).rejects.toThrow('22.01.2024')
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
