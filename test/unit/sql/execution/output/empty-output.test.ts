import { expect, test, vi } from 'vitest'
import { Database } from '../../../../../src/sql/duckdb/database.ts'
import { createLocal } from '../../../../../src/sql/index.ts'

const mesh = createLocal()
const oneRow = mesh.parallelize([{ id: 1 }, { id: 2 }], 8).filter(({ id }) => id === 2)

async function copiesOf(action: () => Promise<unknown>): Promise<string[]> {
  using run = vi.spyOn(Database.prototype, 'run')
  await action()
  return run.mock.calls.map(([sql]) => sql).filter(sql => sql.startsWith('COPY'))
}

test('a save to a table writes only the partitions that have rows', async () => {
  await oneRow.saveAsTable('t')
  const copies = await copiesOf(() => oneRow.saveAsTable('t', { mode: 'append' }))
  expect(copies, copies.join('\n')).toHaveLength(1)
  expect(await mesh.sql('from t').collect()).toEqual([{ id: 2 }, { id: 2 }])
})

test('a query exchanges only the partitions that have rows', async () => {
  const copies = await copiesOf(async () => expect(await oneRow.toDF().collect()).toEqual([{ id: 2 }]))
  // A second step may coalesce the partitions.
  expect(copies.length, copies.join('\n')).toBeLessThanOrEqual(2)
})

test('a dataset without rows still creates its table, and an aggregate of it still saves a row', async () => {
  const none = oneRow.filter(() => false)
  await none.saveAsTable('empty', { columns: { id: 'DOUBLE' } })
  expect(await mesh.sql('select id from empty').collect()).toEqual([])
  await mesh
    .sql('select count(*)::int n from e', { tables: { e: { rows: none, columns: { id: 'DOUBLE' } } } })
    .saveAsTable('counted')
  expect(await mesh.sql('from counted').collect()).toEqual([{ n: 0 }])
})
