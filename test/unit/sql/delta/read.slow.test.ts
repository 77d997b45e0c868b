import { afterAll, expect, test } from 'vitest'
import { escapeGlob } from '../../../../src/base/paths/glob.ts'
import type { DeltaType } from '../../../../src/sql/delta/log/schema.ts'
import { canonicalValue } from '../../../../src/sql/delta/read/partition-values.ts'
import { metaData, PROTOCOL, removeOf, structOf, WrittenLog } from '../../../support/sql/delta-logs.ts'
import { Duck } from '../../../support/sql/duckdb.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const duck = await Duck.open()
afterAll(() => duck[Symbol.asyncDispose]())

function start(path = '/t') {
  const mesh = createLocal({ onWarning: text => expect.fail(text) })
  const log = new WrittenLog(mesh.files, duck, path)
  const expectRows = async (rows: object[]): Promise<void> => {
    expect(await mesh.parquet([escapeGlob(path)]).collect()).toEqual(rows)
    const sql = mesh.sql('from read_parquet($path)', { values: { path: escapeGlob(path) } })
    expect(await sql.collect()).toEqual(rows)
  }
  return { mesh, log, expectRows }
}

async function orders(path?: string) {
  const made = start(path)
  const { log } = made
  const byDay = { partitionColumns: ['day'] }
  const day = (value: string | null): object => ({ partitionValues: { day: value } })
  const old = await log.add('day=a/0.parquet', 'select 1 as id, 10 as amount', day('a'))
  log.commit(PROTOCOL, metaData({ id: 'integer', day: 'string', amount: 'integer' }, byDay), old)
  log.commit(
    removeOf(old),
    await log.add('day=c%20d/[1] *.parquet', 'select 20 as amount, 2 as ID', day(`c/'d' %`)),
    await log.add('_3', `select 3 as id, 30 as amount, 'x' as day, 'insert' as _change_type`, day(null)),
  )
  log.commit(
    metaData({ id: 'integer', day: 'string', amount: 'integer', note: 'string' }, byDay),
    await log.add(
      'day=a/4.parquet',
      `select 4 as id, 25 as amount, 'new' as note, 7 as file_index`,
      day('a'),
    ),
  )
  return made
}

const ORDERS = [
  { id: 2, day: `c/'d' %`, amount: 20, note: null },
  { id: 3, day: null, amount: 30, note: null },
  { id: 4, day: 'a', amount: 25, note: 'new' },
]

test.for(['/t', `/lake/it's [a] {b} 100%`, '/t.parquet'])(
  'the table at %s is read with the rows and columns that its log defines',
  async path => {
    await (await orders(path)).expectRows(ORDERS)
  },
)

test.for(Object.entries(WAYS))('a Delta table can be joined and grouped: %s', async ([, tuning]) => {
  const { mesh } = await orders()
  const sql = `select a.day, sum(b.amount)::int as total from '/t' a join delta_scan('/t') b using (id) group by all order by 2`
  expect(await mesh.sql(sql, { tuning }).collect()).toEqual([
    { day: `c/'d' %`, total: 20 },
    { day: 'a', total: 25 },
    { day: null, total: 30 },
  ])
})

test('a read can select some columns, the file name, or no columns', async () => {
  const { mesh } = await orders()
  expect(await mesh.sql(`from '/t'`).count()).toBe(3)
  expect(await mesh.sql(`select day from '/t'`).collect()).toEqual(ORDERS.map(({ day }) => ({ day })))
  for (const name of ['day', 'note', 'id'] as const)
    expect(await mesh.parquet('/t', { columns: [name] }).collect()).toEqual(
      ORDERS.map(row => ({ [name]: row[name] })),
    )
  const named = mesh.sql(`select filename from read_parquet('/t', filename = true) where id = 3`)
  expect(await named.collect()).toEqual([{ filename: '/t/_3' }])
  await expect(mesh.parquet('/t', { columns: ['x'] }).count()).rejects.toThrow('no column "x"')
})

test('an earlier version has its own files and columns, and a dataset stays on the version it first read', async () => {
  const { mesh, log } = await orders()
  expect(await mesh.parquet('/t', { version: 0 }).collect()).toEqual([{ id: 1, day: 'a', amount: 10 }])
  expect(await mesh.sql(`from '/t' at (version => 0)`).collect()).toEqual([{ id: 1, day: 'a', amount: 10 }])
  const datasets = [mesh.parquet('/t'), mesh.sql(`from '/t'`)]
  for (const rows of datasets) await rows.count()
  log.commit(await log.add('5.parquet', 'select 5 as id'))
  for (const rows of datasets) expect(await rows.count()).toBe(3)
  expect(await mesh.sql(`from '/t'`).count()).toBe(4)
})

test('fields that were added to structs are NULL in older files, at any depth', async () => {
  const { log, mesh } = start()
  const point = structOf({ y: 'integer', x: 'integer', z: 'string' })
  const list: DeltaType = { type: 'array', elementType: point, containsNull: true }
  const map: DeltaType = { type: 'map', keyType: 'string', valueType: point, valueContainsNull: true }
  const rows = `select p as s, [p] as l, map {'k': p} as m from (values ({X: 1, y: 2, gone: 3}), (null)) t(p) union all select null, null, null`
  log.commit(PROTOCOL, metaData({ s: point, l: list, m: map }), await log.add('0', rows))
  const p = { y: 2, x: 1, z: null }
  const expected = [
    { s: p, l: [p], m: { k: p } },
    { s: null, l: [null], m: { k: null } },
    { s: null, l: null, m: null },
  ]
  expect(await mesh.parquet('/t').collect()).toEqual(expected)
  const json = await mesh.sql<{ json: string }>(`select to_json(t)::varchar as json from '/t' t`).collect()
  expect(json.map(row => JSON.parse(row.json))).toEqual(expected)
})

test('timestamps are instants, whatever the zone of the query and the type in the file', async () => {
  const { log, mesh } = start()
  const list: DeltaType = { type: 'array', elementType: 'timestamp', containsNull: true }
  log.commit(
    PROTOCOL,
    metaData({ t: 'timestamp', l: list, p: 'timestamp' }, { partitionColumns: ['p'] }),
    await log.add('0', `select timestamp '1970-01-01 00:00:05' as t, [t] as l`, {
      partitionValues: { p: '1970-01-01 00:00:05' },
    }),
  )
  const sql = `select epoch(t) as t, epoch(l[1]) as l, epoch(p) as p from '/t'`
  expect(await mesh.sql(sql, { timeZone: 'Asia/Tokyo' }).collect()).toEqual([{ t: 5, l: 5, p: 5 }])
})

test('a table without data files can be queried and returns no rows', async () => {
  const { log, mesh, expectRows } = start()
  log.commit(PROTOCOL, metaData({ id: 'long', day: 'date' }, { partitionColumns: ['day'] }))
  await expectRows([])
  for (const tuning of Object.values(WAYS)) {
    const sql = `select count(*)::int as n from '/t' a join '/t' b using (id) where a.day > '2020-01-01'`
    expect(await mesh.sql(sql, { tuning }).collect()).toEqual([{ n: 0 }])
  }
})

test('a data file that contradicts the log fails the read with a specific error', async () => {
  const { log, mesh } = start()
  log.commit(PROTOCOL, metaData({ s: structOf({ n: 'long' }) }), await log.add('0', 'select {n: 1.5} as s'))
  await expect(mesh.sql(`from '/t'`).collect()).rejects.toThrow(
    `/t/0: its column "s.n" is DECIMAL(2,1), but the table's is BIGINT`,
  )
  mesh.files.write('/t/0', 'short')
  await expect(mesh.parquet('/t').count()).rejects.toThrow('/t/0: it has 5 bytes, but the Delta log says')
  mesh.files.discard('/t/0')
  await expect(mesh.sql(`from '/t'`).count()).rejects.toThrow(/version 0 of \/t is missing; VACUUM.*\/t\/0/)
  log.commit(
    metaData({ n: 'long', day: 'date' }, { partitionColumns: ['day'] }),
    await log.add('1', 'select 1 as n', { partitionValues: { day: '2025-02-30' } }),
  )
  await expect(mesh.parquet('/t').count()).rejects.toThrow('"2025-02-30" for the partition column "day"')
})

test('a read that confuses a Delta table with plain Parquet files, or has invalid options, fails', async () => {
  const { mesh } = await orders()
  await mesh.parallelize([{ id: 1 }], 1).saveAsParquet('/plain')
  await expect(mesh.parquet(['/plain', '/t']).count()).rejects.toThrow(
    '/t is a Delta table, which cannot be one of several',
  )
  await expect(mesh.parquet('/plain', { version: 0 }).count()).rejects.toThrow('has no versions')
  await expect(mesh.sql(`from delta_scan('/plain')`).count()).rejects.toMatchObject({ code: 'SQL_INVALID' })
  await expect(mesh.sql(`from read_parquet('/t', file_row_number = true)`).count()).rejects.toThrow(
    'not file_row_number',
  )
  expect(() => mesh.parquet('/t', { version: -1 })).toThrow('whole number')
  mesh.files.write('/plain/_delta_log/notes', '')
  await expect(mesh.parquet('/plain').count()).rejects.toThrow('_delta_log has no commit')
})

test.for([
  ['decimal(5,2)', '-.5', '-0.50'],
  ['decimal(5,2)', '15E-1', '1.50'],
  ['decimal(5,2)', '1.234', undefined],
  ['decimal(5,2)', '1E+3', undefined],
  ['byte', '128', undefined],
  ['long', '+09007199254740993', '9007199254740993'],
  ['double', '1.0E10', '10000000000'],
  ['float', '-inf', '-Infinity'],
  ['double', '0x10', undefined],
  ['timestamp', '2024-01-01 01:02:03.5+02:00', '2024-01-01T01:02:03.5+02:00'],
  ['timestamp_ntz', '2024-01-01 01:02:03+02:00', undefined],
  ['timestamp_ntz', '2024-02-29', '2024-02-29T00:00:00'],
  ['timestamp', '2024-01-01 25:02:03', undefined],
  ['binary', String.raw`\u0000\u00FF`, String.raw`\x00\xff`],
  ['binary', 'é', String.raw`\xc3\xa9`],
] as const)('the %s partition value %s is normalized to %s', ([type, text, expected]) => {
  expect(canonicalValue(type, text)).toBe(expected)
})
