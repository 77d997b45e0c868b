import { expect, test, vi } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** A Date is one instant, wherever it is stored and whatever the time zone of the query. */

const BERLIN = { timeZone: 'Europe/Berlin' }
const INSTANT = new Date('2025-06-01T23:30:00Z')
/** Berlin's clocks show 02:30 at both. */
const TWINS = [new Date('2025-10-26T00:30:00Z'), new Date('2025-10-26T01:30:00Z')]
const ROWS = [INSTANT, ...TWINS].map((ts, id) => ({ id, ts }))

function local() {
  const warnings: string[] = []
  const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
  const rows = mesh.parallelize(ROWS, 2)
  const expectInstants = async (from: string, tables = {}) => {
    const sql = `select id, ts, ts = $1 as same, ts::date::text as day from ${from} order by id`
    expect(await mesh.sql(sql, { tables, values: [INSTANT], ...BERLIN }).collect(), from).toEqual(
      ROWS.map(row => ({ ...row, same: row.id === 0, day: row.id === 0 ? '2025-06-02' : '2025-10-26' })),
    )
  }
  const expectPlainInUtc = async (from: string, tables = {}) => {
    const query = mesh.sql(`select ts from ${from} where id = 0`, { tables, dates: 'string' })
    expect(await query.columns(), from).toEqual([{ name: 'ts', type: 'TIMESTAMP' }])
    expect(await query.collect(), from).toEqual([{ ts: '2025-06-01 23:30:00' }])
  }
  return { mesh, rows, warnings, expectInstants, expectPlainInUtc }
}

test('a Date stays the same instant in datasets and in the results of UTC queries', async () => {
  const { mesh, rows, expectInstants, expectPlainInUtc } = local()
  mesh.registerTable('r', rows)
  const tables = { q: mesh.sql('select id, max(ts) ts from r group by id') }
  for (const from of ['r', 'q']) {
    await expectInstants(from, tables)
    await expectPlainInUtc(from, tables)
  }
  expect(await mesh.sql('select column_type t from (describe r) offset 1', BERLIN).first()).toEqual({
    t: 'TIMESTAMP WITH TIME ZONE',
  })
  const pivoted = mesh.sql(`pivot (from r where id = 0) on ts::date using count(*) group by id`, BERLIN)
  expect(await pivoted.collect()).toEqual([{ id: 0, '2025-06-02': 1n }])
})

test('a Date stays the same instant in files, tables and views, also after a copy in UTC', async () => {
  const { mesh, rows, warnings, expectInstants, expectPlainInUtc } = local()
  await rows.saveAsParquet('/files')
  await rows.saveAsTable('t')
  await rows.saveAsTable('parted', { partitionBy: 'ts' })
  await mesh.execute(
    `create view v as from t; create table made as from '/files'; copy (from v) to '/copied.parquet'`,
  )
  await mesh.table('t').filter(Boolean).saveAsTable('t', { mode: 'overwrite' })
  await mesh.parquet('/tables/t').saveAsParquet('/again')
  await mesh.parquet('/copied.parquet').saveAsTable('last')
  await mesh.table('t', BERLIN).saveAsParquet('/declared', { columns: { id: 'DOUBLE', ts: 'TIMESTAMP' } })
  const paths = ['/files', '/copied.parquet', '/again', '/declared'].map(path => `'${path}'`)
  for (const from of ['t', 'parted', 'v', 'made', 'last', ...paths]) {
    await expectInstants(from)
    await expectPlainInUtc(from)
  }
  expect(warnings).toEqual([])
})

test('a Date stays the same instant when it is written from another time zone', async () => {
  const { mesh, rows, warnings, expectInstants, expectPlainInUtc } = local()
  const tables = { r: rows }
  await mesh.parallelize(ROWS.slice(1, 2)).saveAsTable('t')
  await mesh.parallelize(ROWS.slice(0, 1)).saveAsParquet('/mixed')
  await mesh.execute(
    `create table zoned (id double, ts timestamptz); insert into zoned from r; create table made as from r;
    insert into t values (0, '2025-06-02 01:30:00'); insert into t values (2, $1)`,
    { tables, values: [TWINS[1]!], ...BERLIN },
  )
  await mesh.sql('from r where id > 0', { tables, ...BERLIN }).saveAsParquet('/mixed', { mode: 'append' })
  for (const from of ['zoned', 'made', 't', `'/mixed'`]) await expectInstants(from)
  await expectPlainInUtc('t')
  expect(warnings).toEqual([])
})

test('timestamps without a time zone are the same in every zone', async () => {
  const { mesh, rows } = local()
  await rows.saveAsTable('declared', { types: { ts: 'TIMESTAMP_NTZ' } })
  await mesh.execute(
    `create table cast_ as select id, ts::timestamp ts from r; copy cast_ to '/clock.parquet'`,
    { tables: { r: rows } },
  )
  await mesh.table('cast_').filter(Boolean).saveAsTable('moved')
  for (const from of ['declared', 'cast_', 'moved', `'/clock.parquet'`])
    expect(await mesh.sql(`select ts::text ts from ${from} where id = 0`, BERLIN).collect()).toEqual([
      { ts: '2025-06-01 23:30:00' },
    ])
})

test.each([[[]], [['ts']]])(
  'file skipping works for a filter in local time, partitioned by %j',
  async partitionBy => {
    const { mesh } = local()
    for (const row of ROWS) await mesh.parallelize([row], 1).saveAsTable('t', { mode: 'append', partitionBy })
    using resolve = vi.spyOn(mesh.files, 'resolveFiles')
    expect(await mesh.sql(`from t where ts = '2025-06-02 01:30:00'`, BERLIN).collect()).toEqual([ROWS[0]])
    expect(
      resolve.mock.calls.flatMap(([paths]) => paths).filter(path => path.endsWith('.parquet')),
    ).toHaveLength(1)
  },
)
