import { afterEach, expect, test } from 'vitest'
import type { SavedTable, TableSaveOptions } from '../../../../src/rdd/dataset/saving/table-sink.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })

afterEach(() => {
  mesh.files.clear()
  expect(warnings.splice(0)).toEqual([])
})

/** Saves rows such as `(1, 'a')` with the columns id and p. */
function save(values: string, options: TableSaveOptions = {}): Promise<SavedTable> {
  return mesh.sql(`from (values ${values}) v(id, p)`).saveAsTable('t', options)
}

async function ids(): Promise<unknown[]> {
  return (await mesh.sql('from t order by id').collect()).map(({ id }) => id)
}

test('replaceWhere replaces only the rows that satisfy it', async () => {
  const options = { mode: 'overwrite', replaceWhere: `p = 'a'` } as const
  await save(`(1, 'a'), (2, 'b'), (3, null)`)
  expect(await save(`(4, 'a')`, options)).toEqual({ version: 1, rowCount: 1, skipped: false })
  await expect(save(`(5, 'a'), (6, null)`, options)).rejects.toThrow('does not satisfy replaceWhere')
  expect(await ids()).toEqual([2, 3, 4])
  expect(mesh.files.list('/.sessions')).toEqual([])
})

test('replaceWhere can create a table, and only deletes the matching rows if the dataset is empty', async () => {
  const options = { mode: 'overwrite', replaceWhere: 'id < 3', partitionBy: 'p' } as const
  await expect(save(`(3, 'a')`, options)).rejects.toThrow('does not satisfy replaceWhere')
  await save(`(1, 'a'), (2, 'b')`, options)
  await save(`(3, 'a'), (0, 'a')`, { mode: 'append' })
  await mesh.parallelize<object>([]).saveAsTable('t', options)
  expect(await ids()).toEqual([3])
})

test('replaceWhere without an overwrite, and values without replaceWhere, are refused', async () => {
  await save(`(1, 'a'), (3, 'a')`)
  const condition = { replaceWhere: 'id < $1', values: [3] }
  for (const mode of ['append', 'ignore', undefined] as const)
    await expect(save(`(2, 'a')`, { ...condition, mode })).rejects.toThrow(`needs mode: 'overwrite'`)
  await expect(save(`(2, 'a')`, { mode: 'overwrite', values: [3] })).rejects.toThrow(
    'parameters of replaceWhere',
  )
  expect(await ids()).toEqual([1, 3])
  await save(`(2, 'a')`, { ...condition, mode: 'overwrite' })
  expect(await ids()).toEqual([2, 3])
})

test('replaceWhere is evaluated in the time zone of the query', async () => {
  await save(`(1, timestamptz '2025-05-31 22:30:00Z'), (2, timestamptz '2025-06-01 22:30:00Z')`)
  await mesh
    .sql(`select 3 id, timestamptz '2025-06-01 12:00' p`, { timeZone: 'Europe/Berlin' })
    .saveAsTable('t', { mode: 'overwrite', replaceWhere: `p::date = '2025-06-01'` })
  expect(await ids()).toEqual([2, 3])
})

test('replaceWhere takes parameters of its own, by position or by name', async () => {
  await save(`(1, 'a'), (2, 'it''s'), (3, 'c')`)
  await save(`(4, 'it''s')`, { mode: 'overwrite', replaceWhere: 'p = ? and id > ?', values: [`it's`, 1] })
  await mesh
    .sql(`select $p::int id, 'a' p`, { values: { p: 5 } })
    .saveAsTable('t', { mode: 'overwrite', replaceWhere: 'p in $p', values: { p: ['a', 'c'] } })
  expect(await ids()).toEqual([4, 5])
  await expect(save(`(6, 'a')`, { mode: 'overwrite', replaceWhere: 'p = $1' })).rejects.toThrow('{ values }')
})

test('a dynamic overwrite keeps the other partitions', async () => {
  await save(`(1, 'a'), (2, 'b')`, { partitionBy: 'p' })
  await save(`(3, 'a')`, { mode: 'overwrite', partitionOverwriteMode: 'dynamic' })
  expect(await ids()).toEqual([2, 3])
})

test('mergeSchema adds columns, also in concurrent saves', async () => {
  await mesh.execute('create table t (id int not null, p text)')
  const add = (row: object, options: TableSaveOptions = {}): Promise<SavedTable> =>
    mesh.parallelize([row]).saveAsTable('t', { mode: 'append', mergeSchema: true, ...options })
  await expect(add({ id: 1, x: true }, { mergeSchema: false })).rejects.toThrow('has no column "x"')
  await Promise.all([add({ ID: 1, x: true }), add({ id: 2, at: new Date(5) })])
  expect(warnings.splice(0)).toEqual([expect.stringContaining('timestampNtz')])
  await add({ id: 3, y: 'y' }, { mode: 'overwrite', replaceWhere: `y = 'y'` })
  const empty = { p: null, x: null, at: null, y: null }
  expect(await mesh.sql('from t order by id').collect()).toEqual([
    { ...empty, id: 1, x: true },
    { ...empty, id: 2, at: new Date(5) },
    { ...empty, id: 3, y: 'y' },
  ])
  await add({ id: 4 }, { mode: 'overwrite' })
  expect(await mesh.table('t').collect()).toEqual([{ ...empty, id: 4 }])
  await expect(add({ z: 1 })).rejects.toThrow('NOT NULL')
})

test('a save with txnAppId and txnVersion is idempotent', async () => {
  const batch = (id: number, txnVersion: number, txnAppId = 'nightly'): Promise<SavedTable> =>
    save(`(${id}, 'a')`, { mode: 'append', txnAppId, txnVersion })
  await batch(1, 0)
  const results = await Promise.all([batch(2, 5), batch(2, 5)])
  expect(results.map(({ rowCount }) => rowCount).sort((a, b) => a - b)).toEqual([0, 1])
  expect(await batch(3, 4)).toEqual({ version: 1, rowCount: 0, skipped: true })
  expect(warnings.splice(0)).toEqual([expect.stringMatching(/txnVersion 4 was skipped.* has recorded 5/)])
  await batch(4, 0, 'other')
  expect(await ids()).toEqual([1, 2, 4])
})

test.each<TableSaveOptions>([
  { txnAppId: 'a' },
  { txnAppId: 'a', txnVersion: 1.5 },
  { mode: 'overwrite', replaceWhere: ' ' },
  { mode: 'overwrite', replaceWhere: 'true', partitionOverwriteMode: 'dynamic' },
])('the options %j are rejected', async options => {
  await expect(save(`(1, 'a')`, options)).rejects.toMatchObject({ code: 'PLAN_INVALID' })
})
