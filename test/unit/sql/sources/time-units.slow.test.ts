import type { SchemaElement } from 'hyparquet'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { afterAll, beforeEach, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

type Unit = 'MILLIS' | 'MICROS' | 'NANOS'

const WHOLE = 1_704_067_200_123_456_000n
const FINE = [WHOLE + 1n, WHOLE + 789n]

function leaf(name: string, type: 'TIME' | 'TIMESTAMP', unit: Unit, isAdjustedToUTC: boolean): SchemaElement {
  return {
    name,
    type: type === 'TIME' && unit === 'MILLIS' ? 'INT32' : 'INT64',
    repetition_type: 'OPTIONAL',
    logical_type: { type, unit, isAdjustedToUTC },
  }
}

/** A file with the columns `id` and `Ts`, and three rows in a group. */
function fileOf(
  data: unknown[],
  elements = [leaf('Ts', 'TIMESTAMP', 'NANOS', true)],
  statistics = true,
): Uint8Array {
  const columnData = [
    { name: 'id', data: [...data.keys()] },
    { name: 'Ts', data },
  ]
  const schema: SchemaElement[] = [
    { name: 'root', num_children: 2 },
    { name: 'id', type: 'INT32', repetition_type: 'REQUIRED' },
    ...elements,
  ]
  return new Uint8Array(parquetWriteBuffer({ columnData, schema, statistics, rowGroupSize: 3 }))
}

const warnings: string[] = []
const mesh = createLocal({
  onWarning: text => warnings.push(text),
  files: {
    '/fine': fileOf(FINE),
    '/whole': fileOf([WHOLE, null, WHOLE + 1000n, null]),
    '/unknown': fileOf(FINE, undefined, false),
    '/many/a': fileOf([WHOLE]),
    '/many/b': fileOf([WHOLE, WHOLE, WHOLE, null, -1n]),
    '/many/c': fileOf(FINE),
    '/nested': fileOf(
      FINE.map(at => ({ n: 1, at })),
      [
        { name: 'Ts', num_children: 2, repetition_type: 'OPTIONAL' },
        { name: 'n', type: 'INT32', repetition_type: 'OPTIONAL' },
        leaf('at', 'TIMESTAMP', 'NANOS', true),
      ],
    ),
    '/between': fileOf([WHOLE, WHOLE + 1n, WHOLE + 1000n]),
    '/nested-between': fileOf(
      [WHOLE, WHOLE + 1n, WHOLE + 1000n].map(at => ({ at })),
      [{ name: 'Ts', num_children: 1, repetition_type: 'OPTIONAL' }, leaf('at', 'TIMESTAMP', 'NANOS', true)],
    ),
    '/micros': fileOf([1n], [leaf('Ts', 'TIMESTAMP', 'MICROS', true)]),
    '/no-zone': fileOf(FINE, [leaf('Ts', 'TIMESTAMP', 'NANOS', false)]),
    '/time/ms': fileOf([3_723_123], [leaf('Ts', 'TIME', 'MILLIS', false)]),
    '/time/us': fileOf([3_723_123_456n], [leaf('Ts', 'TIME', 'MICROS', false)]),
    '/time/ns': fileOf([3_723_123_456_789n], [leaf('Ts', 'TIME', 'NANOS', false)]),
  },
})
beforeEach(() => void warnings.splice(0))
afterAll(() => mesh[Symbol.asyncDispose]())

const rowsOf = (sql: string) => mesh.sql(sql, { dates: 'string' }).collect()
const lossIn = (path: string) => `${path}: column "Ts" has nanosecond timestamps`

test.each([
  [`select count(distinct ts) from '/fine'`, '/fine'],
  [`select a.id from '/fine' a join '/fine' b using (ts)`, '/fine'],
  [`from '/nested'`, '/nested'],
  [`from '/unknown'`, '/unknown'],
  [`from '/many'`, '/many/b'],
])('%s is refused for its nanoseconds', async (sql, path) => {
  await expect(rowsOf(sql)).rejects.toThrow(lossIn(path))
})

test.each(['/between', '/nested-between'])(
  'nanoseconds between whole bounds are refused in %s',
  async path => {
    const count = (options: string) =>
      rowsOf(`select count(distinct ts) as n from read_parquet('${path}'${options})`)
    await expect(count('')).rejects.toThrow(/"Ts" has nanosecond timestamps.*truncate_nanoseconds = true/)
    expect(await count(', truncate_nanoseconds = true')).toEqual([{ n: 2n }])
  },
)

test.each([`create table cut as from '/fine'`, `copy (from '/fine') to '/cut.parquet'`])(
  '%s is refused',
  async sql => {
    await expect(mesh.execute(sql)).rejects.toThrow('read_parquet(path, truncate_nanoseconds = true)')
  },
)

test.each([
  `select id from '/fine' order by all`,
  `select count(*) from '/fine'`,
  `describe from '/fine'`,
  `from '/whole'`,
  `from '/micros'`,
  `from read_parquet('/fine', truncate_nanoseconds = true)`,
])('%s runs without a warning', async sql => {
  await rowsOf(sql)
  expect(warnings).toEqual([])
})

test('views and DataFrames are refused only if the column is used', async () => {
  await mesh.execute(`create view fine as from '/fine'`)
  const frame = mesh.read.parquet('/fine', { dates: 'string' })
  await rowsOf('select id from fine')
  expect(warnings).toEqual([])
  await mesh.read.parquet('/fine').select('id').collect()
  expect(warnings).toEqual([])
  await expect(rowsOf('from fine')).rejects.toThrow(lossIn('/fine'))
  await expect(frame.first()).rejects.toThrow('read.parquet(path, { truncateNanoseconds: true })')
  const cut = mesh.read.parquet('/fine', { dates: 'string', truncateNanoseconds: true })
  expect(await cut.first()).toEqual({ id: 0, Ts: '2024-01-01 00:00:00.123456+00' })
})

test('the same values without a zone keep all digits, as the error advises', async () => {
  await mesh.execute(
    `copy (from '/no-zone') to '/kept.parquet'; create table kept as select epoch_ns(ts) as ns from '/no-zone'`,
  )
  expect(await rowsOf(`from '/kept.parquet'`)).toEqual([
    { id: 0, Ts: '2024-01-01 00:00:00.123456001' },
    { id: 1, Ts: '2024-01-01 00:00:00.123456789' },
  ])
  expect(await rowsOf('from kept')).toEqual(FINE.map(ns => ({ ns })))
  expect(warnings).toEqual([])
})

test('an RDD keeps nanoseconds with a zone for a text file', async () => {
  await mesh.parquet('/fine').saveAsJsonLines('/fine.json')
  expect(await mesh.jsonLines('/fine.json').first()).toEqual({ id: 0, Ts: '2024-01-01T00:00:00.123456001Z' })
})

test.each([
  ['ms', 3_723_123, '01:02:03.123'],
  ['us', 3_723_123_456n, '01:02:03.123456'],
  ['ns', 3_723_123_456_789n, '01:02:03.123456789'],
])('a TIME in %s has that unit in an RDD, and is text in SQL', async (unit, count, text) => {
  expect(await mesh.parquet(`/time/${unit}`).collect()).toEqual([{ id: 0, Ts: count }])
  expect(await rowsOf(`from '/time/${unit}'`)).toEqual([{ id: 0, Ts: text }])
})
