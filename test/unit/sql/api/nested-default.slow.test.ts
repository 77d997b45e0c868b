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
