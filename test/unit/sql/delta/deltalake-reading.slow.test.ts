import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { metaData, commitOf, PROTOCOL } from '../../../support/sql/delta-logs.ts'
import { copyIn, hasDeltalake, python } from '../../../support/sql/deltalake.ts'
import { tempFolder } from '../../../support/temp-folder.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** Shoal reads what deltalake from PyPI wrote. */

const WRITE = String.raw`
import sys, os, datetime as dt, pyarrow as pa, pyarrow.parquet as pq
from decimal import Decimal
from deltalake import DeltaTable, write_deltalake as write
os.chdir(sys.argv[1])
moment = dt.datetime(2024, 2, 29, 1, 2, 3, 456789)
scalars = {
  'bool': (True, pa.bool_()), 'i8': (-128, pa.int8()), 'i16': (32767, pa.int16()), 'i32': (-2**31, pa.int32()),
  'i64': (2**63 - 1, pa.int64()), 'f32': (1.1, pa.float32()), 'f64': (float('-inf'), pa.float64()),
  'dec': (Decimal('12345678901234567890.12'), pa.decimal128(30, 2)), 'text': ("a/b %20 é+'😀", pa.string()),
  'bytes': (b'\x00\xffa', pa.binary()), 'day': (dt.date(1969, 12, 31), pa.date32()),
  'ts': (moment, pa.timestamp('us', 'UTC')), 'ntz': (moment, pa.timestamp('us')),
}
struct = pa.struct([(name, type) for name, (_, type) in scalars.items()])
row = {name: value for name, (value, _) in scalars.items()}
flat = {'id': pa.array([1, 2], pa.int32()), **{name: pa.array([value, None], type) for name, (value, type) in scalars.items()}}
write('flat', pa.table(flat))
for name in scalars: write('by_' + name, pa.table(flat), partition_by=[name])
write('nested', pa.table({'id': flat['id'], 's': pa.array([row, None], struct), 'l': pa.array([[row], None], pa.list_(struct)),
  'm': pa.array([[('k', row)], None], pa.map_(pa.string(), struct)), 'nothing': pa.nulls(2)}))

write('orders', pa.table({'id': [1, 2, 3], 'day': ['a', 'a', 'b'], 'amount': [10, 20, 30]}), partition_by=['day'])
DeltaTable('orders').delete('id = 2')
DeltaTable('orders').update({'amount': '25'}, predicate='id = 3')
DeltaTable('orders').create_checkpoint()
write('orders', pa.table({'id': [4], 'day': ['c d'], 'amount': [40], 'note': ['new']}), mode='append', schema_mode='merge')

write('mapped', pa.table({'id': [1]}), configuration={'delta.columnMapping.mode': 'name'})
write('nan', pa.table({'d': [1.0, float('nan')]}))
os.mkdir('spark')
pq.write_table(pa.table({'ts': flat['ts']}), 'spark/0.parquet', use_deprecated_int96_timestamps=True)
`

const TEXTS = {
  bool: 'true',
  i8: '-128',
  i16: '32767',
  i32: '-2147483648',
  i64: '9223372036854775807',
  f32: '1.1',
  f64: '-inf',
  dec: '12345678901234567890.12',
  text: `a/b %20 é+'😀`,
  bytes: String.raw`\x00\xFFa`,
  day: '1969-12-31',
  ts: '2024-02-29 10:02:03.456789+09',
  ntz: '2024-02-29 01:02:03.456789',
}
const VALUES = {
  bool: true,
  i8: -128,
  i16: 32767,
  i32: -(2 ** 31),
  i64: 2n ** 63n - 1n,
  f32: Math.fround(1.1),
  f64: -Infinity,
  dec: TEXTS.dec,
  text: TEXTS.text,
  bytes: new Uint8Array([0, 255, 97]),
  day: new Date('1969-12-31'),
  ts: new Date('2024-02-29T01:02:03.456Z'),
  ntz: new Date('2024-02-29T01:02:03.456Z'),
}
const NAMES = Object.keys(VALUES)
const NULLS = Object.fromEntries(NAMES.map(name => [name, null]))

describe.runIf(hasDeltalake)('tables written by the Python deltalake package', () => {
  const mesh = createLocal()
  let folder
  afterAll(() => folder[Symbol.asyncDispose]())
  beforeAll(async () => {
    folder = await tempFolder('deltalake')
    await python(WRITE, folder.path)
    copyIn(mesh.files, folder.path, '')
  }, 120_000)
  const texts = (sql: string): Promise<unknown[]> =>
    mesh.sql(sql, { asText: true, timeZone: 'Asia/Tokyo' }).collect()
  const rows = async (path: string): Promise<unknown[]> =>
    (await mesh.parquet<{ id: number }>(path, { decimals: 'string' }).collect()).sort((a, b) => a.id - b.id)

  test.for(['flat', ...NAMES.map(name => `by_${name}`)])(
    'values of every type are read correctly from the table %s',
    async name => {
      expect(await texts(`select * exclude (id) from '/${name}' order by id`)).toEqual([TEXTS, NULLS])
      expect(await rows(`/${name}`)).toEqual([
        { id: 1, ...VALUES },
        { id: 2, ...NULLS },
      ])
    },
  )

  test('file skipping never drops a file with a matching row', async () => {
    const all = Object.entries(TEXTS).map(([name, text]) => `${name} = '${text.replaceAll("'", "''")}'`)
    expect(await texts(`select id from '/by_bool' where ${all.join(' and ')}`)).toEqual([{ id: '1' }])
    expect(await texts(`from '/nan' where d > 5`)).toEqual([{ d: 'nan' }])
  })

  test('values of every type are read correctly inside structs, lists and maps', async () => {
    for (const struct of ['s', 'l[1]', `m['k']`])
      expect(await texts(`select unnest(${struct}) from '/nested' order by id`)).toEqual([TEXTS, NULLS])
    expect(await rows('/nested')).toEqual([
      { id: 1, s: VALUES, l: [VALUES], m: { k: VALUES }, nothing: null },
      { id: 2, s: null, l: null, m: null, nothing: null },
    ])
    expect(await texts(`select count(nothing) as n from '/nested'`)).toEqual([{ n: '0' }])
  })

  test('a table with deletes, updates, an added column and a checkpoint is read correctly', async () => {
    expect(await mesh.parquet('/orders', { version: 1 }).count()).toBe(2)
    for (const path of mesh.files.list('/orders/_delta_log'))
      if (/[012]\.json$/.test(path)) mesh.files.discard(path)
    expect(await texts(`from '/orders' order by id`)).toEqual([
      { id: '1', day: 'a', amount: '10', note: null },
      { id: '3', day: 'b', amount: '25', note: null },
      { id: '4', day: 'c d', amount: '40', note: 'new' },
    ])
  })

  test('mapped columns have their logical names', async () => {
    expect(await texts(`from '/mapped'`)).toEqual([{ id: '1' }])
  })

  test('the INT96 timestamps of Spark are instants', async () => {
    const size = readFileSync(`${folder.path}/spark/0.parquet`).length
    const add = { path: '0.parquet', size, modificationTime: 0, dataChange: true }
    const commit = commitOf([PROTOCOL, metaData({ ts: 'timestamp' }), { add }])
    mesh.files.write('/spark/_delta_log/00000000000000000000.json', commit)
    expect(await texts(`from '/spark'`)).toEqual([{ ts: TEXTS.ts }, { ts: null }])
  })
})
