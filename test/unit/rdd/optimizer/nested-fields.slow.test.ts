import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { createLocal } from '../../../../src/index.ts'

const commit = (sha, name) => ({ sha, message: 'text', author: name && { name, email: 'a@b' } })
const EVENTS = [
  {
    id: 1,
    actor: { login: 'ann', url: 'u' },
    payload: { size: 2, commits: [commit('a', 'x'), null, commit('b', null)] },
  },
  { id: 2, actor: null, payload: { size: null, commits: [] } },
  { id: 3, actor: { login: null, url: null }, payload: { size: 0, commits: null } },
  { id: 4, actor: { login: 'bob', url: 'v' }, payload: null },
]

let mesh
beforeAll(async () => {
  mesh = createLocal({ onWarning() {} })
  const events = mesh.parallelize(EVENTS, 1)
  await events.saveAsParquet('/events', { nested: true })
  await events.saveAsTable('events', { nested: true })
  await events.saveAsJsonLines('/json')
})
afterAll(() => mesh.close())

const SOURCES = {
  'Parquet files': () => mesh.parquet('/events'),
  "a Delta table's files": () => mesh.parquet('/tables/events'),
  'a table': () => mesh.table('events'),
  'a sorted query': () => mesh.sql('from events order by id'),
  'JSON lines': () => mesh.jsonLines('/json'),
  'a shuffle': () =>
    mesh
      .parallelize(EVENTS, 1)
      .keyBy(() => 0)
      .partitionBy(1)
      .values(),
}

describe.for(Object.keys(SOURCES))('the rows of %s', name => {
  test.for([
    ['actor.login, payload.size', e => [e.actor?.login, e.payload?.size]],
    ['actor', e => e.actor === null],
    ['actor.absent', e => e.actor && e.actor.absent],
    ['payload.commits', e => e.payload?.commits?.length],
    ['payload.commits.author.name', e => e.payload?.commits?.map(each => each && each.author?.name)],
    ['payload.commits.sha', e => e.payload?.commits?.at(-1)?.sha],
    ['actor', e => e.actor?.['LOGIN'.toLowerCase()]?.length],
  ])('give the same values with only %s', async ([fields, read]) => {
    const values = SOURCES[name]().map(read)
    expect(await values.collect()).toEqual(EVENTS.map(read))
    expect(await values.explain()).toMatch(new RegExp(` only ${String(fields)}(;|$)`, 'm'))
  })

  test('lack the nested fields that nobody reads', async () => {
    // The analysis takes `Object.hasOwn` for the built-in, which reads one field.
    using spy = vi.spyOn(Object, 'hasOwn')
    await SOURCES[name]()
      .map(e => [e.actor?.login, Object.hasOwn(e, 'absent')])
      .collect()
    expect(spy.mock.calls.findLast(([, key]) => key === 'absent')[0]).toEqual({ actor: { login: 'bob' } })
  })
})

test('a struct as text keeps all its fields', async () => {
  const lengths = mesh.sql('select payload.commits from events', { asText: true }).map(e => e.commits?.length)
  expect(await lengths.collect()).toEqual(await lengths.collect({ optimize: false }))
})

test('a map keeps its entries', async () => {
  await mesh.execute(`create table maps as select map {'key': {a: 1, b: 2}, 'other': {a: 3, b: 4}} as m`)
  for (const rows of [mesh.table('maps'), mesh.parquet('/tables/maps')])
    expect(await rows.map(({ m }) => m.key.a + m.other.b).collect()).toEqual([5])
})
