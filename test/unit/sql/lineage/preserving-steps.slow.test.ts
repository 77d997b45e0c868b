import { afterAll, describe, expect, test } from 'vitest'
import { array, createLocal, struct, udf } from '../../../../src/index.ts'

/** Round trips with a step between the reader and the writer that preserves values. It must not change what is stored. */

const SEEN = new Date('2025-06-01T23:30:00Z')
const BERLIN = { timeZone: 'Europe/Berlin' }
const APPEND = { mode: 'append' } as const

const warnings: string[] = []
const mesh = createLocal({
  files: {
    '/a.csv': 'id,v\n1,1.10\n',
    '/text.csv': 'id,v\n3,1.2.0\n',
    '/two.csv': 'id,v\n1,9.50\n1,10.20\n',
    '/whole.csv': 'id,v\n2,3\n',
    '/list.json': '{"id":1,"l":["2026-03-02T14:30:00+02:00"]}',
  },
  onWarning: warning => warnings.push(warning),
})
afterAll(() => mesh[Symbol.asyncDispose]())

let tableCount = 0
function newName() {
  warnings.length = 0
  return `t${++tableCount}`
}

/** Each takes `s (id, v)` to the same row. */
const SQL_STEPS = {
  'a rename': 'select id, w as v from (select * rename (v as w) from s)',
  'a list of names': 'select a as id, b as v from s x(a, b)',
  'a CTE': 'with c(a, b) as (from s), d as (select a as id, b from c) select id, #2 as v from d',
  'an alias of an alias': 'select id, x as v from (select id, v as w, w as x from s)',
  'a union': 'from s where id = 1 union all from s where id = 2 order by id',
  'a union by name': 'select id from s where id = 2 union all by name select v, id from s',
  'a join with VALUES': 'select s.* from s join (values (1, 2)) k(id, v) on k.id = s.id and k.v > 0',
  'a natural join': 'from range(2) r(id) natural join s',
  'a lateral join': 'select id, w as v from s, (select v as w)',
  'a sort by position': 'select id, v from s order by 1',
  'an unrelated filter': `from s where exists (from range(3) r(v) where v > id) and v is not null`,
  'a subquery': 'select id, (select v from s i where i.id = o.id) as v from s o',
  'a pattern': `select columns('id|v') from s`,
  'a group': 'select id, any_value(v) as v from s group by 1',
  'a maximum': 'select id, max(v) as v from s group by 1 having min(v) <= max(v)',
  'a minimum in a window': 'select id, min(v) over () as v from s',
  'a struct': `select x.* from (select {id: id, v: v} as x from s)`,
  'a whole row': `select unnest(r) from (select s as r from s)`,
  'a list of structs': `select unnest(l, recursive := true) from (select list({id: id, v: v}) as l from s)`,
  'a lambda': `select id, u.x.w as v from s, unnest(list_transform([v], lambda e: {w: e})) u(x)`,
}

const FRAME_STEPS = {
  'a rename': df => df.select(e => ({ id: e.id, w: e.v })).select(e => ({ id: e.id, v: e.w })),
  'a union': df => df.unionByName(df.where(e => e.id.eq(2))),
  'a join': df => df.join(df.select('id'), 'id', 'left'),
  'a maximum': df => df.groupBy('id').agg(e => ({ v: e.v.max() })),
  'a sort': df => df.orderBy('id'),
  'a struct': df =>
    df.withColumns(e => ({ v: struct({ w: e.v }) })).withColumns(e => ({ v: e.v.field('w') })),
  'a list': df =>
    df
      .groupBy('id')
      .agg(e => ({ v: e.v.collectList() }))
      .explode('v'),
}

const STEPS = [
  ...Object.entries(SQL_STEPS).map(([name, sql]) => ({
    name: `${name} in SQL`,
    step: s => mesh.sql(sql, { tables: { s } }),
  })),
  ...Object.entries(FRAME_STEPS).map(([name, step]) => ({ name: `${name} in a DataFrame`, step })),
]

const instants = mesh.parallelize([{ id: 1, v: SEEN }], 1).toDF()
const wallClocks = mesh
  .parallelize([{ id: 1, v: SEEN, other: SEEN }], 1)
  .toDF({ types: { v: 'TIMESTAMP_NTZ' } })
const inBerlin = async sql => Object.values(await mesh.sql(sql, { ...BERLIN, integers: 'number' }).first())

describe.each(STEPS)('$name', ({ step }) => {
  test('keeps the text of a file', async () => {
    const name = newName()
    await mesh.execute(`create table ${name} (id int, v varchar)`)
    await step(mesh.read.csv('/a.csv')).saveAsTable(name, APPEND)
    expect(await mesh.table(name).collect()).toEqual([{ id: 1, v: '1.10' }])
    expect(warnings).toEqual([])
  })

  test('keeps instants and wall-clock times apart', async () => {
    const name = newName()
    const tables = { a: step(instants), b: step(wallClocks.select('id', 'v')) }
    await mesh.execute(
      `create table ${name} as select a.v as instant, b.v as wall, [a.v] as list from a, b`,
      { tables },
    )
    expect(await inBerlin(`select day(instant), day(wall), day(list[1]) from ${name}`)).toEqual([2, 1, 2])
    expect(warnings).toEqual([])
  })
})

test.each([
  `from s where v > '2025-01-01'::timestamp_ns`,
  `select v from s where 'a' collate nocase = 'A'`,
  `select v from (unpivot s on v into name n value v)`,
  `select x as v from (pivot (select *, 'x' as k from s) on k using max(v))`,
])('an instant stays one in %s', async sql => {
  const name = newName()
  await mesh.sql(sql, { tables: { s: instants } }).saveAsTable(name)
  expect(await inBerlin(`select day(v) from ${name}`)).toEqual([2])
})

describe('nested instants', () => {
  const nested = instants
    .groupBy('id')
    .agg(e => ({ list: e.v.collectList(), item: struct({ all: array(e.v.max()) }) }))
  const DAYS = 'select day(list[1]), day(item.all[1])'

  test.each(['saveAsTable', 'saveAsParquet', 'saveAsJsonLines'])('keep their zone in %s', async save => {
    const path = `/${newName()}`
    await nested[save](path)
    expect(await inBerlin(`${DAYS} from '${path}'`)).toEqual([2, 2])
    expect(warnings).toEqual([])
  })

  test('keep it in an RDD, and in a query of another zone', async () => {
    const name = newName()
    await nested.rdd.filter(() => true).saveAsTable(name)
    expect(await inBerlin(`${DAYS} from ${name}`)).toEqual([2, 2])
    const s = mesh.sql(`select *, map(list, list) as m, if(id = 2, item, null) as nothing from nested`, {
      tables: { nested },
    })
    const read = mesh.sql(`${DAYS}, day(m[list[1]]), nothing from s`, { ...BERLIN, tables: { s } })
    expect(Object.values(await read.first())).toEqual([2n, 2n, 2n, null])
  })

  test.each(['UTC', 'Asia/Tokyo'])('keep it as the result of a udf in %s', async timeZone => {
    const name = newName()
    const functions = { times: udf('TIMESTAMP[]', () => [SEEN]) }
    await mesh.sql('select times(1) as list', { functions, timeZone }).saveAsTable(name)
    expect(await inBerlin(`select hour(list[1]) from ${name}`)).toEqual([1])
  })

  // As 0.6.0 stored them.
  const former = `select 1::double as id, [t] as list, {'all': [t]} as item from (select timestamp '2025-06-01 23:30' as t)`
  const row = { id: 1, list: [SEEN], item: { all: [SEEN] } }

  test('match those that a table has without a zone, and ALTER gives it back', async () => {
    const name = newName()
    await mesh.execute(`create table ${name} as ${former}`)
    await nested.saveAsTable(name, { ...APPEND, mergeSchema: true })
    await mesh.execute(`merge into ${name} using nested using (list) when not matched then insert *`, {
      tables: { nested },
    })
    expect(await mesh.table(name).collect()).toEqual([row, row])
    await mesh.execute(`alter table ${name} alter column list type timestamptz[] using list`)
    expect(await inBerlin(`select day(list[1]) from ${name}`)).toEqual([2])
  })

  test.each(['saveAsParquet', 'saveAsJsonLines'])(
    'can be appended to files without a zone by %s',
    async save => {
      const path = `/${newName()}`
      await mesh.sql(former)[save](path)
      await nested[save](path, APPEND)
      expect(await mesh.sql(`from '${path}'`).collect()).toEqual([row, row])
      const ofTypes = expect.stringContaining('is read and compared as')
      expect(warnings).toEqual(save === 'saveAsParquet' ? [ofTypes, ofTypes] : [])
    },
  )
})

test.each([
  [`select {w: v} from '/a.csv'`, 'struct(w text)', [{ w: '1.10' }]],
  [`select list(v) from '/a.csv'`, 'text[]', [['1.10']]],
  [`select max(v) from '/two.csv'`, 'text', ['10.20']],
  [`select min(distinct v) filter (v > 0) from '/two.csv' order by max(v)`, 'text', ['9.50']],
  [
    `select v from '/a.csv' where v > 1 union all select 2.5 union all select 3`,
    'text',
    ['1.10', '2.5', '3'],
  ],
  [`select {w: v} from '/a.csv'`, 'text', ['{"w":1.1}']],
  [`select unnest(l) from '/list.json'`, 'text', ['2026-03-02T14:30:00+02:00']],
  [
    `select v from '/a.csv' union all select v from '/whole.csv' union all select 'x'`,
    'text',
    ['1.10', '3', 'x'],
  ],
])('%s is stored in %s', async (sql, type, values) => {
  const name = newName()
  await mesh.execute(`create table ${name} (v ${type}); insert into ${name} ${sql}`)
  expect(await mesh.sql(`from ${name} order by v`).collect()).toEqual(values.map(v => ({ v })))
})

test('a union with the numbers of a table keeps the text of a file, unless it compares them', async () => {
  const name = newName()
  await mesh.execute(`create table ${name} (v text); create table numbers as select 1.1::double as v`)
  await mesh.read.csv('/a.csv').select('v').unionByName(mesh.read.table('numbers')).saveAsTable(name, APPEND)
  await expect(
    mesh.execute(`insert into ${name} select v from '/a.csv' except from numbers`),
  ).rejects.toThrow('may differ from that of the files')
  expect(await mesh.sql(`from ${name} order by v`).collect()).toEqual([{ v: '1.1' }, { v: '1.10' }])
})

test('MERGE keeps the text of a value that it only chooses', async () => {
  const name = newName()
  await mesh.execute(`create table ${name} as select 1 as id, 'old' as v;
    merge into ${name} t using '/a.csv' s using (id)
    when matched and length(t.v) > 1 then update set v = case when s.id > 0 then s.v else t.v end`)
  expect(await mesh.table(name).collect()).toEqual([{ id: 1, v: '1.10' }])
  expect(warnings).toEqual([])
})

test.each([
  ['/whole.csv', '3'],
  ['/text.csv', '1.2.0'],
])('unionByName keeps the texts beside %s, whose inferred type differs', async (path, other) => {
  const name = newName()
  await mesh.execute(`create table ${name} (id int, v varchar)`)
  await mesh.read
    .csv('/a.csv')
    .unionByName(mesh.read.csv(path))
    .where(e => e.id.gt(0))
    .saveAsTable(name, APPEND)
  expect(await mesh.sql(`select v from ${name} order by id`).collect()).toEqual([{ v: '1.10' }, { v: other }])
  expect(warnings).toEqual([])
})

test('a union with text keeps the text of a file in a new table', async () => {
  const name = newName()
  await mesh.execute(`create table ${name} as from '/a.csv' union all from '/text.csv'`)
  expect(await mesh.sql(`select v from ${name} order by id`).collect()).toEqual([
    { v: '1.10' },
    { v: '1.2.0' },
  ])
  expect(warnings).toEqual([])
})

test.each([
  'delete from t using FILE s where t.v = s.v',
  'delete from t where v in (select v::text from FILE)',
  'delete from t where id in (select t.id from t join FILE using (v))',
])('a comparison with a text column is refused, and its remedy works: %s', async sql => {
  const said = []
  await using own = createLocal({ files: { '/a.csv': 'id,v\n1,1.10\n' }, onWarning: text => said.push(text) })
  await own.execute(`create table t as from (values (8, '1.1'), (9, '1.10')) v(id, v)`)
  await expect(own.execute(sql.replace('FILE', `'/a.csv'`))).rejects.toThrow(
    /"v" .* compared with a text column.* as 'VARCHAR'/,
  )
  await own.execute(sql.replace('FILE', `read_csv('/a.csv', types = {v: 'VARCHAR'})`))
  expect(await own.table('t').collect()).toEqual([{ id: 8, v: '1.1' }])
  expect(said).toEqual([])
})

test('a key of JSON text matches the list that it was stored as', async () => {
  const name = newName()
  const merge = `merge into ${name} using (select $1 as v) s using (v) when not matched then insert *`
  await mesh.execute(`create table ${name} (v text[]); ${merge}; ${merge}`, {
    values: [JSON.stringify(['a\nb'])],
  })
  expect(await mesh.table(name).collect()).toEqual([{ v: ['a\nb'] }])
})
