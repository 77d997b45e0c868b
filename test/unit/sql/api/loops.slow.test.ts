import { afterAll, describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'

// Each iteration reads its state twice. Work that doubles with each of them would never end.
const ITERATIONS = 40
const CSV = 'id,x\n1,1.5\n2,2.5\n'
const ROWS = [
  { id: 1, x: 1.5 },
  { id: 2, x: 2.5 },
]

const mesh = createLocal({ files: { '/points.csv': CSV }, onWarning() {} })
afterAll(() => mesh[Symbol.asyncDispose]())

async function looped(first, step) {
  let state = first
  for (let at = 0; at < ITERATIONS; at++) state = await step(state, at)
  return state
}

const sorted = rows => rows.map(({ id, x }) => ({ id: Number(id), x })).sort((a, b) => a.id - b.id)
const points = (options = {}) => mesh.sql(`from '/points.csv'`, options)

/** Adds 1 to x. */
function selfJoined(frame) {
  const other = frame.select(e => ({ id: e.id, y: e.x }))
  return frame.join(other, 'id').select(e => ({ id: e.id, x: e.x.add(e.y).div(2).add(1) }))
}
const ADDED = ROWS.map(({ id, x }) => ({ id, x: x + ITERATIONS }))

/** The two sides are queries of their own, which have the state in common. */
const throughTwoCaches = frame => frame.select('id', 'x').cache().join(frame.select('id').cache(), 'id')

describe('a DataFrame that is joined with itself', () => {
  test.each([
    ['without a cache', selfJoined],
    ['with cache()', frame => selfJoined(frame).cache()],
    [
      'with cache() and an action',
      async frame => {
        const next = selfJoined(frame).cache()
        await next.count()
        frame.unpersist()
        return next
      },
    ],
    [
      'with checkpoint()',
      async (frame, at) => (await selfJoined(frame).rdd.checkpoint(`/states/${at}`)).toDF(),
    ],
    ['with localCheckpoint()', async frame => (await selfJoined(frame).rdd.localCheckpoint()).toDF()],
    [
      'through an RDD',
      frame =>
        selfJoined(frame)
          .rdd.map(row => row)
          .toDF(),
    ],
  ])('runs %s', async (_, step) => {
    expect(sorted(await (await looped(points().toDF(), step)).collect())).toEqual(ADDED)
  })

  test('runs in several tasks', async () => {
    const state = await looped(points({ tuning: { wholeBytes: 0, parts: 2 } }).toDF(), selfJoined)
    expect(sorted(await state.collect())).toEqual(ADDED)
  })

  test.each([
    ['without a cache', frame => frame.join(frame.select('id'), 'id', 'left')],
    ['through two caches', throughTwoCaches],
  ])('has all actions %s', async (name, step) => {
    const state = await looped(points().toDF(), step)
    expect((await state.columns()).map(column => column.name)).toEqual(['id', 'x'])
    expect((await state.explain()).split('\n').length).toBeLessThan(20 * ITERATIONS)
    expect(await state.count()).toBe(2)
    expect(sorted(await state.take(5))).toEqual(ROWS)
    expect((await state.rdd.steps({ analyze: true })).length).toBeLessThan(3 * ITERATIONS)
    expect(await state.explain({ analyze: true })).toContain('2 rows')
    const table = name.replaceAll(' ', '_')
    await state.saveAsTable(table)
    expect(sorted(await mesh.table(table).collect())).toEqual(ROWS)
    await state.saveAsParquet(`/saved/${table}`)
    expect(sorted(await mesh.read.parquet(`/saved/${table}`).collect())).toEqual(ROWS)
  })

  test('runs on a mesh, which lists its jobs as a query', async () => {
    await using peers = await InProcessMesh.start(1, { workers: 4 })
    const { mesh: real } = peers.peers[0]!
    await real.fs.put('/points.csv', CSV)
    const state = await looped(real.sql(`from '/points.csv'`).toDF(), throughTwoCaches)
    expect(sorted(await state.collect())).toEqual(ROWS)
    expect((await real.jobs()).some(job => job.query?.text.startsWith('DataFrame collect'))).toBe(true)
  })
})

test.each([
  ['distinct()', frame => frame.unionByName(frame).distinct()],
  [
    'groupBy()',
    frame =>
      frame
        .unionByName(frame)
        .groupBy('id')
        .agg(e => ({ x: e.x.max() })),
  ],
  ['distinct() and cache()', frame => frame.unionByName(frame).distinct().cache()],
])('a DataFrame is united with itself, followed by %s', async (_, step) => {
  expect(sorted(await (await looped(points().toDF(), step)).collect())).toEqual(ROWS)
})

test('a query that unites a query with itself is appended to a table', async () => {
  const state = await looped(points(), t => mesh.sql('from t union from t', { tables: { t } }))
  await mesh.execute('create table texts (id varchar, x double)')
  await state.saveAsTable('texts', { mode: 'append' })
  expect(await mesh.sql('from texts order by id').collect()).toEqual(
    ROWS.map(({ id, x }) => ({ id: String(id), x })),
  )
})

test('a query reads two queries that read the same one', async () => {
  const state = await looped(points(), t => {
    const a = mesh.sql('from t where id > 0', { tables: { t } })
    const b = mesh.sql('select id from t', { tables: { t } })
    return mesh.sql('from a join b using (id)', { tables: { a, b } })
  })
  expect(await state.steps()).toHaveLength(3 * ITERATIONS + 1)
  expect(sorted(await state.collect())).toEqual(ROWS)
})

test.each([{}, { wholeBytes: 0, parts: 2 }])(
  'CTEs each read the previous one twice, with %o',
  async tuning => {
    const ctes = await looped(
      `c0 as (from '/points.csv')`,
      (text, at) =>
        `${text}, c${at + 1} as (select id, (a.x + b.x) / 2 + 1 as x from c${at} a join c${at} b using (id))`,
    )
    expect(sorted(await mesh.sql(`with ${ctes} from c${ITERATIONS}`, { tuning }).collect())).toEqual(ADDED)
  },
)

describe('stored views that each read the previous one through two others', () => {
  const entry = sql => JSON.stringify({ version: 1, type: 'view', sql })
  const levels = Array.from({ length: 16 }, (_, at) => [
    [`/tables/left${at}/_view.json`, entry(`from v${at}`)],
    [`/tables/right${at}/_view.json`, entry(`from v${at}`)],
    [`/tables/v${at + 1}/_view.json`, entry(`from left${at} union from right${at}`)],
  ])
  const files = { '/tables/v0/_view.json': entry('select 7 as n'), ...Object.fromEntries(levels.flat()) }

  test('run up to the greatest depth, and beyond it from a table', async () => {
    await using own = createLocal({ files })
    await expect(own.sql('from v16').collect()).rejects.toThrow('store one of them with CREATE TABLE AS')
    await own.execute('create table stored as from v15; drop view v15; alter table stored rename to v15')
    expect(await own.sql('from v16').collect()).toEqual([{ n: 7 }])
  })
})
