import * as fc from 'fast-check'
import { afterAll, describe, expect, test } from 'vitest'
import type { ParquetType } from '../../../../src/rows/types/declared-types.ts'
import { Duck } from '../../../support/sql/duckdb.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const duck = await Duck.open()
afterAll(() => duck[Symbol.asyncDispose]())

async function readByDuckDb(mesh: ReturnType<typeof createLocal>, select = '*'): Promise<unknown[]> {
  return await duck.query(`select ${select} from '${await duck.take(mesh, '/out', '.parquet')}'`)
}

const list = (item: fc.Arbitrary<unknown>) => fc.option(fc.array(item, { maxLength: 3 }), { freq: 4 })
const struct = (fields: Record<string, fc.Arbitrary<unknown>>) =>
  fc.option(fc.record(fields, { noNullPrototype: true }), { freq: 4 })
const int = fc.option(fc.integer(), { freq: 4 })
const text = fc.option(fc.string({ unit: 'grapheme', maxLength: 3 }), { freq: 4 })

describe('lists and structs in Parquet', () => {
  test('DuckDB, parquet() and SQL read what was written, with nulls and empty lists at every depth', async () => {
    const columns = {
      matrix: 'INT32[][]',
      flags: 'BOOLEAN[]',
      point: 'STRUCT(a INT32, b STRING[])',
      spans:
        'STRUCT("first ""name""" STRING, at STRUCT(n INT64, times TIMESTAMP[]), more STRUCT(x INT32)[][])[]',
    } as const
    const date = fc.option(fc.date({ min: new Date(0), max: new Date(4e12), noInvalidDate: true }))
    const at = struct({ n: fc.option(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)), times: list(date) })
    const row = fc.record(
      {
        matrix: list(list(int)),
        flags: list(fc.option(fc.boolean())),
        point: struct({ a: int, b: list(text) }),
        spans: list(struct({ 'first "name"': text, at, more: list(list(struct({ x: int }))) })),
      },
      { noNullPrototype: true },
    )
    const rows = await fc.sample(row, { seed: 27, numRuns: 120 })
    await using mesh = createLocal()
    // Small row groups are all null or all empty in some columns.
    for (const rowGroupRows of [2, 1_000]) {
      await mesh.parallelize(rows, 2).saveAsParquet('/out', { columns, rowGroupRows, overwrite: true })
      expect(await readByDuckDb(mesh)).toEqual(rows)
      expect(await mesh.parquet('/out').collect()).toEqual(rows)
    }
    const options = { integers: 'bigint' } as const
    const stored = await mesh.sql(`from '/out'`, options).collect()
    expect(stored.map(({ point }) => point)).toEqual(rows.map(({ point }) => point))
    const tables = { t: { rows: mesh.parallelize(rows, 2), columns } }
    expect(await mesh.sql('from t', { ...options, tables }).collect()).toEqual(stored)
  })

  test('typed arrays, arrays and sets are lists, also when a generator reuses them', async () => {
    await using mesh = createLocal()
    const rows = mesh.range(0, 1, 1, 1).flatMap(function* () {
      const vector = new Float32Array(2)
      yield { vector: vector.fill(0.5) }
      yield { vector: vector.fill(2) }
      yield { vector: [1, undefined], meta: { tags: [{ a: 1n }] } }
      yield { vector: new Set([3]), meta: {} }
    })
    await rows.saveAsParquet('/out', { columns: { vector: 'FLOAT[]', meta: 'STRUCT(tags JSON[])' } })
    expect(await mesh.parquet('/out').collect()).toEqual([
      { vector: [0.5, 0.5], meta: null },
      { vector: [2, 2], meta: null },
      { vector: [1, null], meta: { tags: [{ a: 1 }] } },
      { vector: [3], meta: { tags: null } },
    ])
    expect((await readByDuckDb(mesh, 'typeof(vector) v, typeof(meta) m'))[0]).toEqual({
      v: 'FLOAT[]',
      m: 'STRUCT(tags JSON[])',
    })
    await mesh.sql('select [1, 2] as v').saveAsParquet('/out', { columns: { v: 'FLOAT[]' }, overwrite: true })
    expect(await readByDuckDb(mesh, 'typeof(v) v')).toEqual([{ v: 'FLOAT[]' }])
  })

  test('are preserved by partitionBy and by appends', async () => {
    await using mesh = createLocal()
    const rows = mesh.range(0, 1, 1, 1).mapPartitions(function* () {
      const [vector, meta] = [new Float32Array(1), { at: new Date(0), extra: { n: 0 } }]
      for (const n of [1, 2]) {
        meta.at.setTime((meta.extra.n = n))
        yield { lang: `l${n}`, vector: vector.fill(n), meta }
      }
    })
    const columns = { lang: 'STRING', vector: 'FLOAT[]', meta: 'STRUCT(at TIMESTAMP, extra JSON)' } as const
    for (let save = 0; save < 2; save++)
      await rows.saveAsParquet('/out', { mode: 'append', partitionBy: ['lang'], columns })
    expect(await mesh.parquet('/out', { folderColumns: true }).collect()).toEqual(
      [1, 1, 2, 2].map(n => ({ lang: `l${n}`, vector: [n], meta: { at: new Date(n), extra: { n } } })),
    )
  })

  test('long lists make smaller row groups', async () => {
    await using mesh = createLocal()
    const rows = mesh.range(0, 600, 1, 1).map(id => ({ vector: new Float32Array(1_000).fill(id) }))
    await rows.saveAsParquet('/out', { columns: { vector: 'FLOAT[]' } })
    const files = await duck.take(mesh, '/out', '.parquet')
    expect(await duck.query(`select row_group_num_rows n from parquet_metadata('${files}')`)).toEqual([
      { n: 500n },
      { n: 100n },
    ])
    expect(await readByDuckDb(mesh, 'sum(vector[1000]) s')).toEqual([{ s: (599 * 600) / 2 }])
  })

  test.each<[ParquetType, unknown, string]>([
    ['FLOAT[]', [1, 'x'], 'the text "x" at v[1]: it does not fit FLOAT'],
    ['FLOAT[]', [1e300], 'the number 1e+300 at v[0]'],
    ['FLOAT[]', '1,2', 'the text "1,2" in it: a list takes an array'],
    ['INT32[]', Float32Array.of(1.5), 'the number 1.5 at v[0]'],
    ['STRUCT(a INT32[])[]', [{ a: [] }, { a: [[1]] }], 'an array, [ 1 ], at v[1].a[0]'],
    ['STRUCT(a INT32)', { a: 1, b: 2 }, 'an object, { a: 1, b: 2 }, in it: the struct has no field "b"'],
    [
      'STRUCT(a INT32)',
      new Map([['a', 1]]),
      "an object, Map(1) { 'a' => 1 }, in it: a struct takes an object",
    ],
  ])('a value that does not fit %s is rejected with its path in the row: %j', async (type, v, message) => {
    const saved = createLocal()
      .parallelize([{ v }])
      .saveAsParquet('/out', { columns: { v: type } })
    await expect(saved).rejects.toThrow(`column "v" is ${type} but a row has ${message}`)
  })

  test.each([
    ['FLOAT[384]', 'without a length'],
    ['LIST', 'expected one of BOOLEAN'],
    ['STRUCT()', 'expected the name of a field before )'],
    ['STRUCT(a INT32', 'expected a comma or ) at the end'],
    ['STRUCT(a INT32, A STRING)', 'the field A twice'],
    ['STRING NOT NULL', 'expected the end before NOT'],
  ])('the type %s is refused before a task runs', async (type, message) => {
    await using mesh = createLocal()
    const [rows, columns] = [mesh.parallelize([{ v: null }]), { v: type as ParquetType }]
    await expect(rows.saveAsParquet('/out', { columns })).rejects.toThrow(message)
    await expect(mesh.sql('from t', { tables: { t: { rows, columns } } }).count()).rejects.toThrow(message)
    expect(mesh.runner.tasksRun.size).toBe(0)
  })

  test('without a list type, arrays are saved as JSON text, and only typed arrays warn, once', async () => {
    const warnings: string[] = []
    await using mesh = createLocal({ onWarning: warning => warnings.push(warning) })
    await mesh
      .range(0, 4, 1, 4)
      .map(n => ({ vector: Float32Array.of(n), plain: [n] }))
      .saveAsParquet('/out')
    expect((await readByDuckDb(mesh))[3]).toEqual({ vector: '[3]', plain: '[3]' })
    expect(warnings).toEqual([expect.stringMatching(/^column "vector" .* 4\.5 times .*vector: 'FLOAT\[\]'/)])
    await mesh.parallelize([{ v: Int32Array.of(1) }, { v: Int32Array.of(2) }], 2).saveAsParquet('/sampled')
    expect(warnings.slice(1)).toEqual([expect.stringContaining("v: 'INTEGER[]'")])
  })
})
