import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { commitName } from '../../../src/sql/delta/log/log-files.ts'
import { LocalFiles } from '../../../src/rdd/local/local-files.ts'
import { commitOf, metaData, PROTOCOL, removeOf, WrittenLog } from '../../support/sql/delta-logs.ts'
import { copyOut } from '../../support/sql/deltalake.ts'
import { Duck } from '../../support/sql/duckdb.ts'
import { bytesOf } from '../../support/file-bytes.ts'
import { useUniquePaths } from '../../support/unique-path.ts'
import { comparable, expectedRows, sparkFiles } from '../../support/sql/spark-tables.ts'
import { WAYS } from '../../support/sql/ways.ts'
import { useSharedCluster } from '../../support/cluster/use-shared-cluster.ts'
import { hasS3, useS3, withLimits } from '../../support/rdd/use-s3.ts'
import { createLocal } from '../../../src/sql/index.ts'

const own = useUniquePaths()
const cluster = useSharedCluster()
const ROWS = 30_000
const SMALL_FILES = 70

test('a Delta table of large and small files is read in the mesh and on this machine', async () => {
  await using duck = await Duck.open()
  const files = new LocalFiles()
  const log = new WrittenLog(files, duck)
  const day = (value: string): object => ({ partitionValues: { day: value } })
  const dead = await log.add('dead.parquet', 'select -1 as id', day('a'))
  const large = await log.add(
    'day=a%20[b]/0.parquet',
    `select range::int as id from range(${ROWS})`,
    day('a b'),
    'ROW_GROUP_SIZE 4096',
  )
  log.commit(PROTOCOL, metaData({ id: 'integer', day: 'string' }, { partitionColumns: ['day'] }), dead, large)
  log.commit(removeOf(dead))
  const folder = join(duck.folder, 'my table')
  copyOut(files, '/t', folder)
  for (let n = 0; n < SMALL_FILES; n++) log.commit(await log.add(`${n}.parquet`, 'select 1 as id', day('c')))

  const mesh = await cluster().connectWith({ onWarning: text => expect.fail(text) })
  const table = own('/t')
  for (const path of files.list('/t'))
    await mesh.fs.put(table + path.slice(2), bytesOf(files.read(path)), {
      parents: true,
      partitionBytes: 64 * 1024,
    })
  const days = (from: string, tuning = {}): Promise<unknown[]> =>
    mesh.sql(`select day, count(id)::int as n from ${from} group by all order by all`, { tuning }).collect()
  const first = { day: 'a b', n: ROWS }
  for (const tuning of Object.values(WAYS))
    expect(await days(`'${table}'`, tuning)).toEqual([first, { day: 'c', n: SMALL_FILES }])
  expect(await days(`'${table}' at (version => 0)`)).toEqual([{ day: 'a', n: 1 }, first])
  expect(await mesh.parquet(table, { version: 1 }).getNumPartitions()).toBeGreaterThan(1)
  expect(await mesh.parquet(table).count()).toBe(ROWS + SMALL_FILES)

  await mesh.fs.put(
    `${table}/_delta_log/${commitName(SMALL_FILES + 2)}`,
    bytesOf(commitOf([removeOf(large)])),
  )
  expect(await days(`'${table}'`)).toEqual([{ day: 'c', n: SMALL_FILES }])
  await mesh.fs.rm(`${table}/dead.parquet`)
  await expect(days(`'${table}' at (version => 0)`)).rejects.toThrow(/is missing; VACUUM.*dead\.parquet/)

  for (const path of [`file:${folder}`, pathToFileURL(folder).href]) {
    expect(await days(`'${path}'`)).toEqual([first])
    expect(await mesh.parquet(path).first()).toEqual({ id: 0, day: 'a b' })
  }
})

test('peers apply the deletion vector of a file of several blocks, and map columns', async () => {
  const files = sparkFiles()
  const mesh = await cluster().connectWith({ onWarning: text => expect.fail(text) })
  const lake = own('/spark')
  for (const name of ['vectors-row-groups', 'mapping-id']) {
    for (const [path, content] of Object.entries(files))
      if (path.startsWith(`/tables/${name}/`))
        await mesh.fs.put(lake + path, bytesOf(content), { parents: true, partitionBytes: 16_384 })
    const table = `${lake}/tables/${name}`
    for (const rows of [mesh.parquet(table), mesh.sql(`from '${table}'`, { tuning: WAYS['in place'] })])
      expect(comparable(await rows.collect())).toEqual(expectedRows(files, `${name}.0.jsonl`))
  }
})

describe.runIf(hasS3)('in S3', () => {
  const s3 = useS3()

  test('a Delta table is read, and its next commit is seen', async () => {
    await using duck = await Duck.open()
    await using mesh = createLocal({ onWarning: text => expect.fail(text) })
    const files = new LocalFiles()
    const log = new WrittenLog(files, duck)
    const bucket = await s3.bucket()
    const commit = async (...actions: object[]): Promise<void> => {
      log.commit(...actions)
      for (const path of files.list('/t')) await s3.put(bucket + path, files.read(path))
    }
    const first = await log.add('a=%20 [b]/0.parquet', 'select 1 as id')
    await commit(PROTOCOL, metaData({ id: 'integer' }), first)
    expect(await mesh.sql(`from '${bucket}/t'`).collect()).toEqual([{ id: 1 }])
    await commit(removeOf(first), await log.add('1.parquet', 'select 2 as id'))
    expect(await mesh.parquet(`${bucket}/t/`).collect()).toEqual([{ id: 2 }])
    expect(await mesh.sql(`from '${bucket}/t' at (version => 0)`).collect()).toEqual([{ id: 1 }])

    using _limits = withLimits({ triesMax: 2, retryMs: 1 })
    s3.fault = ({ url }) => (url.includes('_delta_log') ? 'throttle' : undefined)
    await expect(mesh.parquet(`${bucket}/t`).collect()).rejects.toThrow(/_delta_log.*503/)
  })
})
