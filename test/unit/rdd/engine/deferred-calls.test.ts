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

test('a function that returns a promise among its rows must be declared async', async () => {
  const promises = createLocal()
    .parallelize([1, 2], 2)
    .map(n => Promise.resolve([n]))
  const firsts = fn => whole(promises.mapPartitions(fn).coalesce(1))
  await expect(firsts(rows => rows.next().value)).rejects.toThrow('declare its function async')
  expect(await firsts(async rows => rows.next().value)).toEqual([1, 2])
})
