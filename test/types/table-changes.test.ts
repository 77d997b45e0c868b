import { expect, expectTypeOf, test } from 'vitest'
import { createLocal, type ChangeBatch, type ChangeType, type TableChangesOptions } from '../../src/index.ts'

test('the rows of a batch have the columns of the table and of the change', async () => {
  await using mesh = createLocal()
  await mesh.execute('create table t as select 1 as id')
  const seen = []
  for await (const { rows } of mesh.tableChanges<{ id: number }>('t', { checkpoint: 'c' }))
    seen.push(...(await rows.where(row => row._change_type.eq('insert')).collect()))
  expectTypeOf(seen[0]!).toExtend<{
    id: number
    _change_type: 'insert' | 'delete'
    _commit_version: bigint
  }>()
  expect(seen).toEqual([{ id: 1, _change_type: 'insert', _commit_version: 0n }])
})

test('the type of a change includes updates if there may be keys', async () => {
  await using mesh = createLocal()
  const plain = mesh.tableChanges<{ id: number }>('t', { checkpoint: 'c', startingVersion: 'latest' })
  expectTypeOf(plain).toEqualTypeOf<AsyncIterable<ChangeBatch<{ id: number }>>>()
  const keyed = mesh.tableChanges<{ id: number }>('t', { checkpoint: 'c', keys: ['id'] })
  expectTypeOf(keyed).toEqualTypeOf<AsyncIterable<ChangeBatch<{ id: number }, ChangeType>>>()
  const options: TableChangesOptions = { checkpoint: 'c' }
  expectTypeOf(mesh.tableChanges<{ id: number }>('t', options)).toEqualTypeOf<typeof keyed>()
})
