import { describe, expect, test, vi } from 'vitest'
import { ShoalError } from '../../../../src/base/errors.ts'
import { checkpointName, commitName } from '../../../../src/sql/delta/log/log-files.ts'
import { vacuum } from '../../../../src/sql/delta/write/vacuum.ts'
import { commitOf, metaData, PROTOCOL } from '../../../support/sql/delta-logs.ts'
import { T, useLocalTable } from '../../../support/sql/local-table.ts'

const DAY_MS = 86_400_000
const LOG = `${T}/_delta_log`
const { mesh, rows, commit, latest, atPublish } = useLocalTable()
const { files } = mesh

const setClock = (time: string | number): void =>
  void vi.spyOn(Date, 'now').mockReturnValue(new Date(time).getTime())
const inDays = (days: number): void => setClock(new Date().getTime() + days * DAY_MS)

test('DESCRIBE HISTORY lists commits with increasing times, even if commitInfo is odd or out of order', async () => {
  const operationParameters = { mode: `it's`, partitionBy: ['p'] }
  await commit(
    { commitInfo: { timestamp: 1_000, operation: 'A', operationParameters } },
    PROTOCOL,
    metaData({ id: 'long' }),
  )
  await commit({ commitInfo: { timestamp: 500, version: 9, readVersion: 0, operationMetrics: 7 } })
  await commit({ commitInfo: 'free text' })
  await commit({ commitInfo: { timestamp: 9_000, inCommitTimestamp: 3_000, engineInfo: 'E' } })
  expect(await rows('describe history t', { timeZone: 'Asia/Tokyo' })).toEqual([
    [3, new Date(3_000), null, null, null, null, 'E'],
    [2, null, null, null, null, null, null],
    [1, new Date(1_001), null, null, null, 0, null],
    [0, new Date(1_000), 'A', { mode: `it's`, partitionBy: '["p"]' }, null, null, null],
  ])
  expect(await rows(`desc history '${T}' limit ?`, { values: [1] })).toHaveLength(1)
  await expect(rows('from t at (timestamp => $1)', { values: [new Date(2_000)] })).rejects.toThrow(
    /records no time/,
  )
  await expect(rows('describe history')).rejects.toThrow(/no table history/)
})

test('time travel by timestamp reads the latest version at that time, also in a copy of the table', async () => {
  setClock('2025-06-01T10:00Z')
  await mesh.execute('create table t as select 1 id')
  setClock('2025-06-01T12:00Z')
  await mesh.execute('create or replace table t as select 2 id')
  vi.restoreAllMocks()
  for (const path of files.list(T))
    files.write(path.replace(T, '/copy'), Buffer.from((await files.store.read(path))!))
  const both = `from t a at (timestamp => '2025-06-01 11:59:59.999'), '/copy' b at (timestamp => '2025-06-01 12:00'), t c at (timestamp => now())`
  expect(await rows(both)).toEqual([[1, 2, 2]])
  await expect(
    rows(`from t at (timestamp => '2025-06-01 11:00')`, { timeZone: 'Europe/Berlin' }),
  ).rejects.toMatchObject({
    code: 'NOT_FOUND',
    message: expect.stringMatching(/T09:00.*its log begins later/),
  })
  for (const time of ['null', `'yesterday'`, `'infinity'`])
    await expect(rows(`from t at (timestamp => ${time})`)).rejects.toMatchObject({ code: 'SQL_INVALID' })
})

describe('log cleanup', () => {
  /** Commits up to the next multiple of 100, which gets a checkpoint. */
  async function toCheckpoint(): Promise<void> {
    for (let version = (await latest()).version + 1; version % 100 !== 0; version++)
      files.write(`${LOG}/${commitName(version)}`, commitOf([{ commitInfo: {} }]))
    await mesh.execute('insert into t values (2)')
  }
  async function create(configuration: Record<string, string> = {}): Promise<void> {
    await commit(PROTOCOL, metaData({ id: 'integer' }, { configuration }))
  }
  const removed = async (options = {}): Promise<number> => (await vacuum(files, T, options)).files

  test('removes the log files before the newest expired checkpoint', async () => {
    await create()
    await toCheckpoint()
    inDays(20)
    await toCheckpoint()
    expect(await removed({ retainMs: 0 })).toBe(0)
    inDays(31)
    expect(await removed({ retainMs: 40 * DAY_MS })).toBe(0)
    expect(await removed({ dryRun: true })).toBe(100)
    expect(await removed()).toBe(100)
    expect(files.list(LOG).slice(0, 2)).toEqual(
      [checkpointName(100), commitName(100)].map(name => `${LOG}/${name}`),
    )
    expect(await rows('from t at (version => 150)')).toEqual([[2]])
    await expect(rows('from t at (version => 99)')).rejects.toThrow(/versions 100 to 200/)
    inDays(51)
    expect(await removed()).toBe(101)
    expect(await rows('select count(*) from t')).toEqual([[2]])
  })

  test.each([
    [{ 'delta.logRetentionDuration': 'interval 60 days' }],
    [{ 'delta.logRetentionDuration': 'soon' }],
    [{ 'delta.enableExpiredLogCleanup': 'false' }],
  ])('keeps the log with %o', async configuration => {
    await create(configuration)
    await toCheckpoint()
    inDays(31)
    expect(await removed()).toBe(0)
  })

  test('keeps the commits before a damaged checkpoint', async () => {
    await create()
    await toCheckpoint()
    await latest()
    files.write(`${LOG}/${checkpointName(100)}`, 'damaged')
    inDays(31)
    await expect(removed()).rejects.toMatchObject({ code: 'BAD_CONTENT' })
    expect(files.list(LOG)).toContain(`${LOG}/${commitName(0)}`)
  })

  test('never frees the version that a delayed write is about to take', async () => {
    await create({ 'delta.logRetentionDuration': '0 seconds' })
    atPublish(async publish => {
      await toCheckpoint()
      await removed({ retainMs: 0 })
      await publish()
    })
    await mesh.execute('insert into t values (1)')
    expect(await rows('from t order by id')).toEqual([[1], [2]])
  })

  test('makes a write fail with UNKNOWN_OUTCOME if its reply was lost and its commit has expired', async () => {
    await create({ 'delta.logRetentionDuration': '0 seconds' })
    atPublish(async publish => {
      await publish()
      await toCheckpoint()
      await removed({ retainMs: 0 })
      throw new ShoalError('CONNECTION_LOST', { peer: 'a' })
    })
    await expect(mesh.execute('insert into t values (1)')).rejects.toMatchObject({ code: 'UNKNOWN_OUTCOME' })
  })
})
