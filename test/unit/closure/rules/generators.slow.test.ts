import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const mesh = createLocal({ onWarning() {} })
const one = () => mesh.parallelize([0], 1)
const NUMBERS = Array.from({ length: 200 }, (_, n) => n)

function* reused() {
  const row = { n: 0 }
  for (; row.n < 200; row.n++) yield row
}

function* numbersOf(rows) {
  for (const { n } of rows) yield n
}

const sources = {
  flatMap: () => one().flatMap(reused),
  mapPartitions: () => one().mapPartitions(reused),
  zipPartitions: () => one().zipPartitions([one()], reused),
  flatMapValues: () => one().keyBy(String).flatMapValues(reused).values(),
  coalesce: () => one().flatMap(reused).coalesce(1),
  cartesian: () => one().flatMap(reused).cartesian(one()).keys(),
}

async function saved(rdd, save, read) {
  await rdd[save]('/out', { overwrite: true, ...(save === 'saveAsCsv' && { header: true }) })
  return await read('/out')
    .map(({ n }) => Number(n))
    .collect()
}

async function gathered(act) {
  const numbers = mesh.accumulator([])
  await act(async ({ n }) => numbers.add(n))
  return numbers.value
}

const consumers = {
  map: rdd => rdd.map(({ n }) => n).collect(),
  mapPartitions: rdd => rdd.mapPartitions(numbersOf).collect(),
  mapAsync: rdd => rdd.mapAsync(async row => (await row).n, { concurrency: 1 }).collect(),
  forEach: rdd => gathered(each => rdd.forEach(each)),
  saveAsJsonLines: rdd => saved(rdd, 'saveAsJsonLines', path => mesh.jsonLines(path)),
  saveAsCsv: rdd => saved(rdd, 'saveAsCsv', path => mesh.csv(path, { header: true })),
  saveAsParquet: rdd => saved(rdd, 'saveAsParquet', path => mesh.parquet(path)),
}

describe('the next operator processes a yielded value before the generator resumes', () => {
  for (const [from, source] of Object.entries(sources)) {
    test.each(Object.keys(consumers))(`${from}, then %s`, async to => {
      expect(await consumers[to](source())).toEqual(NUMBERS)
    })
  }

  test('a nested value, then saveAsParquet with named columns', async () => {
    const nested = one()
      .flatMap(reused)
      .map(row => ({ row }))
    await nested.saveAsParquet('/nested', { columns: { row: 'JSON' } })
    expect(
      await mesh
        .parquet('/nested')
        .map(({ row }) => row.n)
        .collect(),
    ).toEqual(NUMBERS)
  })

  test('flatMapAsync, then map', async () => {
    const rows = one().flatMapAsync(async function* () {
      yield* reused()
    })
    expect(await consumers.map(rows)).toEqual(NUMBERS)
  })

  test('a primitive value, then map', async () => {
    let line
    function* words(lines) {
      for (line of lines) yield* line.split(' ')
    }
    const placed = mesh
      .parallelize(['a b', 'c', 'd e'], 1)
      .mapPartitions(words)
      .map(word => line.indexOf(word))
    expect(await placed.collect()).toEqual([0, 2, 0, 0, 2])
  })
})

test('mapPartitions computes only the parent rows that it consumes, and closes the parent iterator', async () => {
  const events = mesh.accumulator([])
  const endless = one().flatMap(function* () {
    try {
      for (let n = 0; ; n++) yield (events.add(n), n)
    } finally {
      events.add('closed')
    }
  })
  expect(await endless.mapPartitions(rows => rows.take(2)).collect()).toEqual([0, 1])
  expect(events.value).toEqual([0, 1, 'closed'])
})

test('an error of an earlier operator fails the job even when a later one catches it', async () => {
  const forgiving = mesh
    .parallelize(['1', '{', '3'], 1)
    .map(text => JSON.parse(text))
    .mapPartitions(rows => {
      try {
        return rows.toArray()
      } catch {
        return [rows.next().value]
      }
    })
  await expect(forgiving.collect()).rejects.toThrow(/SyntaxError.*element '\{'/s)
})

test('coalesce streams the rows of async parents, so a partition may be larger than memory', async () => {
  const small = createLocal({ memoryLimitBytes: 1 << 20 })
  const texts = small.range(0, 4_000, 1, 2).mapAsync(async id => String(id).padEnd(2_000))
  expect(await texts.coalesce(1).count()).toBe(4_000)
})
