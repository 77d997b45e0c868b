import { describe, expect, test, vi } from 'vitest'
import { declareWarnings, reportWarnings } from '../../../../src/sql/duckdb/row-warnings.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** What a table stores of CSV and JSON files does not depend on the types that are inferred for one batch. */

const DUE = '2026-03-02T14:30:00+02:00'
const APPEND = { mode: 'append' } as const
const INFERRING = { header: true, types: true } as const
const UPSERT = 'when matched then update set * when not matched then insert *'
const FILES = {
  '/b.csv': `id,v,due\n2,1.10,${DUE}\n`,
  '/b.json': `{"due":"${DUE}","id":2,"v":"1.10"}\n`,
}
const TABLE = `create table t as select 1::bigint as id, '1.2.3' as v, 'soon' as due`

async function local(create = TABLE, files: Record<string, string> = FILES) {
  const warnings: string[] = []
  const mesh = createLocal({ files, onWarning: warning => warnings.push(warning) })
  await mesh.execute(create)
  const stored = () => mesh.sql('select * exclude (id) from t where id > 1 order by id').collect()
  return { mesh, warnings, stored }
}

const run = (sql, source?) => mesh => mesh.execute(sql, source && { tables: { s: source(mesh) } })
const append = rows => mesh => rows(mesh).saveAsTable('t', APPEND)
const frame = mesh => mesh.read.csv('/b.csv')
const rdd = mesh => mesh.csv('/b.csv', INFERRING)

test.each(
  Object.entries({
    'read.csv': append(frame),
    'read.json': append(mesh => mesh.read.json('/b.json')),
    'another time zone': append(mesh => mesh.read.json('/b.json', { timeZone: 'Asia/Tokyo' })),
    'steps on other columns': append(mesh =>
      frame(mesh)
        .filter(e => e.id.gt(0))
        .withColumns(e => ({ id: e.id.add(1) })),
    ),
    'a query': append(mesh => mesh.sql(`from '/b.csv' where v is not null`)),
    'a query as a DataFrame': append(mesh => mesh.sql(`from '/b.csv' where id > 0`).toDF()),
    'mesh.csv': append(rdd),
    'mesh.jsonLines': append(mesh => mesh.jsonLines('/b.json')),
    replaceWhere: mesh => frame(mesh).saveAsTable('t', { mode: 'overwrite', replaceWhere: `v = '1.10'` }),
    INSERT: run(`insert into t from '/b.csv' f(a, b, c)`),
    'INSERT of objects': run(`insert into t from '/b.json'`),
    'INSERT with a list': run(
      `with c as (select v as w, * from '/b.csv') insert into t (due, v, id) select due, w, id from c`,
    ),
    'INSERT of a join': run(`insert into t select * from (select 2 as id) join '/b.csv' using (id)`),
    'INSERT of a view': run(`create view w as from '/b.csv'; insert into t by name from w`),
    'INSERT of a DataFrame': run('insert into t from s', frame),
    'INSERT of an RDD': run('insert into t from s', rdd),
    MERGE: run(`merge into t using '/b.csv' s on t.id = s.id ${UPSERT}`),
    'MERGE with a list': run(
      `merge into t using '/b.json' s on s.id = 2 when matched then update set id = s.id, v = s.v, due = coalesce(s.due, t.due)`,
    ),
    'MERGE of the latest rows': run(
      `merge into t using (from s qualify row_number() over (partition by id) = 1) s using (id) ${UPSERT}`,
      frame,
    ),
    'MERGE of a DataFrame by a text': run(`merge into t using s on t.v = s.v ${UPSERT}`, frame),
    'MERGE of an RDD by a text': run(`merge into t using s using (v) ${UPSERT}`, rdd),
  }),
)('a text column gets the text of the file: %s', async (_, write) => {
  const { mesh, warnings, stored } = await local()
  await write(mesh)
  expect(await stored()).toEqual([{ v: '1.10', due: DUE }])
  expect(warnings).toEqual([])
})

describe('a step that uses an inferred type', () => {
  // As text, 10.50 would be the least version, and its time the latest.
  const ROWS = [
    { v: '1.10', due: DUE },
    { v: '1.1', due: '2026-03-02T13:00:00Z' },
    { v: '10.50', due: '2026-03-02T23:00:00+11:00' },
    { v: '9.0', due: '2026-03-02T15:00:00Z' },
  ]
  const files = {
    '/b.csv': `id,v,due\n${ROWS.map(({ v, due }, at) => `${at + 2},${v},${due}\n`).join('')}`,
    '/b.json': JSON.stringify(ROWS.map((row, at) => ({ id: at + 2, ...row }))),
  }
  const ALL = [0, 1, 2, 3]
  const insert = (rest: string, source = frame) => run(`insert into t ${rest}`, source)

  test.each(
    Object.entries({
      'a sort': [insert(`from '/b.csv' order by v`), ALL],
      'a sort by position': [insert(`from '/b.csv' order by 3, 2`), ALL],
      'a sort by all': [insert(`from '/b.csv' order by all`), ALL],
      'a limit': [insert(`from '/b.csv' order by v desc limit 1`), [2]],
      'a limit by an alias': [insert(`select id, v as w, due from '/b.csv' order by w desc limit 1`), [2]],
      'a comparison': [insert(`from '/b.csv' where v > 2`), [2, 3]],
      'a list': [insert(`from '/b.csv' where v in (9, 10.5) or v between 20 and 30`), [2, 3]],
      arithmetic: [insert(`from '/b.csv' where v + 1 > 10`), [2]],
      'a function': [insert(`from '/b.csv' where hour(due) = 12`), [0, 2]],
      'a printed value': [insert(`from '/b.csv' where v::text = '10.5'`), [2]],
      'an offset': [insert(`from '/b.json' where due < '2026-03-02T14:15:00+02:00'`), [2]],
      'a subquery': [insert(`from '/b.csv' where v > (select avg(v) from '/b.csv')`), [2, 3]],
      'a window': [insert(`from s qualify row_number() over (order by due) = 1`), [2]],
      'a partition': [insert(`from s qualify row_number() over (partition by v) = 1`), ALL],
      'a group': [insert(`select min(id), v, arg_min(due, v) from s group by v`), ALL],
      DISTINCT: [insert(`select distinct on (v) * from s`), ALL],
      'a union': [insert(`from '/b.csv' union select 0, '', 'x'`), ALL],
      'an RDD': [insert('from s where v > 2', rdd), [2, 3]],
      'an inner query': [insert('from s where v < 10', mesh => mesh.sql(`from '/b.csv' where v > 2`)), [3]],
      'the source of a MERGE': [
        run(`merge into t using (from '/b.csv' where v > 2) s using (id) ${UPSERT}`),
        [2, 3],
      ],
      'a sorted DataFrame': [
        append(mesh =>
          frame(mesh)
            .orderBy(e => e.v.desc())
            .limit(1),
        ),
        [2],
      ],
      'a filtered DataFrame': [append(mesh => frame(mesh).where(e => e.v.gt(2))), [2, 3]],
      'a DataFrame in another zone': [
        append(mesh => mesh.read.json('/b.json', { timeZone: 'Asia/Tokyo' }).where(e => e.due.hour().eq(21))),
        [0, 2],
      ],
    }),
  )('has that type, and the column gets the text of the file: %s', async (_, [write, kept]) => {
    const { mesh, warnings, stored } = await local(TABLE, files)
    await write(mesh)
    expect(await stored()).toEqual(kept.map(at => ROWS[at]))
    expect(warnings).toEqual([])
  })

  test.each([
    'insert into t by name select 2 as id, greatest(v, 1) as v from FILE',
    'insert into t by name select id, coalesce(v, 0) as v from FILE',
    'insert into t (id, v) select id, v from FILE order by 2 limit 1',
    'insert into t (id, v) select id, v from FILE except select 3, 0.5',
    'merge into t using FILE s using (id) when not matched and s.v::double > 2 then insert *',
  ])('is refused if it cannot pass on the text, until a type is declared: %s', async sql => {
    const { mesh, stored } = await local(TABLE, files)
    await expect(mesh.execute(sql.replace('FILE', `'/b.csv'`))).rejects.toThrow(
      /"v" .* may differ .*'VARCHAR'/,
    )
    expect(await stored()).toEqual([])
    await mesh.execute(sql.replace('FILE', `read_csv('/b.csv', types = {v: 'DOUBLE'})`))
    expect(await stored()).not.toEqual([])
  })
})

test.each(
  Object.entries({
    'a cast': run(`insert into t select id, v, due::text from '/b.json'`),
    'a function': append(mesh =>
      mesh.csv('/b.csv', { header: true, types: { v: 'string' }, infer: true }).map(row => row),
    ),
    'a function after a query': append(mesh => mesh.sql(`from '/b.json'`).map(row => row)),
  }),
)('a value that the program converts has the inferred type, with a warning: %s', async (_, write) => {
  const { mesh, warnings, stored } = await local()
  await write(mesh)
  expect(await stored()).toEqual([{ v: '1.10', due: expect.stringMatching(/^2026-03-02[ T]12:30:00/) }])
  expect(warnings).toEqual([expect.stringMatching(/column "due" .* may differ .*'(VARCHAR|string)'/)])
})

test('a text that is built from a value does not change how that value is stored', async () => {
  const { mesh, stored } = await local()
  await mesh.execute(`insert into t select id, v, concat('version ', v) from '/b.csv'`)
  expect(await stored()).toEqual([{ v: '1.10', due: 'version 1.1' }])
})

test(`a DataFrame's cast of an inferred number gives that warning`, async () => {
  const { mesh, warnings } = await local()
  await frame(mesh)
    .withColumns(e => ({ v: e.v.cast('VARCHAR') }))
    .saveAsTable('t', APPEND)
  expect(warnings).toEqual([expect.stringMatching(/column "v" .* may differ/)])
})

test('a declared type is kept, without that warning', async () => {
  const { mesh, warnings, stored } = await local()
  await mesh.execute(
    `insert into t from read_csv('/b.csv', types = {'due': 'VARCHAR'}) order by due;
    insert into t select * replace (3 as id) from read_csv('/b.csv', types = {'due': 'TIMESTAMPTZ'})`,
  )
  expect((await stored()).map(({ due }) => due)).toEqual([DUE, '2026-03-02 12:30:00+00'])
  expect(warnings).toEqual([])
})

test('a column that is declared as JSON keeps the quotes of its strings', async () => {
  const { mesh, stored } = await local()
  await mesh.execute(`insert into t by name from read_json('/b.json', columns = {id: 'INT', v: 'JSON'})`)
  expect(await stored()).toEqual([{ v: '"1.10"', due: null }])
})

test.each([
  ['DATE', '25.03.2024', '2024-03-25'],
  ['VARCHAR', '03/04/2024', '03/04/2024'],
])('a day that is declared as %s is stored without a warning', async (type, day, v) => {
  const { mesh, warnings, stored } = await local(TABLE, { '/b.csv': `id,v\n2,${day}\n` })
  await mesh.execute(`insert into t by name from read_csv('/b.csv', types = {v: '${type}'})`)
  expect(await stored()).toEqual([{ v, due: null }])
  expect(warnings).toEqual([])
})

test.each([
  [`read_csv('/b.csv', dateformat = '%d.%m.%y'`, 'types'],
  [`read_json('/b.json', dateformat = '%d.%m.%y'`, 'columns'],
])('a format without an effect gives a warning, and a declared type none: %s)', async (call, option) => {
  const files = { '/b.csv': 'id,v\n2,31.01.26\n', '/b.json': '{"id":2,"v":"31.01.26"}' }
  const { mesh, warnings, stored } = await local(TABLE, files)
  for (const [at, type] of ['DATE', 'VARCHAR'].entries())
    await mesh.execute(`insert into t (id, v) select ${3 + at}, v from ${call}, ${option} = {v: '${type}'})`)
  expect(warnings).toEqual([])
  await mesh.execute(`insert into t by name from ${call})`)
  expect((await stored()).map(({ v }) => v)).toEqual(['31.01.26', '2026-01-31', '31.01.26'])
  expect(warnings).toEqual([expect.stringMatching(/column "v" .* no effect.* as 'DATE'/)])
})

test('the rows of a DataFrame keep their types after a save, and cached ones have lost their text', async () => {
  const { mesh, stored } = await local()
  const rows = frame(mesh).select('id', 'v')
  await rows.saveAsTable('t', APPEND)
  expect(await rows.cache().collect()).toEqual([{ id: 2n, v: 1.1 }])
  await expect(rows.saveAsTable('t', APPEND)).rejects.toThrow(/column "v" .* may differ/)
  await mesh.read
    .csv('/b.csv', { schema: { id: 'INT', v: 'VARCHAR' } })
    .cache()
    .saveAsTable('t', APPEND)
  expect((await stored()).map(({ v }) => v)).toEqual(['1.10', '1.10'])
})

test('nested text, and objects for a text column, stay as they are', async () => {
  const rows = [
    { id: 2, item: { Due: DUE, n: 1 }, list: [DUE], raw: { a: DUE }, mixed: 'x' },
    { id: 3, item: null, list: [], raw: { b: 1 }, mixed: [1] },
  ]
  const { mesh, warnings, stored } = await local(
    'create table t (id int, item struct(due text, n int), list text[], raw text, mixed text)',
    { '/b.json': JSON.stringify(rows) },
  )
  await mesh.read.json('/b.json').saveAsTable('t', APPEND)
  await mesh.execute(`insert into t (id, raw) select 4, item.due from '/b.json' where id = 2`)
  await mesh.read
    .json('/b.json')
    .limit(1)
    .select(e => ({ id: e.id.add(3), raw: e.item.field('Due') }))
    .saveAsTable('t', APPEND)
  expect(await stored()).toMatchObject([
    { item: { due: DUE, n: 1 }, list: [DUE], raw: `{"a":"${DUE}"}`, mixed: 'x' },
    { item: null, list: [], raw: '{"b":1}', mixed: '[1]' },
    { raw: DUE },
    { raw: DUE },
  ])
  expect(warnings).toEqual([])
})

test('a text beyond the sample need not fit the inferred type', async () => {
  const files = { '/b.csv': `id,v\n${'0,1\n'.repeat(300_000)}2,1.2.3\n` }
  const { mesh, stored } = await local(TABLE, files)
  await frame(mesh).saveAsTable('t', APPEND)
  expect(await stored()).toEqual([{ v: '1.2.3', due: null }])
})

test('other columns are inferred, and their values must fit', async () => {
  const { mesh, stored } = await local('create table t (id int, v text, day date)', {
    '/a.csv': 'id,v,day\n2,25.03.2024,25.03.2024\n',
    '/b.csv': 'id,v\n2.5,1.10\n',
  })
  await expect(mesh.execute(`insert into t select 3, day, day from '/a.csv'`)).rejects.toThrow('may differ')
  await mesh.execute(`insert into t from '/a.csv';
    insert into t select 3, day, day from read_csv('/a.csv', types = {day: 'DATE'})`)
  const day = new Date('2024-03-25')
  expect(await stored()).toEqual([
    { v: '25.03.2024', day },
    { v: '2024-03-25', day },
  ])
  await expect(frame(mesh).saveAsTable('t', APPEND)).rejects.toThrow(/"id" is INTEGER.*2.5 does not fit/)
})

test.each([
  ['JSON', `'a'`, '{"id":2,"v":7}\n{"id":3,"v":1.5}\n'],
  ['CSV, after only nulls', 'null::text', 'id,v\n2,7\n3,1.5\n'],
])('numbers for a text column still give a warning: %s', async (_, first, text) => {
  const { mesh, warnings, stored } = await local(`create table t as select 1 as id, ${first} as v`, {
    '/b': text,
  })
  await mesh.execute(`insert into t from '/b'`)
  expect(await stored()).toEqual([{ v: '7' }, { v: '1.5' }])
  expect(warnings).toEqual([expect.stringContaining(`'9' > '100'`)])
})

describe('a code for a numeric column', () => {
  const create = 'create table t as select 1 as id, 80331 as zip, 12 as month, 1.5 as share'
  const files = { '/b.csv': 'id,zip,month,share\n2,01067,03,0.5\n' }

  test.each(
    Object.entries({
      'read.csv': append(frame),
      'mesh.csv': append(mesh => mesh.csv('/b.csv', { header: true })),
      INSERT: run(`insert into t select distinct * from '/b.csv'`),
      MERGE: run(`merge into t using '/b.csv' s on true ${UPSERT}`),
      'MERGE that needs numbers': run(
        'merge into t using s on true when matched then update set id = s.id, zip = coalesce(s.zip, t.zip), month = s.month, share = s.share',
        mesh => mesh.csv('/b.csv', { header: true }),
      ),
      'INSERT that needs numbers': run('insert into t from s where id > 1', mesh =>
        mesh.csv('/b.csv', { header: true }),
      ),
    }),
  )('is refused, with a statement that makes room for it: %s', async (_, write) => {
    const { mesh, warnings, stored } = await local(create, files)
    const { message } = await write(mesh).catch(error => error)
    expect(message).toMatch(/column "zip" .*01067 .* leading zero/)
    expect(await stored()).toEqual([])
    await mesh.execute(/ALTER TABLE.*?VARCHAR/.exec(message)[0])
    await write(mesh)
    expect(await stored()).toEqual([{ zip: '01067', month: 3, share: 0.5 }])
    expect(warnings).toEqual([])
  })

  test.each(
    Object.entries({
      'a save': mesh => frame(mesh).saveAsTable('t', { ...APPEND, mergeSchema: true }),
      INSERT: mesh => mesh.execute(`insert into t by name from '/b.csv'`, { mergeSchema: true }),
      MERGE: run(`merge with schema evolution into t using '/b.csv' s using (zip) ${UPSERT}`),
    }),
  )('makes it VARCHAR with mergeSchema: %s', async (_, write) => {
    const { mesh } = await local(create, files)
    await write(mesh)
    expect(await mesh.sql('select zip, month from t order by id').collect()).toEqual([
      { zip: '80331', month: 12 },
      { zip: '01067', month: 3 },
    ])
  })

  test('is refused in nested values, partition columns and parameters, but not after a cast', async () => {
    const { mesh, stored } = await local(
      'create table t (id int, zips int[], shop int) partitioned by (shop)',
    )
    await expect(mesh.execute(`insert into t select 2, ['1', '007'], 1`)).rejects.toThrow(/"zips\[]".*code/)
    await expect(mesh.execute(`insert into t values (2, [], $1)`, { values: ['0042'] })).rejects.toThrow(
      /"shop".*code/,
    )
    await mesh.execute(`insert into t select '002'::int, ['007']::int[], '03'`)
    expect(await stored()).toEqual([{ zips: [7], shop: 3 }])
  })

  test('is a number as a literal of VALUES, which must still fit', async () => {
    const { mesh, stored } = await local('create table t (id int, n int, v text)')
    await mesh.execute(
      `insert into t values (2, '007', '007'), (3, '+15550101', ''), (4, '12E3', ''), (5, '1_000', ''), (6, '000', ''), (7, 8, '')`,
    )
    expect((await stored()).map(({ n, v }) => [n, v].join(' ').trim())).toEqual([
      '7 007',
      '15550101',
      '12000',
      '1000',
      '0',
      '8',
    ])
    await expect(mesh.execute(`insert into t (n) values ('007.5')`)).rejects.toThrow('does not fit')
  })

  test('does not widen it for other text', async () => {
    const { mesh } = await local(create)
    await expect(
      mesh.execute(`insert into t by name select '007 B' as zip`, { mergeSchema: true }),
    ).rejects.toThrow('does not fit')
  })
})

test('a task reports the warning that the SQL of a 0.8.0 client raises for a row', async () => {
  await using database = await Database.open({})
  const texts = ['unused', 'raised']
  const warn = vi.fn<(text: string) => void>()
  await declareWarnings(texts, database)
  await database.rows(`SELECT nextval(getvariable('__warning1')::VARCHAR) IS DISTINCT FROM 0`)
  await reportWarnings(texts, database, { warn })
  expect(warn.mock.calls.map(([text]) => text)).toEqual(['raised'])
})
