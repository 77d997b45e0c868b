import { beforeEach, describe, expect, it } from 'vitest'
import { encodeRows } from '../../../../src/rdd/codec/index.ts'
import type { Block } from '../../../../src/rdd/engine/blocks/block.ts'
import type { Branch } from '../../../../src/rdd/engine/branch.ts'
import { DecodedPartitions } from '../../../../src/rdd/engine/cache/decoded-partitions.ts'
import { areLeftAlone } from '../../../../src/rdd/engine/cache/shared-rows.ts'
import { createLocal } from '../../../../src/rdd/local/local-runner.ts'
import type { Plan } from '../../../../src/rdd/plan/plan.ts'

const ROWS = 1000
/** By estimate: an object with a number and a text of one character. */
const PARTITION_BYTES = ROWS * (32 + 8 + 8 + 8 + 17)

describe('decoded partitions', () => {
  let decoded: DecodedPartitions
  let reserved: number
  const ports = {
    decodedBytesMax: 3 * PARTITION_BYTES,
    memoryLimitBytes: 4 * PARTITION_BYTES,
    reserveMemory: (bytes: number) => {
      reserved = bytes
      return true
    },
  }
  const chunksOf = (row: unknown): Uint8Array[] => [encodeRows(Array.from({ length: ROWS }, () => row))]
  const key = (partition: number, fingerprint = 'a'): { fingerprint: string; partition: number } => ({
    fingerprint,
    partition,
  })
  const firstOf = (blocks: Iterable<Block>): unknown => [...blocks][0]!.a[0]

  beforeEach(() => {
    decoded = new DecodedPartitions()
    reserved = 0
  })

  function readTwice(partition: number, fingerprint?: string): Uint8Array[] {
    const chunks = chunksOf({ v: 1, k: 'x' })
    for (let i = 0; i < 2; i++) firstOf(decoded.read(key(partition, fingerprint), chunks, ports))
    return chunks
  }

  it('keeps rows from the second time on that they are read', () => {
    const chunks = chunksOf({ v: 1, k: 'x' })
    const read = (): unknown => firstOf(decoded.read(key(0), chunks, ports))
    const [first, second, third] = [read(), read(), read()]
    expect(first).not.toBe(second)
    expect(third).toBe(second)
    expect(decoded.bytes).toBe(PARTITION_BYTES)
    expect(reserved).toBe(PARTITION_BYTES)
  })

  it('forgets them with the partition, and when it is another version', () => {
    const chunks = readTwice(0)
    decoded.forget('a', 1)
    expect(decoded.bytes).toBe(PARTITION_BYTES)
    decoded.forget('a')
    expect(decoded.bytes).toBe(0)
    firstOf(decoded.read(key(0), chunks, ports))
    expect(firstOf(decoded.read(key(0), chunksOf({ v: 2, k: 'y' }), ports))).toEqual({ v: 2, k: 'y' })
  })

  it('keeps nothing that is read in part, or has more than plain data', () => {
    for (const row of [
      { at: new Date(0) },
      { tags: new Set([1]) },
      { bytes: new Uint8Array(2) },
      new Map(),
    ]) {
      const chunks = chunksOf(row)
      for (let i = 0; i < 3; i++) expect(firstOf(decoded.read(key(0), chunks, ports))).toEqual(row)
    }
    const chunks = [...chunksOf({ v: 1 }), ...chunksOf({ v: 2 })]
    for (let i = 0; i < 3; i++) for (const _ of decoded.read(key(0), chunks, ports)) break
    expect(decoded.bytes).toBe(0)
  })

  it('makes room at the cost of other RDDs, not of the same one', () => {
    readTwice(0, 'b')
    for (let i = 0; i < 4; i++) readTwice(i)
    expect(decoded.bytes).toBe(3 * PARTITION_BYTES)
    decoded.forget('b')
    decoded.forget('a', 3)
    expect(decoded.bytes).toBe(3 * PARTITION_BYTES)
  })

  it('makes way for what a task wants to hold', () => {
    for (let i = 0; i < 3; i++) readTwice(i)
    expect(decoded.reserve(PARTITION_BYTES, ports)).toBe(true)
    expect(decoded.bytes).toBe(3 * PARTITION_BYTES)
    expect(decoded.reserve(2 * PARTITION_BYTES, ports)).toBe(true)
    expect(decoded.bytes).toBe(2 * PARTITION_BYTES)
    expect(decoded.reserve(4 * PARTITION_BYTES, ports)).toBe(true)
    expect(decoded.bytes).toBe(0)
    expect(decoded.reserve(1, { ...ports, reserveMemory: () => false })).toBe(false)
  })
})

it('has elements made anew that the engine is to look into: V8 would box their numbers', () => {
  const step = { op: 'filter', fn: { kind: 'builtin', name: 'identity' } } as const
  const branch: Branch = {
    leaf: 0,
    partition: 0,
    cached: true,
    steps: [{ step, operator: 'filter' }],
    path: '',
  }
  const plan: Plan = { version: 1, nodes: [], closures: [], action: { kind: 'count' } }
  expect(areLeftAlone(plan, branch, [])).toBe(true)
  expect(areLeftAlone(plan, branch, undefined)).toBe(false)
  expect(areLeftAlone(plan, branch, [{ fn: step.fn }])).toBe(false)
})

interface Row {
  v: number
  k: string
  x: number[]
}

const rows = Array.from({ length: 50 }, (_, i): Row => ({ v: i, k: `k${i % 7}`, x: [i, i / 2] }))

/** Whoever changes what it is given must see it fresh the next time. */
describe('functions over a cached RDD that change', () => {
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

  it.each(Object.keys(jobs))('%s get fresh ones each time', async name => {
    const job = jobs[name]!
    const expected = await job(mesh.parallelize(rows, 3))
    const cached = mesh.parallelize(rows, 3).cache()
    // Jobs that only read come first, in between and last: theirs are the rows that are shared.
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
