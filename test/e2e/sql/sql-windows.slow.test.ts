import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Duck } from '../../support/sql/duckdb.ts'
import { useSharedCluster } from '../../support/cluster/use-shared-cluster.ts'

/** Between real peers the outputs of tasks arrive in any order. */
describe('SQL that depends on the order of rows', () => {
  const cluster = useSharedCluster()
  const options = {
    tables: { t: '/t.parquet' },
    tuning: { wholeBytes: 0, broadcastBytes: 2 ** 16, mergeRows: 100, parts: 4 },
  }
  let duck, mesh

  beforeAll(async () => {
    duck = await Duck.open()
    mesh = await cluster().connect()
    const path = duck.newPath('.parquet')
    await duck.query(`create table t as select i * 7919 % 30011 as id, hash(i) % 999 as k from range(30000) r(i);
      copy t to '${path}' (row_group_size 2048)`)
    await mesh.fs.put(options.tables.t, await readFile(path), { format: 'binary' })
  }, 60_000)
  afterAll(() => duck[Symbol.asyncDispose]())

  test.for([
    ['ORDER BY', 'from t order by k desc, id'],
    ['DISTINCT ON', 'from (select distinct on (k) * from t) order by k'],
    ['totals', 'select id, row_number() over () as n from t'],
    ['first and last rows', 'select id, lag(k, 2) over (order by id) as before from t order by id'],
    ['quantiles', 'select median(k) as m, quantile_disc(id, 0.9) as q from t'],
  ])('%s', { timeout: 60_000 }, async ([step, sql]) => {
    const table = mesh.sql(sql, options)
    expect(await table.collect()).toEqual(await duck.query(sql))
    expect(await table.explain()).toContain(step)
  })
})
