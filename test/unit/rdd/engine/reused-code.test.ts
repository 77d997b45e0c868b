import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { ENGINE } from '../../../../src/rdd/task/config.ts'
import { factories, FactoryCache } from '../../../../src/rows/codec/factory-cache.ts'
import { createLocal } from '../../../../src/sql/api/local-datasets.ts'

const local = createLocal({ onWarning() {} })
afterAll(() => local.close())

/** Runs three jobs. @returns their results, and how many factories the last one has compiled */
async function threeJobs<T>(job: (round: number) => Promise<T>): Promise<{ results: T[]; compiled: number }> {
  const results = [await job(0), await job(1)]
  let compiled = 0
  const get = factories.get.bind(factories)
  const spy = vi.spyOn(factories, 'get')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation((key, compile) => get(key, () => (compiled++, compile())))
  results.push(await job(2))
  return { results, compiled }
}

const numbers = () => local.range(0, 3, 1, 1)

describe('a later job compiles nothing, and sees its own captured values', () => {
  test.each<[string, (weights: number[]) => Promise<unknown>, unknown[]]>([
    [
      'collect',
      w =>
        numbers()
          .map(n => n + w[0]!)
          .collect(),
      [
        [0, 1, 2],
        [1, 2, 3],
        [2, 3, 4],
      ],
    ],
    [
      'take',
      w =>
        numbers()
          .map(n => n + w[0]!)
          .take(1),
      [[0], [1], [2]],
    ],
    [
      'count',
      w =>
        numbers()
          .filter(n => n >= w[0]!)
          .count(),
      [3, 2, 1],
    ],
    ['reduce', w => numbers().reduce((a, b) => a + b * w[0]!), [0, 3, 6]],
    [
      'sum',
      w =>
        numbers()
          .mapPartitions(all => all.map(n => n * w[0]!))
          .sum(),
      [0, 3, 6],
    ],
    [
      'a shuffle',
      w =>
        numbers()
          .keyBy(() => 0)
          .reduceByKey((a, b) => a + b * w[0]!)
          .values()
          .collect(),
      [[0], [3], [6]],
    ],
    [
      'zip',
      w =>
        numbers()
          .map(n => n + w[0]!)
          .zip(numbers())
          .first(),
      [
        [0, 0],
        [1, 0],
        [2, 0],
      ],
    ],
  ])('in %s', async (_name, job, results) => {
    expect(await threeJobs(round => job([round]))).toEqual({ results, compiled: 0 })
  })
})

describe('jobs that reuse code share no state', () => {
  test.each<[string, () => (n: number) => unknown, unknown[]]>([
    [
      'a captured variable',
      () => {
        let calls = 0
        return () => ++calls
      },
      [1, 2, 3],
    ],
    [
      'a variable of two functions',
      () => {
        let calls = 0
        const read = (): number => calls
        return () => (calls++, read())
      },
      [1, 2, 3],
    ],
    [
      'a captured object',
      () => {
        const seen: number[] = []
        return n => seen.push(n)
      },
      [1, 2, 3],
    ],
    [
      'a captured regular expression',
      () => {
        const pattern = /a/g
        return () => pattern.exec('aaaaaaaaa')?.index
      },
      [0, 1, 2],
    ],
    ['a regular expression literal', () => () => /a/g.exec('aaa')?.index, [0, 0, 0]],
    [
      'a property of a function',
      () => {
        const counter = Object.assign(() => 0, { calls: 0 })
        return () => ++counter.calls
      },
      [1, 2, 3],
    ],
    [
      'a property that a function gives itself',
      () => {
        const helper = (): number => 0
        return () => {
          const calls = Number(Reflect.get(helper, 'calls') ?? 0) + 1
          Reflect.set(helper, 'calls', calls)
          return calls
        }
      },
      [1, 2, 3],
    ],
    [
      'a template object',
      () => {
        const seen = new Set<unknown>()
        const tag = (strings: TemplateStringsArray): unknown => [
          seen.size < seen.add(strings).size,
          Reflect.set(strings, 'mark', 1),
        ]
        return () => tag`text`
      },
      [
        [true, false],
        [false, false],
        [false, false],
      ],
    ],
  ])('in %s', async (_name, make, rows) => {
    const { results, compiled } = await threeJobs(() => numbers().map(make()).collect())
    expect({ results, compiled }).toEqual({ results: [rows, rows, rows], compiled: 0 })
  })
})

describe('a later job gets new code', () => {
  test('and new static fields, if it captures a class', async () => {
    class Ticket {
      static #issued = 0
      readonly number = ++Ticket.#issued
    }
    const { results, compiled } = await threeJobs(() =>
      numbers()
        .map(() => new Ticket().number)
        .collect(),
    )
    expect(results).toEqual([
      [1, 2, 3],
      [1, 2, 3],
      [1, 2, 3],
    ])
    expect(compiled).toBeGreaterThan(0)
  })

  test('if the last one has read many records', async () => {
    const { compiled } = await threeJobs(() =>
      local
        .range(ENGINE.reusedCodeRecordsMax + 1)
        .filter(n => n < 0)
        .count(),
    )
    expect(compiled).toBeGreaterThan(0)
  })
})

test('the cache evicts the least recently used factories beyond its bytes, and stores none that exceeds them', () => {
  const cache = new FactoryCache(400_000)
  const compiled: string[] = []
  for (const letter of 'abacabDD') {
    const key = letter.repeat(letter === 'D' ? 100_000 : 10_000)
    cache.get(key, () => compiled.push(letter))
  }
  expect(compiled.join('')).toBe('abcbDD')
})
