import { crc32 } from 'node:zlib'
import { afterAll, expect, test } from 'vitest'
import type { DeltaType, Field } from '../../../../src/sql/delta/log/schema.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { metaData, PROTOCOL, WrittenLog } from '../../../support/sql/delta-logs.ts'
import { bitmapOf, inline } from '../../../support/sql/deletion-vectors.ts'
import { Duck } from '../../../support/sql/duckdb.ts'

/** Deletion vectors and column mapping in forms that the tables of Spark lack. */

const duck = await Duck.open()
afterAll(() => duck[Symbol.asyncDispose]())

function start() {
  const mesh = createLocal({ onWarning: text => expect.fail(text) })
  const log = new WrittenLog(mesh.files, duck)
  const readers = [() => mesh.parquet('/t').collect(), () => mesh.sql(`from '/t'`).collect()]
  const expectRows = async (rows: object[]): Promise<void> => {
    for (const read of readers) expect(await read()).toEqual(rows)
  }
  const expectFault = async (message: string): Promise<void> => {
    for (const read of readers)
      await expect(read()).rejects.toMatchObject({
        code: 'BAD_CONTENT',
        message: expect.stringContaining(message),
      })
  }
  return { mesh, log, expectRows, expectFault }
}

test.for(['n', 'file_row_number', 'file_index'])(
  'inline deletion vectors apply to the right files in a table with a column named %s',
  async name => {
    const { log, expectRows } = start()
    const rows = (from: number): string =>
      `select range::int as id, 0 as ${name} from range(${from}, ${from + 3})`
    log.commit(
      PROTOCOL,
      metaData({ id: 'integer', [name]: 'integer' }),
      await log.add('0', rows(0)),
      await log.add('1', rows(10), inline(0, 2)),
      await log.add('2', rows(20), inline(0, 1, 2)),
      await log.add('3', rows(30), inline(1)),
      await log.add('4', rows(40)),
      await log.add('5', 'select range::int as id from range(50, 52)', inline(0)),
    )
    await expectRows([
      ...[0, 1, 2, 11, 30, 32, 40, 41, 42].map(id => ({ id, [name]: 0 })),
      { id: 51, [name]: null },
    ])
  },
)

test('a query does not fail on the values of deleted rows', async () => {
  const { log, mesh } = start()
  log.commit(
    PROTOCOL,
    metaData({ s: 'string' }),
    await log.add('0', `from (values ('bad'), ('7')) t(s)`, inline(0)),
  )
  expect(await mesh.sql(`select min(s) as s from '/t' where s::int > 0`).collect()).toEqual([{ s: '7' }])
  expect(await mesh.sql(`select max(s) as s from '/t'`).collect()).toEqual([{ s: '7' }])
})

const GOOD = bitmapOf(0, 1)

test.for<[string, { bitmap?: Buffer; checksum?: number; cut?: number; log?: object }]>([
  ['its checksum is wrong', { checksum: 1 }],
  ['does not have the 36 bytes', { cut: 20 }],
  ['does not have the 36 bytes', { log: { offset: 1_000 } }],
  ['does not have the 3 rows', { log: { cardinality: 3 } }],
  ['it is truncated', { bitmap: GOOD.subarray(0, -1) }],
  ['its format is unknown', { bitmap: GOOD.subarray(1) }],
  ['contradicts its header', { bitmap: bitmapOf(1, 1) }],
  ['outside its directory', { log: { storageType: 'p', pathOrInlineDv: '/other/vector.bin' } }],
  ['outside its directory', { log: { pathOrInlineDv: `..${'0'.repeat(20)}` } }],
  ['not valid Z85', { log: { pathOrInlineDv: '~'.repeat(20) } }],
  ['negative number', { log: { offset: -1 } }],
])(
  'a corrupt deletion vector is rejected: %s',
  async ([message, { bitmap = GOOD, checksum, cut, log: more }]) => {
    const { log, mesh, expectFault } = start()
    const file = Buffer.concat([Buffer.of(1, 0, 0, 0, bitmap.length), bitmap, Buffer.alloc(4)])
    file.writeUInt32BE(checksum ?? crc32(bitmap), file.length - 4)
    mesh.files.write('/t/x/deletion_vector_00000000-0000-0000-0000-000000000000.bin', file.subarray(0, cut))
    const place = { storageType: 'u', pathOrInlineDv: `x${'0'.repeat(20)}`, offset: 1 }
    const deletionVector = { ...place, sizeInBytes: bitmap.length, cardinality: 2, ...more }
    log.commit(
      PROTOCOL,
      metaData({ id: 'long' }),
      await log.add('0', 'from range(3) t(id)', { deletionVector }),
    )
    await expectFault(message)
  },
)

function mapped(name: string, physicalName: string, id: number, type: DeltaType = 'integer'): Field {
  const metadata = { 'delta.columnMapping.physicalName': physicalName, 'delta.columnMapping.id': id }
  return { name, type, nullable: true, metadata }
}

function mappedTable(mode: string, ...fields: Field[]): object {
  const schemaString = JSON.stringify({ type: 'struct', fields })
  return metaData({}, { schemaString, configuration: { 'delta.columnMapping.mode': mode } })
}

test('column mapping resolves swapped names at any depth, but only while its mode is set', async () => {
  const { log, expectRows } = start()
  const fields = [mapped('a', 'b', 1), mapped('b', 'a', 2)]
  const valueType: DeltaType = { type: 'struct', fields }
  const all = [...fields, mapped('s', 's', 3, { type: 'array', elementType: valueType, containsNull: true })]
  log.commit(
    PROTOCOL,
    mappedTable('name', ...all),
    await log.add('0', 'select 1 as a, 2 as b, [{a: 3, b: 4}] as s'),
  )
  await expectRows([{ a: 2, b: 1, s: [{ a: 4, b: 3 }] }])
  log.commit(mappedTable('none', ...all))
  await expectRows([{ a: 1, b: 2, s: [{ a: 3, b: 4 }] }])
})

test('column mapping by id ignores the names in files, and rejects a file without field ids', async () => {
  const { log, expectRows, expectFault } = start()
  const rows = 'select 1 as a, 2 as b, {x: 3} as c'
  const struct: DeltaType = { type: 'struct', fields: [mapped('y', 'col-4', 4)] }
  log.commit(
    PROTOCOL,
    mappedTable('id', mapped('a', 'a', 1), mapped('s', 'col-3', 3, struct)),
    await log.add('0', rows, {}, 'FIELD_IDS {a: 1, b: 2, c: {__duckdb_field_id: 3, x: 4}}'),
    await log.add('1', rows, {}, 'FIELD_IDS {a: 2, b: 1, c: {__duckdb_field_id: 3, x: 5}}'),
  )
  await expectRows([
    { a: 1, s: { y: 3 } },
    { a: 2, s: { y: null } },
  ])
  log.commit(await log.add('2', rows))
  await expectFault('/t/2: it has no field ids')
})

test('one nested field is read through column mapping and a deletion vector, also from a file that lacks it', async () => {
  const { log, mesh } = start()
  const struct: DeltaType = { type: 'struct', fields: [mapped('a', 'b', 1), mapped('b', 'a', 2)] }
  log.commit(
    PROTOCOL,
    mappedTable('name', mapped('s', 'c', 3, struct)),
    await log.add('0', 'select unnest([{a: 1, b: 2}, {a: 3, b: 4}]) as c', inline(0)),
    await log.add('1', 'select unnest([{a: 5, dropped: 6}, null]) as c'),
  )
  expect(await mesh.sql(`select s.a, s is null as absent from '/t'`).collect()).toEqual([
    { a: 4, absent: false },
    { a: null, absent: false },
    { a: null, absent: true },
  ])
})
