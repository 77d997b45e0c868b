import { inspect } from 'node:util'
import { gunzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { allowFallback } from '../../../support/sql/fallbacks.ts'

const PETS = 'name,age\nRex,3\nTom,5\nKit,\n'
const failure = (code: string, text: RegExp) => ({ code, message: expect.stringMatching(text) })

function open() {
  const mesh = createLocal({ files: { '/pets.csv': PETS, '/tables/busy/notes.txt': 'mine' } })
  const rows = async (text: string, options = {}) => {
    const { table } = await mesh.execute(text, { integers: 'number', dates: 'string', ...options })
    return (await table!.collect()).map(row => Object.values(row))
  }
  return { mesh, rows }
}

test('a table is created, filled, read at each version, and dropped', async () => {
  const { mesh, rows } = open()
  expect(await mesh.execute(`create table Pets as from '/pets.csv'`)).toEqual({
    command: 'CREATE TABLE',
    name: 'Pets',
    path: '/tables/pets',
    version: 0,
    rowCount: 3,
    message: 'created the table Pets with 3 rows (version 0)',
  })
  expect(await mesh.execute(`insert into PETS by name select 9 as age, 'Bo' as name`)).toMatchObject({
    message: 'inserted 1 row into PETS (version 1)',
  })
  expect(await rows(`select count(*), sum(pets.age) from pets`)).toEqual([[4, 17]])
  expect(await mesh.table('pets', { version: 0 }).count()).toBe(3)
  expect(
    await rows(
      'select pets.name from pets at (version => ?) anti join pets old at (version => 0) using (name)',
      {
        values: [1],
      },
    ),
  ).toEqual([['Bo']])
  expect(await rows('show tables')).toEqual([['pets', 'table', '/tables/pets']])
  expect((await mesh.execute('drop table pets')).message).toMatch(/shoal fs undelete \/tables\/pets/)
  await expect(mesh.table('pets').count()).rejects.toMatchObject(failure('SQL_INVALID', /no table pets/))
})

test('a script is checked in full before its first statement runs', async () => {
  const { mesh } = open()
  for (const [last, code, text] of [
    ['selec 1', 'SQL_INVALID', /syntax error[^]*line 2: selec 1/],
    ['create table u (a int primary key)', 'SQL_REFUSED', /PRIMARY/],
    ['create table u (a int int)', 'SQL_INVALID', /syntax error/],
    ['select $a', 'SQL_INVALID', /\$a has no value/],
    ['/* drop table t', 'SQL_INVALID', /unterminated/],
    ['delete from t returning *', 'SQL_REFUSED', /RETURNING/],
    [`from read_text('/pets.csv')`, 'SQL_REFUSED', /read_text/],
  ] as const)
    await expect(mesh.execute(`create table t (a int);\n${last}`), last).rejects.toMatchObject(
      failure(code, text),
    )
  await expect(mesh.sql('create table t (a int)').collect()).rejects.toMatchObject(
    failure('SQL_REFUSED', /mesh.execute/),
  )
  expect(mesh.files.list('/tables/t')).toEqual([])
})

test.each(['http://127.0.0.1:1/a.csv?key=secret', 's3://id:secret@bucket/a.csv'])(
  'errors do not show the secret of %s',
  async url => {
    const error = await open()
      .mesh.execute(`select 1;\nselec * from '${url}'`)
      .catch((caught: unknown) => caught)
    expect(error).toMatchObject(failure('SQL_INVALID', /syntax error.* \(line 2\)$/))
    expect(inspect(error)).not.toContain('secret')
  },
)

test('meshOnly rejects local and remote files, however a statement refers to them', async () => {
  const { mesh } = open()
  const remote = 'http://127.0.0.1:1/a.csv'
  mesh.files.write(
    '/tables/far/_view.json',
    JSON.stringify({ version: 1, type: 'view', sql: `from '${remote}'` }),
  )
  for (const [text, more] of [
    [`from 'FILE:a.csv'`],
    [`from read_csv(['/pets.csv', 'fi' || 'le:a.csv'])`],
    ['from read_parquet($1)', { values: [remote] }],
    ['from t', { tables: { t: 'file:a.csv' } }],
    ['from far'],
    [`from '${remote}' at (version => 0)`],
    [`pivot 'file:a.csv' on a`],
    [`create view v as from '${remote}'`],
    [`create table t as from 'file:a.csv'`],
    [`create table 'file:t' as select 1`],
    [`copy (select 1) to 'file:out'`],
  ] as const)
    await expect(mesh.execute(text, { meshOnly: true, ...more }), text).rejects.toMatchObject({
      code: 'SQL_REFUSED',
    })
})

describe('SQL statements', () => {
  test('columns, NOT NULL and partitions are declared, described and enforced', async () => {
    const { mesh, rows } = open()
    const described = await rows(`
      create table t (Id bigint not null, "a b" decimal(5, 2), tags struct(k text, v int)[], day date null,)
        using delta partitioned by (DAY);
      describe t`)
    expect(described.map(([name, type, nullable, , , extra]) => [name, type, nullable, extra])).toEqual([
      ['Id', 'BIGINT', 'NO', null],
      ['a b', 'DECIMAL(5,2)', 'YES', null],
      ['tags', 'STRUCT(k VARCHAR, v INTEGER)[]', 'YES', null],
      ['day', 'DATE', 'YES', 'partition'],
    ])
    await expect(mesh.execute(`insert into t (day) values ('2026-01-01')`)).rejects.toThrow(/"Id"/)
    expect(await rows(`insert into t values (1, default, null, '2026-01-01'); from t`)).toEqual([
      [1, null, null, '2026-01-01'],
    ])
  })

  test('a column named __proto__ is read by SQL and by parquet()', async () => {
    const { mesh, rows } = open()
    await mesh.execute('create table odd as select 1 as a, 2 as __proto__, {__proto__: 3} as b')
    expect(await rows('select __proto__, b.__proto__ as c from odd')).toEqual([[2, 3]])
    expect(JSON.stringify(await mesh.parquet('/tables/odd').first())).toBe(
      '{"a":1,"__proto__":2,"b":{"__proto__":3}}',
    )
    expect(await mesh.parquet('/tables/odd', { columns: ['a'] }).collect()).toEqual([{ a: 1 }])
  })

  test('each item of VALUES is cast to its column type independently of other rows', async () => {
    const { rows } = open()
    expect(
      await rows(
        `create table t (s text, n bigint, d date, x double);
         insert into t values (1.5, 1e3, '2026-01-02', '1.5'), (2, 9007199254740993, date '2026-01-03', 2),
           (?, ?, null, ?);
         select s, n::text, d, x from t`,
        { values: ['a;b', 7, 0.1] },
      ),
    ).toEqual([
      ['1.5', '1000', '2026-01-02', 1.5],
      ['2', '9007199254740993', '2026-01-03', 2],
      ['a;b', '7', null, 0.1],
    ])
  })

  test('VALUES keeps the digits of numbers in lists and structs, and casts bound numbers individually', async () => {
    const values = [0.1 + 0.2, 1, ` it's, "a" [b] {c} \\ `]
    expect(
      await open().rows(
        `create table t (l text[], s struct(k text, v bigint), d decimal(5, 2));
         insert into t values ([1.5], {k: $3, v: 9007199254740993}, $1), ([2], {v: 1e3, k: 'NULL'}, $2),
           (['', null, $3], {k: null}, null);
         select l, s.k, s.v::text, d::text from t`,
        { values },
      ),
    ).toEqual([
      [['1.5'], values[2], '9007199254740993', '0.30'],
      [['2'], 'NULL', '1000', '1.00'],
      [['', null, values[2]], null, null, null],
    ])
  })

  test('VALUES may be in parentheses, and names may contain combining marks and symbols', async () => {
    expect(
      await open().rows(
        'create table बिक्री (€ text); insert into बिक्री (€) ((values (1.5), (2)));\u200b from बिक्री',
      ),
    ).toEqual([['1.5'], ['2']])
  })

  test('COPY reads escapes as DuckDB does, and takes options as parameters', async () => {
    const { mesh } = open()
    await mesh.execute(String.raw`copy (select 1, 2) to e'/\303\xa4ö' (delimiter e'\x01', header $1)`, {
      values: [false],
    })
    expect(String(Buffer.from(mesh.files.read('/äö/part-00000.csv')))).toBe('1\u00012\n')
  })

  test('all syntax variants of CREATE TABLE, INSERT and VACUUM work', async () => {
    const { mesh, rows } = open()
    await mesh.execute(`
      create table t (a, b not null) as select 1, 'x';
      create table if not exists t as from missing;
      insert into t (b, a) (select 'y', 2);
      insert into t (select 3, 'z');
      with n as (select 4 as a) insert into '/tables/t/' select a, 'w' from n;
      insert into table t by position from t where a = 1`)
    expect(await rows(`select string_agg(a || b, ' ' order by a) from t`)).toEqual([['1x 1x 2y 3z 4w']])
    expect(await rows('create or replace table t as select max(a) as c from t; from t')).toEqual([[4]])
    expect((await mesh.execute('vacuum t retain 0 hours dry run')).message).toMatch(/^would remove 5 files/)
    expect((await mesh.execute('vacuum')).message).toBe('removed 0 files (0 bytes) from 1 table')
    expect((await mesh.execute('vacuum retain 0.0 hours')).message).toMatch(/^removed 5 files/)
    expect(await rows('from t')).toEqual([[4]])
  })

  test.each(['Ärzte', 'my "best" table', `it's 100%`, 'a;b,c', '_x', '__t1', 'select'])(
    'a table can be named %s',
    async name => {
      const { mesh, rows } = open()
      const quoted = name === 'Ärzte' ? name : `"${name.replaceAll('"', '""')}"`
      expect(
        await rows(
          `create table ${quoted} as select 1 a; insert into ${quoted} values (2); select sum(a) from ${quoted}`,
        ),
      ).toEqual([[3]])
      expect(await mesh.table(name, { version: 0 }).count()).toBe(1)
      expect(await rows(`drop table ${quoted}; drop table if exists ${quoted}; show tables`)).toEqual([])
    },
  )

  const shared = open()
  const ready = () =>
    shared.mesh.execute('create table if not exists t as select 1 a; create view if not exists v as from t')

  test.each([
    ['create table t (a int)', 'ALREADY_EXISTS', /CREATE OR REPLACE TABLE/],
    ['create view v as select 1', 'ALREADY_EXISTS', /CREATE OR REPLACE VIEW/],
    ['create or replace table busy (a int)', 'ALREADY_EXISTS', /holds other files/],
    ['create or replace table v (a int)', 'SQL_INVALID', /v is a view/],
    ['create or replace view t as select 1', 'SQL_INVALID', /t is a table/],
    [`create table w (a enum('x', 'y'))`, 'SQL_INVALID', /"a" has the type ENUM.*VARCHAR/],
    ['create table w (a struct(uuid int, b uuid[]))', 'SQL_INVALID', /"a" has the type UUID/],
    ['create table w (a map(int, json))', 'SQL_INVALID', /"a" has the type JSON/],
    ['create table w (a int, __proto__ int) partitioned by (__proto__)', 'SQL_INVALID', /named __proto__/],
    ['create table "../x" (a int)', 'SQL_INVALID', /cannot name a table/],
    [`create table '/a/../b' (a int)`, 'SQL_INVALID', /one directory/],
    ['create table "a.csv" (a int)', 'SQL_INVALID', /path of a file/],
    ['create table main.u (a int)', 'SQL_REFUSED', /no schemas/],
    ['create table u (a int, A int)', 'SQL_INVALID', /named twice/],
    ['create table u (a)', 'SQL_INVALID', /needs a type/],
    ['create table u (a int) as select 1', 'SQL_INVALID', /cast it there/],
    ['create table u (a int,\nb nmber)', 'SQL_INVALID', /nmber[^]*line 2: b nmber\)\n {8,10}\^/],
    ['create table u (a int default 1)', 'SQL_REFUSED', /DEFAULT/],
    ['create table u (a int, unique (a))', 'SQL_REFUSED', /UNIQUE/],
    ['create table u (a int, b int) partitioned by (c)', 'SQL_INVALID', /"c"/],
    ['create temp table u (a int)', 'SQL_REFUSED', /registerTable/],
    ['create index i on t (a)', 'SQL_REFUSED', /TABLE or a VIEW/],
    ['insert into u values (1)', 'SQL_INVALID', /no table u/],
    [`insert into '/none' values (1)`, 'NOT_FOUND', /\/none/],
    ['insert into v values (1)', 'SQL_INVALID', /is a view/],
    ['insert into t values (1, 2)', 'SQL_INVALID', /column/],
    ['insert into t values (1.5)', 'SQL_FAILED', /"a"/],
    ['insert into t drop table t', 'SQL_REFUSED', /not DROP/],
    ['insert or replace into t values (1)', 'SQL_REFUSED', /only appends/],
    ['insert into t values (1) on conflict do nothing', 'SQL_REFUSED', /ON CONFLICT/],
    ['insert into t values (1) returning a', 'SQL_REFUSED', /RETURNING/],
    ['insert into named values (1)', 'SQL_REFUSED', /registered name/],
    ['drop table named', 'SQL_REFUSED', /registered name/],
    ['drop table busy', 'SQL_INVALID', /no table busy/],
    ['drop table if exists v', 'SQL_INVALID', /DROP VIEW/],
    [`drop table '/tables/t'`, 'SQL_INVALID', /takes a name/],
    ['drop table t, v', 'SQL_INVALID', /end of the statement/],
    ['vacuum t retain -1 hours', 'SQL_INVALID', /number of hours/],
    ['begin', 'SQL_REFUSED', /commits on its own/],
    ['explain drop table t', 'SQL_REFUSED', /EXPLAIN takes/],
    [`copy t from '/pets.csv'`, 'SQL_REFUSED', /INSERT INTO t BY NAME/],
    [`copy t to '/o.parquet' (header)`, 'SQL_REFUSED', /no option HEADER/],
    [`copy t to '/pets.csv'`, 'ALREADY_EXISTS', /OVERWRITE/],
    [`copy t to '/tables/t' (overwrite)`, 'SQL_REFUSED', /directory of tables/],
    [`copy t to '/a/../tables/' (overwrite)`, 'SQL_REFUSED', /directory of tables/],
    [`copy t to '/' (overwrite)`, 'SQL_REFUSED', /root directory/],
    [`create table '/lake/e' (a int); copy t to '/lake/e/a=1'`, 'SQL_REFUSED', /Delta table \/lake\/e:/],
    [`copy t to '/o.xlsx'`, 'SQL_REFUSED', /not xlsx/],
    [`copy t to '/o' (delimiter '')`, 'SQL_INVALID', /a character for DELIMITER/],
    [`create table '/tables' (a int)`, 'SQL_INVALID', /holds the named tables/],
    [`create table '/tables/v' (a int)`, 'ALREADY_EXISTS', /_view.json/],
    ['create table 2025_sales (a int)', 'SQL_INVALID', /double quotes/],
    ['from t at (version => 0.5)', 'SQL_INVALID', /whole number/],
    ['from t at (version => (pivot duckdb_settings() on name))', 'SQL_REFUSED', /not a query/],
    [`from read_csv(current_setting('temp_directory'))`, 'SQL_REFUSED', /current_setting/],
    ['from t at (version => 7)', 'NOT_FOUND', /7/],
    ['from v at (version => 0)', 'SQL_INVALID', /no versions/],
    ['from named at (version => 0)', 'SQL_INVALID', /Delta/],
    ['from main.t at (version => 0)', 'SQL_REFUSED', /AT clause/],
    ['from u', 'SQL_INVALID', /there are named, t, v\./],
    ['show databases', 'SQL_REFUSED', /SHOW TABLES/],
  ])('"%s" fails with %s', async (text, code, message) => {
    await ready()
    await expect(shared.mesh.execute(text, { tables: { named: '/pets.csv' } })).rejects.toMatchObject(
      failure(code, message),
    )
  })

  test.each([
    `select 1; select '😀', ?; select ?, nme from read_csv('/pets.csv')`,
    `select ?, ?; from read_csv('/pets.csv', header = true) where name <> 'ü😀' and nme`,
    `select ?; create or replace table u (a) as select ? + nme from t at (version => 0)`,
    `with w as (select ?, ?) insert into t select nme from w`,
    `select ?, ?; select 1 from t join nme using (a)`,
    `select ?, ?; copy (from t order by nme) to '/o'`,
  ])('the error of %s has its position in the script', async text => {
    await ready()
    await expect(shared.mesh.execute(text, { values: [1, 2] })).rejects.toMatchObject({
      details: { position: text.indexOf('nme') },
    })
  })

  test('a failing statement stops a script, and earlier statements stay committed', async () => {
    const { mesh, rows } = open()
    await expect(
      mesh.execute(
        `create table t as select 1 a;\nselect error('too few') from t where a < 2;\ndrop table t`,
      ),
    ).rejects.toMatchObject(failure('SQL_FAILED', /too few[^]*line 2: select error/))
    const seen: unknown[] = []
    await mesh.execute('from t; explain analyze insert into t values (2);; drop view if exists v', {
      onStart: commands => seen.push(commands),
      onResult: async ({ table }) => seen.push(await table?.first()),
    })
    expect(seen).toEqual([
      ['SELECT', 'EXPLAIN', 'DROP VIEW'],
      { a: 1 },
      { plan: expect.stringMatching(/^1\. /) },
      undefined,
    ])
    expect(await rows('from t')).toEqual([[1]])
  })

  test('a single-task PIVOT returns the same rows when saved as a table or registered under a name', async () => {
    allowFallback('PIVOT')
    const { mesh, rows } = open()
    const pivot = `pivot (select name collate nocase as name, age from '/pets.csv') on name using max(age)`
    expect(await mesh.sql(pivot).explain()).toMatch(/decide the columns/)
    mesh.registerTable('named', mesh.sql(pivot))
    expect(await rows(`create table t as ${pivot}; from t union all from named`)).toEqual([
      [null, 3, 5],
      [null, 3, 5],
    ])
  })

  test('COPY takes its format from the options or the path', async () => {
    const { mesh, rows } = open()
    await mesh.execute(
      `copy '/pets.csv' (age, name) to '/a.tsv.gz' (header false);
       copy (from '/pets.csv') to $path with (format parquet, partition_by (NAME), compression zstd);
       copy (select 1 as a) to '/c.json'; copy (select 2 as a) to '/c.json' (overwrite); copy (select 3 as a) to '/c.json' (append true);
       copy (select 1 as a, 2 as b) to '/d' (delim e'\\t')`,
      { values: { path: '/b' } },
    )
    expect(String(gunzipSync(mesh.files.read('/a.tsv.gz/part-00000.csv.gz')))).toBe('3\tRex\n5\tTom\n\tKit\n')
    expect(mesh.files.list('/b/name=Rex')).toEqual([expect.stringMatching(/\.parquet$/)])
    expect(await rows(`from '/c.json' order by a`)).toEqual([[2], [3]])
    expect(String(Buffer.from(mesh.files.read('/d/part-00000.csv')))).toBe('a\tb\n1\t2\n')
  })
})
