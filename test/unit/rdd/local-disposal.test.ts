import { expect, test } from 'vitest'
import { createLocal } from '../../../src/index.ts'

test('await using cancels the jobs of createLocal, and releases its caches, shuffles and files', async () => {
  const mesh = createLocal({ files: { '/a.txt': 'a\nb\n' } })
  const cached = mesh.range(10).cache()
  const shuffled = mesh.range(10).repartition(2)
  const rows = mesh.range(10).toLocalIterator()
  {
    await using _scope = mesh
    await cached.count()
    await shuffled.count()
    await rows.next()
  }
  await expect(Array.fromAsync(rows)).rejects.toMatchObject({ code: 'CANCELLED' })
  expect([mesh.getPersistentRDDs().size, mesh.files.list('/')]).toEqual([0, []])
  expect(await cached.cache().toDebugString()).not.toContain('CachedPartitions')
  mesh.runner.tasksRun.clear()
  await shuffled.count()
  expect(mesh.runner.tasksRun.values().reduce((sum, tasks) => sum + tasks)).toBe(8 + 2)
})
