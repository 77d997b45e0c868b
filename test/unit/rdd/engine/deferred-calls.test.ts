import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/node/local/create-local.ts'

let line = 0
const count = () => ++line
function reset(rows) {
  line = 0
  return rows
}

const whole = rdd => rdd.mapPartitions(rows => [...rows]).collect()

test.each(
  Object.entries({
    mapPartitions: zeros => zeros.mapPartitions(reset).map(count),
    'two steps': zeros => zeros.mapPartitions(reset).glom().map(count),
    'a shuffle': zeros =>
      zeros
        .zipWithIndex()
        .map(([, i]) => [i, i])
        .sortByKey(true, 3)
        .glom()
        .mapPartitions(reset)
        .map(count),
    'a helper': zeros => zeros.mapPartitions(stream => reset(stream).map(count)),
    'an index': zeros =>
      zeros.mapPartitionsWithIndex((index, rows) => (index < 0 ? [] : reset(rows))).map(count),
    'a local variable': zeros =>
      zeros
        .mapPartitions(reset)
        .mapPartitions(rows => {
          const distinct = new Set(rows)
          return Array.from(distinct).reverse()
        })
        .map(count),
    'an inner generator': zeros =>
      zeros.mapPartitions(rows => {
        function* numbered() {
          yield* rows.map(count)
        }
        line = 0
        return numbered()
      }),
    zipPartitions: zeros => zeros.zipPartitions([zeros], reset).map(count),
    zip: zeros => zeros.mapPartitions(reset).zip(zeros).map(count),
    cartesian: zeros => zeros.mapPartitions(reset).cartesian(zeros.distinct(1)).map(count),
    'another coalesce': zeros => zeros.mapPartitions(reset).map(count).coalesce(2),
  }),
)(
  "coalesce calls a partition's function only after the previous partition has ended: %s",
  async (_, numbered) => {
    const zeros = createLocal({ onWarning() {} }).parallelize([0, 0, 0], 3)
    expect(await whole(numbered(zeros).coalesce(1))).toEqual([1, 1, 1])
  },
)

test.each([
  zeros => zeros.mapPartitions(async rows => reset(rows)),
  zeros => zeros.mapPartitions(reset).mapAsync(async n => n),
])(
  'a function that must run early warns if it changes shared state, and the remedy works (%#)',
  async early => {
    const warnings: string[] = []
    const zeros = createLocal({ onWarning: text => warnings.push(text) }).parallelize([0, 0, 0], 3)
    expect(await whole(zeros.mapPartitions(rows => Promise.resolve(rows)).coalesce(1))).toEqual([0, 0, 0])
    const lines = early(zeros).map(count)
    expect(await whole(lines.repartition(1))).toEqual([1, 1, 1])
    expect(warnings.join()).not.toContain('merged partitions')
    await whole(lines.coalesce(1))
    expect(warnings.join()).toContain('use repartition() instead of coalesce()')
  },
)

const first = rows => reset(rows).next().value
const recursive = (value, depth) => (depth === 0 ? value : recursive(first(value), depth - 1))

test.each([
  rows => rows.next().value,
  first,
  rows => reset(first(rows)),
  rows => recursive(rows, 1),
  ([promise]) => reset(promise),
  rows => reset(...rows),
  rows => reset(rows).find(Boolean),
  rows => {
    rows = first(rows)
    return rows
  },
  rows => {
    const [promise] = [...reset(rows)]
    return promise
  },
  rows => {
    for (const promise of reset(rows)) if (promise) return promise
    return []
  },
])('a function may return a promise that was created elsewhere (%#)', async fn => {
  const promises = createLocal({ onWarning() {} })
    .parallelize([1, 2], 2)
    .map(n => Promise.resolve([n]))
  expect(await whole(promises.mapPartitions(fn).coalesce(1))).toEqual([1, 2])
})

test('a function that must run early warns if it clears a shared set', async () => {
  const warnings: string[] = []
  const seen = new Set()
  const zeros = createLocal({ onWarning: text => warnings.push(text) }).parallelize([0, 0], 2)
  const cleared = zeros.mapPartitions(async rows => (seen.clear(), rows))
  await whole(cleared.map(n => seen.add(n).size).coalesce(1))
  expect(warnings.join()).toContain('merged partitions')
})
