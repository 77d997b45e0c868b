import { afterAll, afterEach, describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: text => warnings.push(text) })
afterEach(() => expect(warnings.splice(0)).toEqual([]))
afterAll(() => mesh[Symbol.asyncDispose]())

const APPEND = { mode: 'append' } as const
const rowsOf = (values: unknown[], partitions = 1) =>
  mesh.parallelize(
    values.map((v, id) => ({ id, v })),
    partitions,
  )
const stored = async (table: string) =>
  (await mesh.sql(`select v from ${table} order by id`).collect()).map(({ v }) => v)

test('arrays and objects are lists and structs in queries and new tables', async () => {
  const values = [{ tags: ['a', 'b'], image: new Uint8Array([1]), at: new Date(5) }]
  const tables = { posts: rowsOf(values), text: { rows: rowsOf([['a', 'b']]), nested: false } }
  const query = `select len(posts.v.tags)::int as n, posts.v->>'$.tags[1]' as b, text.v from posts, text`
  expect(await mesh.sql(query, { tables }).collect()).toEqual([{ n: 2, b: 'b', v: '["a","b"]' }])
  await rowsOf(values).saveAsTable('posts')
  await rowsOf(values).saveAsTable('posts', APPEND)
  expect(await stored('posts')).toEqual([...values, ...values])
})

test('a field counts even if only the last of many rows has it', async () => {
  const rows = rowsOf([...Array.from({ length: 20_000 }, () => ({ a: 1 })), { a: 1, b: 2 }])
  expect(await mesh.sql('select sum(v.b) as b from rows', { tables: { rows } }).first()).toEqual({ b: 2 })
})

const deep = (levels: number): unknown => (levels === 0 ? 1 : [deep(levels - 1)])

describe.each([1, 2])('in %i partitions, a column stays JSON for', partitions => {
  test.each([
    ['a list and an object', [[1], { a: 1 }]],
    ['an object and a text', [{ a: 1 }, 'x']],
    ['fields of two types', [{ a: 1 }, { a: 'x' }]],
    ['a tuple', [[1], [1, 'a']]],
    ['keys that differ in case', [{ a: 1 }, { A: 2 }]],
    ['an empty key', [{ a: 1 }, { '': 2 }]],
    [
      'keys that are data',
      [0, 1].map(n => Object.fromEntries(Array.from({ length: 600 }, (_, i) => [`k${n}_${i}`, i]))),
    ],
    ['deep values', [deep(1), deep(40)]],
  ])('%s', async (_, values) => {
    const rows = rowsOf(values, partitions)
    for (const each of [rows, rows.map(row => ({ ...row }))]) {
      const read = await mesh.sql('select v from each order by id', { tables: { each } }).collect()
      expect(read).toEqual(values.map(value => ({ v: JSON.stringify(value) })))
      expect(warnings.splice(0)).toEqual([expect.stringContaining('no one list or struct holds')])
    }
  })
})

test('an existing text column keeps getting the JSON of each value', async () => {
  const values = [{ b: 1 }, { a: [1.5], at: new Date(0) }]
  const rows = rowsOf(values).map(row => ({ ...row }))
  await rows.saveAsTable('texts', { nested: false })
  await rows.saveAsTable('texts', { mode: 'overwrite' })
  await rows.saveAsTable('texts', APPEND)
  await mesh.execute('insert into texts from rows', { tables: { rows } })
  await mesh.execute('merge into texts using rows on false when not matched then insert *', {
    tables: { rows },
  })
  expect(await stored('texts')).toEqual(values.flatMap(value => Array(4).fill(JSON.stringify(value))))
})

test('a statement that fills a text column still computes with lists', async () => {
  await mesh.execute('create table counted (v varchar, n int)')
  await mesh.execute('insert into counted select v, len(v) from rows', {
    tables: { rows: rowsOf([['a', 'b']]) },
  })
  expect(await mesh.table('counted').collect()).toEqual([{ v: '["a","b"]', n: 2 }])
})

test('objects still fill a MAP, and add fields to a struct with mergeSchema', async () => {
  await mesh.execute(
    'create table maps (id int, v map(varchar, int)); create table structs (id int, v struct(a int))',
  )
  const rows = rowsOf([{ a: 1 }, { b: 2 }])
  await rows.saveAsTable('maps', APPEND)
  expect(await stored('maps')).toEqual([{ a: 1 }, { b: 2 }])
  await expect(rows.saveAsTable('structs', APPEND)).rejects.toThrow('mergeSchema adds fields')
  await rows.saveAsTable('structs', { ...APPEND, mergeSchema: true })
  expect(await stored('structs')).toEqual([
    { a: 1, b: null },
    { a: null, b: 2 },
  ])
})

describe('a nested part without values', () => {
  const EMPTY = { tags: [], o: { a: null, s: 'x' }, items: [{ n: null }], later: [] }
  const FULL = { tags: [9, 10], o: { a: 5, s: 'y' }, items: [{ n: true }], later: [{ at: new Date(5) }] }
  const run = (sql: string, value: unknown) => mesh.execute(sql, { tables: { rows: rowsOf([value]) } })
  const second = (value: unknown) => mesh.parallelize([{ id: 1, v: value }])
  afterEach(() => mesh.execute('drop table parts'))

  test.each<[string, (value: unknown) => Promise<unknown>]>([
    ['a save', value => rowsOf([value]).saveAsTable('parts')],
    ['a DataFrame', value => rowsOf([value]).toDF().saveAsTable('parts')],
    ['CREATE TABLE', value => run('create table parts as select id, v from rows', value)],
  ])('of %s takes its first type', async (_, create) => {
    await create(EMPTY)
    await second(FULL).saveAsTable('parts', APPEND)
    expect(await stored('parts')).toEqual([EMPTY, FULL])
  })

  test.each([
    'insert into parts select 1, v from rows',
    'merge into parts using (select 1 as id, v from rows) s on false when not matched then insert *',
  ])('takes it from %s', async statement => {
    await rowsOf([EMPTY]).saveAsTable('parts')
    await run(statement, FULL)
    expect(await stored('parts')).toEqual([EMPTY, FULL])
  })

  test('takes it as a whole column, and after an overwrite, an empty append and a NULL literal', async () => {
    await rowsOf([[]]).saveAsTable('parts')
    await rowsOf([[]]).saveAsTable('parts', { mode: 'overwrite' })
    await mesh.execute('insert into parts values (0, []::int[])')
    await rowsOf([[]]).saveAsTable('parts', APPEND)
    await second([1.5]).saveAsTable('parts', APPEND)
    await rowsOf([[]]).saveAsTable('parts', APPEND)
    expect(await stored('parts')).toEqual([[], [], [], [], [1.5]])
  })

  test('takes it in a map, and in a field that mergeSchema has added', async () => {
    await rowsOf([{ a: 1 }]).saveAsTable('parts')
    await rowsOf([{ b: null, m: new Map() }]).saveAsTable('parts', { ...APPEND, mergeSchema: true })
    await second({ b: 2, m: new Map([['k', 3]]) }).saveAsTable('parts', APPEND)
    expect((await stored('parts')).at(-1)).toEqual({ a: null, b: 2, m: { k: 3 } })
  })

  test.each([
    ['has got text', {}, ['a']],
    ['is declared', { types: { v: 'VARCHAR[]' } }, []],
  ])('stays text if it %s', async (_, options, earlier) => {
    await rowsOf([[]]).saveAsTable('parts', options)
    await rowsOf([earlier]).saveAsTable('parts', APPEND)
    await second([9]).saveAsTable('parts', APPEND)
    expect((await stored('parts')).at(-1)).toEqual(['9'])
    expect(warnings.splice(0)).toHaveLength(1)
  })

  test('does not stop a reader of changes when it takes a type', async () => {
    await rowsOf([[]]).saveAsTable('parts')
    const seen: unknown[] = []
    const follow = async () => {
      for await (const { rows } of mesh.tableChanges('parts', { checkpoint: 'parts' }))
        seen.push(...(await rows.orderBy('id').collect()).map(({ v }) => v))
    }
    await follow()
    await rowsOf([[]]).saveAsTable('parts', APPEND)
    await second([9]).saveAsTable('parts', APPEND)
    await follow()
    expect(seen).toEqual([[], [], [9]])
  })
})
