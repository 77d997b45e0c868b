import { expect, test } from 'vitest'
import { ENGINE } from '../../../../src/rdd/task/config.ts'
import { decodeBatches } from '../../../../src/rows/index.ts'
import { collect, MemoryPorts, PlanMaker } from './plan-support.ts'

const KEYS = 3 * ENGINE.earlyFlushKeys

/** Reduces one partition of pairs with these keys, keeping the last value of each. */
async function reduced(
  keys: readonly number[],
  { flushesEarly = true, valueAt = (at: number): unknown => ({ at }) } = {},
): Promise<{ rows: unknown[][]; shuffledPairs: number; longestBatch: number }> {
  const maker = new PlanMaker()
  const ports = new MemoryPorts({ memoryLimitBytes: 1 << 30 })
  const shuffle = maker.node({
    op: 'shuffle',
    partitions: 2,
    parent: maker.parallelize([keys.map((key, at) => [`key ${key}`, valueAt(at)])]),
    by: { kind: 'hash', partitions: 2 },
    combine: { kind: 'reduce', fn: maker.fn((_: unknown, last: unknown) => last) },
    ...(flushesEarly && { pruning: { flushesEarly } }),
  })
  const rows = await collect(maker, ports)
  const sizes = Array.from(decodeBatches(ports.outputs.get(shuffle)![0]!.bytes), batch => batch.length)
  return { rows, shuffledPairs: sizes.reduce((a, b) => a + b), longestBatch: Math.max(...sizes) }
}

const distinct = Array.from({ length: KEYS }, (_, key) => key)

test('records whose keys hardly repeat are flushed early, with the same rows in the same order', async () => {
  const keys = [...distinct, 0, 1]
  const early = await reduced(keys)
  const late = await reduced(keys, { flushesEarly: false })
  expect([early.shuffledPairs, late.shuffledPairs]).toEqual([KEYS + 2, KEYS])
  expect(early.longestBatch).toBeLessThan(ENGINE.earlyFlushKeys)
  expect(JSON.stringify(early.rows)).toBe(JSON.stringify(late.rows))
})

test('early flushes end once keys recur, even if no small table sees one twice', async () => {
  const { shuffledPairs } = await reduced([...distinct, ...distinct, ...distinct, ...distinct])
  expect(shuffledPairs).toBeLessThanOrEqual(2 * KEYS)
})

test.each([
  { kind: 'numbers', valueAt: (at: number) => at },
  { kind: 'arrays', valueAt: (at: number) => [at] },
  { kind: 'nulls', valueAt: () => null },
])('$kind are not flushed early', async ({ valueAt }) => {
  expect((await reduced([...distinct, 0], { valueAt })).shuffledPairs).toBe(KEYS)
})
