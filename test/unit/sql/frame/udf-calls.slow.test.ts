import { randomUUID as newUuid } from 'node:crypto'
import lodash from 'lodash'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { array, createLocal, sql, udf, when } from '../../../../src/index.ts'

const mesh = createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())

beforeAll(async () => {
  await mesh.sql('select i::int as shop from range(20) r(i)').saveAsParquet('/shops')
  for (const part of [1, 2])
    await mesh
      .sql('select (i % 20)::int as shop, hash(i)::text as note from range(1000) r(i)')
      .saveAsParquet(`/sales/p=${part}`)
})

/** The tasks of a local mesh run in this process. */
const counted = value => {
  globalThis.udfCalls++
  return value
}
const same = udf('INTEGER', counted)
const draw = udf('DOUBLE', () => counted(Math.random()))

async function run(frame) {
  globalThis.udfCalls = 0
  const rows = await frame.collect()
  return { rows, calls: globalThis.udfCalls }
}
const callsOf = async frame => (await run(frame)).calls
const valuesOf = (rows, name) => new Set(rows.map(row => row[name]))
const DISTRIBUTED = { wholeBytes: 0, parts: 2 }

describe.each([
  ['in one task', {}],
  ['with a broadcast', DISTRIBUTED],
  ['with a shuffle', { ...DISTRIBUTED, broadcastBytes: 0 }],
])('%s', (_, tuning) => {
  const shops = mesh.sql(`from '/shops'`, { tuning }).toDF()
  const sales = mesh.sql(`from '/sales'`).toDF()
  const pure = shops.withColumns(e => ({ x: same(e.shop) }))
  const drawn = shops.withColumns(() => ({ x: draw() }))

  test('a udf runs before a join or explode, at most once in each task', async () => {
    for (const [frame, callsMax] of [
      [pure, 40],
      [drawn, 20],
    ] as const) {
      const joined = sales.join(frame, 'shop')
      const exploded = frame.withColumns(() => ({ copy: array(1, 2, 3) })).explode('copy')
      expect.soft(await callsOf(joined)).toBeLessThanOrEqual(callsMax)
      expect.soft(await callsOf(joined.where(e => e.x.ge(0)).limit(500))).toBeLessThanOrEqual(callsMax)
      expect.soft(await callsOf(exploded)).toBe(20)
    }
  })

  test('all readers of a step share its calls', async () => {
    for (const frame of [pure, drawn]) {
      const later = frame.where(e => e.x.ge(0)).rename({ x: 'lot' })
      const halves = later.where(e => e.lot.lt(0.5)).unionByName(later.where(e => e.lot.ge(0.5)))
      for (const each of [halves, halves.limit(100), later.join(frame, 'shop')]) {
        const { rows, calls } = await run(each)
        expect.soft([rows.length, valuesOf(rows, 'shop').size, calls]).toEqual([20, 20, 20])
      }
    }
  })

  test('each action draws again, unless the step is cached', async () => {
    const step = drawn.select('shop', 'x')
    const joined = sales.join(step, 'shop')
    const drawsOfActions = async () => {
      const results = [
        await joined.take(2000),
        await joined.collect(),
        await joined.collect(),
        await joined.take(2000),
      ]
      return valuesOf(results.flat(), 'x').size
    }
    expect(await drawsOfActions()).toBe(80)
    step.cache()
    expect(await drawsOfActions()).toBe(20)
  })
})

test('a small volatile step is stored, so that the join after it has several tasks', async () => {
  const sales = mesh.sql(`from '/sales'`, { tuning: DISTRIBUTED }).toDF()
  const shops = mesh.read.parquet('/shops')
  const withDraw = frame => frame.withColumns(() => ({ x: draw() }))
  const steps = await sales.join(withDraw(shops), 'shop').rdd.steps({ analyze: true })
  expect(steps.filter(({ what }) => what.endsWith('stored'))).toHaveLength(1)
  expect(steps.at(-1).parts).toBe(2)
  expect(await withDraw(sales).join(shops, 'shop').explain({ analyze: true })).not.toContain('stored')
})

describe('a volatile call', () => {
  const shops = mesh.read.parquet('/shops')

  test('has one value wherever a step uses it', async () => {
    const { rows, calls } = await run(
      shops.withColumns(() => {
        const x = draw()
        const inList = array(0).map(zero => when(zero.eq(0), x))
        return { inList, template: sql('DOUBLE')`${x}`, x, kept: x.nullIf(2) }
      }),
    )
    expect(rows).toEqual(rows.map(({ shop, x }) => ({ shop, inList: [x], template: x, x, kept: x })))
    expect(calls).toBe(20)
  })

  test('is not repeated by sorts, filters and aggregates', async () => {
    const frames = [
      shops.orderBy(() => draw()).agg(e => ({ all: e.shop.collectList(), first: e.shop.first() })),
      shops.where(() => draw().between(0, 1)),
      shops.select(() => ({ x: draw() })).withColumns(e => ({ n: e.x.count().over({ partitionBy: e.x }) })),
      shops.agg(() => ({ all: draw().collectList() })),
      shops.agg(() => ({ first: draw().first({ ignoreNulls: true }) })),
      shops.groupBy('shop').agg(e => ({ x: draw().add(e.shop.sum()).nullIf(-1) })),
      shops.select(e => ({ x: same(e.shop) })).withColumns(e => ({ y: e.x })),
    ]
    for (const frame of frames) expect(await callsOf(frame)).toBe(20)
  })

  test('runs only for the rows that when() and coalesce() give it', async () => {
    const { rows, calls } = await run(
      shops.orderBy('shop').select(e => {
        const x = draw()
        return {
          below5: when(e.shop.lt(5), x),
          below8: when(sql('BOOLEAN')`shop >= 8`, -1)
            .when(x.lt(0), -2)
            .otherwise(x),
          last: e.shop.nullIf(19).coalesce(x),
        }
      }),
    )
    expect(calls).toBe(9)
    expect(rows.map(row => row.below5)).toEqual(rows.map((row, at) => (at < 5 ? row.below8 : null)))
    expect(valuesOf(rows, 'below8').size).toBe(9)
    expect(rows[19].last).toBeGreaterThan(0)
  })

  test('runs for each element in the callback of a list', async () => {
    expect(await callsOf(shops.select(e => ({ all: array(e.shop, 2, 3).map(() => draw()) })))).toBe(60)
  })
})

test('equal texts share no call of a function that uses a package, unless it is declared not volatile', async () => {
  // Two trial calls agree.
  let calls = 0
  const counted = (word: string): string => `${lodash.upperCase(word)}${++calls > 1000 ? '!' : ''}`
  const late = (options = {}) =>
    mesh
      .sql(`select bool_or(f('a') = 'A!') as late from range(5000)`, {
        functions: { f: udf('VARCHAR', counted, options) },
      })
      .first()
  expect(await late()).toEqual({ late: true })
  expect(await late({ volatile: false })).toEqual({ late: false })
  const functions = { f: udf('VARCHAR', counted) }
  const plan = await mesh.sql(`select f(note) from '/sales'`, { functions, tuning: DISTRIBUTED }).explain()
  expect(plan).not.toContain('because it calls f()')
})

test('volatility is detected from code, or declared', async () => {
  const isVolatile = async (fn, options?) => {
    const functions = { f: udf('VARCHAR', fn, options) }
    const plan = await mesh.sql(`select f(note) from '/sales'`, { functions, tuning: DISTRIBUTED }).explain()
    return plan.includes('because it calls f()')
  }
  const tools = { next: Math.random }
  const clock = {
    read() {
      return new Date()
    },
  }
  const volatile = [
    newUuid,
    () => newUuid(),
    () => tools.next(),
    () => clock.read(),
    () => Date['now'](),
    () => process.hrtime.bigint(),
  ]
  for (const fn of volatile) expect(await isVolatile(fn), String(fn)).toBe(true)
  expect(await isVolatile(text => `Math.random ${new Date(text).getTime()}`)).toBe(false)
  expect(await isVolatile(text => text, { volatile: true })).toBe(true)
  expect(await isVolatile(() => Date.now(), { volatile: false })).toBe(false)
  await expect(isVolatile(String, { volatile: 1 })).rejects.toThrow('volatile is true or false, not 1')
})
