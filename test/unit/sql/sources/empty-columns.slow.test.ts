import { expect, test } from 'vitest'
import { array, createLocal, when } from '../../../../src/index.ts'

const files = {
  '/a.json': '{"g":1,"v":null}',
  '/a.csv': 'g,v\n1,\n',
  '/text.json': '{"g":3,"v":"a"}',
  '/number.json': '{"g":3,"v":1.5}',
  '/folders/v=x/a.csv': 'g,v\n1,\n',
  '/late.csv': `g,v\n${'1,\n'.repeat(400_000)}2,x\n`,
}

test.each([
  ['json', 'JSON'],
  ['csv', 'VARCHAR'],
])('a DataFrame uses an empty %s column as NULL, and keeps its type', async (format, type) => {
  await using mesh = createLocal({ files })
  const empty = mesh.read[format](`/a.${format}`)
  for (const [path, value] of [
    ['/text.json', 'a'],
    ['/number.json', 1.5],
  ]) {
    const rows = await empty.unionByName(mesh.read.json(path)).orderBy('g').collect()
    expect(rows.map(({ v }) => v)).toEqual([null, value])
  }
  expect(await empty.select(e => ({ year: e.v.year() })).collect()).toEqual([{ year: null }])
  const grouped = ['max', 'first'].map(name => empty.groupBy('g').agg(e => ({ v: e.v[name]() })))
  for (const frame of [empty, ...grouped, empty.unionByName(empty)])
    expect((await frame.columns())[1]).toMatchObject({ name: 'v', type })
})

test.each(['/late.csv', '/folders'])('values of %s that the sample lacks are kept', async path => {
  await using mesh = createLocal({ files, onWarning: () => {} })
  expect(
    await mesh.read
      .csv(path)
      .filter(e => e.v.isNotNull())
      .count(),
  ).toBe(1)
})

test('an empty CSV column that is only passed on stays text', async () => {
  await using mesh = createLocal({ files })
  const passed = mesh.read.csv('/a.csv').select(e => ({
    a: e.v.nullIf('n/a'),
    b: e.v.coalesce(e.v),
    c: when(e.g.eq(1), e.v).otherwise(null),
    d: e.v.lag().over({ orderBy: e.g }),
    e: array(e.v),
    f: e.v.coalesce(e.v).coalesce(7),
  }))
  expect((await passed.columns()).map(({ type }) => type)).toEqual([
    ...Array(4).fill('VARCHAR'),
    'VARCHAR[]',
    'INTEGER',
  ])
})
