import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { insideOf } from '../../../../src/rdd/dataset/rdd.ts'
import { frozen } from '../../../../src/rdd/dataset/run.ts'
import { Optimizer } from '../../../../src/rdd/optimizer/optimizer.ts'

let mesh
const rows = () => mesh.parquet('/rows')
const latest = rdd => rdd.keyBy(r => r.id).reduceByKey((x, y) => (x.version > y.version ? x : y))
const planOf = (rdd, kind = 'collect') => frozen(insideOf(rdd), { kind }, {})
const shuffleOf = plan => plan.nodes.find(({ op }) => op === 'shuffle')

async function pruningOf(rdd, kind) {
  return new Optimizer().optimize(await planOf(rdd, kind)).nodes[0].pruning ?? {}
}

beforeAll(async () => {
  mesh = createLocal({ onWarning() {} })
  const row = version => ({ id: version % 5, version, a: version * 2, b: `b${version}`, c: 1, d: 2 })
  await mesh
    .parallelize(
      Array.from({ length: 20 }, (_, i) => row(i)),
      2,
    )
    .saveAsParquet('/rows')
})
afterAll(() => mesh.close())

describe('column pruning', () => {
  test.each([
    [
      'a filter and a map',
      () =>
        rows()
          .filter(r => r.c)
          .map(r => r.a),
      'a c',
    ],
    [
      'a spread',
      () =>
        rows()
          .map(r => ({ ...r, n: r.a }))
          .map(r => r.n + r.b)
          .distinct(),
      'a b',
    ],
    ['the latest row of each key', () => latest(rows()).map(([, r]) => r.b), 'b id version'],
    [
      'a join',
      () =>
        rows()
          .keyBy(r => r.id)
          .leftOuterJoin(rows().keyBy(r => r.c))
          .map(([, [l, r]]) => l.a + r?.b),
      'a b c id',
    ],
    [
      'sorted groups',
      () =>
        rows()
          .groupBy(r => r.id)
          .mapValues(all => [...all].sort((x, y) => x.a - y.a)[0].b + all.length),
      'a b id',
    ],
    [
      'a sort, a sample and indexes',
      () =>
        rows()
          .sortBy(r => -r.a)
          .sample(false, 0.5, 1)
          .zipWithIndex()
          .map(([r, i]) => r.b + i),
      'a b',
    ],
    [
      'whole partitions',
      () =>
        rows()
          .repartition(3)
          .glom()
          .mapPartitions(all => all.flatMap(part => part.map(r => r.d))),
      'd',
    ],
    [
      'an aggregation',
      () =>
        rows()
          .keyBy(r => r.id)
          .aggregateByKey(
            0,
            (n, r) => n + r.a,
            (x, y) => x + y,
          ),
      'a id',
    ],
    [
      'asynchronous steps',
      () =>
        rows()
          .mapAsync(async r => ({ ...r, n: r.a }))
          .mapBatches(all => all.map(r => r.n + r.b)),
      'a b',
    ],
  ])('%s', async (_, program, fields) => {
    expect((await pruningOf(program())).fields.join(' ')).toBe(fields)
    expect(await program().glom().collect()).toEqual(await program().glom().collect({ optimize: false }))
  })

  test('count() reads no field', async () => {
    expect((await pruningOf(rows(), 'count')).fields).toEqual([])
  })

  test.each([
    ['collect', () => rows()],
    [
      'distinct',
      () =>
        rows()
          .distinct()
          .map(r => r.a),
    ],
    [
      'the cache of filter',
      () =>
        rows()
          .filter(r => r.a)
          .cache()
          .map(r => r.a),
    ],
    [
      'sortBy',
      () =>
        rows()
          .sortBy(r => r)
          .map(r => r.a),
    ],
    ['map', () => rows().map(r => r[r.b])],
  ])('%s needs whole rows', async (reader, program) => {
    const { fields, wholeFor } = await pruningOf(program())
    expect(fields).toBeUndefined()
    expect(wholeFor).toMatch(new RegExp(`^${reader}( \\(optimizer.test.ts:\\d+\\))?$`))
  })

  test('a field name is no constant if another function can change it', async () => {
    const choice = { name: 'a' }
    const program = rows()
      .filter(r => (choice.name = r.id ? 'b' : 'a'))
      .map(r => r[choice.name])
    expect((await pruningOf(program)).fields).toBeUndefined()
  })

  test.each([
    ['local rows', () => mesh.parallelize([{ id: 1, a: 2, b: 3 }])],
    ['parsed lines', () => mesh.parallelize(['{"id":1,"a":2,"b":3}']).map(line => JSON.parse(line))],
    ['cached rows', () => rows().cache()],
    ['a field that only a filter reads', () => rows().filter(r => r.b !== '')],
  ])('a shuffle of %s carries only what is read afterwards', async (_, source) => {
    const plan = await planOf(
      source()
        .groupBy(r => r.id)
        .map(([, [r]]) => r.a),
    )
    expect(shuffleOf(new Optimizer().optimize(plan)).pruning.fields).toEqual(['a'])
  })

  test('an array that is reordered under another name keeps the fields of its rows', async () => {
    const twice = rows().map(r => {
      const pair = [r, 0]
      return [pair, pair]
    })
    expect(await twice.map(([x, y]) => (x.reverse(), y[1].b)).first()).toBe('b0')
  })

  test('a generator may read an array that the next step has reordered', async () => {
    const names = rows()
      .mapPartitions(function* (all) {
        for (const r of all) {
          const pair = [r, 0]
          yield { pair }
          yield { name: pair[1].b }
        }
      })
      .map(({ pair, name }) => (pair?.reverse(), name))
    expect(await names.take(2)).toEqual([undefined, 'b0'])
  })

  test('values that a function changes are not copied', async () => {
    const shared = mesh.parallelize([{ n: 1, unread: 0 }], 1).flatMap(r => [
      [1, r],
      [1, r],
      [2, r],
    ])
    const sums = shared.reduceByKey((x, y) => Object.assign(x, { n: x.n + y.n })).map(([, r]) => r.n)
    expect(await sums.collect()).toEqual([2, 2])
  })
})

describe('a shuffle that later actions read', () => {
  const fingerprints = async (...plans) => {
    const optimizer = new Optimizer()
    return (await Promise.all(plans)).map(plan => shuffleOf(optimizer.optimize(plan)).fingerprint)
  }

  test('is reused while it has their fields, and repeated only once, with whole rows', async () => {
    const shuffled = latest(rows())
    const read = name => planOf(shuffled.map(([, r]) => r[name]))
    const all = await fingerprints(...['a', 'a', 'version', 'b', 'a', 'c', 'd'].map(read))
    expect(all.map(each => [...new Set(all)].indexOf(each))).toEqual([0, 0, 0, 1, 1, 1, 1])
    expect([all.at(-1)]).toEqual(await fingerprints(planOf(shuffled)))
  })

  test('is reused if it never carried rows', async () => {
    const groups = rows()
      .map(r => [r.id, { a: r.a }])
      .groupByKey()
    expect(new Set(await fingerprints(planOf(groups, 'count'), planOf(groups))).size).toBe(1)
  })

  test('is written once for a sort and its sampling job', async () => {
    const written = vi.spyOn(Optimizer.prototype, 'optimize')
    await latest(rows())
      .sortBy(([, r]) => r.a)
      .collect()
    const [sampling, sorting] = written.mock.results.map(({ value }) => shuffleOf(value).fingerprint)
    written.mockRestore()
    expect(sorting).toBe(sampling)
  })

  test('keeps whole rows if a function before it has side effects', async () => {
    const calls = mesh.accumulator(0)
    const shuffled = latest(rows().map(r => (calls.add(1), { ...r, random: Math.random() })))
    const first = await shuffled.map(([, r]) => r.random).collect()
    expect((await shuffled.values().collect()).map(r => [r.random, r.c])).toEqual(first.map(n => [n, 1]))
    expect(calls.value).toBe(20)
  })

  test('does not change under a cache of random values', async () => {
    const shuffled = latest(rows())
    const cached = shuffled.map(([, r]) => r.a + Math.random()).cache()
    const [first, , again] = await fingerprints(planOf(cached), planOf(shuffled), planOf(cached))
    expect([first, again]).toEqual(Array(2).fill(shuffleOf(await planOf(shuffled)).fingerprint))
  })
})

describe('skipping', () => {
  const conditionOf = async rdd => (await pruningOf(rdd)).condition

  test('uses all leading filters', async () => {
    const condition = await conditionOf(
      rows()
        .filter(r => r.a > 1)
        .filter(r => r.b.length)
        .filter(r => r.c === 1),
    )
    expect(condition).toMatchObject({ op: 'and', parts: [{ field: 'a' }, { field: 'c' }] })
  })

  test('uses a filter that also reads a broadcast, after a map that passes its field on', async () => {
    const ids = mesh.broadcast(new Set([4]))
    const late = rows()
      .map(r => ({ ...r, twice: r.a }))
      .filter(r => ids.value.has(r.id) && r.twice > 30)
    expect(await conditionOf(late)).toMatchObject({ field: 'a', op: '>' })
    expect(await late.map(r => r.version).collect()).toEqual([19])
  })

  test('uses startsWith, but a field that is no text still fails', async () => {
    await mesh
      .parallelize([{ day: '2024-12' }, { day: '2025-01' }, { day: '2026-01' }].map(r => ({ ...r, n: 1 })))
      .saveAsParquet('/days', { partitionBy: 'day' })
    const year = mesh.parquet('/days', { folderColumns: true }).filter(r => r.day.startsWith('2025'))
    expect(await year.explain()).toContain(
      "skips 2 files; skips row groups that cannot match day.startsWith('2025')",
    )
    expect(await year.count()).toBe(1)
    await expect(
      rows()
        .filter(r => r.a.startsWith('99'))
        .count(),
    ).rejects.toThrow('not a function')
  })

  test('serves all readers of a source', async () => {
    const [low, high] = [rows().filter(r => r.a < 1), rows().filter(r => r.a > 9)]
    expect((await conditionOf(low.union(high))).op).toBe('or')
    expect(await conditionOf(low.union(rows()))).toBeUndefined()
  })

  test('uses a filter after a union or coalesce', async () => {
    const all = rows()
      .union(mesh.parallelize([{ a: 99 }]))
      .coalesce(1)
    const high = all.filter(r => r.a > 98)
    expect(await conditionOf(high)).toMatchObject({ field: 'a', op: '>' })
    expect(await high.collect()).toEqual([{ a: 99 }])
  })

  test('copes with thousands of filters', async () => {
    const plan = await planOf(rows().filter(r => r.a > 1))
    const filters = Array.from({ length: 5000 }, (_, parent) => ({ ...plan.nodes[1], parent }))
    const { nodes } = new Optimizer().optimize({ ...plan, nodes: [plan.nodes[0], ...filters] })
    expect(nodes[0].pruning.condition.parts[0]).toMatchObject({ field: 'a', op: '>' })
  })

  test('stops at side effects, samples and caches', async () => {
    const calls = mesh.accumulator(0)
    for (const before of [
      rows().filter(() => (calls.add(1), true)),
      rows().sample(false, 0.5, 1),
      rows().cache(),
    ])
      expect(await conditionOf(before.filter(r => r.a > 99))).toBeUndefined()
  })
})
