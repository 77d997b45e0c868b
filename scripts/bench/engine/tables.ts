import { decodeRows, encodeRows } from '../../../src/rows/index.ts'
import { AggregationTable } from '../../../src/rdd/engine/tables/aggregation-table.ts'
import { TaskMemory } from '../../../src/rdd/task/task-memory.ts'
import { compete } from './contest.ts'

/** Counting by key. */
export async function tables(): Promise<void> {
  const total = 2_000_000
  for (const [name, target, fresh] of [
    ['string keys, 1e4 distinct', 1.3, freshStrings(total, 10_000)],
    ['string keys, 1e6 distinct', 1.3, freshStrings(total, 1_000_000)],
    ['number keys, 1e6 distinct', 1, () => [Array.from({ length: total }, (_, i) => (i * 7919) % 1_000_000)]],
  ] as const) {
    await compete({
      name: `count by ${name}`,
      targets: { Map: target },
      rounds: 5,
      contenders: [
        {
          name: 'table',
          run: () => {
            const table = new AggregationTable(new TaskMemory(2 ** 40).reservation('bench'), {
              freezes: true,
            })
            for (const keys of fresh()) {
              for (const key of keys) {
                const at = table.locate(key)
                if (at >= 0) table.values[at] = (table.values[at] as number) + 1
                else table.values.push(1)
              }
            }
            return table.size
          },
        },
        {
          name: 'Map',
          run: () => {
            const map = new Map<string | number, number>()
            for (const keys of fresh()) for (const key of keys) map.set(key, (map.get(key) ?? 0) + 1)
            return map.size
          },
        },
      ],
    })
  }
}

/** Batches of keys as a decoded batch gives them: new strings each time, whose hash V8 has not cached yet. */
function freshStrings(total: number, distinct: number): () => Iterable<string[]> {
  const batches = Array.from({ length: Math.ceil(total / 8192) }, (_, batch) =>
    encodeRows(Array.from({ length: 8192 }, (_, i) => `key-${((batch * 8192 + i) * 7919) % distinct}`)),
  )
  return function* () {
    for (const batch of batches) yield decodeRows<string>(batch)
  }
}
