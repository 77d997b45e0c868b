import { expect, test } from 'vitest'
import { ChunkBuffer } from '../../../../src/rdd/task/chunk-buffer.ts'
import { TaskMemory } from '../../../../src/rdd/task/task-memory.ts'
import { TaskSpill } from '../../../../src/rdd/task/task-spill.ts'
import { MemorySpill } from '../../../../src/rdd/local/memory-spill.ts'
import { createLocal } from '../../../../src/sql/index.ts'

test('every read returns the same chunks, whether or not some have spilled', () => {
  for (const [limitBytes, isOnDisk] of [
    [1 << 30, false],
    [10_000, true],
  ] as const) {
    const spills = new MemorySpill()
    const spill = new TaskSpill(() => spills.open())
    const buffer = new ChunkBuffer(new TaskMemory(limitBytes, undefined, spill).reservation('cartesian'))
    const chunks = Array.from({ length: 50 }, (_, i) => new Uint8Array(20 * i).fill(i))
    for (const chunk of chunks) buffer.append(chunk, 1)
    expect(spill.records > 0).toBe(isOnDisk)
    for (let time = 0; time < 2; time++) expect([...buffer]).toEqual(chunks)
    spill.closeAll()
    expect(spills.openFiles).toBe(0)
  }
})

test('a side of a cartesian product may exceed the task memory limit', async () => {
  const local = createLocal({ memoryLimitBytes: 50_000 })
  const left = local.parallelize([1, 2, 3], 1)
  const right = local
    .range(20_000)
    .map(i => `element ${i} of the right side`)
    .coalesce(1)
  const crossed = left.cartesian(right)
  expect(await crossed.count()).toBe(60_000)
  expect(
    (await crossed.filter(([, text]) => text.startsWith('element 19999 ')).collect()).map(([n]) => n),
  ).toEqual([1, 2, 3])
})
