import { describe, expect, test } from 'vitest'
import type { TableSaveOptions } from '../../../../src/rdd/dataset/saving/table-sink.ts'
import { duckTypeOf } from '../../../../src/sql/delta/log/schema.ts'
import { useLocalTable } from '../../../support/sql/local-table.ts'

const { mesh, rows, latest, atPublish, warnings } = useLocalTable()
const MERGING = { mode: 'append', mergeSchema: true } as const

type Save = (paths: string[], options: TableSaveOptions) => Promise<unknown>

const types = async (): Promise<string[]> => (await latest()).fields.map(({ type }) => duckTypeOf(type))
const add = (row: object, options: TableSaveOptions = MERGING): Promise<unknown> =>
  mesh.parallelize([row], 1).saveAsTable('t', { ...options, nested: true })
const csv: Save = (paths, options) => mesh.read.csv(paths).saveAsTable('t', options)
const json: Save = (paths, options) => mesh.read.json(paths).saveAsTable('t', options)
const lines: Save = (paths, options) => mesh.jsonLines<object>(paths).saveAsTable('t', options)

let fileCount = 0

/** Loads each text as a file, in a run of its own. */
async function load(save: Save, texts: string[], options: TableSaveOptions = {}): Promise<void> {
  for (const text of texts) {
    mesh.files.write(`/in/${fileCount++}`, `${text}\n`)
    for await (const batch of mesh.newFiles('/in', { checkpoint: 'c' }))
      await save(batch.paths, { mode: 'append', ...batch.txn, ...options })
  }
}

async function followAdvice(failing: Promise<unknown>): Promise<void> {
  await mesh.execute(/ALTER TABLE.*/.exec(await failing.then(() => '', String))![0])
}

describe('mergeSchema widens', () => {
  test('for a first fraction, and loads it once if the writer stops between the two commits', async () => {
    await load(csv, ['id,price\n1,10'], MERGING)
    const stop = new AbortController()
    atPublish(async publish => {
      await publish()
      stop.abort()
    })
    await expect(load(csv, ['id,price\n2,10.49'], { ...MERGING, signal: stop.signal })).rejects.toThrow(
      /abort/,
    )
    expect(await types()).toEqual(['BIGINT', 'DOUBLE'])
    await load(csv, ['id,price\n3,11'], MERGING)
    expect(await rows('select price from t order by id')).toEqual([[10], [10.49], [11]])
    expect(warnings).toEqual([])
  })

  test('for an overwrite that reads the same table', async () => {
    await mesh.execute('create table t as select 1 n')
    await mesh.sql('select n / 2 as n from t').saveAsTable('t', { ...MERGING, mode: 'overwrite' })
    expect(await rows('from t')).toEqual([[0.5]])
  })

  test('for a MERGE whose source has read the same table', async () => {
    await mesh.execute('create table t as select 1 id, 1 n')
    const halves = mesh.read.table('t').select(e => ({ id: e.id, n: e.n.div(2) }))
    await halves.collect()
    await mesh.execute('merge into t using halves using (id) when matched then update set n = halves.n', {
      tables: { halves },
      mergeSchema: true,
    })
    expect(await rows('from t')).toEqual([[1, 0.5]])
  })

  test('but an overwrite still conflicts with a row that its query has missed', async () => {
    await mesh.execute('create table t as select 1 n')
    const halves = mesh.read.table('t').select(e => ({ n: e.n.div(2) }))
    await halves.collect()
    await mesh.execute('insert into t values (3)')
    await expect(halves.saveAsTable('t', { ...MERGING, mode: 'overwrite' })).rejects.toMatchObject({
      code: 'WRITE_CONFLICT',
    })
    expect(await rows('from t order by n')).toEqual([[1], [3]])
  })

  test('only what the values need, in one commit', async () => {
    await mesh.execute(`create table t partitioned by (b) as select 1 a, 1 b, 1.5 c, {l: [1], n: 1} s`)
    const row = { a: 2, b: 3e9, c: 100.5, s: { l: [0.5], n: 2 } }
    await add(row)
    expect(await types()).toEqual(['INTEGER', 'BIGINT', 'DECIMAL(21,1)', 'STRUCT("l" DOUBLE[], "n" INTEGER)'])
    expect(await rows('from t order by a')).toEqual([[1, 1, 1.5, { l: [1], n: 1 }], Object.values(row)])
    expect((await latest()).version).toBe(2)
  })

  test('in INSERT and MERGE, and keeps a row that is appended meanwhile', async () => {
    await mesh.execute(`create table t as select 1 id, 1 n, date '2026-01-01' d`)
    atPublish(async publish => {
      await mesh.execute('insert into t values (2, 2, null)')
      await publish()
    })
    await mesh.execute(`insert into t by name select 3 id, timestamp '2026-01-01 10:00' d`, {
      mergeSchema: true,
    })
    await mesh.execute(`merge with schema evolution into t using (select 1 id, 0.25 n) s using (id)
      when matched then update set n = t.n + s.n`)
    expect(await types()).toEqual(['INTEGER', 'DECIMAL(13,2)', 'TIMESTAMP'])
    expect(await rows('select n from t order by id')).toEqual([[1.25], [2], [null]])
  })

  test('for concurrent saves that need different types', async () => {
    await mesh.execute('create table t as select 1 n')
    await Promise.all([add({ n: 0.5 }), add({ n: 3e9 })])
    expect(await rows('from t order by n')).toEqual([[0.5], [1], [3e9]])
  })

  test('a table that a loop follows, which goes on', async () => {
    await add({ id: 1n, later: null })
    const follow = async (): Promise<unknown[]> => {
      const changes: unknown[] = []
      for await (const batch of mesh.tableChanges('t', { checkpoint: 'f' }))
        changes.push(...(await batch.rows.collect()))
      return changes
    }
    await follow()
    const row = { id: 1.5, later: new Date(5) }
    const options = { tables: { s: mesh.parallelize([row], 1) }, mergeSchema: true }
    await mesh.execute('merge into t using s using (id) when not matched then insert *', options)
    expect(await follow()).toMatchObject([row])
  })

  test('nothing if a value would change or fail anyway, and each remedy works', async () => {
    await mesh.execute('create table t as select 9007199254740993 a, 1 b, 1 c')
    await followAdvice(add({ a: 0.5 }))
    await followAdvice(add({ b: 0.5, c: 'x' }))
    expect(await types()).toEqual(['DECIMAL(38,18)', 'INTEGER', 'VARCHAR'])
    await followAdvice(add({ b: 0.5 }, { mode: 'append' }))
    await add({ a: 0.5, b: 0.5, c: 'x' }, { mode: 'append' })
    expect(await rows(`select rtrim(a::text, '0'), b, c from t order by b`)).toEqual([
      ['0.5', 0.5, 'x'],
      ['9007199254740993.', 1, '1'],
    ])
  })
})

test.each<[string, () => Promise<unknown>]>([
  ['a DataFrame', () => csv(['/in'], MERGING)],
  [
    'the RDD of a query',
    () =>
      mesh
        .sql(`from '/in'`)
        .map(row => row)
        .saveAsTable('t', MERGING),
  ],
  ['an RDD', () => mesh.csv('/in', { header: true }).coalesce(1).saveAsTable('t', MERGING)],
  [
    'INSERT of a DataFrame',
    () => mesh.execute('insert into t from s', { mergeSchema: true, tables: { s: mesh.read.csv('/in') } }),
  ],
  ['INSERT', () => mesh.execute(`insert into t by name from '/in'`, { mergeSchema: true })],
  [
    'MERGE',
    () =>
      mesh.execute(`merge with schema evolution into t using s using (id) when not matched then insert *`, {
        tables: { s: mesh.read.csv('/in') },
      }),
  ],
])('with mergeSchema, %s takes a column that only a later CSV file has', async (_, save) => {
  mesh.files.write('/in/1.csv', `id,name\n${'1,1.10\n'.repeat(1_500)}`)
  mesh.files.write('/in/2.csv', 'id,name,colour\n2,2.10,red\n')
  await mesh.execute('create table t (id bigint, name text)')
  await save()
  expect(await rows('select distinct colour from t order by 1')).toEqual([['red'], [null]])
})

test.each([`t from '/in'`, 't (id, name) from s', 't by position from s', 't from f', 't from q'])(
  'with mergeSchema, INSERT INTO %s has no place for a column that only a later CSV file has',
  async text => {
    mesh.files.write('/in/1.csv', 'id,name\n1,a\n')
    mesh.files.write('/in/2.csv', 'id,colour,name\n2,red,b\n')
    await mesh.execute('create table t (id bigint, name text)')
    const tables = { s: mesh.read.csv('/in'), f: '/in', q: mesh.sql(`from '/in'`) }
    await expect(mesh.execute(`insert into ${text}`, { mergeSchema: true, tables })).rejects.toThrow(
      '3 columns',
    )
    expect(await rows('from t')).toEqual([])
  },
)

test('a save of fractions beside integers beyond 2^53 names types that hold both', async () => {
  mesh.files.write('/in/1', '{"n":9007199254740993}\n{"n":1.5}\n')
  mesh.files.write('/in/2', '{"n":1e-30}\n')
  for (const n of ['BIGINT', 'DOUBLE', 'DECIMAL(38,18)'] as const)
    await expect(lines(['/in'], { types: { n } })).rejects.toThrow(`need 'DECIMAL(38,18)', or 'JSON'`)
  await lines(['/in/1'], { types: { n: 'DECIMAL(38,18)' } })
  expect(await rows(`select rtrim(n::text, '0') from t order by n`)).toEqual([['1.5'], ['9007199254740993.']])
  await lines(['/in'], { mode: 'overwrite', types: { n: 'JSON' } })
  expect(await rows('select n::text from t order by 1')).toEqual([['1.5'], ['1e-30'], ['9007199254740993']])
  await mesh.execute('drop table t')
  await json(['/in/1'])
  expect(await rows('select n::text from t order by 1')).toEqual([['1.5'], ['9007199254740993.0']])
})

test('with mergeSchema, a DataFrame that was counted saves all columns of the counted files', async () => {
  mesh.files.write('/in/1.csv', 'id,name\n1,1.10\n')
  mesh.files.write('/in/2.csv', 'id,name,size\n2,2.10,XL\n')
  await mesh.execute('create table t (id bigint, name text)')
  const frame = mesh.read.csv('/in', { header: true })
  expect(await frame.count()).toBe(2)
  mesh.files.write('/in/3.csv', 'id,name\n3,3.10\n')
  await frame.saveAsTable('t', MERGING)
  expect(await rows('from t order by id')).toEqual([
    [1, '1.10', null],
    [2, '2.10', 'XL'],
  ])
})

describe('a table begins with its first rows', () => {
  test('after a filter has left none', async () => {
    const errors: Save = (paths, options) =>
      mesh
        .jsonLines<{ n: number }>(paths)
        .filter(row => row.n > 1)
        .saveAsTable('t', options)
    await load(errors, ['{"n":1}', '{"n":2}'])
    expect(await rows('from t')).toEqual([[2]])
    expect(warnings).toEqual([])
  })

  test('after a CSV file with only a header', async () => {
    const dear: Save = (paths, options) =>
      mesh.read
        .csv<{ price: number }>(paths)
        .filter(e => e.price.gt(1))
        .saveAsTable('t', options)
    await load(dear, ['name,price,day', 'name,price,day\ncup,2.5,2026-01-01'], { partitionBy: 'day' })
    expect(await types()).toEqual(['VARCHAR', 'DOUBLE', 'DATE'])
    expect(await rows('select name, price from t')).toEqual([['cup', 2.5]])
    expect(warnings).toEqual([])
  })

  test.each([
    ['a DataFrame', json],
    ['an RDD', lines],
  ])('and with mergeSchema, a column of %s with its first values', async (_, save) => {
    await load(save, ['{"id":1,"a":null,"b":null}', '{"id":2,"b":"x"}', '{"id":3,"a":1.5,"b":1.5}'], MERGING)
    expect(await rows('select a, b from t order by id')).toEqual([
      [null, null],
      [null, 'x'],
      [1.5, '1.5'],
    ])
  })

  test('but a declared column keeps its type', async () => {
    await mesh.parallelize([{ id: 1, v: null }], 1).saveAsTable('t', { types: { v: 'VARCHAR' } })
    await load(csv, ['id,v\n2,1.10'], MERGING)
    expect(await rows('select v from t order by id')).toEqual([[null], ['1.10']])
  })
})

test('a later batch keeps its text, or fails with a remedy', async () => {
  const later = ['01067', '1.10', '2026-03-02T14:30:00+02:00']
  const { message } = await load(csv, [
    'zip,release,due\n80331,1.2.3,soon',
    `zip,release,due\n${later.join()}`,
  ]).catch(error => error)
  expect(message).toMatch(/"zip".*leading zero/)
  await mesh.execute(/ALTER TABLE.*?VARCHAR/.exec(message)![0])
  await load(csv, ['zip,release,due\n10115,2,never'])
  expect(await rows(`from t where zip = '01067'`)).toEqual([later])
  await mesh.execute(`delete from t where zip = '01067'`)
  await load(json, [JSON.stringify({ zip: later[0], release: later[1], due: later[2] })])
  expect(await rows(`from t where zip = '01067'`)).toEqual([later])
})
