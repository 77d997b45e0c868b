import { expect, test } from 'vitest'
import { Duck } from '../../../support/sql/duckdb.ts'
import { isFull } from '../../../support/test-mode.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** The statement that a refusal suggests has to do what DuckDB does with the refused one. */

const tablesWith = (partitions: string) => `
  create table t (id int not null, k int, price decimal(6, 2), day text) ${partitions};
  insert into t values (1, 1, 1.50, 'a'), (2, 1, null, 'a'), (3, null, 3, 'b'), (4, 4, 4, null), (5, 5, 5, 'b');
  create table s as from (values (10, 1, 7.0, 'x'), (11, null, 8.0, 'y'), (12, 4, null, 'z'), (13, 6, 9.0, 'z')) v(id, k, price, day)`

const STATEMENTS = [
  `update t set price = price / 3, K = id where k is distinct from 4 and price > 1`,
  `merge into t using s on t.k = s.k when matched and s.price > 1 then delete
     when matched then update set price = case when s.price is null then 0 else 1 end
     when not matched then insert (id, day) values (s.id, s.day)`,
  `update t set (id, k) = (id + 1, id), day = default`,
  `update t as x set price = s.price from s where x.k = s.k`,
  `with least as (select min(k) as m from s) delete from t where k <= (select m from least)`,
  `delete from t x using s where x.k = s.k`,
  `delete from t`,
  `truncate table t`,
  `merge into t using s using (k) when matched then update set * when not matched then insert *`,
  `merge into t a using (select k, id from s) b on a.k = b.k or b.id = 99 when matched and a.price > 2 then do nothing
     when matched then update by name when not matched by target and b.k > 0 then insert by name
     when not matched by source and a.k > 0 then update set day = 'old' when not matched by source then delete`,
]

test.each(isFull ? STATEMENTS : STATEMENTS.slice(0, 1))('%s', async statement => {
  await using duck = await Duck.open()
  await duck.query(`${tablesWith('')}; ${statement}`)
  const mesh = createLocal()
  await mesh.execute(tablesWith('partitioned by (day)'))
  const described = async () => await (await mesh.execute('describe t')).table!.collect()
  const before = await described()
  const error = await mesh.execute(statement).catch((caught: unknown) => caught)
  expect(error).toMatchObject({ code: 'SQL_REFUSED' })
  await mesh.execute(/CREATE OR REPLACE[^]*(?=\nline \d)/.exec(String(error))![0])
  const all = 'select id, k, price::text as price, day from t order by all'
  expect(await mesh.sql(all).collect()).toEqual(await duck.query(all))
  expect(await described()).toEqual(before)
})

test('a statement that cannot be parsed gets a template', async () => {
  await expect(createLocal().execute('update t price')).rejects.toThrow(/CREATE OR REPLACE TABLE name AS/)
})
