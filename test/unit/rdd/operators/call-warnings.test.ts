import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeEach, describe, expect, test } from 'vitest'
import type { RDD } from '../../../../src/rdd/dataset/rdd.ts'
import type { Accumulator } from '../../../../src/rdd/shared/accumulator.ts'
import { createLocal, type LocalDatasets } from '../../../../src/sql/api/local-datasets.ts'

const ROWS = 120
const columns = { id: 'INTEGER' } as const
let local: LocalDatasets
let calls: Accumulator<number>
let warnings: { text: string; calls: number }[]

beforeEach(() => {
  warnings = []
  local = createLocal({ onWarning: text => warnings.push({ text, calls: calls.value }) })
  calls = local.accumulator(0)
  return () => local.close()
})

function slow(partitions = 4): RDD<{ id: number }> {
  const made = calls
  return local.range(0, ROWS, 1, partitions).mapAsync(id => (made.add(1), sleep(5, { id })))
}

const quick = (): RDD<{ id: number }> =>
  local
    .range(0, ROWS, 1, 4)
    .mapAsync(async id => ({ id: await Promise.resolve(id), hash: createHash('md5').digest('hex') }))

describe('a second action', () => {
  test('warns once, before it repeats slow calls', async () => {
    const rows = slow()
    await rows.count()
    await rows.map(row => row.id).sum()
    await rows.count()
    const text = expect.stringMatching(/^mapAsync\(\) at call-warnings\.test\.ts:\d+ .* repeat .* cache\(\)/)
    expect(warnings).toEqual([{ text, calls: ROWS }])
  })

  test.each<[string, (rows: RDD<{ id: number }>) => RDD<unknown>]>([
    ['cache()', rows => rows.cache()],
    ['a later persist()', rows => rows.map(row => row.id).persist('MEMORY_AND_DISK')],
    ['a shuffle', rows => rows.repartition(2)],
  ])('is quiet after %s, until that is released', async (name, keep) => {
    const rows = keep(slow())
    await rows.count()
    await rows.collect()
    expect([warnings, calls.value]).toEqual([[], ROWS])
    await rows.unpersist().count()
    expect(warnings).toHaveLength(name === 'a shuffle' ? 0 : 1)
  })

  test.each<[string, (ids: RDD<number>) => RDD<number>]>([
    ['mapBatches', ids => ids.mapBatches(batch => sleep(100, batch), { onError: () => [] })],
    [
      'a generator',
      ids =>
        ids.flatMapAsync(async function* (id) {
          yield await sleep(5, id)
        }),
    ],
  ])('warns of %s', async (_name, call) => {
    const rows = call(local.range(0, ROWS, 1, 4))
    await rows.count()
    await rows.count()
    expect(warnings).toHaveLength(1)
  })

  test('is quiet after take(), and for quick calls', async () => {
    const [rows, cheap] = [slow(), quick()]
    await rows.take(3)
    for (const each of [rows, cheap, cheap]) await each.count()
    expect(warnings).toEqual([])
  })
})

describe('a preview of a query', () => {
  test.each<[string, (rows: RDD<{ id: number }>) => Promise<unknown>]>([
    ['take', rows => rows.toDF({ columns }).take(3)],
    ['first', rows => local.sql('from t', { tables: { t: rows } }).first()],
    ['explain', rows => rows.toDF().explain()],
  ])('warns before %s makes all calls', async (_name, preview) => {
    await preview(slow())
    expect(warnings).toEqual([
      { text: expect.stringMatching(/^mapAsync\(\) .* all rows.*rdd\.take\(3\)/), calls: 0 },
    ])
  })

  test('makes few calls if it follows the advice', async () => {
    expect(
      await local
        .parallelize(await slow().take(3))
        .toDF()
        .take(3),
    ).toHaveLength(3)
    expect(warnings).toEqual([])
    expect(calls.value).toBeLessThanOrEqual(ROWS / 4)
  })

  test('is quiet if it makes no calls, or only quick ones', async () => {
    await slow().toDF({ columns }).explain()
    const computed = slow().toDF()
    await computed.count()
    await computed.take(3)
    await quick().toDF().take(3)
    expect(warnings).toEqual([])
  })
})
