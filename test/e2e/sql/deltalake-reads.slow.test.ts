import { describe, expect, test } from 'vitest'
import { commitName } from '../../../src/sql/delta/log/log-files.ts'
import { vacuum } from '../../../src/sql/delta/write/vacuum.ts'
import { copyIn, copyOut, hasDeltalake, python } from '../../support/sql/deltalake.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { createLocal } from '../../../src/sql/index.ts'

/** deltalake from PyPI reads what Shoal has written. */

/** For each column, two values in SQL, and the same in Python. The third row is NULL. */
const SCALARS: Record<string, [type: string, sql: string, python: string]> = {
  boolean: ['boolean', 'false, true', 'False, True'],
  byte: ['tinyint', '-128, 127', '-128, 127'],
  short: ['smallint', '-32768, 32767', '-32768, 32767'],
  int: ['int', '-2147483648, 2147483647', '-2**31, 2**31-1'],
  long: ['bigint', '-9223372036854775808, 9007199254740993', '-2**63, 2**53+1'],
  ubigint: ['ubigint', '0, 18446744073709551615', 'D(0), D(2**64-1)'],
  huge: ['hugeint', `-1, ${'9'.repeat(38)}`, `D(-1), D('${'9'.repeat(38)}')`],
  float: ['float', `'-1.5', 'inf'`, `-1.5, float('inf')`],
  double: ['double', `'0.1', '1e20'`, '0.1, 1e20'],
  cents: ['decimal(2,2)', '-0.5, 0.01', `D('-0.5'), D('0.01')`],
  wide: [
    'decimal(38,2)',
    '-1.25, 123456789012345678901234567890.12',
    `D('-1.25'), D('123456789012345678901234567890.12')`,
  ],
  'a b': ['varchar', `'a/b % é+''x', repeat('😀', 40)`, `"a/b % é+'x", '😀' * 40`],
  uuid: ['uuid', `'${'0'.repeat(32)}', '${'f'.repeat(32)}'`, 'str(UUID(int=0)), str(UUID(int=2**128-1))'],
  enum: [`enum('b', 'a')`, `'a', 'b'`, `'a', 'b'`],
  json: ['json', `'"x"', '{"a":1}'`, `'"x"', '{"a":1}'`],
  date: ['date', `'0001-01-02', '9999-12-31'`, 'date(1, 1, 2), date(9999, 12, 31)'],
  ntz: [
    'timestamp',
    `'1969-12-31 23:59:59.999999', '2020-01-01 00:00:00.123456'`,
    'datetime(1969, 12, 31, 23, 59, 59, 999999), datetime(2020, 1, 1, 0, 0, 0, 123456)',
  ],
  ns: [
    'timestamp_ns',
    `'1960-01-01', '2020-01-01 00:00:00.5'`,
    'datetime(1960, 1, 1), datetime(2020, 1, 1, 0, 0, 0, 500000)',
  ],
  tz: [
    'timestamptz',
    `'1960-01-01 00:00:00Z', '2020-01-01 02:00:00.000001+02'`,
    'datetime(1960, 1, 1, tzinfo=UTC), datetime(2020, 1, 1, 0, 0, 0, 1, UTC)',
  ],
}
const OTHERS: typeof SCALARS = {
  blob: ['blob', String.raw`'', '\x00\xFF'`, String.raw`b'', b'\x00\xff'`],
  list: ['utinyint[][]', '[], [[255, null], null]', '[], [[255, None], None]'],
  array: ['float[2]', '[1, 2], [3, null]', '[1, 2], [3, None]'],
  map: [
    'map(varchar, date)',
    `map {}, map {'a': '2020-01-01', 'b': null}`,
    `[], [('a', date(2020, 1, 1)), ('b', None)]`,
  ],
  struct: [
    'struct(a hugeint, "b c" timestamptz[])',
    `{'a': null, 'b c': null}, {'a': 1, 'b c': ['2020-01-01 00:00:00Z']}`,
    `{'a': None, 'b c': None}, {'a': D(1), 'b c': [datetime(2020, 1, 1, tzinfo=UTC)]}`,
  ],
}

const HEAD = `
import sys, pyarrow as pa, pyarrow.compute as pc
from datetime import date, datetime, UTC
from decimal import Decimal as D
from uuid import UUID
from deltalake import DeltaTable, QueryBuilder, write_deltalake
def rows(table, where = 'true'):
    return pa.table(QueryBuilder().register('t', table).execute(f'select * from t where {where} order by id').read_all())
`

function queryOf(columns: typeof SCALARS): string {
  const items = Object.entries(columns).map(
    ([name, [type, sql]]) => `unnest([${sql}, null])::${type} as "${name}"`,
  )
  return `select unnest([0, 1, 2]) id, ${items.join(', ')}`
}

function valuesOf(columns: typeof SCALARS): string {
  return `{${Object.entries(columns)
    .map(([name, [, , values]]) => `'${name}': [${values}, None]`)
    .join()}}`
}

describe.runIf(hasDeltalake)('deltalake', () => {
  test('reads every type, as a column and as a partition column, and finds rows by our statistics', async () => {
    await using folder = await tempFolder('delta')
    const mesh = createLocal()
    const all = { ...SCALARS, ...OTHERS }
    const options = { timeZone: 'Asia/Tokyo' }
    await mesh.sql(queryOf(all), options).saveAsTable('columns', { partitionBy: 'id' })
    await mesh.sql(queryOf(SCALARS), options).saveAsTable('partitions', { partitionBy: Object.keys(SCALARS) })
    copyOut(mesh.files, '/tables', folder.path)
    const script = `${HEAD}
for name, expected in [('columns', ${valuesOf(all)}), ('partitions', ${valuesOf(SCALARS)})]:
    table = DeltaTable(sys.argv[1] + '/' + name)
    dataset = table.to_pyarrow_dataset()
    for found in rows(table), dataset.to_table().sort_by('id'):
        for column, values in expected.items():
            if found[column].to_pylist() != values: print(name, column, found[column].to_pylist())
    for column in ${valuesOf(SCALARS)}:
        for id in 0, 1:
            value = pa.scalar(expected[column][id], dataset.schema.field(column).type)
            if dataset.to_table(filter=pc.field(column) == value)['id'].to_pylist() != [id]: print(name, 'misses', column, id)
print('checked')`
    expect(await python(script, folder.path)).toBe('checked\n')
    const texts = (from: string): Promise<unknown> =>
      mesh
        .sql(
          `select ${Object.keys(SCALARS)
            .map(name => `"${name}"`)
            .join()} from ${from} order by id`,
          { asText: true },
        )
        .collect()
    expect(await texts('partitions')).toEqual(await texts('columns'))
  })

  test('reads the results of UPDATE, DELETE, MERGE and a save with replaceWhere and mergeSchema', async () => {
    await using folder = await tempFolder('delta')
    const mesh = createLocal()
    await mesh.execute(`
      create table t partitioned by (p) as select i::int id, (i % 2)::int p from range(6) r(i);
      update t set p = 2 where id = 0;
      delete from t where id = 1;
      merge into t using (values (2, 3), (6, 3)) s(id, p) using (id) when matched then update set * when not matched then insert *`)
    const options = { replaceWhere: 'id = 3', mergeSchema: true, txnAppId: 'a', txnVersion: 7 }
    await mesh.sql(`select 3 id, 1 p, 'new' note`).saveAsTable('t', { mode: 'overwrite', ...options })
    copyOut(mesh.files, '/tables/t', folder.path)
    const script = `${HEAD}
table = DeltaTable(sys.argv[1])
print(*(f"{row['id']}:{row['p']}:{row['note']}" for row in rows(table).to_pylist()))
print(table.transaction_version('a'), *(commit['operation'] for commit in table.history()))`
    expect(await python(script, folder.path)).toBe(
      '0:2:None 2:3:None 3:1:new 4:0:None 5:1:None 6:3:None\n7 WRITE MERGE DELETE UPDATE WRITE\n',
    )
  })

  test('reads earlier versions and our checkpoint, and writes in turn with Shoal', async () => {
    await using folder = await tempFolder('delta')
    const mesh = createLocal()
    const save = (id: number, p: string, mode: 'append' | 'overwritePartitions'): Promise<void> =>
      mesh.sql(`select ${id}::bigint id, timestamptz '${p}' p`).saveAsTable('/t', { mode, partitionBy: 'p' })
    await save(1, '2020-01-01', 'append')
    await save(2, '2020-01-01', 'overwritePartitions')
    copyOut(mesh.files, '/t', `${folder.path}/first`)
    const appending = `${HEAD}
print(rows(DeltaTable(sys.argv[1], version=0))['id'].to_pylist(), rows(DeltaTable(sys.argv[1]))['id'].to_pylist())
write_deltalake(sys.argv[1], pa.table({'id': [3, 4], 'p': [datetime(2020, 1, day, tzinfo=UTC) for day in (2, 3)]}), mode='append')`
    expect(await python(appending, `${folder.path}/first`)).toBe('[1] [2]\n')
    copyIn(mesh.files, `${folder.path}/first`, '/t')
    for (let version = 3; version < 100; version++)
      mesh.files.write(
        `/t/_delta_log/${commitName(version)}`,
        JSON.stringify({ txn: { appId: 'a', version } }),
      )
    await save(5, '2020-01-02', 'overwritePartitions')
    await save(6, '2020-01-02', 'append')
    expect(await vacuum(mesh.files, '/t', { retainMs: 0 })).toMatchObject({ files: 2 })
    for (let version = 0; version < 100; version++)
      await mesh.files.store.remove(`/t/_delta_log/${commitName(version)}`)
    copyOut(mesh.files, '/t', `${folder.path}/second`)
    const reading = `${HEAD}
table = DeltaTable(sys.argv[1])
print(rows(table)['id'].to_pylist(), rows(table, 'id > 4')['id'].to_pylist(), table.transaction_version('a'), len(list(table.history())))`
    expect(await python(reading, `${folder.path}/second`)).toBe('[2, 4, 5, 6] [5, 6] 99 2\n')
  })

  test('reads added columns, merged files, a restored version and their history', async () => {
    await using folder = await tempFolder('delta')
    const mesh = createLocal()
    await mesh.execute(`create table '/t' partitioned by (p) as select 1 id, 'a' p; insert into '/t' values (2, 'a');
      alter table '/t' add column ts timestamp; insert into '/t' values (3, 'a', '2020-01-01'); optimize '/t';
      create or replace table '/t' as select 9 id; restore table '/t' to version as of 4; vacuum '/t' retain 0 hours`)
    copyOut(mesh.files, '/t', folder.path)
    const reading = `${HEAD}
table = DeltaTable(sys.argv[1])
found = rows(table)
print(found['id'].to_pylist(), found['ts'].null_count, len(table.file_uris()), [each['operation'] for each in table.history(5)])`
    expect(await python(reading, folder.path)).toBe(
      `[1, 2, 3] 2 1 ['RESTORE', 'WRITE', 'OPTIMIZE', 'WRITE', 'ADD COLUMNS']\n`,
    )
  })
})
