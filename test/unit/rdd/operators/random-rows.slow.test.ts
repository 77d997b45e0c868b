import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/api/local-datasets.ts'
import { callsIn } from '../../../support/rdd/counted-calls.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const ROWS = 4_000
const local = createLocal({ integers: 'number' })
afterAll(() => local.close())

const numbers = () => local.range(0, ROWS, 1, 8)
const drawn = () => numbers().map(id => ({ id, u: Math.random() }))
const half = () => numbers().filter(() => Math.random() < 0.5)

describe('all readers in one action see the same random rows', () => {
  test('zipWithIndex numbers them without gaps, in each action', async () => {
    const indexes = half().zipWithIndex().values()
    for (let action = 0; action < 3; action++) {
      const all = await indexes.collect()
      expect(all).toEqual([...all.keys()])
    }
  })

  test('complementary filters lose and repeat no row', async () => {
    const rows = drawn()
    const both = rows.filter(({ u }) => u < 0.5).union(rows.filter(({ u }) => u >= 0.5))
    const ids = await both.map(({ id }) => id).collect()
    expect(ids.toSorted((a, b) => a - b)).toEqual([...Array(ROWS).keys()])
  })

  test.each([
    ['a query of them', rows => local.sql('from t', { tables: { t: rows } })],
    ['a DataFrame', rows => rows.toDF()],
    ['a filter', rows => rows.filter(({ id }) => id >= 0)],
  ])('a query joins them with %s', async (_name, other) => {
    const a = drawn()
    const joined = local.sql('from a join b using (id, u)', { tables: { a, b: other(a) } })
    expect(await joined.count()).toBe(ROWS)
  })

  test('but the next action draws others', async () => {
    const rows = drawn()
    const twice = rows.union(rows)
    expect((await twice.collect())[0]).not.toEqual((await twice.collect())[0])
  })
})

test('zipWithIndex refuses to repeat an index for rows that changed in a way that it cannot see', async () => {
  await using folder = await tempFolder('random-rows')
  const path = join(folder.path, 'calls')
  const growing = local.range(0, 2, 1, 2).flatMap(n => {
    appendFileSync(path, '.')
    return Array<number>(callsIn(path)).fill(n)
  })
  await expect(growing.zipWithIndex().collect()).rejects.toMatchObject({ code: 'TASK_NONDETERMINISTIC' })
  const indexes = await (await growing.localCheckpoint()).zipWithIndex().values().collect()
  expect(indexes).toEqual([...indexes.keys()])
})

test.each([
  ['the query', query => query],
  ['its mapped rows', query => query.map(({ id }) => ({ id }))],
])('each row of a query in random order is in one split of %s', async (_name, rowsOf) => {
  const query = local.sql(`select range as id from range(${ROWS}) order by random()`)
  const ids = []
  for (const part of rowsOf(query).randomSplit([4, 1], 42))
    ids.push(...(await part.map(({ id }) => id).collect()))
  expect(ids.toSorted((a, b) => a - b)).toEqual([...Array(ROWS).keys()])
})
