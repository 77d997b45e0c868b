import { afterAll, expect, test } from 'vitest'
import { DOUBLE, INSTANT, INTEGER, TIMESTAMP } from '../../../../src/rows/types/data-type.ts'
import { sqlName } from '../../../../src/rows/types/duckdb-types.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { withZones, zonedType } from '../../../../src/sql/duckdb/values/instants.ts'
import { identifier, noRows } from '../../../../src/sql/duckdb/sql-text.ts'
import { QueryLineage } from '../../../../src/sql/lineage/query-lineage.ts'
import { withInstantsAsWritten } from '../../../../src/sql/meanings/result-instants.ts'
import { Binder } from '../../../../src/sql/parser/binding/binder.ts'
import { outerTables } from '../../../../src/sql/parser/table-names.ts'

const COLUMNS = [
  { name: 'id', type: INTEGER },
  { name: 'v', type: DOUBLE },
  { name: 'ts', type: INSTANT },
  { name: 'wall', type: TIMESTAMP },
]
const TABLES = new Map([['t', COLUMNS]])

const database = await Database.open({})
afterAll(() => database[Symbol.asyncDispose]())
const binder = new Binder(database)
await binder.declare('t', COLUMNS)

/** The types with a zone for each instant, as lineage finds them. */
async function traced(sql) {
  const inputs = { settings: {}, parameters: new Map() }
  const columns = await withInstantsAsWritten(
    await binder.describeText(sql),
    { sql, tables: TABLES, binder },
    inputs,
  )
  return columns.map(({ type }) => sqlName(zonedType(type)))
}

/** The reference: DuckDB's types if the instants have a zone from the start. */
async function zoned(sql) {
  const columns = await binder.describeText(`with t as (${noRows(withZones(COLUMNS))}) from (${sql})`)
  return columns.map(({ type }) => sqlName(type))
}

test.each([
  'select wall as ts, ts as wall, ts::timestamp, ts::date + interval 1 hour, wall + (ts - ts), ts - (wall - wall) from t',
  'select * exclude (a.ts, id) replace (b.ts as v) from t a join t b using (v)',
  'select ts_1, wall_1 from (select * from t a, t b)',
  'select k, a.k, b.k from (select wall as k from t) a right join (select ts as k from t) b using (k)',
  'select k from (select wall as k from t) full join (select ts as k from t) using (k)',
  'select k from (select wall as k from t) left join (select ts as k from t) using (k)',
  `select ts, columns('^[wt]'), wall, ts from t`,
  `select max(columns(* exclude (id))), * like 'w%' from t group by all`,
  `select min(columns('ts|wall')) as 'least_\\0' from t`,
  'select "max(ts)", "max(wall)" from (select max(ts), max(wall) from t)',
  'select unnamed_subquery2.ts from (select wall from t), (select ts from t)',
  "select greatest(*columns(['ts', 'wall'])) from t",
  'select (select ts), (select ts from (select wall as ts)), array(select ts from t order by wall) from t',
  'select t, (ts, wall), (ts, wall)[1], {a: wall, b: [ts]}.b[1:1], map([wall], [ts]), map([ts], [wall])[ts] from t',
  'select unnest({a: wall, b: {c: ts, d: wall}}, recursive := true), unnest([[ts]], max_depth := 2), wall from t',
  `select unnest(from_json('{}', '{"a":"int","b":"int"}')) as x, ts, wall from t`,
  'select [x.a for x in [{a: ts, b: wall}] if x.b is null], list_transform([ts], lambda x: wall), ts.least(ts) from t',
  'select lag(ts, 1, ts) over (), lead(ts) over (order by wall), first(wall order by ts) over () from t',
  "select list_max(list({a: ts, b: wall})), list_aggregate(list(ts), 'min'), arg_max(t, v) from t",
  'select struct_update({a: ts, b: ts}, a := wall), map_entries(map([ts], [wall])) from t',
  'from t, generate_series(ts, ts, interval 1 day) with ordinality, (values (wall, ts))',
  "select * from t, unnest([{a: ts, b: wall}]) u, json_each('[]')",
  'select wall, wall from t union select ts, wall from t',
  'with recursive r(a, b) as (select ts, wall from t union select a + interval 1 day, b from r) from r',
  `pivot t on id in (1, 2) using max(ts), max(wall)`,
  `select "1_a", "2_b" from (pivot t on id in (1, 2) using max(ts) as a, max(wall) as b)`,
  `unpivot t on columns('^ts') into name n value x`,
  `from t unpivot ((a, b) for n in ((wall, ts)))`,
])('instants are found in %s', async sql => expect(await traced(sql)).toEqual(await zoned(sql)))

test(`instants pass through all of DuckDB's functions that return them`, async () => {
  const calls = `ts; [ts]; [[ts]]; {a: ts}; map([1], [ts]); [(1, ts)];
    ts, ts; ts, 1; ts, [0.5]; ts, interval 1 day; interval 1 day, ts; 'day', ts; [ts], 1; [ts], [ts]; [ts], ts; ts, [ts];
    map([1], [ts]), 1; ts, 1, 1; [ts], 1, 1; ts, ts, interval 1 day`.split(';')
  // timezone() turns either kind of time into the other.
  const names =
    await database.rows(`select distinct function_name from duckdb_functions() where function_name not in ('timezone', '__internal_barrier') and (
    function_type = 'macro' and regexp_matches(macro_definition, 'list_|arr|CASE|[+]') or regexp_matches(return_type, 'ANY|TIMESTAMP WITH|\\b[TKV]\\b|STRUCT|MAP|LIST|ARRAY'))`)
  const wrong = []
  let compared = 0
  for (const [name] of names)
    for (const operands of calls) {
      const sql = `select ${identifier(name)}(${operands}) from t`
      const found = await traced(sql).catch(() => undefined)
      const expected = found?.[0].includes('TIMESTAMP') && (await zoned(sql).catch(() => undefined))
      if (!expected) continue
      compared++
      if (found[0] !== expected[0]) wrong.push(`${sql}: ${found[0]}`)
    }
  expect(wrong).toEqual([])
  expect(compared).toBeGreaterThan(300)
})

test.each([
  'select v from t order by all',
  'select v as id from t order by id',
  'select id as v, v as w from t order by v + 1',
  'select id, v from t order by #2',
  'select distinct on (2) id, v from t',
  'select v, count(*) from t group by all',
  'select first(v) as id from t having id > 1',
  'select v as w from t where w > 1',
  'select v from t where columns(*) > 1',
  'select v from t where hash(t) > 1',
  'select v from t where v.abs() > 1',
  'select v from t natural join (select 1 as v)',
  'select v from t where 1 in (select v)',
  'select v from t where (id, v) in (select 1, 2)',
  'select v from (select v, v + 1 from t)',
  'select list(distinct v) from t',
  'select [v, 1] from t',
  'select list_filter([v], lambda x: x > 1) from t',
  'select v from t except all select 1',
  'select v from t qualify rank() over (order by v) = 1',
  'select unnamed_subquery2.v from (select 1), (from t) where unnamed_subquery2.v > 1',
])('the type of v matters in %s', async sql => {
  const tree = await binder.parse(sql)
  outerTables(tree)
  const lineage = new QueryLineage(tree, TABLES)
  const v = lineage.sourceOf('t', 1)
  expect(lineage.uses.reads(v, []) || lineage.uses.combinedWith(v, []).length > 0).toBe(true)
})
