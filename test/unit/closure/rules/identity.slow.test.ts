import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const add = (a, b) => a + b

describe('each RDD object is computed independently', () => {
  test('RDDs with identical code share no data, within a job or across jobs', async () => {
    const mesh = createLocal()
    const noise = () => mesh.range(10).map(() => Math.random())
    expect(await noise().cache().union(noise().cache()).distinct().count()).toBe(20)
    expect(await noise().distinct().collect()).not.toEqual(await noise().distinct().collect())
  })

  test('shuffles are not shared when the random source is a common parent or a piped command', async () => {
    const mesh = createLocal()
    const noise = mesh.range(10).map(() => Math.random())
    expect(await noise.distinct().collect()).not.toEqual(await noise.distinct().collect())
    const piped = () => mesh.range(0, 1, 1, 1).pipe([process.execPath, '-p', 'Math.random()']).distinct()
    expect(await piped().collect()).not.toEqual(await piped().collect())
  })

  test('one RDD object that is used twice reuses its shuffle output', async () => {
    const mesh = createLocal()
    const calls = mesh.accumulator(0)
    const sums = mesh
      .range(10)
      .map(x => (calls.add(1), [x % 2, Math.random()]))
      .reduceByKey(add)
    const first = await sums.collect()
    expect(await sums.join(sums).collect()).toEqual(first.map(([key, sum]) => [key, [sum, sum]]))
    expect(calls.value).toBe(10)
  })
})

describe('an RDD that is not persisted', () => {
  test('reads its variables when the action is called', async () => {
    let factor = 2
    const scaled = createLocal({ files: { '/a': '1\n2' } })
      .textFile('/a')
      .map(line => factor * Number(line))
    const first = scaled.collect()
    factor = 3
    expect(await Promise.all([first, scaled.collect()])).toEqual([
      [2, 4],
      [3, 6],
    ])
  })

  test('is counted again for zipWithIndex when its captured variables have changed', async () => {
    let least = 0
    const indexed = createLocal()
      .range(0, 4, 1, 2)
      .filter(x => x >= least)
      .zipWithIndex()
    await indexed.count()
    least = 1
    expect(await indexed.values().collect()).toEqual([0, 1, 2])
  })
})

describe('a persisted RDD', () => {
  test('keeps its elements until unpersist, also when none could be cached', async () => {
    const mesh = createLocal()
    mesh.runner.cacheBytesMax.memory = 0
    const settings = { step: 1 }
    const stepped = mesh.range(0, 4, 1, 2).map(x => x + settings.step)
    const cached = stepped.map(x => x * 10).cache()
    await cached.explain()
    settings.step = 2
    expect(await cached.first()).toBe(20)
    settings.step = 3
    expect(await cached.union(stepped).collect()).toEqual([20, 30, 40, 50, 3, 4, 5, 6])
    expect(await cached.unpersist().collect()).toEqual([30, 40, 50, 60])
  })

  test('keeps its elements when its parent is unpersisted, and does not cache the parent again', async () => {
    const mesh = createLocal()
    mesh.runner.cacheBytesMax.memory = 0
    let primes = mesh.range(2, 30).cache()
    const found = []
    let prime
    while (found.length < 5) {
      found.push((prime = await primes.min()))
      const rest = primes.filter(n => n % prime !== 0).cache()
      await rest.count()
      primes.unpersist()
      primes = rest
    }
    expect(found).toEqual([2, 3, 5, 7, 11])
    expect((await primes.toDebugString()).match(/Memory Serialized/g)).toHaveLength(1)
  })

  test('captures its variables again if its first action failed', async () => {
    let parse = () => JSON.parse('{')
    const parsed = createLocal()
      .parallelize(['1'])
      .map(text => parse(text))
      .cache()
    await expect(parsed.count()).rejects.toMatchObject({ code: 'TASK_FAILED' })
    parse = Number
    expect(await parsed.collect()).toEqual([1])
    parse = () => 7
    await expect(parsed.map(() => JSON.parse('{')).count()).rejects.toMatchObject({ code: 'TASK_FAILED' })
    expect(await parsed.collect()).toEqual([1])
  })

  test.each(['checkpoint', 'localCheckpoint'])('is recomputed from a later %s of its parent', async how => {
    const mesh = createLocal()
    const noise = mesh
      .range(4)
      .map(() => Math.random())
      .persist('DISK_ONLY')
    await noise.count()
    Object.assign(mesh.runner.cacheBytesMax, { memory: 0, disk: 0 })
    const doubled = noise.map(x => 2 * x).cache()
    const first = await doubled.collect()
    mesh.runner.cacheBytesMax.disk = Infinity
    await noise[how]()
    if (how === 'checkpoint') noise.unpersist()
    expect(await doubled.collect()).toEqual(first)
  })
})
