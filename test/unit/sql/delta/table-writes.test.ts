import { afterEach, describe, expect, test, vi } from 'vitest'
import { ShoalError } from '../../../../src/base/errors.ts'
import { writeTable } from '../../../support/sql/write-table.ts'
import { commitName } from '../../../../src/sql/delta/log/log-files.ts'
import type { Snapshot } from '../../../../src/sql/delta/log/snapshot.ts'
import { loadSnapshot } from '../../../../src/sql/delta/log/table-log.ts'
import type { Change } from '../../../../src/sql/delta/write/commit-actions.ts'
import { Transaction } from '../../../../src/sql/delta/write/transaction.ts'
import { vacuum } from '../../../../src/sql/delta/write/vacuum.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import type { TableMode } from '../../../../src/rdd/dataset/saving/table-sink.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { newConnection } from '../../../support/sql/new-connection.ts'

const DAY_MS = 86_400_000
const T = '/tables/t'
const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
const { files } = mesh
const { store } = files

afterEach(() => {
  vi.restoreAllMocks()
  files.clear()
  expect(warnings.splice(0)).toEqual([])
})

/** Saves rows such as `(1, 'a')` with the columns id and p. */
function save(values: string, mode: TableMode = 'append', partitionBy?: string[]): Promise<void> {
  return mesh
    .sql(`from (values ${values}) v(id, p)`)
    .saveAsTable('t', { mode, ...(partitionBy && { partitionBy }) })
}

async function ids(from = 't'): Promise<unknown[]> {
  return (await mesh.sql(`select id::int id from ${from} order by id`).collect()).map(({ id }) => id)
}

async function latest(): Promise<Snapshot> {
  return (await loadSnapshot(files, T))!
}

/** Commits as another program would. */
async function commitByHand(...actions: object[]): Promise<void> {
  const { version } = await latest()
  files.write(
    `${T}/_delta_log/${commitName(version + 1)}`,
    actions.map(each => JSON.stringify(each)).join('\n'),
  )
}

/** Lets the next rename to such a path be done by `instead`. */
function atRename(target: RegExp, instead: (rename: () => Promise<void>) => Promise<void>): void {
  const real = store.rename.bind(store)
  const spy = vi.spyOn(store, 'rename').mockImplementation(async (from, to, options) => {
    if (!target.test(to)) return await real(from, to, options)
    spy.mockRestore()
    await instead(() => real(from, to, options))
  })
}

function beforeCommit(meanwhile: () => Promise<unknown>): void {
  vi.spyOn(store, 'put').mockImplementationOnce(async (...given) => {
    await meanwhile()
    await store.put(...given)
  })
}

const PUBLISH = /_delta_log\/\d+\.json$/
const lostConnection = (): ShoalError => new ShoalError('CONNECTION_LOST', { peer: 'a' })
const CONFLICT = { code: 'WRITE_CONFLICT' }

describe('saveAsTable', () => {
  test('the modes errorIfExists, ignore, append and overwrite behave as in Spark', async () => {
    await save(`(1, 'a')`, 'errorIfExists')
    await expect(save(`(2, 'a')`, 'errorIfExists')).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
    await mesh.sql(`select error('never runs') id`).saveAsTable('t', { mode: 'ignore' })
    await mesh.sql('select 2 as "ID"').saveAsTable('T', { mode: 'append' })
    expect(await mesh.sql('from t order by id').collect()).toEqual([
      { id: 1, p: 'a' },
      { id: 2, p: null },
    ])
    await mesh.sql(`select 3.5 x, timestamp '2020-01-01' t`).saveAsTable('t', { overwrite: true })
    expect(await mesh.table('t').collect()).toEqual([{ x: 3.5, t: new Date('2020-01-01') }])
    expect((await latest()).protocol.writerFeatures).toEqual(['appendOnly', 'invariants', 'timestampNtz'])
    expect(warnings.splice(0)).toEqual([expect.stringContaining('timestampNtz')])
    expect(await ids('t at (version => 1)')).toEqual([1, 2])
    expect(files.list('/.sessions')).toEqual([])
  })

  test('overwritePartitions replaces only the partitions that get rows', async () => {
    await save(`(1, 'a'), (2, 'b'), (3, null)`, 'overwritePartitions', ['p'])
    await save(`(4, 'a'), (5, null), (6, 'c')`, 'overwritePartitions')
    await mesh.sql('select 1 id where false').saveAsTable('t', { mode: 'overwritePartitions' })
    expect(await ids()).toEqual([2, 4, 5, 6])
    await expect(save(`(7, 'a')`, 'append', ['id'])).rejects.toThrow('is partitioned by p, this write by id')
    await save(`(7, 'a')`, 'overwrite', [])
    await expect(save(`(8, 'a')`, 'overwritePartitions')).rejects.toThrow('needs partition columns')
  })

  test('special characters in paths, column names and partition values survive a round trip', async () => {
    const values = [
      'a/b',
      '..',
      '100%',
      '%2F',
      `it's "x"`,
      '*?[a]{b}\\',
      'NULL',
      ' é+\n',
      '__HIVE_DEFAULT_PARTITION__',
    ]
    const rows = values.map((value, id) => ({ id, '_a b=/%': value, 'x"\'': value }))
    await mesh.parallelize(rows, 2).saveAsTable(`/odd %20 'é`, { partitionBy: '_a b=/%' })
    expect(await vacuum(files, `/odd %20 'é`, { retainMs: 0 })).toEqual({ files: 0, bytes: 0 })
    expect(await mesh.sql(`from '/odd %20 ''é' order by id`).collect()).toEqual(rows)
  })

  test('a write by several tasks preserves the order of the query', async () => {
    await mesh.sql('select i id from range(3000) r(i)').saveAsParquet('/in', { rowGroupRows: 1_000 })
    await mesh.sql(`from '/in' order by id desc`, { tuning: WAYS['by key'] }).saveAsTable('t')
    const rows = await mesh.table('t', { integers: 'number' }).collect()
    expect(rows.map(({ id }) => id)).toEqual(Array.from({ length: 3_000 }, (_, at) => 2_999 - at))
  })

  test('a dataset is computed once, and its values are converted to the column types of the table', async () => {
    await mesh.sql(`select 0 id, {'tags': ['x'], 'at': now()} s where false`).saveAsTable('t')
    const calls = mesh.accumulator(0)
    const rows = mesh
      .parallelize([1, 2], 3)
      .map(id => (calls.add(1), { id, s: { tags: ['a'], at: new Date(id) } }))
    await rows.saveAsTable('t', { mode: 'append' })
    expect(calls.value).toBe(2)
    expect(await mesh.sql('from t order by id').collect()).toEqual(await rows.collect())
  })

  test('numbers written to a text column are formatted as in JavaScript', async () => {
    await save(`(1, 'a')`)
    await mesh
      .parallelize(
        [
          { id: 2, p: 10_115 },
          { id: 3, p: 0.5 },
        ],
        1,
      )
      .saveAsTable('t', { mode: 'append' })
    expect((await mesh.sql('from t order by id').collect()).map(({ p }) => p)).toEqual(['a', '10115', '0.5'])
    expect(warnings.splice(0)).toEqual([expect.stringContaining('values are stored as text')])
  })

  test('errors about the rows of a dataset name the API method that was called', async () => {
    const mixed = mesh.parallelize([{ a: 1 }, { a: 'x' }], 1)
    await expect(mixed.saveAsTable('t')).rejects.toThrow(/saveAsTable\(\): column "a".*saveAsTable\(name, /)
    await expect(mixed.saveAsTable('t', { columns: { b: 'INT32' } })).rejects.toThrow(
      /saveAsTable\(\): a row has a column "a" that is not among the columns/,
    )
    await expect(mixed.map(() => ({ a: Symbol() })).saveAsTable('t')).rejects.toThrow(
      /saveAsTable\(\): column "a".* a symbol/,
    )
    await expect(mesh.sql('from r', { tables: { r: mixed } }).collect()).rejects.toThrow(
      /sql\(\): column "a".*\{ rows, types/,
    )
  })

  test('an empty dataset appends nothing, empties a table on overwrite, and needs columns to create one', async () => {
    const none = mesh.parallelize<object>([])
    await expect(none.saveAsTable('t')).rejects.toThrow('would have no columns')
    await none.saveAsTable('t', { columns: { id: 'INT32', p: 'STRING' } })
    await save(`(1, 'a')`)
    await none.saveAsTable('t', { mode: 'append' })
    await expect(mesh.parallelize([1]).saveAsTable('t', { mode: 'overwrite' })).rejects.toThrow(
      'must be objects',
    )
    expect((await latest()).version).toBe(1)
    await none.saveAsTable('t', { mode: 'overwrite' })
    expect(await ids()).toEqual([])
  })

  test('columns that do not match the table are rejected', async () => {
    await writeTable(mesh.sql('select 1 id, 2 p'), T, { mode: 'append', notNull: ['id'] })
    const write = (sql: string, match: 'name' | 'position' | string[]): Promise<unknown> =>
      writeTable(mesh.sql(sql), T, { mode: 'append', match })
    await expect(write('select 1 id, 2 q', 'name')).rejects.toThrow('has no column "q"; it has id, p')
    await expect(write('select 1', 'position')).rejects.toThrow('gives 1 column for the 2')
    await expect(write('select 1, 2', ['id', 'ID'])).rejects.toThrow('given twice')
    await expect(write('select 1', ['p'])).rejects.toThrow('"id" of /tables/t is NOT NULL')
    await expect(mesh.sql('select 1 "Ä", 2 "ä"').saveAsTable('u')).rejects.toThrow('differ only in case')
    await expect(mesh.sql('select 1 a').saveAsTable('u', { partitionBy: 'a' })).rejects.toThrow(
      'none is left',
    )
  })

  test('plain files cannot be saved into a table, nor a table into a folder of other files', async () => {
    await save(`(1, 'a')`)
    const refusal = /belongs to the Delta table.*saveAsTable/
    await expect(mesh.sql('select 2 id').saveAsParquet(`${T}/`, { mode: 'append' })).rejects.toThrow(refusal)
    await expect(mesh.parallelize(['x']).saveAsTextFile(`${T}/p=a`, { mode: 'append' })).rejects.toThrow(
      refusal,
    )
    files.write('/tables/u/notes.txt', 'mine')
    await expect(mesh.sql('select 1').saveAsTable('u', { mode: 'overwrite' })).rejects.toThrow(
      'other files (notes.txt)',
    )
  })
})

describe('what others have put into the directory of a table', () => {
  test('VACUUM leaves notes and tables of other formats, and removes stray data files', async () => {
    await save(`(1, 'a')`)
    const kept = ['ice/data/a.parquet', 'ice/metadata/v1.metadata.json', 'notes.txt'].map(
      name => `${T}/${name}`,
    )
    for (const path of [...kept, `${T}/stray.parquet`]) files.write(path, 'x')
    vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 8 * 24 * 3_600_000)
    await mesh.execute('vacuum t')
    expect(files.list(T).filter(path => !/_delta_log|\/data-|\/$/.test(path))).toEqual(kept)
  })

  test('DROP TABLE is refused until another table is moved out', async () => {
    await mesh.execute(`create table t (a int); create table '${T}/old/u' as select 1 id`)
    await expect(mesh.execute('drop table t')).rejects.toThrow(`also remove the Delta table ${T}/old/u,`)
    await files.store.rename(`${T}/old/u`, '/tables/u')
    await mesh.execute('drop table t')
    expect(await mesh.sql('from u').collect()).toEqual([{ id: 1 }])
  })
})

describe('concurrent writes', () => {
  test('concurrent appends all succeed, even if the table does not exist yet', async () => {
    await Promise.all([1, 2, 3, 4].map(id => save(`(${id}, 'a')`)))
    expect(await ids()).toEqual([1, 2, 3, 4])
  })

  test('an append succeeds after a concurrent overwrite only if the schema is unchanged', async () => {
    await save(`(1, 'a')`)
    beforeCommit(() => save(`(2, 'a')`, 'overwrite'))
    await save(`(3, 'a')`)
    expect(await ids()).toEqual([2, 3])
    beforeCommit(() => mesh.sql('select 4 id, 5 q').saveAsTable('t', { mode: 'overwrite' }))
    await expect(save(`(6, 'a')`)).rejects.toMatchObject(CONFLICT)
    expect(files.list(T).filter(path => path.endsWith('.parquet'))).toHaveLength(4)
  })

  test('an overwrite conflicts with a concurrent append to the data that it reads or replaces', async () => {
    await save(`(1, 'a')`, 'append', ['p'])
    beforeCommit(() => save(`(2, 'b')`))
    await save(`(3, 'a')`, 'overwritePartitions')
    beforeCommit(() => save(`(4, 'a')`))
    await expect(save(`(0, 'a')`, 'overwritePartitions')).rejects.toMatchObject(CONFLICT)
    beforeCommit(() => save(`(5, 'c')`))
    await expect(save(`(0, 'a')`, 'overwrite')).rejects.toMatchObject(CONFLICT)
    beforeCommit(() => save(`(6, 'c')`))
    const total = mesh.sql(`select sum(id) id, 'total' p from t`)
    await expect(total.saveAsTable('t', { mode: 'overwritePartitions' })).rejects.toMatchObject(CONFLICT)
    expect(await ids()).toEqual([2, 3, 4, 5, 6])
  })

  test.each(['from t where id > 0', 'from t where id > 100'])(
    'the query "%s" cannot overwrite the table if it was planned before an append',
    async sql => {
      await save(`(1, 'a')`)
      const query = mesh.sql(sql)
      await query.columns()
      await save(`(200, 'a')`)
      await expect(query.saveAsTable('t', { mode: 'overwrite' })).rejects.toMatchObject(CONFLICT)
      await mesh.sql('from t at (version => 0)').saveAsTable('t', { mode: 'overwrite' })
      expect(await ids()).toEqual([1])
    },
  )

  test('a query on a dropped table cannot overwrite a new table of the same name', async () => {
    await save(`(1, 'a')`)
    const query = mesh.sql('from t')
    await query.count()
    await store.remove(T)
    await save(`(2, 'a')`)
    await expect(query.saveAsTable('t', { mode: 'overwrite' })).rejects.toMatchObject(CONFLICT)
    expect(await ids()).toEqual([2])
  })

  test('a stored result cannot overwrite rows that were added after it', async () => {
    await save(`(1, 'a')`)
    const query = mesh.sql('select id, uuid() p from t')
    await mesh.sql('from query', { tables: { query } }).count()
    await save(`(2, 'a')`)
    await expect(query.saveAsTable('t', { mode: 'overwrite' })).rejects.toMatchObject(CONFLICT)
    expect(await ids()).toEqual([1, 2])
  })

  test.each([/data-[^/]*$/, PUBLISH])(
    'a write fails with a conflict if its table is dropped and recreated before the rename to %s',
    async step => {
      await save(`(1, 'a')`)
      atRename(step, async rename => {
        await store.remove(T)
        await save(`(2, 'a')`)
        await rename()
      })
      await expect(save(`(3, 'a')`)).rejects.toMatchObject(CONFLICT)
      expect(files.list(T)).toHaveLength(2)
    },
  )
})

describe('transactions', () => {
  async function commit(base: Snapshot, change: Omit<Change, 'operation'>): Promise<number | undefined> {
    const warn = (warning: string) => warnings.push(warning)
    using transaction = new Transaction(
      { files, connection: newConnection(), warn, fences: new Map() },
      T,
      base,
    )
    return await transaction.commit({ operation: 'TEST', ...change })
  }

  test('can remove files despite a concurrent append, cannot remove them twice, and can restore them', async () => {
    await save(`(1, 'a')`)
    const base = await latest()
    const removes = [...base.files.values()]
    await save(`(2, 'a')`)
    await expect(commit(base, { removes, dependsOn: () => true })).rejects.toMatchObject(CONFLICT)
    expect(await commit(base, { removes })).toBe(2)
    await expect(commit(base, { removes })).rejects.toMatchObject(CONFLICT)
    expect(await ids()).toEqual([2])
    await commit(await latest(), { restores: removes })
    expect(await ids()).toEqual([1, 2])
  })

  test('a statement is retried after a conflict', async () => {
    await save(`(1, 'a')`)
    beforeCommit(() => save(`(2, 'a')`))
    await mesh.execute('create or replace table t as select id * 10 id, p from t')
    expect(await ids()).toEqual([10, 20])
  })
})

describe('faults', () => {
  test('a write whose reply is lost commits exactly once', async () => {
    for (const [id, step] of [/tables\/t$/, /data-[^/]*$/, PUBLISH].entries()) {
      atRename(step, rename => rename().then(() => Promise.reject(lostConnection())))
      await save(`(${id}, 'a')`)
    }
    expect(await ids()).toEqual([0, 1, 2])
  })

  test('a cancelled write either commits or leaves no files behind', async () => {
    await save(`(1, 'a')`)
    const before = files.list('/')
    const cancelled = (hasArrived: boolean): Promise<void> => {
      const abort = new AbortController()
      atRename(PUBLISH, async rename => {
        if (hasArrived) await rename()
        abort.abort(new Error('enough'))
        throw abort.signal.reason
      })
      return mesh.sql('select 2 id').saveAsTable('t', { mode: 'append', signal: abort.signal })
    }
    await expect(cancelled(false)).rejects.toThrow('enough')
    expect(files.list('/')).toEqual(before)
    await cancelled(true)
    expect(await ids()).toEqual([1, 2])
  })

  test('a write whose outcome cannot be determined fails with UNKNOWN_OUTCOME', async () => {
    await save(`(1, 'a')`)
    const noQuorum = new ShoalError('NO_QUORUM', { term: 1, voters: [] })
    atRename(PUBLISH, () => Promise.reject(noQuorum))
    vi.spyOn(store, 'remove').mockRejectedValue(noQuorum)
    await expect(save(`(2, 'a')`)).rejects.toMatchObject({ code: 'UNKNOWN_OUTCOME' })
  })

  test('a write whose session has expired commits nothing', async () => {
    await save(`(1, 'a')`)
    beforeCommit(() => store.remove('/.sessions'))
    await expect(save(`(2, 'a')`, 'overwrite')).rejects.toMatchObject({ code: 'LEASE_LOST' })
    expect(await ids()).toEqual([1])
  })
})

describe('tables of other writers', () => {
  test.each([
    ['rowTracking', { writerFeatures: ['rowTracking'] }],
    ['checkConstraints', { configuration: { 'delta.constraints.positive': 'id > 0' } }],
    ['changeDataFeed', { configuration: { 'delta.enableChangeDataFeed': 'true' } }],
    ['delta.appendOnly', { configuration: { 'delta.appendOnly': 'true' } }],
    ['invariants', { metadata: { 'delta.invariants': '{}' } }],
    ['generatedColumns', { metadata: { 'delta.generationExpression': '1' } }],
    ['identityColumns', { metadata: { 'delta.identity.start': 1 } }],
    ['allowColumnDefaults', { metadata: { CURRENT_DEFAULT: '1' } }],
  ])(
    'an overwrite of a table that uses %s is rejected, and the error names the feature',
    async (name, given: { writerFeatures?: string[]; configuration?: object; metadata?: object }) => {
      const { writerFeatures = [], configuration = {}, metadata = {} } = given
      const schemaString = JSON.stringify({
        type: 'struct',
        fields: [{ name: 'id', type: 'long', nullable: true, metadata }],
      })
      const metaData = {
        id: 'a',
        format: { provider: 'parquet' },
        schemaString,
        partitionColumns: [],
        configuration,
      }
      const protocol = { minReaderVersion: 1, minWriterVersion: 7, writerFeatures }
      files.write(
        `${T}/_delta_log/${commitName(0)}`,
        `${JSON.stringify({ protocol })}\n${JSON.stringify({ metaData })}`,
      )
      await expect(save(`(1, 'a')`, 'overwrite')).rejects.toMatchObject({
        code: 'SQL_REFUSED',
        message: expect.stringContaining(name),
      })
    },
  )
})

test('a checkpoint alone reproduces the table after all commit files are deleted', async () => {
  await save(`(1, 'a')`, 'append', ['p'])
  await save(`(2, null::text)`, 'overwrite')
  for (let version = 2; version < 100; version++) await commitByHand({ txn: { appId: 'stream', version } })
  await save(`(3, 'b')`)
  const { files: live, tombstones, metadata } = await latest()
  await store.rename(T, '/tables/cleaned')
  for (let version = 0; version <= 100; version++)
    await store.remove(`/tables/cleaned/_delta_log/${commitName(version)}`)
  const cleaned = (await loadSnapshot(files, '/tables/cleaned'))!
  expect(cleaned).toMatchObject({ version: 100, checkpointVersion: 100, metadata })
  expect([...cleaned.files.values()]).toEqual(
    Array.from(live.values(), add => ({ ...add, dataChange: false })),
  )
  expect([...cleaned.tombstones.keys()]).toEqual([...tombstones.keys()])
  expect(cleaned.transactions.get('stream')?.version).toBe(99)
  expect(await ids('cleaned')).toEqual([2, 3])
})

describe('vacuum', () => {
  const inDays = (days: number): void =>
    void vi.spyOn(Date, 'now').mockReturnValue(new Date().getTime() + days * DAY_MS)
  const removed = async (retainMs?: number): Promise<number> => (await vacuum(files, T, { retainMs })).files

  test('removes unreferenced files past the retention period, but not hidden files or nested tables', async () => {
    await save(`(1, 'a'), (2, 'b')`, 'append', ['p'])
    await save(`(3, 'a')`, 'overwritePartitions')
    const spared = ['_notes/a', '.hidden', 'inner/_delta_log/0.json', 'inner/a.parquet']
    for (const name of [...spared, 'p=a/stray.parquet']) files.write(`${T}/${name}`, 'x')
    expect(await removed()).toBe(0)
    const before = files.list(T)
    inDays(8)
    expect(await vacuum(files, T, { dryRun: true })).toMatchObject({ files: 2 })
    expect(files.list(T)).toEqual(before)
    const { metadata } = await latest()
    await commitByHand({
      metaData: {
        ...metadata,
        configuration: { 'delta.deletedFileRetentionDuration': 'interval 1 week 2 days' },
      },
    })
    expect(await removed()).toBe(0)
    expect(await removed(DAY_MS)).toBe(2)
    expect(files.list(T)).toEqual(expect.arrayContaining(spared.map(name => `${T}/${name}`)))
    expect(await ids()).toEqual([2, 3])
  })

  test("a retention longer than the table's keeps files whose tombstones a checkpoint has dropped", async () => {
    await save(`(1, 'a')`)
    inDays(40)
    await save(`(2, 'a')`, 'overwrite')
    inDays(50)
    for (let version = 2; version < 100; version++) await commitByHand({ commitInfo: {} })
    await save(`(3, 'a')`)
    // No snapshot is cached under the new name.
    await store.rename(T, '/tables/u')
    expect(await vacuum(files, '/tables/u', { retainMs: 30 * DAY_MS })).toMatchObject({ files: 0 })
    expect(await ids('u at (version => 0)')).toEqual([1])
    expect(await vacuum(files, '/tables/u', { retainMs: 9 * DAY_MS })).toMatchObject({ files: 1 })
  })

  test('keeps the files of a running query and of an unfinished write', async () => {
    await save(`(1, 'a')`)
    const running = mesh.sql('select id from t')
    await running.count()
    await save(`(2, 'a')`, 'overwrite')
    atRename(PUBLISH, async rename => {
      expect(await removed(0)).toBe(1)
      await rename()
    })
    await save(`(3, 'a')`)
    expect(await ids()).toEqual([2, 3])
    expect(await running.collect()).toEqual([{ id: 1 }])
  })

  test('aborts a write that has been pending for over a day, then removes its files', async () => {
    await save(`(1, 'a')`)
    atRename(PUBLISH, async rename => {
      inDays(2)
      expect(await removed(0)).toBe(1)
      await rename()
    })
    await expect(save(`(2, 'a')`)).rejects.toMatchObject(CONFLICT)
    expect(files.list(T).filter(path => !path.includes('checkpoint'))).toHaveLength(2)
  })
})
