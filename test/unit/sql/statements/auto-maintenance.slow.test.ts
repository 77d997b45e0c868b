import { describe, expect, test, vi } from 'vitest'
import type { TableSaveOptions } from '../../../../src/rdd/dataset/saving/table-sink.ts'
import type { Add } from '../../../../src/sql/delta/log/actions.ts'
import { historyOf } from '../../../../src/sql/delta/log/history.ts'
import { DAY_MS } from '../../../../src/sql/delta/log/retention.ts'
import { autoCompactionBatches } from '../../../../src/sql/delta/read/small-files.ts'
import { metaData, PROTOCOL } from '../../../support/sql/delta-logs.ts'
import { T, useLocalTable } from '../../../support/sql/local-table.ts'

const { mesh, rows, latest, commit, atPublish, warnings } = useLocalTable()
const { files } = mesh

const set = (properties: string) => mesh.execute(`alter table t set tblproperties (${properties})`)
const save = (options: TableSaveOptions = {}, p = 'a') =>
  mesh.sql(`select 2 as id, '${p}' as p`).saveAsTable('t', { mode: 'append', ...options })
const fileCount = async (): Promise<number> => (await latest()).files.size
const markers = (): string[] => files.list(T).filter(path => path.includes('/_auto-'))

/** Adds copies of the first file, which is faster than as many appends. */
async function addFiles(count: number): Promise<void> {
  const [file] = (await latest()).files.values()
  const content = (await files.store.read(`${T}/${file!.path}`))!
  const paths = Array.from({ length: count }, () => `${crypto.randomUUID()}.parquet`)
  for (const path of paths) files.write(`${T}/${path}`, content)
  await commit(...paths.map(path => ({ add: { ...file, path } })))
}

async function createTable(count: number): Promise<void> {
  await mesh.execute(`create table t partitioned by (p) as select 1 as id, 'a' as p`)
  await addFiles(count - 1)
}

/** Runs `before` when the compaction that follows the next write is about to commit. */
function atCompaction(before: () => Promise<unknown>): void {
  atPublish(async publishWrite => {
    await publishWrite()
    atPublish(async publish => {
      await before()
      await publish()
    })
  })
}

describe('TBLPROPERTIES', () => {
  test('are set, shown, honoured and unset', async () => {
    await createTable(2)
    expect(await rows('show tblproperties t')).toEqual([])
    const properties = `DELTA.appendonly = TRUE, 'delta.logRetentionDuration'='2 Days', Team 'it''s'`
    expect(await set(properties)).toMatchObject({ version: 2 })
    expect(await set(properties)).toMatchObject({ version: 2 })
    expect(await rows('show tblproperties t')).toEqual([
      ['Team', "it's"],
      ['delta.appendOnly', 'true'],
      ['delta.logRetentionDuration', 'interval 2 days'],
    ])
    expect(await rows(`show tblproperties t ('Team')`)).toEqual([['Team', "it's"]])
    await expect(mesh.execute('delete from t')).rejects.toThrow('appendOnly')
    await expect(mesh.execute('alter table t unset tblproperties (x)')).rejects.toThrow('no property x')
    await mesh.execute('alter table t unset tblproperties if exists (x, delta.appendOnly)')
    expect(await mesh.execute('delete from t')).toMatchObject({ rowCount: 2 })
  })

  test('are part of the commit of CREATE TABLE', async () => {
    await mesh.execute('create table t (id int) tblproperties (a = 1, b = 2)')
    await mesh.execute('create or replace table t tblproperties (b = ?) as select 1 id', { values: [3] })
    expect(await latest()).toMatchObject({ version: 1, metadata: { configuration: { a: '1', b: '3' } } })
  })

  test.each([
    [`delta.enableChangeDataFeed = true`, 'does not support'],
    [`shoal.autoVacum = true`, 'does not support'],
    [`auto_compact = true`, 'did you mean delta.autoOptimize.autoCompact'],
    [`delta.autoVacuum = true`, 'did you mean shoal.autoVacuum'],
    [`shoal.autoVacuum = 'yes'`, 'true or false'],
    [`delta.deletedFileRetentionDuration = '1 month'`, 'number of weeks'],
    [`delta.appendOnly = true`, 'lacks the feature appendOnly'],
    [`a = 1, a = 2`, 'twice'],
    [`a = null`, 'the value of a'],
    [``, 'properties in parentheses'],
  ])('(%s) is rejected', async (properties, message) => {
    await commit({ protocol: { minReaderVersion: 1, minWriterVersion: 1 } }, metaData({ id: 'long' }))
    await expect(set(properties)).rejects.toThrow(message)
  })
})

describe('auto compaction', () => {
  test('waits for the option and for enough files, and commits without the txn', async () => {
    await createTable(16)
    await save({ autoCompact: true })
    await save()
    expect(await fileCount()).toBe(18)
    const saved = await save({ autoCompact: true, txnAppId: 'app', txnVersion: 0 })
    expect(saved).toEqual({ version: 4, rowCount: 1, skipped: false })
    expect(await fileCount()).toBe(1)
    expect(await rows('select count(*), sum(id)::int from t')).toEqual([[19, 22]])
    expect((await historyOf(files, T, {})).at(-1)).toMatchObject({
      operation: 'OPTIMIZE',
      operationParameters: { auto: 'true' },
    })
    const last = await files.store.read(files.list(`${T}/_delta_log`).at(-1)!)
    expect(new TextDecoder().decode(last)).not.toMatch(/"txn"|"dataChange":true/)
    expect([...warnings, ...markers()]).toEqual([])
  })

  test.each([
    ['a save', () => mesh.parallelize([{ id: 2, p: 'a' }], 1).saveAsTable('t', { mode: 'append' })],
    ['INSERT', () => mesh.execute(`insert into t values (?, 'a')`, { values: [2] })],
    [
      'MERGE',
      () =>
        mesh.execute(`merge into t using (select 3 id, 'a' p) s using (id) when not matched then insert *`),
    ],
  ])('follows %s if the table has the property', async (_, write) => {
    await createTable(18)
    await set('delta.autoOptimize.autoCompact = true')
    await save({ autoCompact: false })
    expect(await fileCount()).toBe(19)
    await write()
    expect(await fileCount()).toBe(1)
    expect(await rows('select count(*) from t')).toEqual([[20]])
    expect(warnings).toEqual([])
  })

  test('warns of a failure, and tries again when the files have doubled', async () => {
    await createTable(17)
    atCompaction(() => Promise.reject(new Error('disk full')))
    await save({ autoCompact: true })
    await save({ autoCompact: true })
    expect(await fileCount()).toBe(19)
    await addFiles(16)
    await save({ autoCompact: true })
    expect(await fileCount()).toBe(1)
    expect(warnings).toEqual([expect.stringMatching(/version 2 .* was written.*disk full/)])
    expect(markers()).toEqual([])
  })

  test('yields to a concurrent DELETE', async () => {
    await createTable(17)
    atCompaction(() => mesh.execute('delete from t where id = 1'))
    await save({ autoCompact: true })
    expect(await rows('select id from t')).toEqual([[2]])
    expect(warnings).toEqual([
      expect.stringContaining('(another write has changed the table). Do not repeat'),
    ])
  })

  test('does not fail the write when it is aborted', async () => {
    await createTable(17)
    const stop = new AbortController()
    atCompaction(async () => {
      stop.abort()
      stop.signal.throwIfAborted()
    })
    expect(await save({ autoCompact: true, signal: stop.signal })).toMatchObject({ version: 2 })
    expect(warnings).toEqual([expect.stringContaining(`run OPTIMIZE '${T}'`)])
    await mesh.execute(`OPTIMIZE '${T}'`)
    expect(await rows('select count(*) from t')).toEqual([[18]])
  })

  test.each([
    { appendedTo: 'b', outcome: 'saved', count: 2 },
    { appendedTo: 'a', outcome: 'WRITE_CONFLICT', count: 19 },
  ])(
    'fails a concurrent overwrite only if the append does: $outcome',
    async ({ appendedTo, outcome, count }) => {
      await createTable(18)
      atPublish(async publish => {
        await save({ autoCompact: true }, appendedTo)
        expect(await fileCount()).toBeLessThan(3)
        await publish()
      })
      const overwrite = save({ mode: 'overwritePartitions' })
      expect(
        await overwrite.then(
          () => 'saved',
          ({ code }: { code: string }) => code,
        ),
      ).toBe(outcome)
      expect(await rows('select count(*) from t')).toEqual([[count]])
    },
  )

  test.each([
    { layout: 'one partition', size: 30_000, partitionOf: () => 0, filesMax: 26 },
    { layout: 'large files', size: 50e6, partitionOf: () => 0, filesMax: 520 },
    {
      layout: 'a partition for each day',
      size: 2_000,
      partitionOf: (at: number) => Math.floor(at / 10),
      filesMax: 125,
    },
    { layout: 'busy partitions', size: 5_000, partitionOf: (at: number) => at % 50, filesMax: 116 },
  ])('keeps files and rewrites few with $layout', async ({ size, partitionOf, filesMax }) => {
    await commit(PROTOCOL, metaData({ id: 'long', p: 'long' }, { partitionColumns: ['p'] }))
    const table = await latest()
    const appends = 1_000
    const live = new Map<string, Add>()
    let clock = 0
    const put = (p: string, bytes: number): void => {
      const path = `${clock++}`
      live.set(path, { path, partitionValues: { p }, size: bytes, modificationTime: clock, dataChange: true })
    }
    let rewrittenBytes = 0
    for (let at = 0; at < appends; at++) {
      put(`${partitionOf(at)}`, size)
      for (const batch of autoCompactionBatches({ ...table, files: new Map(live) }))
        for (const [p, merged] of Map.groupBy(batch, ({ values }) => values[0]!)) {
          const bytes = merged.reduce((sum, { add }) => sum + add.size, 0)
          for (const { path } of merged) live.delete(path)
          put(p, bytes)
          rewrittenBytes += bytes
        }
      expect(live.size).toBeLessThanOrEqual(filesMax)
    }
    expect(rewrittenBytes / (appends * size)).toBeLessThan(Math.log2(appends))
  })
})

test('automatic VACUUM honours the retention, and runs once in a seventh of it', async () => {
  const startMs = Date.now()
  const storedAfterSave = async (day: number): Promise<number> => {
    vi.spyOn(Date, 'now').mockReturnValue(startMs + day * DAY_MS)
    await save()
    return files.list(T).filter(path => path.endsWith('.parquet') && !path.includes('_delta_log')).length
  }
  await createTable(5)
  await set(`shoal.autoVacuum = true, delta.deletedFileRetentionDuration = '2 weeks'`)
  await mesh.execute('truncate t')
  expect(await storedAfterSave(13)).toBe(6)
  expect(await storedAfterSave(14.5)).toBe(7)
  expect(await storedAfterSave(15)).toBe(3)
  expect(await rows('select count(*) from t')).toEqual([[3]])
  expect(markers()).toHaveLength(1)
  expect((await latest()).tombstones.size).toBe(0)
  expect(warnings).toEqual([])
})

test('an append does not copy the tombstones, and a later removal leaves those of earlier snapshots alone', async () => {
  await createTable(2)
  await mesh.execute('truncate t')
  const { tombstones } = await latest()
  await save()
  expect((await latest()).tombstones).toBe(tombstones)
  await mesh.execute('truncate t')
  expect((await latest()).tombstones.size).toBe(3)
  expect(tombstones.size).toBe(2)
})

test('a retention that is raised keeps the files whose tombstones a checkpoint has dropped', async () => {
  await mesh.execute(`create table t as select 1 as id, 'a' as p`)
  const startMs = Date.now()
  const clock = vi.spyOn(Date, 'now').mockReturnValue(startMs + 40 * DAY_MS)
  await save({ mode: 'overwrite' })
  clock.mockReturnValue(startMs + 50 * DAY_MS)
  while ((await latest()).version < 99) await commit({ commitInfo: {} })
  await save()
  expect((await latest()).tombstones.size).toBe(0)
  await set(`shoal.autoVacuum = true, delta.deletedFileRetentionDuration = '30 days'`)
  await save()
  expect(markers()).toHaveLength(1)
  expect(await rows('restore t version as of 0; select id from t')).toEqual([[1]])
})
