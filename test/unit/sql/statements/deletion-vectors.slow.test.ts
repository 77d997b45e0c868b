import { expect, test, vi } from 'vitest'
import { adviseVectors } from '../../../../src/sql/statements/row-changes/merge-on-read.ts'
import { copyOut, hasDeltalake, python } from '../../../support/sql/deltalake.ts'
import { T, useLocalTable } from '../../../support/sql/local-table.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { tempFolder } from '../../../support/temp-folder.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { newConnection } from '../../../support/sql/new-connection.ts'

const { mesh, rows, latest, commit, atPublish, warnings } = useLocalTable()
const { files } = mesh
const ENABLED = 'tblproperties (delta.enableDeletionVectors = true)'
const UPSERT = 'when matched then update set * when not matched then insert *'

const create = (count = 10, more = ENABLED) =>
  mesh.execute(`create table t ${more} as select i as id, 'old' as v from range(${count}) r(i)`)
const ids = async (from = 't') => (await rows(`select id from ${from} order by id`)).flat()
/** The number of deleted rows in each file. */
const marked = async () =>
  [...(await latest()).files.values()].map(add => add.deletionVector?.cardinality ?? 0).sort((a, b) => b - a)

test('changes mark the old rows, append the new ones, and keep the data file', async () => {
  await create()
  const [original] = (await latest()).files.keys()
  await mesh.execute(`delete from t where id = 1; update t set v = v || '!' where id = 2;
    merge into t using (values (3, 'new'), (10, 'new')) s(id, v) using (id) ${UPSERT}`)
  const { files: live, protocol } = await latest()
  expect(live.get(original)).toMatchObject({
    deletionVector: { storageType: 'u', cardinality: 3 },
    stats: expect.stringMatching(/^{"numRecords":10,.*"tightBounds":false}$/),
  })
  expect(protocol).toMatchObject({
    minReaderVersion: 3,
    minWriterVersion: 7,
    readerFeatures: ['deletionVectors'],
  })
  expect(await rows(`from t where v <> 'old' order by id`)).toEqual([
    [2, 'old!'],
    [3, 'new'],
    [10, 'new'],
  ])
  expect(await mesh.parquet(T).count()).toBe(10)
  expect(await ids('t at (version => 1)')).toEqual([0, 2, 3, 4, 5, 6, 7, 8, 9])
  expect(
    await rows(`select id, v, _change_type from table_changes('t', 1, 2, keys = ['id']) order by all`),
  ).toEqual([
    [1, 'old', 'delete'],
    [2, 'old', 'update_preimage'],
    [2, 'old!', 'update_postimage'],
  ])
  expect((await rows('describe history t limit 1'))[0]).toContainEqual(
    expect.objectContaining({ numDeletionVectorsAdded: '1' }),
  )
  expect(await rows('show tblproperties t')).toEqual([['delta.enableDeletionVectors', 'true']])
  expect((await mesh.execute('truncate t')).rowCount).toBe(10)
  expect(warnings).toEqual([])
})

test.each(Object.entries({ default: {}, ...WAYS }).slice(0, 3))(
  'sparse and dense vectors span row groups, and rows keep their order: %s',
  async (_, tuning) => {
    await create(300_000)
    let expected = Array.from({ length: 300_000 }, (_row, id) => id)
    const conditions = {
      'id % 977 = 63': id => id % 977 === 63,
      'id > 250000 and id % 3 = 0': id => id > 250_000 && id % 3 === 0,
    }
    for (const [sql, isDeleted] of Object.entries(conditions)) {
      const { version } = await mesh.execute(`delete from t where ${sql}`, { tuning })
      expect((await ids(`table_changes('t', ${version})`)).join()).toBe(expected.filter(isDeleted).join())
      expected = expected.filter(id => !isDeleted(id))
      expect((await rows('select id from t')).join() === expected.join()).toBe(true)
    }
    expect((await marked()).reduce((a, b) => a + b)).toBe(300_000 - expected.length)
  },
)

test.each(['file_row_number', 'file_index'])('a column may be named %s', async name => {
  await mesh.execute(`create table t ${ENABLED} as select i as id, 7 as ${name} from range(6) r(i); insert into t select id + 6, 0 from t;
    delete from t where id in (1, 7); delete from t where id in (2, 11)`)
  expect(await ids()).toEqual([0, 3, 4, 5, 6, 8, 9, 10])
  expect(await marked()).toEqual([2, 2])
})

test('a file that has lost most of its rows is rewritten', async () => {
  await create()
  await mesh.execute('delete from t where id < 4; delete from t where id < 7')
  expect([await marked(), await ids()]).toEqual([[0], [7, 8, 9]])
})

test('no vector is written until the property is set through Shoal, or after it is unset', async () => {
  await create(10, '')
  const features = ['deletionVectors']
  await commit(
    {
      protocol: {
        minReaderVersion: 3,
        minWriterVersion: 7,
        readerFeatures: features,
        writerFeatures: features,
      },
    },
    { metaData: { ...(await latest()).metadata, configuration: { 'delta.enableDeletionVectors': 'true' } } },
  )
  await mesh.execute('delete from t where id = 0')
  expect(await marked()).toEqual([0])
  await mesh.execute(`alter table t set ${ENABLED}; delete from t where id = 1`)
  expect(await marked()).toEqual([1])
  await mesh.execute(
    'alter table t unset tblproperties (delta.enableDeletionVectors); delete from t where id = 2',
  )
  expect([await marked(), await ids()]).toEqual([[0], [3, 4, 5, 6, 7, 8, 9]])
})

test('saveAsTable sets and checks properties', async () => {
  const save = properties => mesh.sql('from range(9) r(id)').saveAsTable('t', { properties })
  await expect(save({ enableDeletionVectors: true })).rejects.toThrow(
    'did you mean delta.enableDeletionVectors',
  )
  await expect(save({ 'delta.enableDeletionVectors': 1 })).rejects.toThrow('true or false')
  await save({ 'delta.enableDeletionVectors': true })
  await mesh.sql('select 1 as id').saveAsTable('t', { mode: 'overwrite', replaceWhere: 'id < 2' })
  expect([await marked(), await ids()]).toEqual([
    [2, 0],
    [1, 2, 3, 4, 5, 6, 7, 8],
  ])
})

test('a large rewrite for few rows advises vectors once, and the advice works', async () => {
  await create(1_000, '')
  const table = await latest()
  const [[path, add]] = table.files
  const session = { connection: newConnection(), warn: text => warnings.push(text) }
  const advise = (size, changed) =>
    adviseVectors(session, table, [{ path, add: { ...add, size }, changed, deleted: 0 }])
  advise(2 ** 25, 1)
  advise(2 ** 27, 10)
  expect(warnings).toEqual([])
  advise(2 ** 27, 9)
  advise(2 ** 27, 9)
  expect(warnings).toHaveLength(1)
  await mesh.execute(`${/ALTER.*\)/.exec(warnings[0])[0]}; delete from t where id = 0`)
  expect(await marked()).toEqual([1])
})

test.each([
  ['delete from t where id = 2', 'delete from t where id = 3', [1, 4, 5, 6, 7]],
  ['reorg table t apply (purge)', 'delete from t where id = 3', [1, 2, 4, 5, 6, 7]],
  ['delete from t where id = 3', 'optimize t', [1, 2, 4, 5, 6, 7]],
  [`update t set v = 'new' where id = 3`, 'delete from t where id = 3', [1, 2, 4, 5, 6, 7]],
  ['delete from t where id = 3', 'vacuum t retain 0 hours', [1, 2, 4, 5, 6, 7]],
  // The MERGE commits second, so it must insert the row that it first saw as matched.
  [
    `merge into t using (values (3, ''), (9, '')) s(id, v) using (id) when not matched then insert *`,
    'delete from t where id = 3',
    [1, 2, 3, 4, 5, 6, 7, 9],
  ],
])('"%s" is overtaken by "%s"', async (slow, quick, expected) => {
  await create(8)
  await mesh.execute('delete from t where id = 0')
  atPublish(async publish => {
    await mesh.execute(quick)
    await publish()
  })
  await mesh.execute(slow)
  expect(await ids()).toEqual(expected)
})

test('ALTER, RESTORE and VACUUM keep deleted rows deleted', async () => {
  await create(6)
  await mesh.execute('delete from t where id = 1; delete from t where id = 2; restore t version as of 1')
  expect(await rows(`select id, _change_type from table_changes('t', 3)`)).toEqual([[2, 'insert']])
  await mesh.execute('vacuum t retain 0 hours')
  expect(files.list(T).filter(path => path.endsWith('.bin'))).toHaveLength(1)
  await mesh.execute(
    'alter table t rename column v to w; delete from t where id = 5; alter table t alter column id type double',
  )
  expect(await ids()).toEqual([0, 2, 3, 4])
})

test('OPTIMIZE and auto compaction rewrite a file with many deleted rows', async () => {
  await create(50_000)
  await mesh.execute('delete from t where id < 2000; optimize t')
  expect(await marked()).toEqual([2_000])
  expect((await mesh.execute('delete from t where id < 3000; optimize t')).message).toContain(
    'without 3,000 deleted rows',
  )
  await mesh.execute(
    'alter table t set tblproperties (delta.autoOptimize.autoCompact = true); delete from t where id < 6000',
  )
  expect([await marked(), await rows('select count(*) from t')]).toEqual([[0], [[44_000]]])
})

test('a MERGE opens only the files that its keys may match', async () => {
  await mesh.execute(
    `create table t partitioned by (p) as select i as id, printf('k%03d', i) as name, i // 10 as p from range(200) r(i)`,
  )
  const resolve = vi.spyOn(files, 'resolveFiles')
  const source = `(values (5::double, 'k005', 0), (195, 'k195', 19), (null, null, null), ('nan', 'z', 99)) s(id, name, p)`
  for (const [on, count] of [
    ['t.id = s.id', 2],
    ['s.name = t.name and t.id >= 0', 2],
    ['t.p = s.p', 20],
  ]) {
    resolve.mockClear()
    expect(
      (await mesh.execute(`merge into t using ${source} on ${on} when matched then update set name = t.name`))
        .rowCount,
    ).toBe(count)
    expect(new Set(resolve.mock.calls.flatMap(([paths]) => paths.join().match(/p=\d+/g) ?? []))).toEqual(
      new Set(['p=0', 'p=19']),
    )
  }
  const changed = async sql => (await mesh.execute(`merge into t using ${sql}`)).rowCount
  expect(await changed(`${source} on t.id = s.id or t.id = 100 when matched then delete`)).toBe(3)
  expect(await changed('range(150, 20000) s(id) on t.id = s.id when matched then delete')).toBe(49)
  expect(await changed('range(3) s(id) on t.id = s.id when not matched by source then delete')).toBe(145)
})

test('a MERGE with more keys than it lists finds the files of the later ones', async () => {
  await mesh.execute(
    `create table t partitioned by (p) as select i as id, i // 1000 as p, 'old' as v from range(20000) r(i)`,
  )
  const source = `(select i as id, i // 1000 as p, 'new' as v from range(20000) r(i))`
  const { rowCounts } = await mesh.execute(`merge into t using ${source} s using (id) ${UPSERT}`)
  expect(rowCounts).toEqual({ updated: 20_000, deleted: 0, inserted: 0 })
  expect(await rows('select v, count(*) from t group by v')).toEqual([['new', 20_000]])
})

test.runIf(hasDeltalake)('deltalake reads the vectors, also from a checkpoint', async () => {
  await create(200_000)
  await mesh.execute(
    `delete from t where id < 70000 and id % 3 = 0; update t set id = -id where id % 5000 = 1; vacuum t retain 0 hours`,
  )
  await using folder = await tempFolder('vectors')
  copyOut(files, T, folder.path)
  const script = `
import sys, pyarrow as pa
from deltalake import DeltaTable, QueryBuilder
found = pa.table(QueryBuilder().register('t', DeltaTable(sys.argv[1])).execute('select id from t').read_all())['id'].to_pylist()
print([[len(found), sum(found)]])`
  expect(JSON.parse(await python(script, folder.path))).toEqual(await rows('select count(*), sum(id) from t'))
})

test('a MERGE applies COLLATE in its condition and in its source', async () => {
  await create(1)
  const merge = (value, on) =>
    mesh.execute(`merge into t using (select ${value} as v) s on ${on} when matched then delete`)
  expect((await merge(`'OLD' collate nocase`, 't.v = s.v')).rowCount).toBe(1)
  await mesh.execute(`insert into t values (0, 'old')`)
  expect((await merge(`'OLD'`, 'lower(t.v) = lower(s.v)')).rowCount).toBe(1)
  await mesh.execute(`insert into t values (0, 'old')`)
  expect((await merge(`'OLD'`, 't.v = s.v collate nocase')).rowCount).toBe(1)
  expect(warnings).toEqual([])
})

test('a MERGE that rewrites a large file keeps, updates and deletes its rows', async () => {
  await mesh.execute(`create table t as select i as id, sha256(i::text) as v, 0 as n from range(300000) r(i);
    merge into t using (values (1), (2), (3), (-1)) s(id) using (id)
    when matched and s.id = 1 then delete when matched and s.id = 2 then update set n = 5 when not matched then insert (id) values (s.id)`)
  expect(await rows('select id, n, v = sha256(id::text) from t where id < 4 order by id')).toEqual([
    [-1, null, null],
    [0, 0, true],
    [2, 5, true],
    [3, 0, true],
  ])
  expect([await mesh.table('t').count(), (await latest()).files.size > 2]).toEqual([300_000, true])
})

test('a join reads only the columns that follow the alias of each table', async () => {
  await create()
  expect(
    await mesh
      .sql('select a.v from t a join t b on a.id = b.id', {
        tuning: { wholeBytes: 0, broadcastBytes: 0, parts: 2, ranges: false },
      })
      .explain(),
  ).toContain('1 of 2 columns')
})

test('a task with little memory marks rows all over a file of very many', async () => {
  await using small = createLocal({ memoryLimitBytes: 96 * 2 ** 20 })
  await small.execute(`create table t ${ENABLED} as select i % 64 = 0 as doomed from range(48000000) r(i)`)
  expect(await small.execute('delete from t where doomed')).toMatchObject({ rowCount: 750_000 })
  expect(small.files.list(T)).toContainEqual(expect.stringContaining('deletion_vector'))
  expect(await small.sql('from t where doomed').count()).toBe(0)
})
