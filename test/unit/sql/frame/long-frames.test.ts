import { afterAll, expect, test } from 'vitest'
import { createLocal, sql, when } from '../../../../src/index.ts'

const mesh = createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())

const zero = mesh.sql('select 0::double as x').toDF()
const repeated = (length, step, first = zero) => Array.from({ length }, (_, at) => at).reduce(step, first)
const incremented = frame => frame.withColumns(e => ({ x: sql('DOUBLE')`${e.x} + 1` }))

test('too many nested steps are refused, and work with cache()', async () => {
  const advice = /too many steps for one query.*cache\(\)/
  await expect(repeated(520, incremented).first()).rejects.toThrow(advice)
  const cached = repeated(520, (frame, at) => incremented(at % 100 === 0 && at > 0 ? frame.cache() : frame))
  expect(await cached.first()).toEqual({ x: 520 })
})

test('an expression that is too deep for DuckDB gets advice that a DataFrame can follow', async () => {
  const deep = zero.select(e => ({ x: repeated(1100, x => x.add(1), e.x) }))
  await expect(deep.first()).rejects.toThrow('divide a very long expression')
})

test('an error names its step in a long chain, in either input of a union', async () => {
  const wrong = repeated(20, incremented).where(() => sql('BOOLEAN')`no_such_function(x)`)
  for (const frame of [wrong.unionByName(zero), zero.unionByName(wrong)])
    await expect(repeated(20, incremented, frame).first()).rejects.toThrow(/^where\(\).*no_such_function/)
})

test.each([{}, { wholeBytes: 0, parts: 2 }])(
  'a filter is not copied through a chain of when(), with %o',
  async tuning => {
    const source = mesh.sql('select i * 100.0::double as x from range(2) r(i)', { tuning }).toDF()
    const step = (frame, at) => frame.withColumns(e => ({ x: when(e.x.eq(at), at + 1).otherwise(e.x) }))
    const filtered = repeated(16, step, source).where(e => e.x.lt(50))
    expect((await filtered.explain()).match(/OFFSET 0/g)).toHaveLength(1)
    expect(await filtered.collect()).toEqual([{ x: 16 }])
  },
)

test('a deep expression in a deep query is planned, although DuckDB prints no such tree', async () => {
  const source = mesh
    .sql('select i::double as x from range(2) r(i)', { tuning: { wholeBytes: 0, parts: 2 } })
    .toDF()
  const deep = repeated(90, incremented, source).select(e => ({ x: repeated(150, x => x.add(1), e.x) }))
  expect(await deep.orderBy('x').collect()).toEqual([{ x: 240 }, { x: 241 }])
})
