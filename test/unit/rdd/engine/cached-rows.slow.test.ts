import { describe, expect, it } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

interface Row {
  v: number
  k: string
  x: number[]
}

const rows = Array.from({ length: 50 }, (_, i): Row => ({ v: i, k: `k${i % 7}`, x: [i, i / 2] }))

/** A function that mutates its input must not affect later reads of the cache. */
describe('the rows of a cached RDD', () => {
  const spoil = (row: Row): Row => {
    row.v += 1
    row.x.push(row.v)
    return row
  }
  const mesh = createLocal()
  type Rows = ReturnType<typeof mesh.parallelize<Row>>
  const jobs: Record<string, (data: Rows) => Promise<unknown>> = {
    'elements in map': data => data.map(spoil).collect(),
    'parts in map': data =>
      data
        .map(row => row.x)
        .map(x => x.reverse())
        .collect(),
    'elements in filter': data => data.filter(row => (row.v += 1) % 2 === 0).collect(),
    'elements in flatMap': data => data.flatMap(row => [row, spoil(row)]).collect(),
    'elements in mapPartitions': data => data.mapPartitions(all => all.map(row => spoil(row))).collect(),
    'elements in a sort': data => data.sortBy(row => -(row.v += 1)).collect(),
    'elements in forEach': async data => {
      await data.forEach(row => void spoil(row))
      return data.collect()
    },
    'the first element in reduce': data =>
      data.reduce((left, right) => {
        left.v += right.v
        return left
      }),
    'elements in aggregate': data =>
      data.aggregate(
        { sum: 0 },
        (own, row) => {
          own.sum += row.v++
          return own
        },
        (left, right) => ({ sum: left.sum + right.sum }),
      ),
    'elements that aggregate has gathered': data =>
      data.aggregate(
        [] as Row[],
        (own, row) => {
          own.push(row)
          own[0]!.v += 1
          return own
        },
        (left, right) => [...left, ...right],
      ),
    'values in reduceByKey': data =>
      data
        .map((row): [string, Row] => [row.k, row])
        .reduceByKey((left, right) => {
          left.v += right.v
          return left
        })
        .collect(),
    'values in aggregateByKey': data =>
      data
        .map((row): [string, Row] => [row.k, row])
        .aggregateByKey(
          [] as Row[],
          (own, row) => [...own, spoil(row)],
          (left, right) => [...left, ...right],
        )
        .collect(),
    nothing: data => data.map(row => ({ ...row, v: row.v * 2 })).collect(),
  }

  it.each(Object.keys(jobs))('are unchanged after a job that mutates %s', async name => {
    const job = jobs[name]!
    const expected = await job(mesh.parallelize(rows, 3))
    const cached = mesh.parallelize(rows, 3).cache()
    const sum = (): Promise<number> => cached.map(row => row.v + row.x[0]! + row.x.length).sum()
    const total = await sum()
    for (let i = 0; i < 3; i++) {
      expect(await sum()).toBe(total)
      expect(await job(cached)).toEqual(expected)
    }
    expect(await sum()).toBe(total)
    expect(await cached.collect()).toEqual(rows)
  })
})
