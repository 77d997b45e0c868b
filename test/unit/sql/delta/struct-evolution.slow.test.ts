import { expect, test } from 'vitest'
import { metaData, PROTOCOL } from '../../../support/sql/delta-logs.ts'
import { copyOut, hasDeltalake, python } from '../../../support/sql/deltalake.ts'
import { T, useLocalTable } from '../../../support/sql/local-table.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const { mesh, latest, commit, warnings } = useLocalTable()
const MERGING = { mode: 'append', mergeSchema: true } as const

const EVOLVED = [
  {
    id: 1,
    s: { a: 1, in: { x: 1, y: null }, b: null },
    l: [{ a: 1, b: null }, null],
    m: { k: { a: 1, b: null } },
  },
  { id: 2, s: null, l: null, m: null },
  {
    id: 3,
    s: { a: 3, in: { x: null, y: 'y' }, b: 'b' },
    l: [{ a: null, b: 'b' }],
    m: { k: { a: 3, b: 'b' } },
  },
]

async function evolve(): Promise<void> {
  await mesh.execute(`create table t as from (values
    (1, {a: 1, "in": {x: 1}}, [{a: 1}, null], map {'k': {a: 1}}), (2, null, null, null)) v(id, s, l, m)`)
  await mesh
    .sql(`select 3 id, {b: 'b', "in": {y: 'y'}, A: 3.0} S, [{b: 'b'}] l, map {'k': {b: 'b', a: 3}} m`)
    .saveAsTable('t', MERGING)
}

test('mergeSchema adds fields to structs, also in lists and maps, and older rows have NULL in them', async () => {
  await evolve()
  expect(await mesh.sql('from t order by id').collect()).toEqual(EVOLVED)
  expect(await mesh.parquet(T).collect()).toEqual(EVOLVED)
  await mesh.execute('optimize t')
  expect(await mesh.table('t').collect()).toEqual(EVOLVED)
  expect((await mesh.table('t', { version: 0 }).first())?.['s']).toEqual({ a: 1, in: { x: 1 } })
  expect(warnings).toEqual([])
})

test.skipIf(!hasDeltalake)('deltalake reads the files from before a struct gained fields', async () => {
  await evolve()
  await using folder = await tempFolder('structs')
  copyOut(mesh.files, T, folder.path)
  const script = `
import sys, json
from deltalake import DeltaTable
rows = DeltaTable(sys.argv[1]).to_pyarrow_table().sort_by('id').to_pylist()
print(json.dumps([{**row, 'm': row['m'] and dict(row['m'])} for row in rows]))`
  expect(JSON.parse(await python(script, folder.path))).toEqual(EVOLVED)
})

test('the objects of an RDD add fields with mergeSchema, unless they are JSON', async () => {
  await mesh.execute(`create table t as select {country: 'NO'} geo`)
  const rows = mesh.parallelize([{ geo: { city: 'Lund', country: 'SE' } }])
  await expect(rows.saveAsTable('t', { ...MERGING, nested: false })).rejects.toThrow(
    /column "geo".*not from JSON/,
  )
  await expect(rows.saveAsTable('t', { mode: 'append' })).rejects.toThrow(/"city"; mergeSchema/)
  await rows.saveAsTable('t', MERGING)
  expect(await mesh.sql('select geo.city from t').collect()).toEqual([{ city: null }, { city: 'Lund' }])
})

test('a query without rows adds its fields, and changes no other type', async () => {
  await mesh.execute('create table t (s struct(a int) not null)')
  await mesh.sql(`select {a: 'text', b: true} s where false`).saveAsTable('t', MERGING)
  const fields = [
    { name: 'a', type: 'integer' },
    { name: 'b', type: 'boolean', nullable: true },
  ]
  expect((await latest()).fields).toMatchObject([{ nullable: false, type: { fields } }])
})

test('a struct whose strings have a declared length gains no fields', async () => {
  const type = { type: 'struct', fields: [{ name: 'a', type: 'string' }] }
  const metadata = { __CHAR_VARCHAR_TYPE_STRING: 'struct<a:varchar(3)>' }
  const schemaString = JSON.stringify({ type: 'struct', fields: [{ name: 's', type, metadata }] })
  await commit(PROTOCOL, metaData({}, { schemaString }))
  await mesh.sql(`select {a: 'a'} s`).saveAsTable('t', MERGING)
  await expect(mesh.sql(`select {b: 1} s`).saveAsTable('t', MERGING)).rejects.toThrow(/"s".*declared length/)
})
