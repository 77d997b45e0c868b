import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

test('a checkpoint replaces the lineage, also for RDDs derived before the checkpoint', async () => {
  const local = createLocal({ files: { '/in': 'b\na\nc\n' } })
  const sorted = local
    .textFile('/in')
    .map(line => [line, new Date(line.charCodeAt(0))] as const)
    .sortByKey(true, 2)
  const later = sorted.map(([line, date]) => `${line}${date.getTime()}`)
  const before = await later.collect()
  expect(sorted.isCheckpointed()).toBe(false)
  expect(await sorted.checkpoint('/saved {1}')).toBe(sorted)
  expect([sorted.isCheckpointed(), sorted.getCheckpointFile()]).toEqual([true, '/saved {1}'])
  local.runner.tasksRun.clear()
  local.files.write('/in', 'not read again')
  expect(await later.collect()).toEqual(before)
  expect(await sorted.getNumPartitions()).toBe(2)
  // One stage of two tasks: no shuffle, no text.
  expect([...local.runner.tasksRun]).toEqual([['map', 2]])
  expect(await later.toDebugString()).toContain('checkpoint')
  expect(await later.toDebugString()).not.toContain('textFile')
})

test('a checkpoint preserves empty partitions and an RDD without partitions', async () => {
  const local = createLocal()
  const some = await local.parallelize([1], 3).checkpoint()
  expect(await some.glom().collect()).toEqual([[], [], [1]])
  const none = await local.emptyRDD<number>().checkpoint()
  expect(await none.collect()).toEqual([])
})

test('a failed checkpoint leaves the RDD unchanged', async () => {
  const local = createLocal()
  const numbers = local.range(3)
  await numbers.saveAsTextFile('/there')
  await expect(numbers.checkpoint('/there')).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
  expect(numbers.isCheckpointed()).toBe(false)
  expect(await numbers.collect()).toEqual([0, 1, 2])
})

function numbersOf(local: ReturnType<typeof createLocal>) {
  return local.range(0, 1000, 1, 4).map(n => n + 1)
}

test('a checkpoint that has lost a part fails until the file is restored', async () => {
  const local = createLocal()
  const numbers = await numbersOf(local).checkpoint('/saved')
  const part = local.files.read('/saved/part-00002')
  await local.files.store.remove('/saved/part-00002')
  await expect(numbers.count()).rejects.toMatchObject({
    code: 'CHECKPOINT_LOST',
    details: { partition: 2 },
    message: expect.stringContaining('/saved/part-00002 was removed'),
  })
  local.files.write('/saved/part-00002', part)
  expect(await numbers.sum()).toBe(500_500)
})

test('a checkpoint whose directory was removed or overwritten fails', async () => {
  const local = createLocal()
  const numbers = await numbersOf(local).checkpoint('/saved')
  await local.files.store.remove('/saved')
  await expect(numbers.count()).rejects.toMatchObject({
    code: 'NOT_FOUND',
    message: expect.stringContaining('a checkpoint is lost'),
  })
  await local.range(0, 8, 1, 4).saveAsObjectFile('/saved')
  await expect(numbers.count()).rejects.toThrow('/saved/part-00000 was replaced')
})

test('a checkpoint ignores files that were added to its directory', async () => {
  const local = createLocal()
  const numbers = await numbersOf(local).checkpoint('/saved')
  await local.range(5).saveAsObjectFile('/saved', { mode: 'append' })
  expect(await numbers.count()).toBe(1000)
})

test('the checkpoint of a query that has lost a part fails, and queries over it miss no row', async () => {
  const local = createLocal()
  const table = await local.sql('from range(1000)').checkpoint('/saved')
  await local.files.store.remove('/saved/part-00000')
  await expect(table.collect()).rejects.toMatchObject({ code: 'CHECKPOINT_LOST' })
  local.registerTable('saved', table)
  expect(await local.sql('select count(*)::int as n from saved').collect()).toEqual([{ n: 1000 }])
})

test('a checkpoint whose directory now holds other rows of the same size fails', async () => {
  const local = createLocal()
  const numbers = await local.parallelize([1, 2, 3, 4], 2).checkpoint('/saved')
  await local.parallelize([5, 6, 7, 8], 2).saveAsObjectFile('/saved', { mode: 'overwrite' })
  await expect(numbers.collect()).rejects.toMatchObject({ code: 'CHECKPOINT_LOST' })
})
