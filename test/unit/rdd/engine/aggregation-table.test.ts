import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { AggregationTable, MISSED } from '../../../../src/rdd/engine/tables/aggregation-table.ts'
import { hashKey } from '../../../../src/rows/values/hashing.ts'
import { TaskMemory } from '../../../../src/rdd/task/task-memory.ts'
import { collectGarbage } from '../../../support/garbage.ts'

function table(limitBytes = 1 << 30): AggregationTable {
  return new AggregationTable(new TaskMemory(limitBytes).reservation('reduceByKey'), { freezes: true })
}

function add(into: AggregationTable, key: unknown, value: number): void {
  const index = into.locate(key)
  if (index >= 0) into.values[index] = (into.values[index] as number) + value
  else into.values.push(value)
}

const primitive = fc.oneof(
  fc.integer({ min: -5, max: 5 }),
  fc.double(),
  fc.constantFrom(-0, 0, Number.NaN, '1', '', 'a long key of more than thirteen characters', '__proto__'),
  fc.string({ maxLength: 2 }),
  fc.boolean(),
  fc.constantFrom(null, undefined, 2n ** 70n - 1n, -(2n ** 70n) - 1n),
)

describe('aggregation table', () => {
  it('treats a number and an equal bigint as one key, and keeps the number', () => {
    for (const keys of [
      [1n, 1, 1n],
      [1, 1n],
    ]) {
      const made = table()
      for (const key of keys) add(made, key, 1)
      expect([made.keys, made.values]).toEqual([[1], [keys.length]])
    }
    const made = table()
    add(made, 1n, 1)
    expect(made.keys).toEqual([1n])
  })

  it('agrees with a Map on every sequence of primitive keys, in the order of first insertion', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(primitive, fc.integer()), { maxLength: 400 }), entries => {
        const made = table()
        const model = new Map<unknown, number>()
        for (const [key, value] of entries) {
          add(made, key, value)
          model.set(key, (model.get(key) ?? 0) + value)
        }
        expect(made.keys).toEqual([...model.keys()])
        expect(made.values).toEqual([...model.values()])
        expect(made.size).toBe(model.size)
        expect([...made.keyHashes()]).toEqual(made.keys.map(hashKey).map(hash => hash | 0))
      }),
    )
  })

  it('keeps its entries while it grows by orders of magnitude', () => {
    const made = table()
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 50_000; i++) {
        add(made, i, 1)
        add(made, `key ${i}`, 1)
      }
    }
    expect(made.size).toBe(100_000)
    expect(made.values.every(value => value === 2)).toBe(true)
    expect(made.locate(49_999)).toBe(99_998)
    expect(made.locate('key 0')).toBe(1)
  })

  it('compares container keys by content', () => {
    const made = table()
    for (const key of [[1, 'a'], { x: 1, y: [2] }, [1, 'a'], { y: [2], x: 1 }, new Date(3), new Date(3)])
      add(made, key, 1)
    expect(made.keys).toEqual([[1, 'a'], { x: 1, y: [2] }, new Date(3)])
    expect(made.values).toEqual([2, 2, 2])
  })

  it('is empty after clear and does not modify the arrays it returned before', () => {
    const made = table()
    add(made, 'a', 1)
    const { keys } = made
    made.clear()
    expect(made.size).toBe(0)
    expect(keys).toEqual(['a'])
    expect(made.locate('a')).toBe(~0)
  })

  it('rejects new keys when it runs out of memory, but still finds existing ones', () => {
    const made = table(10_000)
    let taken = 0
    while (made.locate(taken) !== MISSED) {
      made.values.push(taken)
      taken++
    }
    expect(taken).toBeGreaterThan(20)
    expect(taken).toBeLessThan(200)
    expect(made.missedHash).toBe(hashKey(taken))
    for (let i = 0; i < taken; i++) expect(made.locate(i)).toBe(i)
    expect(made.locate('another')).toBe(MISSED)
    expect(made.size).toBe(taken)
  })

  it('accepts keys beyond the memory limit with freezes: false', () => {
    const memory = new TaskMemory(10_000)
    const made = new AggregationTable(memory.reservation('reduceByKey'), { freezes: false })
    for (let i = 0; i < 1000; i++) add(made, i, 1)
    expect(made.size).toBe(1000)
    expect(memory.usedBytes).toBeGreaterThanOrEqual(64_000)
  })

  it('does not retain the string that a key was sliced from', async () => {
    const made = table()
    const before = await heapBytes()
    for (let i = 0; i < 256; i++) {
      // Small enough for V8 to allocate the string on its own heap.
      const block = Buffer.alloc(1 << 18, `${i} is the number of this block, `).toString('latin1')
      add(made, block.slice(0, 30), 1)
    }
    expect(made.size).toBe(256)
    expect((await heapBytes()) - before).toBeLessThan(16 << 20)
  })
})

async function heapBytes() {
  await collectGarbage()
  return process.memoryUsage().heapUsed
}
