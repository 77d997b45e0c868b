import { afterAll, describe, expect, test } from 'vitest'
import { createLocal, udf, when } from '../../../../src/index.ts'

// Each iteration mentions the previous expression twice.
const ITERATIONS = 40

const mesh = createLocal({ files: { '/ones.csv': 'id,x\n1,1.0\n2,1.0\n' } })
afterAll(() => mesh[Symbol.asyncDispose]())

const ones = mesh.read.csv('/ones.csv')
const looped = (first, step) => Array.from({ length: ITERATIONS }, (_, at) => at).reduce(step, first)
const doubled = column => looped(column, each => each.add(each))

describe('one column expression', () => {
  test.each([
    ['select', () => ones.select(e => ({ x: doubled(e.x) }))],
    ['where', () => ones.where(e => doubled(e.x).gt(0))],
    ['orderBy', () => ones.orderBy(e => doubled(e.x))],
    ['agg', () => ones.agg(e => ({ x: doubled(e.x.sum()) }))],
    [
      'pivot',
      () =>
        ones
          .groupBy()
          .pivot('id', [1])
          .agg(e => ({ x: doubled(e.x.sum()) })),
    ],
  ])('is refused in %s()', async (_, frame) => {
    await expect(frame().collect()).rejects.toThrow('compute the parts that it repeats in earlier steps')
  })

  test('works as one step for each iteration', async () => {
    const frame = looped(ones, each => each.withColumns(e => ({ x: e.x.add(e.x) })))
    expect(
      await frame
        .where(e => e.x.gt(0))
        .select('x')
        .first(),
    ).toEqual({ x: 2 ** ITERATIONS })
  })

  const noisy = udf('DOUBLE', x => x, { volatile: true })

  test.each([
    ['both branches of when()', (c, e, at) => when(e.id.gt(at), c).otherwise(c.add(1))],
    ['coalesce()', c => c.coalesce(c)],
  ])('with a volatile call in %s is refused, and works in several steps', async (_, step) => {
    const whole = ones.select(e => ({ x: looped(noisy(e.x), (c, at) => step(c, e, at)) }))
    await expect(whole.collect()).rejects.toThrow('divide a very long expression among several steps')
    const first = ones.withColumns(e => ({ x: noisy(e.x) }))
    const divided = looped(first, (frame, at) => frame.withColumns(e => ({ x: step(e.x, e, at) })))
    expect(await divided.collect()).toHaveLength(2)
  })
})

describe('in SQL', () => {
  const nested = looped(`'/ones.csv'`, from => `(select id + id as id, x + x as x from ${from})`)

  test('a join key is computed in nested subqueries', async () => {
    const sql = `select a.x from ${nested} a join ${nested} b using (id)`
    const rows = await mesh.sql(sql, { tuning: { wholeBytes: 0, parts: 2 } }).collect()
    expect(rows).toEqual([{ x: 2 ** ITERATIONS }, { x: 2 ** ITERATIONS }])
  })

  const recoded = at => `case when x = ${at} then ${at + 1} else x end as x`
  const subqueries = looped(`'/ones.csv'`, (from, at) => `(select id, ${recoded(at)} from ${from})`)
  const ctes = looped(
    `c0 as (from '/ones.csv')`,
    (text, at) => `${text}, c${at + 1} as (select * replace (${recoded(at)}) from c${at})`,
  )

  test.each([{}, { wholeBytes: 0, parts: 2 }])('a filter follows a chain of CASE, with %o', async tuning => {
    for (const rows of [`select x from ${subqueries}`, `with ${ctes} select x from c${ITERATIONS}`]) {
      const query = mesh.sql(`${rows} where x > 5 and id = 2`, { tuning })
      expect(await query.collect()).toEqual([{ x: ITERATIONS }])
    }
  })

  const items = looped('x as x0', (text, at) => `${text}, x${at} + x${at} as x${at + 1}`)

  test('aliases of one SELECT are refused, and work in subqueries', async () => {
    await expect(mesh.sql(`select ${items} from '/ones.csv'`).columns()).rejects.toMatchObject({
      code: 'SQL_REFUSED',
      message: expect.stringContaining('compute the earlier columns in subqueries'),
    })
    expect(await mesh.sql(`select x from ${nested}`).first()).toEqual({ x: 2 ** ITERATIONS })
  })

  test('aliases that columns hide are not refused', async () => {
    const columns = looped('1 as x', (text, at) => `${text}, 1 as x${at}`)
    const row = await mesh.sql(`select ${items} from (select ${columns})`).first()
    expect(row[`x${ITERATIONS}`]).toBe(2)
  })
})
