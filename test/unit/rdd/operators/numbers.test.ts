import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { RDD } from '../../../../src/index.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { runs } from '../../../support/seeds.ts'

const mesh = createLocal()

/** Untyped code, such as in the REPL, can call numeric actions on any elements. */
function anyOf<T = number>(elements: unknown[], partitions = 1): RDD<T> {
  return mesh.parallelize(elements as T[], partitions)
}

describe('numeric actions on non-numbers', () => {
  test.each([
    ['sum', (rdd: RDD<number>) => rdd.sum()],
    ['mean', (rdd: RDD<number>) => rdd.mean()],
    ['stats', (rdd: RDD<number>) => rdd.stats()],
    ['histogram', (rdd: RDD<number>) => rdd.histogram([0, 1])],
    ['meanApprox', (rdd: RDD<number>) => rdd.meanApprox(60_000)],
  ])('%s fails and names the value and its partition', async (name, action) => {
    await expect(action(anyOf([1, 2, 3, '0025'], 2))).rejects.toThrow(
      new RegExp(`${name}\\(\\) takes numbers, and an element is the text "0025".*partition 1`),
    )
  })

  test('the stack has no frames of the engine', async () => {
    const { details } = await anyOf(['1'])
      .sum()
      .catch(error => error)
    expect(details.stack).not.toContain('number-sum')
  })

  test('null, undefined and objects are rejected, not treated as 0', async () => {
    await expect(anyOf([4, null, 8]).mean()).rejects.toThrow(/an element is null.*filter/)
    // Engine frames are of no use to the caller.
    await expect(anyOf([4, null, 8]).sum()).rejects.toThrow(/^(?!.*number-of)/)
    await expect(anyOf([4, undefined]).sum()).rejects.toThrow(/an element is undefined/)
    await expect(anyOf([4, { a: 1 }]).sum()).rejects.toThrow(/of type object/)
  })
})

describe('bigints and numbers', () => {
  test('sum to the exact result as a number', async () => {
    const element = fc.oneof(fc.integer(), fc.bigInt({ min: -(2n ** 40n), max: 2n ** 40n }), fc.boolean())
    await fc.assert(
      fc.property(
        fc.array(element, { maxLength: 20 }),
        fc.integer({ min: 1, max: 4 }),
        async (some, parts) => {
          const exact = Number(some.reduce<bigint>((sum, value) => sum + BigInt(value), 0n))
          const rdd = anyOf(some, parts)
          expect(await rdd.sum()).toBe(exact)
          const { count, sum, min } = await rdd.stats()
          expect([count, sum]).toEqual([some.length, exact])
          expect(min).toBe(Math.min(...some.map(Number)))
        },
      ),
      { numRuns: runs(9, 30) },
    )
  })

  test('are refused beyond 2^53, where they would be rounded', async () => {
    const long = mesh.parallelize([2n ** 60n, 1n])
    await expect(long.sum()).rejects.toThrow(/sum\(\): the sum is 1152921504606846977n/)
    await expect(long.mean()).rejects.toThrow(/mean\(\): an element is 1152921504606846976n.*map\(Number\)/)
    expect(await mesh.parallelize([2n ** 60n, 1n - 2n ** 60n]).sum()).toBe(1)
  })

  test('mixed in a function cause an error that names the column and the integers option', async () => {
    const rows = anyOf<{ id: number; amount: number }>([{ id: 1, amount: 5n }])
    await expect(rows.map(row => row.amount + 1).collect()).rejects.toThrow(
      /column "amount" is a bigint; .*integers: 'number'/,
    )
  })
})

test('{ integers: number } of Parquet fails beyond 2^53, with file and column', async () => {
  const local = createLocal()
  await local.parallelize([{ id: 2n ** 60n }], 1).saveAsParquet('/long')
  await expect(local.parquet('/long', { integers: 'number' }).collect()).rejects.toThrow(
    /\/long\/part-00000\.parquet: column "id" has 1152921504606846976/,
  )
})

describe('histogram, as in PySpark', () => {
  test('counts neither null nor NaN', async () => {
    const values = anyOf([null, 1, 2n, NaN, 4, undefined], 2)
    expect(await values.histogram(1)).toEqual([[1, 4], [3]])
    expect(await values.histogram([0, 2, 4])).toEqual([
      [0, 2, 4],
      [1, 2],
    ])
  })

  test('accepts strings and dates, with explicit bounds or a single bucket', async () => {
    const words = mesh.parallelize(['ab', 'ac', 'b', 'bd', 'ef'], 2)
    expect(await words.histogram(['a', 'b', 'c'])).toEqual([
      ['a', 'b', 'c'],
      [2, 2],
    ])
    expect(await words.histogram(1)).toEqual([['ab', 'ef'], [5]])
    await expect(words.histogram(2 as 1)).rejects.toThrow(/even buckets of numbers only/)
    const days = ['2025-01-01', '2025-02-01', '2025-03-01'].map(day => new Date(day))
    expect(await mesh.parallelize(days).histogram(days)).toEqual([days, [1, 2]])
    await expect(anyOf(['a', 1]).histogram(1)).rejects.toThrow(/histogram/)
  })
})
