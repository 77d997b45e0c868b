import { expect, test } from 'vitest'
import { duckTypeOf } from '../../../../src/sql/delta/log/schema.ts'
import { metaData, PROTOCOL } from '../../../support/sql/delta-logs.ts'
import { copyOut, hasDeltalake, python } from '../../../support/sql/deltalake.ts'
import { T, useLocalTable } from '../../../support/sql/local-table.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const { mesh, rows, latest, commit, atPublish, warnings } = useLocalTable()

const types = async (): Promise<string[]> => (await latest()).fields.map(({ type }) => duckTypeOf(type))
const CHANGED = `create table t (id not null, s, p) partitioned by (p) as select 1, {l: [map {'k': 2}]}, '7';
  alter table t alter column ID set data type double;
  alter table t change column s.l.element.value type string;
  alter table t change p p long`

test('changes columns, nested values and partition columns, and keeps NOT NULL and the history', async () => {
  await mesh.execute(CHANGED)
  expect(await types()).toEqual(['DOUBLE', 'STRUCT("l" MAP(VARCHAR, VARCHAR)[])', 'BIGINT'])
  expect(await rows('from t where p = 7')).toEqual([[1, { l: [{ k: '2' }] }, 7]])
  await expect(mesh.execute('alter table t alter id type int using null')).rejects.toThrow('NOT NULL')
  expect(await mesh.execute('alter table t alter p type bigint')).toMatchObject({ version: 3 })
  const before = [[1, { l: [{ k: 2 }] }, '7']]
  expect(await rows('from t at (version => 0)')).toEqual(before)
  expect(await rows('restore t version as of 0; from t')).toEqual(before)
  expect(warnings).toEqual([])
})

test.skipIf(!hasDeltalake)('deltalake reads each version', async () => {
  await mesh.execute(CHANGED)
  await using folder = await tempFolder('retyped')
  copyOut(mesh.files, T, folder.path)
  const script = `
import sys
from deltalake import DeltaTable
print([list(DeltaTable(sys.argv[1], version=v).to_pyarrow_table(columns=['id', 'p']).to_pylist()[0].values()) for v in (0, 1, 3)])`
  expect(await python(script, folder.path)).toBe(`[[1, '7'], [1.0, '7'], [1.0, 7]]\n`)
})

test('only USING changes a value', async () => {
  await mesh.execute(`create table t as select 1.6::double a, '01067' b, 9007199254740993 c, '1.50' d,
    0.12345678901234567891 e, '0.12345678901234567891' f, timestamp '2026-01-01 10:00' g`)
  for (const change of [
    'a type float',
    'b type int',
    'c type double',
    'e type double',
    'f type double',
    'g type date',
  ])
    await expect(mesh.execute(`alter table t alter ${change}`), change).rejects.toThrow('would change')
  const message = await mesh.execute('alter table t alter a type int').then(() => '', String)
  await mesh.execute(`alter table t ${/ALTER COLUMN.*/.exec(message)![0]}; alter table t alter d type double`)
  await mesh.execute('alter table t alter b type int using t.b::int + a + ?', { values: [1] })
  expect(await rows('select a, b, d from t')).toEqual([[2, 1070, 1.5]])
})

test('text keeps the escapes of JSON, and a short year needs its format', async () => {
  const text = 'a\n"b"\t\\'
  const values = [JSON.stringify({ l: [text, null], n: 1 }), JSON.stringify({ text, n: 'x' })]
  await mesh.execute(`create table t as select ? a, ? b, '25/03/24' c, '2024-03-25' d`, { values })
  await expect(mesh.execute('alter table t alter a type struct(n int)')).rejects.toThrow('with USING')
  await mesh.execute('alter table t alter a type struct(l text[], n int); alter table t alter d type date')
  for (const change of ['b type struct(text text, n int)', 'c type date']) {
    const message = await mesh.execute(`alter table t alter ${change}`).then(() => '', String)
    await mesh.execute(`alter table t ${/ALTER COLUMN.*/.exec(message)![0]}`)
  }
  expect(await rows('select a, b, c = d from t')).toEqual([
    [{ l: [text, null], n: 1 }, { text, n: null }, true],
  ])
})

test.each(['00:30', '00:00'])('instants at %s stay the same in another time zone', async time => {
  const at = new Date(`2026-10-25T${time}Z`)
  await mesh.parallelize([{ a: at, b: at }], 1).saveAsTable('t')
  await mesh.execute('alter table t alter a type timestamptz', { timeZone: 'Europe/Berlin' })
  expect(await rows('from t')).toEqual([[at, at]])
})

test('converts rows that are appended meanwhile, once', async () => {
  await mesh.execute('create table t as select 1 n')
  atPublish(async publish => {
    await mesh.execute('insert into t values (2)')
    await publish()
  })
  await mesh.execute('alter table t alter n type text using n * 10')
  expect(await rows('from t order by n')).toEqual([['10'], ['20']])
})

test('a change that cannot apply names the cause', async () => {
  await mesh.execute('create table t (a int, s struct(x int, y int), p int) partitioned by (p)')
  for (const [change, reason] of [
    ['b type int', 'no column "b"'],
    ['s.z type int', 'no "s.z"'],
    ['a int', 'expected TYPE'],
    ['a type int, p type int', 'one column'],
    ['a type uuid', 'Delta Lake tables lack'],
    ['a type int using unnest([1, 2])', 'UNNEST'],
    ['s.x type int using 1', 'whole column'],
    ['s type struct(x int)', 'would lose its field "y"'],
    ['p type int[] using [p]', 'cannot be a partition column'],
  ] as const)
    await expect(mesh.execute(`alter table t alter ${change}`), change).rejects.toThrow(reason)
  const txn = { txnAppId: 'a', txnVersion: 0 }
  await expect(mesh.execute('alter table t alter a type int using a + 1', txn)).rejects.toThrow('twice')
  expect((await latest()).version).toBe(0)
})

test('delta.dataSkippingStatsColumns follows the columns', async () => {
  const property = 'delta.dataSkippingStatsColumns'
  await commit(
    PROTOCOL,
    metaData({ id: 'long', v: 'long', w: 'long' }, { configuration: { [property]: 'id, V' } }),
  )
  for (const [change, expected] of [
    ['rename v to "a,b.c"', 'id,`a,b.c`'],
    ['drop id', '`a,b.c`'],
    ['drop "a,b.c"', undefined],
  ] as const) {
    await mesh.execute(`alter table t ${change}`)
    expect((await latest()).metadata.configuration[property]).toBe(expected)
  }
})

test('table_changes reads a long decimal that has become a DOUBLE', async () => {
  await mesh.execute('create table t as select 19.99::decimal(38,18) n; alter table t alter n type double')
  expect(await rows(`select n from table_changes('t', 0)`)).toEqual([[19.99]])
})
