import { readFileSync } from 'node:fs'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Duck } from '../../../support/sql/duckdb.ts'
import {
  DATE,
  filled,
  JSON_VALUE,
  LONG,
  NUMBER,
  rowsOf,
  TEXT,
  type Row,
} from '../../../support/rdd/saved-values.ts'
import { runs } from '../../../support/seeds.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** Interoperability: DuckDB and Shoal read the same values from each other's files. */

let duck: Duck
beforeAll(async () => void (duck = await Duck.open()))
afterAll(() => duck[Symbol.asyncDispose]())

const PARTS = fc.integer({ min: 1, max: 3 })
const ROWS = rowsOf({
  n: NUMBER,
  id: LONG,
  ok: fc.boolean(),
  at: DATE,
  // DuckDB's client strips a leading byte-order mark from each string.
  text: TEXT.filter(text => !text.startsWith('\ufeff')),
  raw: fc.uint8Array({ maxLength: 5 }),
})
const TYPES = {
  n: 'DOUBLE',
  id: 'INT64',
  ok: 'BOOLEAN',
  at: 'TIMESTAMP',
  text: 'STRING',
  raw: 'BYTE_ARRAY',
} as const
const IN_SQL = `{ n: 'DOUBLE', id: 'BIGINT', ok: 'BOOLEAN', 'at': 'TIMESTAMP', text: 'VARCHAR', raw: 'VARCHAR' }`

const allColumns = (rows: readonly Row[]): Row[] =>
  rows.map(row => Object.fromEntries(Object.keys(TYPES).map(name => [name, row[name] ?? null])))

/** Text formats store bytes as base64. */
const asText = (rows: readonly Row[]): Row[] =>
  rows.map(row => ({
    ...row,
    raw: row['raw'] instanceof Uint8Array ? Buffer.from(row['raw']).toString('base64') : null,
  }))

describe('DuckDB reads what Shoal saves', () => {
  const each = async (check: (rows: Row[], parts: number) => Promise<void>): Promise<void> =>
    fc.assert(fc.property(ROWS, PARTS, check), { numRuns: runs(15, 500) })

  test('as Parquet, without declared columns', async () => {
    await each(async (rows, parts) => {
      const local = createLocal({ onWarning() {} })
      await local.parallelize(rows, parts).saveAsParquet('/rows')
      const read = await duck.query(`from read_parquet('${await duck.take(local, '/rows', '.parquet')}')`)
      const plain = read.map(row =>
        'raw' in row && row['raw'] !== null ? { ...row, raw: new Uint8Array(row['raw'] as Buffer) } : row,
      )
      expect(plain).toEqual(filled(rows, null))
    })
  })

  test('as JSON lines', async () => {
    await each(async (rows, parts) => {
      const local = createLocal({ onWarning() {} })
      await local.parallelize(rows, parts).saveAsJsonLines('/rows')
      const files = await duck.take(local, '/rows', '.jsonl')
      const read = await duck.query(
        `from read_json('${files}', format = 'newline_delimited', columns = ${IN_SQL})`,
      )
      expect(read).toEqual(asText(allColumns(rows)))
    })
  })

  test('as CSV, where an empty string becomes NULL', async () => {
    await each(async (rows, parts) => {
      const local = createLocal({ onWarning() {} })
      await local.parallelize(rows, parts).saveAsCsv('/rows', { header: true, columns: Object.keys(TYPES) })
      const files = await duck.take(local, '/rows', '.csv')
      const read = await duck.query(
        `from read_csv('${files}', auto_detect = false, header = true, delim = ',', quote = '"', escape = '"', columns = ${IN_SQL})`,
      )
      const empty = (row: Row): Row =>
        Object.fromEntries(Object.entries(row).map(([name, value]) => [name, value === '' ? null : value]))
      expect(read).toEqual(asText(allColumns(rows)).map(empty))
    })
  })
})

describe('Shoal reads what DuckDB writes', () => {
  /** Has DuckDB write the rows. They reach it as Shoal's Parquet, which the tests above verify. */
  const written = async (rows: Row[], format: string): Promise<ReturnType<typeof createLocal>> => {
    const local = createLocal({ onWarning() {} })
    await local.parallelize(rows, 1).saveAsParquet('/rows', { columns: TYPES })
    const path = duck.newPath(`.${format}`)
    await duck.query(
      `copy (select * replace (base64(raw) as raw) from '${await duck.take(local, '/rows', '.parquet')}') to '${path}' (format ${format})`,
    )
    local.files.write('/file', readFileSync(path))
    return local
  }
  const each = async (
    format: string,
    read: (local: ReturnType<typeof createLocal>) => Promise<unknown>,
    expected: (rows: Row[]) => Row[],
  ) =>
    fc.assert(
      fc.property(ROWS, async rows => {
        expect(await read(await written(rows, format))).toEqual(expected(asText(allColumns(rows))))
      }),
      { numRuns: runs(15, 500) },
    )

  test('as Parquet', () =>
    each(
      'parquet',
      local => local.parquet('/file').collect(),
      rows => rows,
    ))

  test('as CSV, with the types of its columns', () =>
    each(
      'csv',
      local =>
        local
          .csv('/file', {
            header: true,
            multiLine: true,
            types: { n: 'number', id: 'bigint', ok: 'boolean', at: 'date' },
          })
          .collect(),
      rows => rows.map(row => ({ ...row, text: row['text'] ?? '', raw: row['raw'] ?? '' })),
    ))

  test('as JSON lines, where dates become strings and safe bigints become numbers', () =>
    each(
      'json',
      local =>
        local
          .jsonLines<Row & { at: string | null }>('/file')
          .map(row => ({ ...row, at: row.at === null ? null : new Date(`${row.at}Z`) }))
          .collect(),
      rows =>
        rows.map(row => {
          const id = row['id']
          return { ...row, id: typeof id === 'bigint' && Number.isSafeInteger(Number(id)) ? Number(id) : id }
        }),
    ))

  test('as JSON lines with nested values', async () => {
    await fc.assert(
      fc.property(fc.array(JSON_VALUE, { minLength: 1, maxLength: 6 }), async values => {
        const local = createLocal({ onWarning() {} })
        await local
          .parallelize(
            values.map(v => ({ v: [v] })),
            1,
          )
          .saveAsParquet('/rows')
        const path = duck.newPath('.json')
        await duck.query(`copy (from '${await duck.take(local, '/rows', '.parquet')}') to '${path}'`)
        local.files.write('/file', readFileSync(path))
        expect(await local.jsonLines('/file').collect()).toEqual(values.map(v => ({ v: [v] })))
      }),
      { numRuns: runs(15, 500) },
    )
  })
})

/**
 * Values that Shoal reads differently from DuckDB's files by design. Any other difference is a bug.
 * Undefined: the format is like the one before it.
 */
const DIFFERENCES: readonly [sql: string, why: string, parquet: unknown, csv: string, json: unknown][] = [
  [
    `timestamp '2025-02-03 10:11:12.123456'`,
    'a Date has only millisecond precision',
    new Date('2025-02-03T10:11:12.123Z'),
    '2025-02-03 10:11:12.123456',
    '2025-02-03 10:11:12.123456',
  ],
  [
    `date '2025-02-03'`,
    'a DATE becomes a Date at midnight UTC',
    new Date('2025-02-03'),
    '2025-02-03',
    '2025-02-03',
  ],
  [
    `time '10:11:12.5'`,
    'a TIME becomes microseconds, since JavaScript has no such type',
    36_672_500_000n,
    '10:11:12.5',
    '10:11:12.5',
  ],
  [
    `170141183460469231731687303715884105727::hugeint`,
    'DuckDB writes it into Parquet as DOUBLE',
    2 ** 127,
    '170141183460469231731687303715884105727',
    2n ** 127n - 1n,
  ],
  [`map {1: 'a'}`, 'object keys are strings', { 1: 'a' }, '{1=a}', { 1: 'a' }],
  [`[1, null]`, 'lists in CSV are read as text', [1, null], '[1, NULL]', [1, null]],
]

describe('intended differences from DuckDB', () => {
  test.each(DIFFERENCES)('%s: %s', async (sql, _why, parquet, csv, json) => {
    const local = createLocal({ onWarning() {} })
    for (const format of ['parquet', 'csv', 'json']) {
      const path = duck.newPath(`.${format}`)
      await duck.query(`copy (select ${sql} as v) to '${path}'`)
      local.files.write(`/${format}`, readFileSync(path))
    }
    expect(await local.parquet('/parquet').collect()).toEqual([{ v: parquet }])
    expect(await local.csv('/csv', { header: true }).collect()).toEqual([{ v: csv }])
    expect(await local.jsonLines('/json').collect()).toEqual([{ v: json }])
  })
})
