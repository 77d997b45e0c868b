import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { decodeRows } from '../../../../src/rows/index.ts'
import { ResultRows } from '../../../../src/rdd/engine/result-rows.ts'
import { TaskMemory } from '../../../../src/rdd/task/task-memory.ts'
import { TaskSpill } from '../../../../src/rdd/task/task-spill.ts'
import { MemorySpill } from '../../../../src/rdd/local/memory-spill.ts'
import type { SpillFile } from '../../../../src/rdd/plan/task.ts'
import { createLocal } from '../../../../src/sql/index.ts'

function results(limitBytes: number): { rows: ResultRows; spills: MemorySpill } {
  const spills = new MemorySpill()
  const memory = new TaskMemory(limitBytes, undefined, new TaskSpill(() => spills.open()))
  return { rows: new ResultRows(memory.reservation('the result'), () => spills.open()), spills }
}

test('a result that exceeds task memory is written to a file, with the same bytes as in memory', () => {
  const [small, ample] = [results(1 << 20), results(1 << 30)]
  for (let i = 0; i < 200_000; i++) {
    for (const { rows } of [small, ample]) {
      rows.encoder.append({ i, text: `row number ${i}` })
      if (i % 1024 === 0) rows.measure()
    }
  }
  const inFile = small.rows.finish()
  const inMemory = ample.rows.finish()
  if (!('file' in inFile.content) || !('bytes' in inMemory.content)) throw new Error('it is elsewhere')
  const bytes = small.spills.takeSealed(inFile.content.file)
  expect(Buffer.from(bytes).equals(inMemory.content.bytes)).toBe(true)
  expect(inFile).toMatchObject({ rows: 200_000, sizeBytes: bytes.length, checksum: crc32(bytes) })
  expect(inMemory).toMatchObject({ rows: 200_000, sizeBytes: bytes.length, checksum: crc32(bytes) })
})

/** Appends 5 MB to a result that moves to a file at 64 KiB. The disk is full after `writesMax` writes. */
function large(writesMax: number, limitBytes = 1 << 30) {
  const spills = new MemorySpill()
  const open = (): SpillFile => {
    const file = spills.open()
    return {
      append(bytes) {
        if (writesMax-- <= 0) throw new Error('the disk is full')
        return file.append(bytes)
      },
      read: (start, end) => file.read(start, end),
      seal: () => file.seal(),
      close: () => file.close(),
    }
  }
  const holding = new TaskMemory(limitBytes, undefined, new TaskSpill(open)).reservation('the result')
  const rows = new ResultRows(holding, open, 1 << 16)
  let peakBytes = 0
  for (let i = 0; i < 50_000; i++) {
    rows.encoder.append(`row ${i}`.padEnd(100))
    if (i % 1024 === 0) rows.measure()
    peakBytes = Math.max(peakBytes, rows.encoder.encodedBytes)
  }
  const { content, ...described } = rows.finish()
  rows.discard()
  expect([spills.openFiles, holding.spill.bytes]).toEqual([0, 0])
  const bytes = 'file' in content ? spills.takeSealed(content.file) : content.bytes
  expect(described).toEqual({ rows: 50_000, sizeBytes: bytes.length, checksum: crc32(bytes) })
  expect(decodeRows<string>(bytes).every((row, i) => row.trim() === `row ${i}`)).toBe(true)
  return { isInFile: 'file' in content, peakBytes, sizeBytes: bytes.length }
}

test('a large result is written to a file as it grows, which does not count as a spill', () => {
  const { isInFile, peakBytes, sizeBytes } = large(Infinity)
  expect(isInFile).toBe(true)
  expect(peakBytes).toBeLessThan(sizeBytes / 3)
})

test.each([0, 2])(
  'a disk that is full after %i writes fails a result only if it does not fit in memory',
  writes => {
    expect(large(writes)).toMatchObject({ isInFile: false, sizeBytes: large(Infinity).sizeBytes })
    expect(() => large(writes, 1 << 21)).toThrow('the disk is full')
  },
)

test('discarding a result closes its file', () => {
  const { rows, spills } = results(1 << 18)
  for (let i = 0; i < 50_000; i++) rows.encoder.append(`row ${i} that is long enough`)
  rows.measure()
  expect(spills.openFiles).toBe(1)
  rows.discard()
  expect(spills.openFiles).toBe(0)
})

test('collect returns partitions that exceed the task memory limit', async () => {
  const local = createLocal({ memoryLimitBytes: 1 << 19 })
  const rows = await local
    .range(200_000)
    .map(i => `row ${i}`)
    .coalesce(1)
    .collect()
  expect(rows.length).toBe(200_000)
  expect(rows.at(-1)).toBe('row 199999')
})
