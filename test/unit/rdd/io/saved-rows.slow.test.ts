import * as fc from 'fast-check'
import { parquetMetadata } from 'hyparquet'
import { describe, expect, test } from 'vitest'
import {
  DATE,
  filled,
  JSON_VALUE,
  LONG,
  NAME,
  NUMBER,
  rowsOf,
  TEXT,
} from '../../../support/rdd/saved-values.ts'
import { runs } from '../../../support/seeds.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** Generated rows round-trip through each format. Values that a format cannot represent are rejected. */

const PARTS = fc.integer({ min: 1, max: 4 })

describe('saved rows are read back unchanged', () => {
  test('as text, line by line', async () => {
    // A U+FEFF at the start of a file would be read as a byte-order mark.
    const line = TEXT.filter(text => !/[\n\r]|^\ufeff/.test(text))
    await fc.assert(
      fc.property(fc.array(line, { maxLength: 12 }), PARTS, fc.boolean(), async (lines, parts, isPacked) => {
        const local = createLocal()
        await local.parallelize(lines, parts).saveAsTextFile('/lines', isPacked ? { codec: 'zstd' } : {})
        expect(await local.textFile('/lines').collect()).toEqual(lines)
      }),
      { numRuns: runs(30, 1_000) },
    )
  })

  test('as object files, for any values', async () => {
    const anything = fc.anything({
      withBigInt: true,
      withDate: true,
      withMap: true,
      withSet: true,
      withTypedArray: true,
    })
    await fc.assert(
      fc.property(fc.array(anything, { maxLength: 8 }), PARTS, async (rows, parts) => {
        const local = createLocal()
        await local.parallelize(rows, parts).saveAsObjectFile('/rows')
        expect(await local.objectFile('/rows').collect()).toEqual(rows)
      }),
      { numRuns: runs(30, 1_000) },
    )
  })

  test('as JSON lines', async () => {
    await fc.assert(
      fc.property(fc.array(JSON_VALUE, { maxLength: 12 }), PARTS, async (rows, parts) => {
        const local = createLocal()
        await local.parallelize(rows, parts).saveAsJsonLines('/rows')
        expect(await local.jsonLines('/rows').collect()).toEqual(rows)
      }),
      { numRuns: runs(30, 1_000) },
    )
  })

  test('as CSV, with another delimiter in a quoted name', async () => {
    await using local = createLocal()
    const rows = [{ ' ': '', ';"\n': '' }]
    await local.parallelize(rows, 1).saveAsCsv('/rows', { header: true })
    expect(await local.csv('/rows', { header: true, multiLine: true }).collect()).toEqual(rows)
  })

  test('as CSV, for any columns in any order', async () => {
    const columns = fc
      .uniqueArray(NAME, { minLength: 1, maxLength: 4 })
      .chain(names => rowsOf(Object.fromEntries(names.map(name => [name, TEXT]))))
    await fc.assert(
      fc.property(columns, PARTS, fc.boolean(), async (rows, parts, isPacked) => {
        const local = createLocal({ onWarning: () => {} })
        const codec = isPacked ? ({ codec: 'gzip' } as const) : {}
        await local.parallelize(rows, parts).saveAsCsv('/rows', { header: true, ...codec })
        expect(await local.csv('/rows', { header: true, multiLine: true }).collect()).toEqual(
          filled(rows, ''),
        )
      }),
      { numRuns: runs(30, 1_000) },
    )
  })

  test('as CSV, with typed number, boolean, date and bigint columns', async () => {
    const rows = rowsOf({ n: NUMBER.filter(Number.isFinite), ok: fc.boolean(), at: DATE, id: LONG })
    await fc.assert(
      fc.property(rows, PARTS, async (some, parts) => {
        const local = createLocal({ onWarning: () => {} })
        await local.parallelize(some, parts).saveAsCsv('/rows', { header: true })
        const types = { n: 'number', ok: 'boolean', at: 'date', id: 'bigint' } as const
        const read = await local.csv('/rows', { header: true, types }).collect()
        expect(read).toEqual(filled(some, null))
      }),
      { numRuns: runs(20, 1_000) },
    )
  })

  test('as Parquet, with all its types', async () => {
    const rows = rowsOf({
      n: NUMBER,
      id: LONG,
      ok: fc.boolean(),
      text: TEXT,
      at: DATE,
      raw: fc.uint8Array({ maxLength: 5 }),
      more: fc.array(JSON_VALUE, { maxLength: 3 }),
    })
    await fc.assert(
      fc.property(rows, PARTS, fc.constantFrom(1, 3, 100), async (some, parts, rowGroupRows) => {
        const local = createLocal()
        await local.parallelize(some, parts).saveAsParquet('/rows', { rowGroupRows })
        expect(await local.parquet('/rows').collect()).toEqual(filled(some, null))
      }),
      { numRuns: runs(30, 1_000) },
    )
  })
})

describe('all part files have the same columns', () => {
  const saved = async (rows: readonly unknown[], parts: number, options = {}): Promise<string[]> => {
    const local = createLocal()
    await local.parallelize(rows, parts).saveAsCsv('/rows', options)
    const files = local.files.list('/rows').filter(path => path.endsWith('.csv'))
    return files.map(path => Buffer.from(local.files.read(path)).toString())
  }

  test('in CSV, when a later row has more columns or another column order', async () => {
    expect(await saved([{ a: 1 }, { a: 2, b: 3 }], 1, { header: true })).toEqual(['a,b\n1,\n2,3\n'])
    expect(
      await saved(
        [
          { a: 1, b: 2 },
          { b: 3, a: 4 },
        ],
        2,
      ),
    ).toEqual(['1,2\n', '4,3\n'])
    expect(await saved([{ a: 1 }], 2, { header: true })).toEqual(['a\n', 'a\n1\n'])
  })

  test('in CSV, when rows are arrays', async () => {
    expect(await saved([[1], [2, 3]], 2, { header: true })).toEqual([
      'column_1,column_2\n1,\n',
      'column_1,column_2\n2,3\n',
    ])
    expect(await saved([[1], [2, 3]], 2)).toEqual(['1\n', '2,3\n'])
    await expect(saved([[1], { a: 2 }], 1)).rejects.toThrow(/some elements are objects/)
    expect(await saved([7, 8], 2, { header: true })).toEqual(['column_1\n7\n', 'column_1\n8\n'])
    expect(await saved([{ a: 1, b: 2 }, null], 1)).toEqual(['1,2\n,\n'])
    await expect(saved([...Array.from({ length: 1_000 }, () => ({ a: 1 })), [2]], 1)).rejects.toThrow(
      /some elements/,
    )
    await expect(saved([[1, 2]], 1, { columns: ['a'] })).rejects.toThrow(/2 values where there are 1 columns/)
  })

  test('in Parquet, when a partition is empty or has only nulls in a column', async () => {
    const columnsOf = async (rows: readonly object[], parts: number): Promise<unknown[]> => {
      const local = createLocal()
      await local.parallelize(rows, parts).saveAsParquet('/rows')
      const files = local.files.list('/rows').filter(path => path.endsWith('.parquet'))
      return files.map(path => {
        const bytes = Uint8Array.from(local.files.read(path))
        return parquetMetadata(bytes.buffer).schema.map(({ name, type }) => [name, type])
      })
    }
    const of = (type: string): unknown => [
      ['root', undefined],
      ['x', type],
    ]
    expect(await columnsOf([{ x: 1 }], 2)).toEqual([of('DOUBLE'), of('DOUBLE')])
    expect(await columnsOf([{ x: null }, { x: 1.5 }], 2)).toEqual([of('DOUBLE'), of('DOUBLE')])
    const late = Array.from({ length: 3_000 }, (_, i) => ({ x: i < 2_500 ? null : BigInt(i) }))
    expect(await columnsOf(late, 1)).toEqual([of('INT64')])
  })

  test('a column missing from the sampled rows is rejected by name', async () => {
    const rows = Array.from({ length: 1_500 }, (_, i) => (i < 1_400 ? { a: i } : { a: i, b: i }))
    const local = createLocal()
    const late = local.parallelize(rows, 1)
    await expect(late.saveAsCsv('/rows')).rejects.toThrow(/column "b".*columns: \["b"/)
    await expect(late.saveAsParquet('/rows')).rejects.toThrow(/column "b"/)
    await late.saveAsCsv('/rows', { columns: ['a'] })
    expect(await local.csv('/rows').count()).toBe(1_500)
  })

  test('inferring the columns does not update accumulators twice', async () => {
    const local = createLocal()
    const seen = local.accumulator(0)
    const rows = local.range(0, 10, 1, 2).map(id => {
      seen.add(1)
      return { id }
    })
    await rows.saveAsCsv('/rows')
    expect(seen.value).toBe(10)
  })
})

describe('a value with no plain text form', () => {
  const local = createLocal()
  const jsonOf = async (value: unknown): Promise<unknown> => {
    await local.parallelize([value], 1).saveAsJsonLines('/json', { overwrite: true })
    return (await local.jsonLines('/json').collect())[0]
  }

  test('is written to JSON lines without losing its content', async () => {
    expect(await jsonOf({ stock: new Map([['pears', 7]]) })).toEqual({ stock: { pears: 7 } })
    expect(await jsonOf({ tags: new Set(['a', 'b']) })).toEqual({ tags: ['a', 'b'] })
    expect(await jsonOf({ at: new Date(0), ms: NaN, top: Infinity })).toEqual({
      at: '1970-01-01T00:00:00.000Z',
      ms: NaN,
      top: Infinity,
    })
    expect(await jsonOf([2n ** 60n, 2 ** 60, 5n])).toEqual([2n ** 60n, 2 ** 60, 5])
    expect(await jsonOf({ raw: Uint8Array.of(0, 255), at: new Float32Array([1.5]) })).toEqual({
      raw: 'AP8=',
      at: [1.5],
    })
  })

  test('is rejected with its path in the row if JSON cannot represent it', async () => {
    await expect(jsonOf({ a: [new Map([[{}, 1]])] })).rejects.toThrow(/value at a\.0 is a Map/)
    await expect(jsonOf({ at: new Date(Number.NaN) })).rejects.toThrow(/value at at is an invalid date/)
    await expect(jsonOf({ line: /x/ })).rejects.toThrow(/value at line is of type RegExp/)
    await expect(
      jsonOf(
        new Map([
          [1, 'a'],
          ['1', 'b'],
        ] as [unknown, string][]),
      ),
    ).rejects.toThrow(/same name/)
  })

  test('is stored as JSON in CSV and Parquet columns', async () => {
    const rows = [{ id: 1, stock: new Map([['pears', 7n]]), tags: new Set(['a']) }]
    await local.parallelize(rows, 1).saveAsCsv('/csv')
    expect(await local.csv('/csv').first()).toEqual(['1', '{"pears":7}', '["a"]'])
    await local.parallelize(rows, 1).saveAsParquet('/parquet')
    expect(await local.parquet('/parquet').first()).toEqual({ id: 1, stock: { pears: 7 }, tags: ['a'] })
  })

  test('is rejected by saveAsTextFile', async () => {
    await expect(local.parallelize([{ a: 1 }], 1).saveAsTextFile('/text')).rejects.toThrow(/saveAsJsonLines/)
    await expect(
      local.parallelize([['a', new Map()]], 1).saveAsTextFile('/text', { codec: 'gzip' }),
    ).rejects.toThrow(/is an object/)
  })
})

describe('a value that does not fit its Parquet type is rejected with its column name', () => {
  test.each([
    ['INT32', 1.5],
    ['INT32', 2 ** 31],
    ['INT64', 2n ** 63n],
    ['DOUBLE', 2n ** 60n],
    ['TIMESTAMP', new Date(Number.NaN)],
    ['UUID', 'no uuid'],
    ['STRING', 5],
  ] as const)('%s: %s', async (type, value) => {
    const rows = createLocal().parallelize([{ x: value }], 1)
    await expect(rows.saveAsParquet('/rows', { columns: { x: type } })).rejects.toThrow(
      new RegExp(`column "x" is ${type} but .*columns: \\{ x:`),
    )
  })
})

test('a save to a file:// URL is rejected with a hint to use downloadTree', async () => {
  const rows = createLocal().range(3)
  const refused = { code: 'PLAN_INVALID', message: expect.stringContaining('downloadTree') as unknown }
  await expect(rows.saveAsTextFile('file:///tmp/out')).rejects.toMatchObject(refused)
  await expect(rows.detached().saveAsTextFile('file:///tmp/out')).rejects.toMatchObject(refused)
})

test('pairs come back as pairs from JSON lines', async () => {
  const local = createLocal()
  const counts = [
    ['a,b', 1],
    ['c', 2],
  ]
  await local.parallelize(counts, 2).saveAsJsonLines('/pairs')
  expect(await local.jsonLines<[string, number]>('/pairs').collectAsMap()).toEqual(
    new Map(counts as [string, number][]),
  )
})
