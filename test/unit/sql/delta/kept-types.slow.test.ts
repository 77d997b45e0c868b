import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

let mesh: ReturnType<typeof createLocal>
const warnings: string[] = []
beforeEach(() => {
  const files = { '/versions.csv': 'id,v\n1,1.10\n2,2.5\n', '/scores.csv': 'id,score\n2,9\n3,100\n' }
  mesh = createLocal({ files, onWarning: text => warnings.push(text) })
})
afterEach(async () => {
  await mesh.close()
  expect(warnings.splice(0)).toEqual([])
})

const OVERWRITE = { mode: 'overwrite' } as const
const APPEND = { mode: 'append' } as const
const valuesOf = async (sql: string) => (await mesh.sql(sql).collect()).map(row => Object.values(row)[0])
const typesOf = (table: string) => valuesOf(`select column_type from (describe from ${table})`)

describe('an overwrite', () => {
  test('keeps the types and NOT NULL of the columns that stay', async () => {
    await mesh.execute(
      'create table t (id bigint not null, gone int, day date, amount decimal(12,2), s struct(a int, b int))',
    )
    const rows = [0.1, 0.2].map((amount, id) => ({
      amount,
      id,
      day: '2026-01-02',
      s: { a: 1, c: 'x' },
      more: 1,
    }))
    await mesh.parallelize(rows).saveAsTable('t', OVERWRITE)
    const types = ['DECIMAL(12,2)', 'BIGINT', 'DATE', 'STRUCT(a INTEGER, c VARCHAR)', 'DOUBLE']
    expect(await typesOf('t')).toEqual(types)
    await expect(mesh.sql('select null as id, 1 as n').saveAsTable('t', OVERWRITE)).rejects.toThrow(
      'NOT NULL',
    )
    await expect(mesh.sql('select 1.5 as id').saveAsTable('t', OVERWRITE)).rejects.toThrow('ALTER TABLE')
    expect(await valuesOf('select sum(amount)::varchar from t')).toEqual(['0.30'])
  })

  test('changes a type that is declared, or that had only nulls', async () => {
    await mesh.execute('create table t as select 1 as a, null::varchar as b, 1 as c')
    await mesh
      .parallelize([{ a: 1.5, b: 2, c: 3 }])
      .saveAsTable('t', { ...OVERWRITE, types: { a: 'DOUBLE' } })
    expect(await typesOf('t')).toEqual(['DOUBLE', 'DOUBLE', 'INTEGER'])
    await mesh.execute(`create or replace table t as select 'x' as c`)
    expect(await typesOf('t')).toEqual(['VARCHAR'])
  })

  test('keeps a type for which it has no value, and replaces JSON text by lists on request', async () => {
    const full = { n: 1, list: [1], s: { a: true } }
    await mesh.parallelize([full]).saveAsTable('t', { nested: false })
    for (const row of [full, { n: null, list: [], s: { a: null } }]) {
      await mesh.parallelize([row]).saveAsTable('t', { ...OVERWRITE, nested: true })
      expect(await typesOf('t')).toEqual(['DOUBLE', 'DOUBLE[]', 'STRUCT(a BOOLEAN)'])
    }
  })

  test('gives a text column the text of a file', async () => {
    await mesh.execute(`create table t as select 0 as id, 'beta' as v`)
    await mesh.read.csv('/versions.csv').saveAsTable('t', OVERWRITE)
    expect(await valuesOf('select v from t order by id')).toEqual(['1.10', '2.5'])
  })
})

describe('a column that had only nulls', () => {
  beforeEach(() => mesh.parallelize([{ id: 1, score: null }]).saveAsTable('t'))
  const scores = () => mesh.parallelize([9, 100].map(score => ({ id: score, score })))

  test.each([
    'insert into t values (2, 9), (3, 100)',
    'insert into t select * from (values (2, 9), (3, 100))',
    `insert into t from '/scores.csv'`,
    'insert into t by name from scores',
    'merge into t using scores using (id) when not matched then insert *',
    'update t set score = 100',
  ])('takes its type from %s', async sql => {
    await mesh.execute('insert into t values (0, null); insert into t select 0, null')
    expect(await typesOf('t')).toEqual(['DOUBLE', 'VARCHAR'])
    await mesh.execute(sql, { tables: { scores: scores() } })
    expect(await valuesOf('select max(score) + 0::double from t')).toEqual([100])
  })

  test('takes it from one of several appends at once', async () => {
    await Promise.all([1, 2, 3].map(() => scores().saveAsTable('t', APPEND)))
    expect(await valuesOf('select sum(score) from t')).toEqual([327])
  })

  test('stays text once it has a text', async () => {
    await mesh.execute(`insert into t values (2, '007'), (3, 5)`)
    await scores().saveAsTable('t', APPEND)
    expect(await valuesOf('select score from t order by id')).toEqual([null, '007', '5', '9', '100'])
    expect(warnings.splice(0)).toEqual([expect.stringContaining('stored as text')])
  })
})

describe('a value that a save has left untyped', () => {
  const WIDE = Object.fromEntries(Array.from({ length: 32 }, (_, at) => [`c${at}`, at]))

  test.each([
    ['as a partition column', { id: 1 }, { partitionBy: 'n' }],
    ['beyond the statistics', WIDE, {}],
  ])('takes INTEGER from a value but not from NULL, %s', async (_, others, options) => {
    await mesh.parallelize([{ ...others, n: null }]).saveAsTable('t', options)
    await mesh.execute('insert into t (n) select null')
    expect((await typesOf('t')).at(-1)).toBe('VARCHAR')
    await mesh.execute('insert into t (n) select unnest([9, 10])')
    expect((await typesOf('t')).at(-1)).toBe('INTEGER')
    expect(await valuesOf('select max(n) from t')).toEqual([10])
  })

  test('takes its first type within a list or struct of JSON files', async () => {
    mesh.files.write('/a.json', '{"tags":[],"item":{"n":null,"id":1}}')
    mesh.files.write('/b.json', '{"tags":[9,10],"item":{"n":9,"id":2}}')
    await mesh.read.json('/a.json').saveAsTable('t')
    await mesh.execute(`create table u as from '/a.json'`)
    for (const path of ['/a.json', '/b.json', '/a.json']) {
      await mesh.read.json(path).saveAsTable('t', APPEND)
      await mesh.execute(`insert into u from '${path}'`)
    }
    for (const table of ['t', 'u']) {
      expect(await typesOf(table)).toEqual(['BIGINT[]', 'STRUCT(n BIGINT, id BIGINT)'])
      expect(await valuesOf(`select max(list_max(tags))::int from ${table}`)).toEqual([10])
    }
  })
})

test('a union of RDDs saves the decimal that holds both', async () => {
  await mesh.execute(
    'create table a as select 1234.5::decimal(9,1) x; create table b as select 0.125::decimal(4,3) x',
  )
  await mesh.table('a').union(mesh.table('b')).saveAsTable('t')
  expect(await typesOf('t')).toEqual(['DECIMAL(11,3)'])
  expect(await valuesOf('select sum(x)::varchar from t')).toEqual(['1234.625'])
})

test('a union of RDDs saves the wider of two types of numbers', async () => {
  await mesh.execute(
    'create table a as select 1::smallint n, 0.5::float x; create table b as select 2::int n, 16777217::int x',
  )
  await mesh.table('a').union(mesh.table('b')).saveAsTable('t')
  expect([await typesOf('t'), warnings]).toEqual([['INTEGER', 'DOUBLE'], []])
})

test('a Date in a text column keeps its zone, and finds its row again', async () => {
  await mesh.execute('create table t (seen varchar, n int)')
  const rows = mesh.parallelize([{ seen: new Date('2026-01-02T10:00:00Z'), n: 1 }])
  await rows.saveAsTable('t', APPEND)
  await mesh.execute('insert into t by name from rows', { tables: { rows } })
  expect(await valuesOf('select seen from t')).toEqual(Array(2).fill('2026-01-02T10:00:00.000Z'))
  const merge =
    'merge into t using rows using (seen) when matched then update set * when not matched then insert *'
  expect((await mesh.execute(merge, { tables: { rows } })).rowCounts).toMatchObject({
    updated: 2,
    inserted: 0,
  })
})
