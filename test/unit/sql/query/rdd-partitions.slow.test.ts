import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { LocalDatasets } from '../../../../src/sql/api/local-datasets.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const ROWS = 600_000
const TABLE = `select i::int as id, 'shop ' || i % 7 as shop, if(i % 3 = 0, null, [i % 5]) as list from range(${ROWS}) r(i)`

let workers = 1
let local: LocalDatasets

beforeAll(async () => {
  local = createLocal({ workers: async () => new Map([['peer', workers]]) })
  await local.sql(TABLE).saveAsParquet('/groups')
  const columns = { id: 'INTEGER', shop: 'VARCHAR', list: 'BIGINT[]' } as const
  await local
    .sql(TABLE)
    .map(row => row)
    .saveAsParquet('/one-group', { columns, rowGroupRows: ROWS })
  await local
    .sql(`select md5(i::text) || md5((-i)::text) as hash from range(400000) r(i)`)
    .saveAsParquet('/hashes')
})

afterAll(() => local.close())

/** The first and the last id of each partition, and its number of rows. */
function outline(rows: Iterable<{ id?: unknown }>): unknown[][] {
  const ids = Array.from(rows, ({ id }) => id)
  return [[ids[0], ids.at(-1), ids.length]]
}

describe('the partitions that RDD functions read of a table', () => {
  test.for([
    ['a table', () => local.sql(`from '/groups'`)],
    ['a filter with a call', () => local.sql(`select id from '/groups' where length(shop) > 1`)],
    ['a subquery', () => local.sql(`from (select id + 0 as id from '/groups') where id >= 0`)],
    ['a DataFrame', () => local.read.parquet('/groups', { integers: 'number' }).rdd],
    ['one row group', () => local.sql(`from '/one-group'`)],
  ] as const)('follow its rows, in their order: %s', async ([, tableOf]) => {
    const table = tableOf()
    expect(await table.count()).toBe(ROWS)
    expect(await table.getNumPartitions()).toBe(3)
    const parts = await table.mapPartitions(outline).collect()
    expect(parts).toHaveLength(3)
    let next = 0
    for (const [first, last, count] of parts)
      expect([first, last]).toEqual([next, (next += Number(count)) - 1])
    expect(next).toBe(ROWS)
  })

  test.for(['/groups', '/hashes'])('give one sample of %s on any number of workers', async path => {
    const sampleOn = (count: number): Promise<unknown[][]> => {
      workers = count
      return local.sql(`from '${path}'`).sample(false, 0.0001, 7).glom().collect()
    }
    const sample = await sampleOn(1)
    expect(sample.length).toBeGreaterThan(2)
    expect(await sampleOn(4)).toEqual(sample)
    workers = 1
  })

  test('leave out deleted rows', async () => {
    await local.execute(`create table marked as from '/one-group';
      alter table marked set tblproperties (delta.enableDeletionVectors = true);
      delete from marked where id % 100000 = 1`)
    const ids = local.table<{ id: number }>('marked').map(({ id }) => id)
    expect(await ids.getNumPartitions()).toBe(3)
    expect([await ids.count(), await ids.filter(id => id % 100_000 === 1).count()]).toEqual([ROWS - 6, 0])
  })

  test.for([
    `select sum(id) from '/groups'`,
    `select row_number() over () from '/groups'`,
    `select * replace (rank() over (order by id) as id) from '/groups'`,
    `select distinct shop from '/groups'`,
    `from (from '/groups' order by id desc limit 5)`,
    `select random(), id from '/groups'`,
  ])('stay one for %s', async sql => {
    expect(await local.sql(sql).getNumPartitions()).toBe(1)
  })

  test('do not change the plan of a query that is collected, or whose parts are set', async () => {
    expect(await local.sql(`from '/groups'`).steps()).toMatchObject([{ how: 'whole', parts: 1 }])
    expect(await local.sql(`from '/groups'`, { tuning: { parts: 1 } }).getNumPartitions()).toBe(1)
  })
})
