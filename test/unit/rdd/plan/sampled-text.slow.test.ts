import { afterEach, expect, test } from 'vitest'
import { seededRandom } from '../../../../src/base/random.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const RECORDS = 80_000
const PARTITIONS = 3

/** Eight megabytes: large enough for a sort to sample only part of it. */
function recordsOf(keyOf: (i: number) => number): string {
  const lines: string[] = []
  for (let i = 0; i < RECORDS; i++) lines.push(String(keyOf(i)).padEnd(99, '.'))
  return `${lines.join('\n')}\n`
}

const random = seededRandom(7)
const inOrder = recordsOf(i => 1_000_000 + i)
const shuffled = recordsOf(() => 1_000_000 + Math.floor(random.next() * 1_000_000))

afterEach(() => {
  Reflect.deleteProperty(globalThis, 'shoalTestCalls')
})

/** The sizes of the sorted partitions, and the number of calls of the key function. */
async function sorted(text: string, keep = 1): Promise<{ sizes: number[]; calls: number }> {
  const calls = { count: 0 }
  Reflect.set(globalThis, 'shoalTestCalls', calls)
  const sizes = await createLocal({ files: { '/records': text } })
    .textFile('/records')
    .filter(line => Number(line.slice(0, 7)) % keep === 0)
    .sortBy(
      line => {
        ;(Reflect.get(globalThis, 'shoalTestCalls') as typeof calls).count++
        return line.slice(0, 7)
      },
      true,
      PARTITIONS,
    )
    .mapPartitions(lines => [[...lines].length])
    .collect()
  return { sizes, calls: calls.count }
}

test.each([
  ['sorted', inOrder],
  ['shuffled', shuffled],
])('a sort reads a small part of %s text to find even ranges', async (_name, text) => {
  const { sizes, calls } = await sorted(text)
  expect(sizes.reduce((sum, size) => sum + size)).toBe(RECORDS)
  // The sort itself calls the key function once per record.
  expect(calls - RECORDS).toBeGreaterThan(0)
  expect(calls - RECORDS).toBeLessThan(RECORDS / 5)
  expect(Math.max(...sizes)).toBeLessThan((1.5 * RECORDS) / PARTITIONS)
  expect(await sorted(text)).toEqual({ sizes, calls })
})

test('after a selective filter, a sort samples more of the input, up to all of it', async () => {
  const kept = RECORDS / 2_000
  const { sizes, calls } = await sorted(inOrder, 2_000)
  expect(sizes.reduce((sum, size) => sum + size)).toBe(kept)
  expect(Math.max(...sizes)).toBeLessThan((1.5 * kept) / PARTITIONS)
  expect(calls).toBeGreaterThanOrEqual(2 * kept)
})

test('mapPartitions before a sort receives entire partitions during sampling', async () => {
  const lines = createLocal({ files: { '/records': inOrder } }).textFile('/records')
  const counted = lines.mapPartitions(each => {
    const all = [...each]
    if (all.length < 10_000) throw new RangeError(`${all.length} lines`)
    return all
  })
  expect(await counted.sortBy(line => line, true, PARTITIONS).count()).toBe(RECORDS)
})
