import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

type Local = ReturnType<typeof createLocal>

function localWith(files: Record<string, string> = {}): Local {
  return createLocal({ files, onWarning: text => expect.unreachable(text) })
}

function rowsOf(local: Local, from: string): Promise<object[]> {
  return local.sql(`from ${from} order by 1`, { integers: 'number' }).collect()
}

describe('columns that only later files have', () => {
  const files = { '/in/1.csv': 'id\n1\n', '/in/2.csv': 'tax,id\n4,2\n', '/in/3.csv': 'id\n3\n' }
  const ALL = [
    { id: 1, tax: null },
    { id: 2, tax: 4 },
    { id: 3, tax: null },
  ]

  test('are read and stored, unless union_by_name is false', async () => {
    const local = localWith(files)
    await local.execute(`create table t as from '/in/*.csv'`)
    expect(await rowsOf(local, 't')).toEqual(ALL)
    for (const path of Object.keys(files)) await local.read.csv(path).saveAsParquet(path.replace('in', 'out'))
    expect(await rowsOf(local, `'/out/*/*.parquet'`)).toEqual(ALL)
    expect(await rowsOf(local, `read_csv('/in', union_by_name = false)`)).toEqual(
      ALL.map(({ id }) => ({ id })),
    )
  })

  test('fail an append until mergeSchema adds them', async () => {
    const local = localWith(files)
    await local.execute('create table t (id bigint)')
    const frame = local.read.csv('/in')
    await expect(frame.saveAsTable('t', { mode: 'append' })).rejects.toThrow('no column "tax"')
    await frame.saveAsTable('t', { mode: 'append', mergeSchema: true })
    expect(await rowsOf(local, 't')).toEqual(ALL)
  })
})

describe('folder columns', () => {
  test.each([
    ['parquet', 'saveAsParquet', {}],
    ['csv', 'saveAsCsv', { header: true }],
    ['jsonLines', 'saveAsJsonLines', {}],
  ] as const)(
    '%s() returns them as strings, but keeps the own columns of a file',
    async (source, save, given) => {
      const local = localWith()
      const read = (path: string, options: object = {}) =>
        local[source]<Record<string, unknown>>(path, { ...given, ...options })
      await local.parallelize([{ id: 'a', year: 2025 }], 1)[save]('/in', { ...given, partitionBy: ['year'] })
      expect(await read('/in').collect()).toEqual([{ id: 'a', year: '2025' }])
      expect(
        await read('/in')
          .filter(row => row.year === '2025')
          .map(row => row.year)
          .collect(),
      ).toEqual(['2025'])
      expect(await read('/in', { folderColumns: false }).collect()).toEqual([{ id: 'a' }])

      await local.parallelize([{ id: 'a', day: 'own' }], 1)[save]('/day=1', given)
      expect(
        await read('/day=1')
          .filter(row => row.day === 'own')
          .collect(),
      ).toEqual([{ id: 'a', day: 'own' }])
      expect(await read('/day=1', { folderColumns: true }).collect()).toEqual([{ id: 'a', day: '1' }])
    },
  )

  test('rows that are no objects get none, and the columns of parquet() select among them', async () => {
    const local = localWith({ '/k=1/a.csv': 'x,y\n', '/k=1/a.jsonl': '[1]\n7\nnull\n{}\n' })
    expect(await local.csv('/k=1/a.csv').collect()).toEqual([['x', 'y']])
    expect(await local.jsonLines('/k=1/a.jsonl').collect()).toEqual([[1], 7, null, { k: '1' }])
    await local.parallelize([{ id: 1, a: 'x', b: 'y' }]).saveAsParquet('/p', { partitionBy: ['a', 'b'] })
    expect(await local.parquet('/p', { columns: ['id', 'b'] }).collect()).toEqual([{ id: 1, b: 'y' }])
  })

  const files = {
    '/in/city=Oslo/a.jsonl': '{"id":1}\n',
    '/mixed/a.csv': 'id\n1\n',
    '/mixed/city=Oslo/b.csv': 'id\n2\n',
  }

  test('are NULL in SQL for the files that lack the folder', async () => {
    const local = localWith({
      ...files,
      '/own/a.csv': 'k\nx\n',
      '/own/k=1/b.csv': 'k\ny\n',
      '/case/K=1/a.csv': 'id\n1\n',
      '/case/k=2/b.csv': 'id\n2\n',
    })
    expect(await rowsOf(local, `'/mixed'`)).toEqual([
      { id: 1, city: null },
      { id: 2, city: 'Oslo' },
    ])
    expect(await rowsOf(local, `'/own'`)).toEqual([{ k: 'x' }, { k: 'y' }])
    expect(await rowsOf(local, `'/case'`)).toEqual([
      { id: 1, K: 1 },
      { id: 2, K: 2 },
    ])
  })

  const APPEND = { mode: 'append' } as const
  const visits = (local: Local, options = {}) => local.jsonLines<{ id: number; city: string }>('/in', options)
  const withVisits = (sql: string) => (local: Local) =>
    local.execute(sql, { tables: { visits: visits(local) } })

  test.each<[string, (local: Local) => Promise<unknown>]>([
    [
      'an RDD',
      local =>
        visits(local)
          .filter(row => row.city === 'Oslo')
          .saveAsTable('t', APPEND),
    ],
    ['declared columns', local => visits(local).saveAsTable('t', { ...APPEND, columns: { id: 'BIGINT' } })],
    [
      'a DataFrame',
      local =>
        visits(local)
          .toDF()
          .where(row => row.id.gt(0))
          .saveAsTable('t', APPEND),
    ],
    ['INSERT', withVisits(`insert into t from visits where city = 'Oslo'`)],
    ['MERGE', withVisits('merge into t using visits on t.id = visits.id when not matched then insert *')],
    ['INSERT by position', local => local.execute(`insert into t from '/mixed' where id = 1`)],
    [
      'newRows',
      async local => {
        for await (const { rows } of local.newRows(visits(local), { key: 'id', missingIn: 't' }))
          await rows.mapAsync(async row => ({ ...row })).saveAsTable('t', APPEND)
      },
    ],
  ])('%s: a table that lacks them does without', async (_, append) => {
    const local = localWith(files)
    await local.execute('create table t (id bigint)')
    await append(local)
    expect(await rowsOf(local, 't')).toEqual([{ id: 1 }])
  })

  test('those that are asked for fail such an append, and new tables and mergeSchema store all', async () => {
    const local = localWith(files)
    await local.execute('create table t (id bigint)')
    await expect(visits(local, { folderColumns: true }).saveAsTable('t', APPEND)).rejects.toThrow(
      'no column "city"',
    )
    await expect(local.execute(`insert into t select id, city from '/mixed'`)).rejects.toThrow('2 columns')
    await visits(local).saveAsTable('t', { ...APPEND, mergeSchema: true })
    await visits(local).saveAsTable('u')
    await visits(local).saveAsTable('u', APPEND)
    const row = { id: 1, city: 'Oslo' }
    expect([await rowsOf(local, 't'), await rowsOf(local, 'u')]).toEqual([[row], [row, row]])
  })
})
