import { expect, test } from 'vitest'
import type { DeltaType } from '../../../../src/sql/delta/log/schema.ts'
import { metaData, PROTOCOL, structOf } from '../../../support/sql/delta-logs.ts'
import { useLocalTable } from '../../../support/sql/local-table.ts'

const { mesh, rows, commit } = useLocalTable()

/** A table with one column, as Spark declares it. */
async function create(type: DeltaType, declared: string): Promise<void> {
  const schemaString = JSON.stringify(structOf({ code: type }, { __CHAR_VARCHAR_TYPE_STRING: declared }))
  await commit(PROTOCOL, metaData({}, { schemaString }))
}

test('varchar(n) counts characters, and drops only excess spaces', async () => {
  await create('string', 'varchar(3)')
  await mesh.execute(`insert into t values ('ä😀c'), ('a     '), (''), (null)`)
  expect(await rows('from t')).toEqual([['ä😀c'], ['a  '], [''], [null]])
  await expect(mesh.execute(`insert into t values ('abcd')`)).rejects.toMatchObject({
    code: 'SQL_FAILED',
    message: expect.stringMatching(/"code".*abcd is too long.*varchar\(3\)/),
  })
})

test('the declared length of each nested string is enforced, and char(n) is padded', async () => {
  const list = { type: 'array', elementType: 'string', containsNull: true } as const
  const map = { type: 'map', keyType: 'string', valueType: list, valueContainsNull: true } as const
  await create(
    structOf({ string: 'string', m: map, c: 'string' }),
    'struct<string:string,m:map<varchar(1),array<varchar(2)>>,c:char(3)>',
  )
  await mesh.execute(`insert into t select {'string': 'any length', m: map {'k': ['ab']}, c: 'x'}`)
  expect(await rows('from t')).toEqual([[{ string: 'any length', m: { k: ['ab'] }, c: 'x  ' }]])
  await expect(mesh.execute(`insert into t select '{"m": {"k": ["abc"]}}'::json`)).rejects.toThrow(
    /"code\.m\.value\[\]".*varchar\(2\)/,
  )
})
