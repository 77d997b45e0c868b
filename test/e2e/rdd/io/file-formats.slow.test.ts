import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import type { RDD } from '../../../../src/index.ts'
import { whileTasksWait } from '../../../support/rdd/held-rows.ts'
import { bytesOf, textOf } from '../../../support/file-bytes.ts'
import { useSharedCluster } from '../../../support/cluster/use-shared-cluster.ts'
import { useUniquePaths } from '../../../support/unique-path.ts'

const own = useUniquePaths()
const cluster = useSharedCluster()
const KIB = 1024

test('a compressed file of several blocks is one partition, and can be read together with plain files', async () => {
  const [mesh] = await cluster().clients(1)
  const lines = Array.from({ length: 20_000 }, (_, i) => `${i} ${(i * 2_654_435_761) % 1_000_003}`)
  const text = lines.join('\n') + '\n'
  await mesh!.fs.put(own('/in/a.txt'), bytesOf(text), { parents: true, partitionBytes: 64 * KIB })
  await mesh!.fs.put(own('/in/b.txt'), bytesOf(gzipSync(text)), { partitionBytes: 64 * KIB })
  await mesh!.fs.put(own('/in/_log'), bytesOf('not read'))
  expect((await mesh!.fs.locate(own('/in/b.txt'))).partitions.length).toBeGreaterThan(1)
  expect(await mesh!.textFile(own('/in/b.txt')).getNumPartitions()).toBe(1)
  expect(await mesh!.textFile(own('/in/*.txt')).collect()).toEqual([...lines, ...lines])
  expect(await mesh!.textFile(own('/in')).count()).toBe(40_000)
})

test('saved CSV round-trips, and a CSV file is split at record boundaries for parallel reads', async () => {
  const [mesh] = await cluster().clients(1)
  const rows = Array.from({ length: 3_000 }, (_, i) => ({
    id: `${i}`,
    note: i % 5 === 0 ? `two\nlines, "${i}"` : 'x'.repeat(40),
  }))
  await mesh!.parallelize(rows, 3).saveAsCsv(own('/saved.csv'), { header: true })
  expect((await mesh!.fs.ls(own('/saved.csv'))).map(({ name }) => name)).toEqual([
    '_SUCCESS',
    'part-00000.csv',
    'part-00001.csv',
    'part-00002.csv',
  ])
  expect(await mesh!.csv(own('/saved.csv'), { header: true }).collect()).toEqual(rows)
  // One file of many blocks.
  const whole = await textOf(mesh!.fs.get(own('/saved.csv/part-00000.csv')))
  await mesh!.fs.put(own('/one.csv'), bytesOf(whole), { format: 'csv', partitionBytes: 4 * KIB })
  const one = mesh!.csv(own('/one.csv'), { header: true })
  expect(await one.getNumPartitions()).toBeGreaterThan(5)
  expect(await one.collect()).toEqual(rows.slice(0, 1_000))
  // In a file split at line ends, a quoted value with a newline may span two blocks.
  await mesh!.fs.put(own('/lines.csv'), bytesOf('a,"b\n'.repeat(1) + `${'y'.repeat(70_000)}",c\n`), {
    partitionBytes: 4 * KIB,
  })
  expect(await mesh!.csv(own('/lines.csv'), { multiLine: true }).count()).toBe(1)
})

test('object files, JSON Lines and Parquet round-trip through the mesh', async () => {
  const [mesh] = await cluster().clients(1)
  const rows = mesh!.range(0, 5_000, 1, 4).map(i => ({ i, name: `n${i}`, big: i % 2 === 0 ? null : 1.5 * i }))
  const expected = await rows.collect()
  await rows.saveAsObjectFile(own('/objects'), { codec: 'zstd' })
  expect(await mesh!.objectFile(own('/objects')).collect()).toEqual(expected)
  await rows.saveAsJsonLines(own('/json'))
  expect(await mesh!.jsonLines(own('/json')).collect()).toEqual(expected)
  await rows.saveAsParquet(own('/parquet'), { codec: 'ZSTD', rowGroupRows: 500 })
  expect(await mesh!.parquet(own('/parquet')).collect()).toEqual(expected)
  const dates = mesh!.range(0, 10, 1, 2).map(i => new Date(i))
  await dates.saveAsObjectFile(own('/dates'))
  expect(
    await mesh!
      .objectFile<Date>(own('/dates'))
      .map(date => date.getTime())
      .sum(),
  ).toBe(45)
})

test('binaryRecords reads records that span blocks, and wholeTextFiles and binaryFiles return paths', async () => {
  const [mesh] = await cluster().clients(1)
  const bytes = Buffer.from(Array.from({ length: 30_000 }, (_, i) => i % 251))
  await mesh!.fs.put(own('/records'), bytesOf(bytes), { format: 'binary', partitionBytes: 4 * KIB })
  const records = mesh!.binaryRecords(own('/records'), 7 * 10)
  await expect(records.count()).rejects.toMatchObject({ code: 'BAD_CONTENT' })
  const whole = mesh!.binaryRecords(own('/records'), 75)
  expect(await whole.getNumPartitions()).toBeGreaterThan(5)
  expect(Buffer.concat(await whole.collect()).equals(bytes)).toBe(true)
  await mesh!.fs.put(own('/small/a'), bytesOf('one'), { parents: true })
  await mesh!.fs.put(own('/small/b'), bytesOf(gzipSync('two')))
  expect(await mesh!.wholeTextFiles(own('/small')).collect()).toEqual([
    [own('/small/a'), 'one'],
    [own('/small/b'), 'two'],
  ])
  expect(
    (await mesh!.binaryFiles(own('/small/a')).collect()).map(([path, content]) => [
      path,
      String(Buffer.from(content)),
    ]),
  ).toEqual([[own('/small/a'), 'one']])
})

test('overwrite replaces the output directory only on success, and moves the old one to the trash', async () => {
  const [mesh] = await cluster().clients(1)
  await mesh!.range(0, 4, 1, 4).saveAsTextFile(own('/over'), { codec: 'gzip' })
  await expect(mesh!.range(3).saveAsCsv(own('/over'))).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
  await expect(
    mesh!
      .range(0, 2, 1, 2)
      .map((i): number => {
        throw new Error(`no ${i}`)
      })
      .saveAsTextFile(own('/over'), { overwrite: true }),
  ).rejects.toMatchObject({ code: 'TASK_FAILED' })
  expect(await mesh!.textFile(own('/over')).collect()).toEqual(['0', '1', '2', '3'])
  await mesh!.range(0, 2, 1, 2).saveAsTextFile(own('/over'), { overwrite: true, replication: 1 })
  expect((await mesh!.fs.stat(own('/over/part-00000'))).replication).toBe(1)
  expect((await mesh!.fs.ls(own('/over'))).map(({ name }) => name)).toEqual([
    '_SUCCESS',
    'part-00000',
    'part-00001',
  ])
  expect(await textOf(mesh!.fs.get(own('/over/part-00001')))).toBe('1\n')
  const [trashed] = await mesh!.fs.trash()
  expect(trashed).toMatchObject({ path: own('/over'), files: 5 })
})

test('a checkpointed RDD can be read after its source file is deleted', async () => {
  const [mesh] = await cluster().clients(1)
  await mesh!.fs.put(own('/gone.txt'), bytesOf('one two\ntwo\n'))
  const counts = mesh!
    .textFile(own('/gone.txt'))
    .flatMap(line => line.split(' '))
    .map(word => [word, 1] as const)
    .reduceByKey((left, right) => left + right)
  const sorted = counts.sortByKey()
  await counts.checkpoint()
  await mesh!.fs.rm(own('/gone.txt'), { skipTrash: true })
  expect(await sorted.collect()).toEqual([
    ['one', 1],
    ['two', 2],
  ])
  expect((await mesh!.fs.stat(counts.getCheckpointFile()!)).type).toBe('directory')
})

test('CSV with a title line and a footer is read in many partitions, and a row of totals is refused', async () => {
  const warnings: string[] = []
  const mesh = await cluster().connectWith({ onWarning: text => warnings.push(text) })
  const rows = Array.from({ length: 12_000 }, (_, id) => ({ id, price: id + 0.5 }))
  const lines = rows.map(({ id }) => `${id};${id},5\n`).join('')
  const path = own('/report.csv')
  await mesh.fs.put(path, bytesOf(`Report;\nid;price\n${lines}Total;72000000\n`), {
    parents: true,
    partitionBytes: 64 * KIB,
  })
  await expect(mesh.csv(path, { header: true }).count()).rejects.toThrow('skipFooter: 1')
  const read = mesh.csv(path, { header: true, types: true, skipFooter: 1 })
  expect(await read.getNumPartitions()).toBeGreaterThan(1)
  expect(await read.collect()).toEqual(rows)
  expect(warnings).toEqual([])
  await expect(mesh.read.csv(path).count()).rejects.toThrow('skipFooter: 1')
})

test('a folder within a Delta table is refused, and a single file is read, in the mesh and on this machine', async () => {
  const warnings: string[] = []
  const mesh = await cluster().connectWith({ onWarning: text => warnings.push(text) })
  const table = own('/orders')
  await mesh.parallelize([{ id: 1 }], 1).saveAsParquet(`${table}/day=a`)
  await mesh.parquet(table, { folderColumns: true }).count()
  expect(warnings).toEqual([])
  await mesh.fs.put(`${table}/_delta_log/0.json`, bytesOf('{}'), { parents: true })
  await using folder = await mkdtempDisposable(join(tmpdir(), 'shoal-delta-'))
  await mesh.fs.downloadTree(table, join(folder.path, 'orders'))
  for (const path of [`${table}/day=a`, `file:${folder.path}/orders/day=a`]) {
    for (const rows of [mesh.parquet(path), mesh.sql(`from '${path}'`)])
      await expect(rows.count()).rejects.toThrow(/the Delta table \S*orders\S*,/)
    const [part] = await mesh.fs.glob(`${table}/day=a/*.parquet`)
    expect(await mesh.sql(`from '${path}/${part!.name}'`).count()).toBe(1)
  }
})

test.for(['attached', 'detached'])('an overwrite, %s, spares a table until that is removed', async kind => {
  const mesh = await cluster().connectWith({})
  const lake = own('/lake')
  const save = async (rows: RDD<string>): Promise<void> => {
    if (kind === 'attached') await rows.saveAsTextFile(lake, { mode: 'overwrite' })
    else await (await rows.detached().saveAsTextFile(lake, { mode: 'overwrite' })).result()
  }
  const rows = mesh.parallelize(['x'], 1)
  const refusal = `would delete the Delta table ${lake}/a/t,`
  const create = () => mesh.fs.put(`${lake}/a/t/_delta_log/0.json`, bytesOf('{}'), { parents: true })
  await expect(whileTasksWait(rows, save, create)).rejects.toThrow(refusal)
  await expect(save(rows)).rejects.toThrow(`mesh.fs.rm("${lake}/a/t", { recursive: true })`)
  await mesh.fs.rm(`${lake}/a/t`, { recursive: true })
  await save(rows)
  expect(await mesh.textFile(lake).collect()).toEqual(['x'])
})
