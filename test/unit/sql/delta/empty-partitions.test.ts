import { afterAll, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const mesh = createLocal({ files: { '/in.csv': 'p,n\n,1\na,2\n' } })
afterAll(() => mesh[Symbol.asyncDispose]())

test('a table refuses an empty text in a partition column, and takes it after either remedy', async () => {
  await mesh.execute(`create table t (p varchar, n int) partitioned by (p); insert into t values ('b', 0)`)
  const refusal = /partition column "p" has an empty text.*nullif\("p", ''\).*nullValues/
  const append = { mode: 'append' } as const
  await expect(mesh.execute(`insert into t values ('a', 1), ('', 2)`)).rejects.toThrow(refusal)
  await expect(mesh.execute(`update t set p = ''`)).rejects.toThrow(refusal)
  await expect(mesh.csv('/in.csv', { header: true }).saveAsTable('t', append)).rejects.toThrow(refusal)
  expect(await mesh.table('t').collect()).toEqual([{ p: 'b', n: 0 }])

  await mesh.csv('/in.csv', { header: true, nullValues: [''] }).saveAsTable('t', append)
  await mesh.execute(`insert into t select nullif(p, ''), 3 from (select '' as p)`)
  expect(await mesh.sql('select n from t where p is null order by n').collect()).toEqual([{ n: 1 }, { n: 3 }])
})

test('folders keep an empty text apart from null', async () => {
  const rows = ['', null, 'a'].map((p, n) => ({ p, n }))
  await mesh.parallelize(rows, 1).saveAsParquet('/rdd', { partitionBy: 'p' })
  expect(await mesh.sql(`select n from '/rdd' where p = ''`).collect()).toEqual([{ n: 0 }])
  await mesh.sql(`from '/rdd'`).saveAsParquet('/sql', { partitionBy: 'p' })
  const read = await mesh.parquet('/sql', { folderColumns: true }).collect()
  expect(new Set(read)).toEqual(new Set(rows))
})
