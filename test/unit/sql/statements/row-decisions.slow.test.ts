import { describe, expect, test, vi } from 'vitest'
import { LocalRunner } from '../../../../src/rdd/local/local-runner.ts'
import { Transaction } from '../../../../src/sql/delta/write/transaction.ts'
import { Decisions } from '../../../../src/sql/statements/row-changes/decisions.ts'
import { runs } from '../../../support/seeds.ts'
import { useLocalTable } from '../../../support/sql/local-table.ts'
import { checkVolatileChanges, coin } from '../../../support/sql/volatile-changes.ts'
import { WAYS } from '../../../support/sql/ways.ts'

const { mesh, rows, latest, commit } = useLocalTable()
const functions = { coin }
const VECTORS = 'tblproperties (delta.enableDeletionVectors = true)'
const TABLES = Object.entries({ 'without vectors': '', 'with vectors': VECTORS })
const UPSERT = 'when matched then update set * when not matched then insert *'

const create = (count, more = '') =>
  mesh.execute(`create table t ${more} as select i as id, 0 as n from range(${count}) r(i)`)
const counts = async () => (await rows('select count(*), count(distinct id), count_if(n = 1) from t'))[0]

/** Drops all shuffle output before each job, as if its workers were lost. Each task that made some runs again. */
function loseOutputs() {
  const run = Reflect.get(LocalRunner.prototype, 'run')
  vi.spyOn(LocalRunner.prototype, 'run').mockImplementation(function (this: LocalRunner, ...given) {
    this.release()
    return run.apply(this, given)
  })
}

/** Collects the paths of the decisions that were too large for the client, as they are removed. */
function filesOfDecisions(): string[] {
  const paths: string[] = []
  const dispose = Reflect.get(Decisions.prototype, Symbol.dispose)
  vi.spyOn(Decisions.prototype, Symbol.dispose).mockImplementation(function (this: Decisions) {
    const discard = vi.spyOn(mesh.files, 'discard')
    dispose.call(this)
    paths.push(...discard.mock.calls.map(([path]) => path))
    discard.mockRestore()
  })
  return paths
}

describe.each(TABLES)('%s', (_, properties) => {
  test('volatile conditions change each row once, also if tasks run again', async () => {
    loseOutputs()
    await checkVolatileChanges(mesh, properties === '' ? 1 : 2, runs(14, 70), properties)
  })

  test('a decision that is too large for the client survives the loss of all outputs', async () => {
    await mesh.execute(
      `create table t ${properties} as select i as id, 0 as n, '' as v from range(3000) r(i)`,
    )
    loseOutputs()
    const source = `(select i as id, 1 as n, list_reduce([sha256(i || '/' || k) for k in range(200)], (a, b) -> a || b) as v from range(1000, 4000) r(i))`
    const stored = filesOfDecisions()
    const { rowCounts } = await mesh.execute(
      `merge into t using ${source} s using (id) when matched and coin(s.id) then update set * when not matched then insert *`,
      { functions },
    )
    expect(stored).not.toEqual([])
    expect(mesh.files.list('/.sessions')).toEqual([])
    expect(await counts()).toEqual([4000, 4000, rowCounts.updated + 1000])
    expect(await rows('select count(*) from t where length(v) <> 12800 * n')).toEqual([[0]])
  })

  test('replaceWhere deletes each row or keeps it', async () => {
    await create(1000, properties)
    const replaceWhere = 'id < 0 or (id < 400 and random() < 0.5)'
    await mesh.sql('select -1 as id, 1 as n').saveAsTable('t', { mode: 'overwrite', replaceWhere })
    const [count, ids] = await counts()
    expect([ids, count > 700 && count < 900]).toEqual([count, true])
    expect(await rows('select count(*) from t where id >= 400 or id < 0')).toEqual([[601]])
  })

  test('rows that stay in a file keep their order', async () => {
    await create(10_000, properties)
    await mesh.execute(`update t set n = 1 where id % 1000 < 600; delete from t where id % 300 = 7;
      merge into t using range(8, 10000, 300) s(id) using (id) when matched then delete when not matched then insert values (0, 0)`)
    const ids = (await rows('select id from t')).flat()
    const expected = [...Array(10_000).keys()].filter(id => id % 300 !== 7 && id % 300 !== 8)
    expect(ids.join() === expected.join()).toBe(true)
  })
})

test('files are skipped by the keys that the source keeps, if a udf computes them', async () => {
  await mesh.execute('create table t partitioned by (id) as select i as id, 0 as n from range(40) r(i)')
  loseOutputs()
  const source = '(select 2 * i + coin(i)::int as id, 1 as n from range(20) r(i))'
  const { rowCounts } = await mesh.execute(`merge into t using ${source} s using (id) ${UPSERT}`, {
    functions,
  })
  expect([rowCounts, await counts()]).toEqual([{ updated: 20, deleted: 0, inserted: 0 }, [40, 40, 20]])
})

test('a row is inserted by only one clause', async () => {
  await create(0)
  await mesh.execute(`merge into t using range(1000) s(id) using (id)
    when not matched and random() < 0.5 then insert values (s.id, 1) when not matched then insert values (s.id, 2)`)
  const [count, ids, ofFirst] = await counts()
  expect([count, ids, Math.abs(ofFirst - 500) < 120]).toEqual([1000, 1000, true])
})

test.each([{}, WAYS['by key']])('a condition is asked once for each row: %j', async tuning => {
  await create(4000)
  const { rowCounts } = await mesh.execute(
    `merge into t using t s using (id) when matched and coin(s.id) then do nothing
      when matched and coin(t.id) then delete when matched then update set n = s.n + 1`,
    { functions, tuning },
  )
  for (const count of [rowCounts.deleted, rowCounts.updated]) expect(Math.abs(count - 1000)).toBeLessThan(200)
})

test.each([
  'update t set n = 1 where id in (select id from t order by random() limit 10)',
  'update t set n = 1 from (select id, row_number() over (order by id) as place from t) s where t.id = s.id and place <= 10',
  `with sampled as (from t order by random() limit 10), picked as (select id, 1 as one from sampled)
    update t set n = (select one from picked where picked.id = t.id) where id in (select id from sampled)`,
  `with sampled(k) as (select id from t using sample 10)
    merge into t using sampled on id = k when matched and id in (from sampled) then update set n = 1`,
])('ten rows are updated by: %s', async sql => {
  await create(1000)
  expect([(await mesh.execute(sql)).rowCount, await counts()]).toEqual([10, [1000, 1000, 10]])
})

test('new values may have types that cannot be shuffled, or read a whole row of the source', async () => {
  await mesh.execute(`create table t as select 1 as id, [0, 0] as pair, '' as text;
    update t set pair = array_value(s.id, 7) from (select 1 as id) s where t.id = s.id;
    merge into t using (select 1 as id, 'a' as v) s using (id) when matched then update set text = to_json(s)`)
  expect(await rows('from t')).toEqual([[1, [1, 7], '{"id":1,"v":"a"}']])
})

test('a column of the table may be named like the source', async () => {
  await mesh.execute(`create table t as select 1 as id, 'a' as s;
    merge into t using (values (1), (2)) s(id) on t.id = s.id and s = 'a'
    when matched then update set s = s || '!' when not matched then insert values (s.id, 'b')`)
  expect(await rows('from t order by id')).toEqual([
    [1, 'a!'],
    [2, 'b'],
  ])
})

test('an UPDATE from a CSV file stores its values as they are written', async () => {
  mesh.files.write('/prices.csv', 'id,price\n1,1.50\n')
  await mesh.execute(`create table t as select 1 as id, '' as price;
    update t set price = s.price from '/prices.csv' s where t.id = s.id`)
  expect(await rows('from t')).toEqual([[1, '1.50']])
})

test('a MERGE that deletes and inserts does not pair all rows with the same key', async () => {
  await create(200_000)
  const { rowCounts } =
    await mesh.execute(`merge into t using (select i as id, i % 2 as n from range(200000) r(i)) s
    using (n) when matched then delete when not matched then insert *`)
  expect(rowCounts).toEqual({ updated: 0, deleted: 200_000, inserted: 100_000 })
})

test('two keys that are equal match two rows as text', async () => {
  await mesh.execute(`create table t as select unnest(['1 month', '30 days']) as key`)
  const { rowCounts } = await mesh.execute(
    `merge into t using (values (interval 1 month), (interval 30 days)) s(key) on t.key = s.key::text
      when matched then delete when not matched by source then update set key = null`,
  )
  expect(rowCounts).toEqual({ updated: 0, deleted: 2, inserted: 0 })
})

test.each([
  ['on t.id < s.id when matched then delete', { updated: 0, deleted: 3000, inserted: 1 }],
  ['on t.id < s.id when not matched by source then delete', { updated: 0, deleted: 0, inserted: 1 }],
  ['on t.n = s.n when matched and t.id = s.id then update set *', { updated: 3000, deleted: 0, inserted: 0 }],
])('millions of pairs are not stored by a MERGE %s', async (clauses, expected) => {
  await create(3000)
  const stored = filesOfDecisions()
  const { rowCounts } = await mesh.execute(
    `merge into t using (select i as id, 0 as n from range(3001) r(i)) s ${clauses} when not matched then insert *`,
  )
  expect(rowCounts).toEqual(expected)
  expect(stored).toEqual([])
})

test.each([
  ['to_json(s)', ['{"id":0,"total":0}', '{"id":1,"total":1}']],
  ['(select max(total)::text from s)', ['1', '1']],
])('the new value %s may name a source that has a HUGEINT', async (value, expected) => {
  await mesh.execute(`create table t as select 0 as id, '' as text;
    with s as (select i as id, sum(i) as total from range(2) r(i) group by i)
    merge into t using s on t.id = s.id when matched then update set text = ${value}
    when not matched and s.id > 5 then insert values (s.id, '') when not matched then insert values (s.id, ${value})`)
  expect((await rows('select text from t order by id')).flat()).toEqual(expected)
})

test('a MERGE updates rows in files whose paths are together longer than a query may be', async () => {
  const folders = ['a', 'b', 'c', 'd'].map(name => `repeat('${name}', 200) as ${name}`).join(', ')
  const source = `(select i as id, i % 1150 as n, ${folders} from range(2300) r(i))`
  await mesh.execute(`create table t partitioned by (a, b, c, d, n) ${VECTORS} as from ${source}`)
  const { rowCount } = await mesh.execute(
    `merge into t using (from ${source} where id < 1150) s using (id) when matched then update set *`,
  )
  expect(rowCount).toBe(1150)
})

test('a table of WITH that calls a udf is computed only as far as its one reader needs', async () => {
  await create(3)
  const { rowCount } = await mesh.execute(
    `with picked as (select id, coin(id) as side, ('x' || id)::int as unused from t)
      delete from t where id in (select id from picked where side is not null)`,
    { functions },
  )
  expect(rowCount).toBe(3)
})

test.each([
  ['', 200_000],
  [`where id % 2 = 0 and (case when id % 2 = 0 then id::text else 'x' end)::int >= 0`, 100_000],
  ['where nullif(id % 4, 0) > 1', 100_000],
  ['where random() < 0.5', undefined],
  ['where coin(id)', undefined],
])('a large rewrite changes the rows that it has counted: %s', async (where, expected) => {
  await create(200_000)
  const { rowCount } = await mesh.execute(`update t set n = 1 ${where}`, { functions })
  expect(await counts()).toEqual([200_000, 200_000, expected ?? rowCount])
  const deletion = await mesh.execute(`delete from t ${where}`, { functions })
  expect((await counts())[0]).toBe(200_000 - (expected ?? deletion.rowCount!))
})

test('a source may have a column __clause', async () => {
  await create(1)
  await mesh.execute(`merge into t using (select 0 as id, 7 as __clause) s using (id)
    when matched then update set n = s.__clause`)
  expect(await rows('from t')).toEqual([[0, 7]])
})

describe('the counts of rows', () => {
  const replaceStatistics = async stats => {
    const [add] = (await latest()).files.values()
    await commit({ add: { ...add, stats, dataChange: false } })
  }

  test.each([
    ['update t set n = 1 where id < 3', 3, 10],
    ['delete from t where id < 3', 3, 7],
    ['delete from t where id < 30', 10, 0],
    ['truncate t', 10, 0],
  ])('are taken from a file without statistics by: %s', async (sql, rowCount, left) => {
    await create(10, VECTORS)
    await replaceStatistics(undefined)
    expect(await mesh.execute(sql)).toMatchObject({ rowCount })
    expect(await mesh.table('t').count()).toBe(left)
  })

  test('must add up, or nothing is committed: with wrong statistics, for which the remedy works', async () => {
    await create(10)
    await replaceStatistics('{"numRecords":12}')
    await expect(mesh.execute('delete from t where id = 1')).rejects.toThrow(
      /nothing was committed.* had 12 rows, of which 1 were deleted, and 0 were inserted, but 9 would remain.*CREATE OR REPLACE/,
    )
    expect((await latest()).version).toBe(1)
    await mesh.execute('create or replace table t as from t; delete from t where id = 1')
    expect(await counts()).toEqual([9, 9, 0])
  })

  test.each([
    ['a file without statistics', '', true],
    ['a deletion vector', VECTORS, false],
  ])('must add up, or nothing is committed: if rows are written twice for %s', async (_, more, isBare) => {
    await create(10, more)
    if (isBare) await replaceStatistics(undefined)
    const { version } = await latest()
    const write = Reflect.get(Transaction.prototype, 'write')
    vi.spyOn(Transaction.prototype, 'write').mockImplementation(async function (this: Transaction, ...given) {
      await write.apply(this, given)
      return await write.apply(this, given)
    })
    await expect(mesh.execute('update t set n = 1 where id < 3')).rejects.toThrow('the rows do not add up')
    expect([(await latest()).version, await counts()]).toEqual([version, [10, 10, 0]])
  })
})

test.each([
  ['', { updated: 0, deleted: 0, inserted: 1 }],
  ['when matched then update set n = s.n', { updated: 1, deleted: 0, inserted: 1 }],
  ['when matched and random() < 2 then delete', { updated: 0, deleted: 1, inserted: 1 }],
])('a source row is inserted although an equal interval has a match: %s', async (matched, expected) => {
  await mesh.execute(`create table t as select date '2024-02-01' as due, 0 as n`)
  const { rowCounts } = await mesh.execute(
    `merge into t using (values (interval 1 month, 1), (interval 30 days, 2)) s(term, n)
      on t.due = date '2024-01-01' + s.term ${matched} when not matched then insert (n) values (s.n)`,
  )
  expect(rowCounts).toEqual(expected)
  expect(await rows('select n from t where due is null')).toEqual([[2]])
})
