import { describe, expect, test, vi } from 'vitest'
import { commitName } from '../../../../src/sql/delta/log/log-files.ts'
import { compactionBatches } from '../../../../src/sql/delta/read/small-files.ts'
import { vacuum } from '../../../../src/sql/delta/write/vacuum.ts'
import { commitOf, metaData, PROTOCOL, removeOf } from '../../../support/sql/delta-logs.ts'
import { T, useLocalTable } from '../../../support/sql/local-table.ts'

const { mesh, rows, latest, commit, atPublish, warnings } = useLocalTable()
const { files } = mesh

/** An action for a file that is never read. */
function add(path: string, more = {}): { add: { path: string } } {
  const file = { path, size: 1_000, modificationTime: 0, dataChange: true, ...more }
  return { add: file }
}

describe('ALTER TABLE', () => {
  test('adds columns without rewriting files, and raises the protocol if they need it', async () => {
    await mesh.execute('create table t (id not null, p) partitioned by (p) as select 1, 2')
    const before = await latest()
    expect(await mesh.execute('alter table t add columns ("A b" decimal(4, 1), ts timestamp)')).toMatchObject(
      {
        command: 'ALTER TABLE',
        message: 'added 2 columns to t (version 1)',
      },
    )
    const after = await latest()
    expect(after.files).toEqual(before.files)
    expect(after.fields.slice(0, 2)).toEqual(before.fields)
    expect(after.protocol.readerFeatures).toEqual(['timestampNtz'])
    await mesh.execute('insert into t values (2, 2, 1.5, null)')
    expect(await rows('from t order by id')).toEqual([
      [1, 2, null, null],
      [2, 2, 1.5, null],
    ])
    expect(await mesh.execute('alter table t add column if not exists ID text')).toMatchObject({ version: 2 })
    await expect(mesh.execute('alter table t add ID text')).rejects.toThrow(/"ID" exists already/)
  })

  test('keeps a column that was added concurrently', async () => {
    await mesh.execute('create table t (a int)')
    atPublish(async publish => {
      await mesh.execute('alter table t add b int')
      await publish()
    })
    await mesh.execute('alter table t add c int')
    expect((await latest()).fields.map(({ name }) => name)).toEqual(['a', 'b', 'c'])
  })
})

describe('RESTORE', () => {
  test('restores rows and columns as a new version, unless their files were vacuumed', async () => {
    await mesh.execute(
      `create table t as select 1 id; create or replace table t as select timestamp '2020-01-01' ts`,
    )
    atPublish(async publish => {
      await mesh.execute('insert into t values (null)')
      await publish()
    })
    expect(await mesh.execute('restore table t to version as of ?', { values: [0] })).toMatchObject({
      message: 'restored version 0 of t (version 3)',
    })
    expect(await mesh.table('t').collect()).toEqual([{ id: 1 }])
    expect((await latest()).protocol.minReaderVersion).toBe(3)
    await mesh.execute('vacuum t retain 0 hours')
    expect(await rows('from t')).toEqual([[1]])
    await expect(mesh.execute('restore t version as of 1')).rejects.toThrow(/version 1 .* is missing; VACUUM/)
    await expect(mesh.execute('restore t version as of 9')).rejects.toThrow(/no version 9/)
    expect((await latest()).version).toBe(3)
  })

  test('rejects an append-only table', async () => {
    await commit(PROTOCOL, metaData({ id: 'long' }, { configuration: { 'delta.appendOnly': 'true' } }))
    await expect(mesh.execute('restore t version as of 0')).rejects.toThrow(/appendOnly/)
  })
})

describe('OPTIMIZE', () => {
  test('compacts each partition to one file without changing rows, despite a concurrent append', async () => {
    await mesh.execute(`create table t (id int, p text) partitioned by (p);
      insert into t values (1, 'a'), (2, null), (3, 'alone'); insert into t values (4, 'a'), (5, null)`)
    atPublish(async publish => {
      await mesh.execute(`insert into t values (6, 'new')`)
      await publish()
    })
    const tuning = { wholeBytes: 0, parts: 4 }
    expect((await mesh.execute('optimize t', { tuning })).message).toBe(
      'merged 4 small files of t (version 4)',
    )
    expect(await rows('from t order by id')).toEqual([
      [1, 'a'],
      [2, null],
      [3, 'alone'],
      [4, 'a'],
      [5, null],
      [6, 'new'],
    ])
    expect((await latest()).files.size).toBe(4)
    const last = Buffer.from((await files.store.read(files.list(`${T}/_delta_log`).at(-1)!))!).toString()
    expect(last.match(/"dataChange":\w+/g)).toEqual(Array(6).fill('"dataChange":false'))
    expect(await mesh.execute('optimize t')).toMatchObject({
      version: 4,
      message: 'merged 0 small files of t (version 4)',
    })
  })

  test('does not resurrect rows that were replaced concurrently', async () => {
    await mesh.execute('create table t as select 1 id; insert into t values (2)')
    atPublish(async publish => {
      await mesh.execute('create or replace table t as select 3 id; insert into t values (4)')
      await publish()
    })
    await mesh.execute('optimize t')
    expect(await rows('from t order by id')).toEqual([[3], [4]])
    expect((await latest()).files.size).toBe(1)
  })

  test('preserves timestamps in any time zone, and strings that exceed their declared length', async () => {
    const row = { ts: new Date('2025-10-26T00:30Z'), code: 'too long' }
    for (const _ of [1, 2]) await mesh.parallelize([row], 1).saveAsTable('t', { mode: 'append' })
    const { metadata, fields } = await latest()
    const code = { ...fields[1], metadata: { __CHAR_VARCHAR_TYPE_STRING: 'char(3)' } }
    await commit({
      metaData: {
        ...metadata,
        schemaString: JSON.stringify({ type: 'struct', fields: [fields[0], code] }),
      },
    })
    await mesh.execute('optimize t', { timeZone: 'Europe/Berlin' })
    expect((await latest()).files.size).toBe(1)
    expect(await mesh.table('t').collect()).toEqual([row, row])
  })

  test('commits each batch on its own', async () => {
    await mesh.execute('create table t as select 0 id')
    const [file] = (await latest()).files.values()
    const content = (await files.store.read(`${T}/${file!.path}`))!
    const names = Array.from({ length: 8_200 }, (_, at) => `${at}.parquet`)
    for (const name of names) files.write(`${T}/${name}`, content)
    await commit(...names.map(name => add(name, { size: content.length })))
    expect((await mesh.execute('optimize t')).message).toBe('merged 8,201 small files of t (version 3)')
    expect(await rows('select count(*) from t')).toEqual([[8_201]])
    expect((await latest()).files.size).toBe(2)
    expect(warnings).toEqual([])
  })

  test('batches hold neighbouring small files of a partition, up to the target size', async () => {
    const sizesMib = { a: [60, 64, 60, 60, 1], b: [1], c: [1, 1] }
    const adds = Object.entries(sizesMib).flatMap(([p, sizes]) =>
      sizes.map((size, at) => add(`${p}${at}`, { size: size * 2 ** 20, partitionValues: { p } })),
    )
    await commit(PROTOCOL, metaData({ id: 'long', p: 'string' }, { partitionColumns: ['p'] }), ...adds)
    const batches = compactionBatches(await latest())
    expect(batches.map(batch => batch.map(({ path }) => path).join())).toEqual(['a0,a2', 'a3,a4,c0,c1'])
  })

  test('is suggested in a warning once, and only if it would help', async () => {
    const many = (name: string, p: (at: number) => number): object[] =>
      Array.from({ length: 1_001 }, (_, at) => add(`${name}${at}`, { partitionValues: { p: `${p(at)}` } }))
    await commit(
      PROTOCOL,
      metaData({ id: 'long', p: 'long' }, { partitionColumns: ['p'] }),
      ...many('a', at => at),
    )
    await rows('from t where p = -2')
    expect(warnings).toEqual([])
    await commit(...many('b', () => -1))
    for (const _ of [1, 2]) await rows('from t where p = -2')
    expect(warnings).toEqual([expect.stringMatching(/small files.*OPTIMIZE '\/tables\/t'/)])
  })
})

test('VACUUM keeps an old deletion vector until the versions that need it have expired', async () => {
  const vector = `${T}/ab/deletion_vector_d2c639aa-8816-431a-aaf6-d3fe2512ff61.bin`
  const descriptor = { storageType: 'u', pathOrInlineDv: 'ab^-aqEH.-t@S}K{vb[*k^', offset: 1 }
  const deletionVector = { ...descriptor, sizeInBytes: 40, cardinality: 6 }
  const clock = vi.spyOn(Date, 'now').mockReturnValue(0)
  for (const path of [vector, `${T}/a`]) files.write(path, 'x')
  clock.mockRestore()
  await commit(PROTOCOL, metaData({ id: 'long' }), add('a', { deletionVector }))
  const purge = [removeOf(add('a'), { deletionVector, deletionTimestamp: Date.now() }), add('a')]
  files.write(`${T}/_delta_log/${commitName(1)}`, commitOf(purge))
  expect(await vacuum(files, T)).toMatchObject({ files: 0 })
  expect(await vacuum(files, T, { retainMs: 0 })).toMatchObject({ files: 1 })
  expect(files.list(T)).not.toContain(vector)
})

test.each([
  ['alter table t alter column a set not null', 'SQL_REFUSED', /CREATE OR REPLACE/],
  ['alter view v rename to w', 'SQL_REFUSED', /renames a table/],
  ['alter table t add b int not null', 'SQL_REFUSED', /NOT NULL/],
  ['alter table t add b int default 1', 'SQL_REFUSED', /DEFAULT/],
  ['alter table t add b', 'SQL_INVALID', /needs a type/],
  ['alter table t add column', 'SQL_INVALID', /empty/],
  ['alter table t add (b int, B int)', 'SQL_INVALID', /twice/],
  ['alter table t add columns (b int after a, c int)', 'SQL_REFUSED', /AFTER is not supported/],
  ['optimize t zorder by (a)', 'SQL_REFUSED', /omit WHERE and ZORDER/],
  ['optimize t where a = 1', 'SQL_REFUSED', /omit WHERE and ZORDER/],
  ['insert into t replace where a = 1 select 1', 'SQL_REFUSED', /replaceWhere/],
  ['insert overwrite t select 1', 'SQL_REFUSED', /replaceWhere/],
  ['truncate table t partition (a = 1)', 'SQL_REFUSED', /DELETE FROM/],
  [`from t; from t timestamp as of '2025-01-01'`, 'SQL_REFUSED', /AT \(TIMESTAMP/],
  ['optimize t', 'SQL_INVALID', /no table t/],
  ['restore t to version as of -1', 'SQL_INVALID', /number of a version/],
  [`restore t to timestamp as of '2025-01-01'`, 'SQL_REFUSED', /DESCRIBE HISTORY/],
])('"%s" is rejected with an explanation', async (text, code, message) => {
  await expect(mesh.execute(text)).rejects.toMatchObject({ code, message: expect.stringMatching(message) })
})

test("Spark's VERSION AS OF syntax fails with a hint to use AT", async () => {
  await expect(mesh.sql('select * from t version as of 1').count()).rejects.toThrow('AT (VERSION => 3)')
})
