import { join } from 'node:path'
import { appendFileSync } from 'node:fs'
import { beforeEach, describe, expect, test } from 'vitest'
import type { RDD } from '../../../../src/rdd/dataset/rdd.ts'
import { createLocal, type LocalDatasets } from '../../../../src/sql/api/local-datasets.ts'
import { pure } from '../../../../src/closure/index.ts'
import { callsIn } from '../../../support/rdd/counted-calls.ts'
import { labelOf, REREADING, type Labelled } from '../../../support/rdd/rereading-actions.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const ROWS = 120
let local: LocalDatasets
let warnings: string[]
let file: string

beforeEach(async () => {
  const folder = await tempFolder('calls')
  warnings = []
  local = createLocal({ onWarning: text => warnings.push(text) })
  file = join(folder.path, 'calls')
  return async () => {
    await local.close()
    await folder[Symbol.asyncDispose]()
  }
})

const ids = (): RDD<number> => local.range(0, ROWS, 1, 4)

function counting(path: string): (id: number) => Labelled {
  return id => (appendFileSync(path, '.'), labelOf(id))
}

function labelled(): RDD<Labelled> {
  const call = counting(file)
  return ids().mapAsync(async id => call(id))
}

describe('one action calls once for each row', () => {
  test.each(REREADING)('%s', async (_name, action) => {
    expect(await action(labelled(), '/called')).toEqual(await action(ids().map(labelOf), '/plain'))
    expect([callsIn(file), warnings]).toEqual([ROWS, []])
  })

  test('flatMapAsync with options', async () => {
    const call = counting(file)
    const rows = ids().flatMapAsync(async id => [call(id), labelOf(id)], {
      timeoutMs: 60_000,
      onError: () => [],
    })
    expect(await rows.zipWithIndex().values().max()).toBe(2 * ROWS - 1)
    expect(callsIn(file)).toBe(ROWS)
  })

  test('mapBatches, whose function reuses its output buffer', async () => {
    const call = counting(file)
    const buffer = new Float32Array(8)
    const vectors = ids().mapBatches(
      batch => {
        buffer.set(batch.map(id => call(id).id))
        return batch.map((_, i) => buffer.subarray(i, i + 1))
      },
      { batchSize: 8 },
    )
    const pairs = await vectors.zipWithIndex().collect()
    expect(pairs).toEqual(Array.from({ length: ROWS }, (_, id) => [Float32Array.of(id), id]))
    expect(callsIn(file)).toBe(ROWS)
  })

  test('accumulators count each call', async () => {
    const calls = local.accumulator(0)
    await ids()
      .mapAsync(async id => (calls.add(1), id))
      .sortBy(id => -id)
      .collect()
    expect(calls.value).toBe(ROWS)
  })
})

describe('a later action', () => {
  test.each<[string, (rows: RDD<Labelled>) => RDD<unknown>]>([
    ['a sort', rows => rows.sortBy(row => row.label)],
    ['cached indexes', rows => rows.zipWithIndex().cache()],
    ['a cached union', rows => rows.union(rows).cache()],
    ['a shuffle of a union', rows => rows.union(rows).repartition(2)],
  ])('reuses %s', async (_name, derive) => {
    const derived = derive(labelled())
    await derived.count()
    await derived.collect()
    expect(callsIn(file)).toBe(ROWS)
  })

  test('reuses a shuffle although it needs more fields', async () => {
    const call = counting(file)
    const groups = ids()
      .mapAsync(pure(async (id: number) => call(id)))
      .groupBy(row => row.label)
    await groups.count()
    await groups.collect()
    expect(callsIn(file)).toBe(ROWS)
  })

  test('computes an uncached RDD again', async () => {
    const indexed = labelled().zipWithIndex()
    await indexed.count()
    await indexed.count()
    expect(callsIn(file)).toBe(2 * ROWS)
  })
})

test('a preview of a union makes few calls', async () => {
  const rows = labelled()
  await rows.union(rows).take(3)
  expect(callsIn(file)).toBeLessThanOrEqual(ROWS / 4)
})

describe('rows that cannot be stored are computed again, with a warning', () => {
  // Its counter keeps it from being registered automatically.
  class Answer {
    static made = 0
    readonly id: number
    constructor(id: number) {
      Answer.made++
      this.id = id
    }
    read(): number {
      return this.id
    }
  }

  test.each<[string, (id: number) => { read(): number }]>([
    ['instances', id => new Answer(id)],
    ['functions', id => ({ read: () => id })],
  ])('%s', async (_name, make) => {
    const answers = ids().mapAsync(async id => make(id))
    const differences = answers
      .union(answers)
      .zipWithIndex()
      .map(([answer, index]) => (index % ROWS) - answer.read())
    expect(await differences.collect()).toEqual(Array(2 * ROWS).fill(0))
    expect(warnings).toEqual([expect.stringMatching(/mapAsync\(\) at .* are repeated.*plain objects/)])
  })

  test('but not if their class is declared', async () => {
    local.registerClass(Answer)
    const call = counting(file)
    const answers = ids().mapAsync(async id => new Answer(call(id).id))
    expect(
      await answers
        .zipWithIndex()
        .filter(([answer, index]) => answer.read() === index)
        .count(),
    ).toBe(ROWS)
    expect([callsIn(file), warnings]).toEqual([ROWS, []])
  })
})
