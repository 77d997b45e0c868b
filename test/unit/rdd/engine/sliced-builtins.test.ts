import { afterAll, describe, expect, test } from 'vitest'
import type { RDD } from '../../../../src/index.ts'
import { resumedBlocks, returnedBlocks } from '../../../../src/rdd/task/blocks/block-source.ts'
import type { Block } from '../../../../src/rdd/task/blocks/block.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const local = createLocal()
afterAll(() => local.close())

const OPERATORS = Object.entries<(numbers: RDD<number>) => RDD<unknown>>({
  sample: numbers => numbers.sample(false, 0.5, 7),
  'sample with replacement': numbers => numbers.sample(true, 2, 7),
  randomSplit: numbers => numbers.randomSplit([1, 1], 7)[1]!,
  sampleByKey: numbers => numbers.keyBy(() => 'a').sampleByKey(false, { a: 0.5 }, 7),
  zipWithIndex: numbers => numbers.zipWithIndex(),
  zipWithUniqueId: numbers => numbers.zipWithUniqueId(),
  'two of them': numbers => numbers.sample(false, 0.5, 7).zipWithUniqueId(),
})

/** The same numbers as `range`, from a source that a task must await. It fails after `failsAt`. */
function streamed(count: number, partitions: number, failsAt = Infinity): RDD<number> {
  return local.range(0, count, 1, partitions).mapPartitions(async function* (numbers) {
    for (const number of numbers) {
      if (number > failsAt) throw new Error('read too far')
      yield number
    }
  })
}

describe('an operator that depends on positions', () => {
  test.for(OPERATORS)('reads no further in a stream than its reader: %s', async ([, apply]) => {
    expect(await apply(streamed(200, 1, 100)).take(3)).toHaveLength(3)
  })

  test.for([
    ...OPERATORS,
    ['sampleByKeyExact', numbers => numbers.keyBy(() => 'a').sampleByKeyExact(false, { a: 0.5 }, 7)],
    ['repartition', numbers => numbers.repartition(3)],
    ['before a synchronous reader', numbers => numbers.sample(false, 0.5, 7).glom()],
  ] satisfies typeof OPERATORS)('gives a stream the result of any other input: %s', async ([, apply]) => {
    expect(await apply(streamed(200, 2)).collect()).toEqual(await apply(local.range(0, 200, 1, 2)).collect())
  })
})

test.for([0, 3, 100, 127, 300])('blocks of %i elements end alike, however they are sliced', async count => {
  /** Reads blocks as a loop does. @returns how many elements precede the end of each */
  const endsOf = async (blocks: Iterable<Block> | AsyncIterable<Block>): Promise<number[]> => {
    const ends: number[] = []
    let read = 0
    for await (const block of blocks) {
      const { pulled } = block
      if (pulled === undefined) {
        ends.push(read)
        continue
      }
      for (let at = 0; at < block.end; at++) {
        if (pulled.iterator.next().done === true) [pulled.isDone, block.end] = [true, at]
        else read++
      }
      if (block.end > 0 && !(pulled.isContinued && pulled.isDone)) ends.push(read)
    }
    return ends
  }
  const elements = Array.from({ length: count }, (_, at) => at)
  const slices = async function* () {
    for (let at = 0; at < count; at += 7)
      yield {
        iterator: elements.slice(at, at + 7).values(),
        isDone: false,
        isContinued: true,
        input: undefined,
      } as const
  }
  expect(await endsOf(resumedBlocks(slices()))).toEqual(
    await endsOf(returnedBlocks(elements.values(), 'test')),
  )
})
