import { beforeAll, describe, expect, test, vi } from 'vitest'
import { Analyzer } from '../../../../src/postgres/dialect/analyzer.ts'
import { literal } from '../../../../src/sql/duckdb/sql-text.ts'
import { ZoneFilter } from '../../../../src/sql/planner/skipping/zone-filter.ts'
import { resolveTables } from '../../../../src/sql/serving.ts'
import { testsPostgres } from '../../../support/postgres-server.ts'
import { useMirrors } from '../../../support/postgres/mirrors.ts'
import { connectTo } from '../../../support/postgres/use-listener.ts'

const UUID = '0b5e7c1a-4d2f-4a6b-9c3d-7e8f9a0b1c2d'

/** Values of the built-in types whose operators are missing. */
const OPAQUE = {
  timetz: ['09:00+02', '23:59:59.5-03:30'],
  money: ['9.50', '-1200'],
  inet: ['10.0.0.1', '10.1.0.0/16', '::1', '2001:db8::8:1/64', '::ffff:1.2.3.4', '1:2:3:4:5:6:7:8'],
  cidr: ['10.0.0.1', '2001:db8::/32'],
  macaddr: ['08:00:2b:01:02:03'],
  macaddr8: ['08:00:2b:01:02:03:04:05'],
  'bit(3)': ['101'],
  varbit: ['', '1010101011'],
  xml: ['<a b="1">é</a>'],
  oid: ['4000000000'],
  tsvector: [String.raw`cat:3,5A 'it''s':2C 'a\\b'`, ''],
  point: ['(1.5,-2e30)'],
  lseg: ['[(0,1),(2,3)]'],
  line: ['{1,-1,0}'],
  circle: ['<(1,2),3>'],
  int4range: ['[1,5]', 'empty', '(,3)'],
  int8range: ['[1,)'],
  numrange: ['(1.50,2]', '[100,Infinity)', '[-Infinity,NaN]'],
  daterange: ['[2026-01-01,infinity)'],
  tsrange: ['[2026-01-01 10:00,2026-01-02]'],
  tstzrange: ['[2026-01-01 10:00+02,)'],
  int4multirange: ['{[1,2],[5,)}', '{}'],
  int8multirange: ['{[1,2]}'],
  nummultirange: ['{(1.5,2]}', '{[-Infinity,0),[1,Infinity]}'],
  datemultirange: ['{[2026-01-01,2026-02-01)}'],
  tsmultirange: ['{[2026-01-01,2026-02-01)}'],
  tstzmultirange: ['{[2026-01-01,2026-02-01)}'],
}
const ONLY_TEXT = {
  '"char"': ['a'],
  polygon: ['(0,0),(1,1),(1,0)'],
  tsquery: ['a & b'],
  pg_lsn: ['1/A'],
  jsonpath: ['$.a'],
}

describe.runIf(testsPostgres)('in shoal_pg, a mirror with sourceTypes', () => {
  const { server, source, mirror, connect, execute } = useMirrors()

  /** A mirror with the columns `id`, `v` and `list`, and a last row of NULLs. */
  async function column(table: string, type: string, values: string[]) {
    await source(`create table ${table} (id serial primary key, v ${type}, list ${type}[]);
      insert into ${table} (v) values ${values.map(each => `(${literal(each)})`).join()}, (null);
      update ${table} set list = array[v, null] where v is not null`)
    await mirror(table)
  }

  beforeAll(async () => {
    await source(`set timezone = 'UTC'; create extension citext; create extension hstore;
      create type "Level" as enum ('low', 'medium', 'high'); create type pair as (a int, b text);
      create table tickets (id int primary key, level "Level", levels "Level"[], code char(6), short char(2), title varchar(9),
        opens time(3), took interval day to second(2), ref uuid, settings jsonb, raw json, at timestamptz(0));
      insert into tickets values
        (1, 'high', '{high,low}', 'open', 'a', 'x', '09:00', '9 minutes', '${UUID}', '{"plan": "free"}', '{"b":1,  "a":2}', '2026-01-01'),
        (2, 'low', '{}', 'closed', 'b', 'y', '17:30', '2 hours', gen_random_uuid(), '{"plan": "paid", "n": 1.50}', '[]', '2026-07-01'),
        (3, 'medium', '{medium,null}', e'a\\t', 'a', 'x', '24:00', '-1 day 00:00:01.25', null, 'null', null, null),
        (4, null, null, 'a', null, null, null, null, null, null, null, null);
      create table notes (ticket int, n int, body text, primary key (n, ticket));
      insert into notes values (1, 1, 'a'), (1, 2, 'b'), (2, 1, 'c')`)
    await mirror('tickets')
    await mirror('notes')
  })

  test("has its source's types and values, as text and in binary", async () => {
    const { agrees, agreesInBinary, values } = await connect()
    await agrees(
      'select * from tickets order by id',
      'select row_to_json(t), t::text from tickets t order by id',
    )
    await agreesInBinary(
      'select id, level, code, title, opens, took, ref, settings, raw, at from tickets order by id',
    )
    await values(`set timezone = 'Asia/Tokyo'`)
    expect(await values('select at from tickets where id = 1')).toEqual(['2026-01-01 09:00:00+09'])
  })

  test('ignores the padding of char(n)', async () => {
    const { agrees, values } = await connect()
    await agrees(
      `select id from tickets where code = 'open' or code in ('closed    ', 'too long for it', null) order by id`,
      `select id, code <> 'a', code > 'a', code = short, code like 'a', code || '|' from tickets order by code`,
      'select min(code), max(code), count(distinct short) from tickets where id > 2',
      'select greatest(code, short), least(code, short) from tickets order by id',
      'select short, count(*) from tickets group by short order by short',
      'select distinct code from tickets order by code desc',
      'select a.id, b.id from tickets a join tickets b on a.code = b.short order by 1, 2',
      ['select id from tickets where code = $1 or code = any($2) order by id', ['open', ['a ']]],
    )
    const mixed = 'select code from tickets union select short from tickets'
    await expect(values(mixed)).rejects.toThrow(/grouping by the type bpchar .* cast it to text/)
    await agrees('select code::text from tickets union select short::text from tickets order by 1')
  })

  test('sorts an enum in its declared order, and casts to it as ORMs do', async () => {
    const { agrees, sqlstate } = await connect()
    await agrees(
      `select id from tickets where level >= 'medium' order by level`,
      'select min(level), max(level), array_agg(distinct level), mode() within group (order by level) from tickets',
      'select percentile_disc(0.5) within group (order by level) from tickets',
      `select id, level || '!', level::text < 'low', greatest(level, 'medium'), levels @> '{low}' from tickets order by levels`,
      `select id, ('lo' || 'w' || left(title, 0))::"Level" < level, levels::text[]::"Level"[] from tickets order by id`,
      ['select id from tickets where level > $1 or level = any($2) order by id', ['medium', ['low']]],
      [
        `select "public"."tickets"."level"::text from "public"."tickets"
          where "level" in (cast($1::text as "public"."Level"), cast($2::text as "public"."Level")) order by id`,
        ['low', 'high'],
      ],
    )
    for (const label of [`'urgent'`, `'urgent'::text::"Level"`, 'title::text::"Level"'])
      expect(await sqlstate(`select id from tickets where level = ${label}`)).toBe('22P02')
  })

  test('compares times, intervals, UUIDs and JSON by their values', async () => {
    const { agrees } = await connect()
    await agrees(
      `select id from tickets where opens between '08:00' and '17:30' order by id`,
      `select id from tickets where took > '30 minutes' order by id`,
      `select count(distinct x) from (select took from tickets union all select '-23:59:58.75') u(x)`,
      'select avg(took), sum(took), min(took), max(opens) from tickets',
      `select id, ref = '${UUID.toUpperCase()}', ref >= '${UUID}', ref in ('{${UUID}}', null) from tickets order by id`,
      ['select id from tickets where ref = $1::uuid', [UUID]],
      `select settings ->> 'plan', json_build_object('s', settings), raw -> 'a', settings @> '{"n": 1.5}' from tickets order by id`,
    )
  })

  test('groups an interval with mixed signs with an equal one', async () => {
    await column('spans', 'interval', [
      '1 day -2 hours',
      '22 hours',
      '1 day',
      '24 hours',
      '-1 day -3 hours',
      '-27 hours',
    ])
    const { agrees } = await connect()
    for (const query of [
      'select count(*) from spans group by KEY order by 1',
      'select count(*) from spans group by rollup(KEY) order by 1',
      'select count(*) from (select distinct KEY from spans order by 1) d',
      'select count(*) from (select distinct on (KEY) id from spans) d',
      'select count(distinct KEY), cardinality(array_agg(distinct KEY)) from spans',
      'select count(*) from (select distinct KEY, list from spans) d',
      'select count(distinct array[KEY]) from spans',
      'select count(*) over (partition by KEY) from spans order by id',
      `select count(*) from (select KEY from spans union select '22 hours') u`,
      'select count(*) from (select KEY from spans except select KEY from spans where id = 2) u',
    ])
      await agrees(query.replaceAll('KEY', 'v'))
    await agrees(
      'select v, count(*) from spans where id in (2, 3) group by v having v > interval $$1 hour$$ order by v',
      'select a.id, b.id from spans a join spans b using (v) order by 1, 2',
      'select id from spans where v in (select v from spans where id = 2) order by id',
      'select id from spans order by list, id',
    )
  })

  test('lets GROUP BY its key use the other columns', async () => {
    const { agrees, sqlstate } = await connect()
    await agrees(
      'select t.*, count(n) from tickets t left join notes on ticket = id group by id order by level, id',
      `select upper(title), (select count(*) from notes where body < title) from tickets group by id having level > 'low' order by id`,
      'select row_to_json(t), count(*) from notes right join notes n using (n) left join tickets t on id = n.n + 3 group by t.id order by t.id',
      'select body, rank() over (order by body desc) from notes group by n, ticket order by 1',
      'select title, n, count(*) from tickets join notes on ticket = id group by id, rollup(n) order by id, n',
    )
    expect(await sqlstate('select body from notes group by ticket')).toBe('42803')
  })

  test.for(Object.entries({ ...OPAQUE, ...ONLY_TEXT }))(
    'returns $0, and refuses to compare it',
    async ([type, given]) => {
      const table = `of_${type.replaceAll(/\W/g, '')}`
      await column(table, type, given)
      const { agrees, agreesInBinary, values } = await connect()
      const all = `select *, v is null, v::text, to_json(v) from ${table} order by id`
      await agrees(all)
      if (type in OPAQUE) await agreesInBinary(all)
      else await expect(agreesInBinary(all)).rejects.toThrow(/"v" .* text format: cast it to text/)
      await expect(values(`select v from ${table} order by v`)).rejects.toThrow(/\w+/.exec(type)![0])
    },
  )

  test('names a remedy for money and timetz', async () => {
    await column('prices', 'money', ['9.50', '1200', '-0.05'])
    await column('hours', 'timetz', ['09:00+02', '08:00:00.5-03'])
    const { agrees, values } = await connect()
    for (const use of ['id from prices order by v', 'sum(v) from prices', `v > '10' from prices`])
      await expect(values(`select ${use}`)).rejects.toThrow(
        /money.* not supported .*cast the column to numeric/,
      )
    await expect(values('select max(v) from hours')).rejects.toThrow(/timetz.*cast the column to time/)
    await agrees(
      'select v::numeric from prices order by 1',
      'select sum(v::numeric) from prices',
      'select max(v::time) from hours',
    )
  })

  test('sorts an oid as a bigint, and says that the text of an address has another order', async () => {
    await column('objects', 'oid', ['10', '9', '4000000000'])
    await column('hosts', 'inet', ['10.0.0.1', '9.0.0.1'])
    const { agrees, values } = await connect()
    await expect(values('select id from objects order by v')).rejects.toThrow('cast the column to bigint')
    await expect(values('select id from hosts order by v')).rejects.toThrow('order and equality may differ')
    await agrees('select v::bigint from objects order by 1')
  })

  test.for(['text', 'char(4)'])('keeps the nondeterministic collation of a %s through casts', async type => {
    const table = `loose_${type.slice(0, 4)}`
    await source(`create collation if not exists nocase (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
      create table ${table} (id int, v ${type} collate nocase, list ${type}[] collate nocase, plain text, code text collate "C");
      insert into ${table} values (1, 'Ab', '{Ab}', null), (2, 'aB', '{aB}', 'ab'), (3, '()', '{}', ''), (4, null, null, null)`)
    await mirror(table)
    const { agrees, values } = await connect()
    const uses = `X = 'ab'; X::varchar = 'ab'; X in ('ab', 'c'); X || '' = 'ab'; concat(X) = 'ab';
      format('%s', X) = 'ab'; coalesce(plain, X) = 'ab'; case when id = 2 then plain else X end = 'ab'; nullif(plain, X);
      plain = any(array['c', X]); array[plain] @> array[X]; array_position(array[plain], X); array[plain] = array[X];
      'ab' = any(array[plain] || X); 'ab' = any(array[plain] || array[X]); array_remove(array[plain], X); array[X]::text = '{ab}';
      array_to_string(array[X], '') = 'ab'; lag(plain, 1, X) over (order by id) = 'ab'; (select X) = 'ab'; plain in (select X);
      (X, 1) = (plain, 1); X is distinct from plain; count(*) over (partition by X); (select count(distinct x) from (values (plain), (X)) u(x));
      (select count(*) from (select plain union select X) u)`
    for (const use of uses.split(';')) {
      const query = (text: string) =>
        `select ${use.replaceAll('X', text)} as result from ${table} order by id`
      await expect.soft(values(query('v::text')), use).rejects.toThrow(/column::text\S* COLLATE "default"/)
      await agrees(query('(v::text collate "default")'))
    }
    await expect(values(`select v = 'ab' from ${table}`)).rejects.toThrow('column::text COLLATE "default"')
    await expect(values(`select 'ab' = any(list::text[]) from ${table}`)).rejects.toThrow('COLLATE "default"')
    await agrees(
      `select v::text, list::text[], v is null, to_json(v), to_json(v::text), lower(v::text collate "default") = 'ab',
        'Ab' = any(list::text[] collate "default") from ${table} order by id`,
      `select count(v::text::int) from ${table} where id = 4`,
    )
  })

  test('names the column of an infinite interval, and can leave it out', async () => {
    await column('waits', 'interval', ['1 day', '2 days'])
    // PostgreSQL has such intervals since version 17.
    const { rows } = await source(`select current_setting('server_version_num')::int >= 170000 as has`)
    const update = `update waits set v = '-infinity' where id = 2`
    await (rows[0].has === true || rows[0].has === 't'
      ? source(update).then(() => mirror('waits'))
      : execute(update))
    const { values } = await connect()
    const remedy = 'CASE WHEN isfinite("v") THEN "v" END'
    await expect(values('select * from waits')).rejects.toThrow(
      new RegExp(`column "v" .*${RegExp.escape(remedy)}`),
    )
    expect(await values(`select ${remedy} from waits order by id`)).toEqual(['1 day', null, null])
    expect(await values(`select id from waits where ${remedy} > '1 hour'`)).toEqual(['1'])
    expect(await values('select id from waits where v is not null order by id')).toEqual(['1', '2'])
    expect(await values('select isfinite(v), v is null from waits where id = 1 group by v')).toEqual([
      't',
      'f',
    ])
  })

  test('refuses all but the text of a type that is not built in', async () => {
    await column('names', 'citext', ['North', 'north'])
    await column('maps', 'hstore', ['a=>1'])
    await column('pairs', 'pair', ['(1,a)', '(2,)'])
    await column('boxes', 'box', ['(1,1),(0,0)'])
    const { agrees, values } = await connect()
    expect(await values('select * from names where v is not null order by id limit 1')).toEqual([
      '1',
      'North',
      '{North,NULL}',
    ])
    expect(await values('select * from boxes where id = 1')).toEqual([
      '1',
      '(1,1),(0,0)',
      '{(1,1),(0,0);NULL}',
    ])
    const uses = `count(distinct v); v = 'north'; v like 'n%'; max(v); v = v; coalesce(v, 'x') = 'north'; v in ('a', 'b');
      strpos(v, 'n'); 'north' = any(list); list @> list; 'x'::citext; v from names union select 'north'::text`
    for (const use of uses.split(';'))
      await expect
        .soft(values(`select ${use} from names`), use)
        .rejects.toThrow(/citext.* not supported .*cast the column/)
    for (const use of [`v -> 'a'`, 'to_json(v)'])
      await expect(values(`select ${use} from maps`)).rejects.toThrow(/hstore.* not supported .*to text/)
    for (const use of ['(v).a', 'v is not null'])
      await expect(values(`select ${use} from pairs`)).rejects.toThrow(/type pair.* not supported .*to text/)
    await agrees(
      'select count(distinct lower(v::text)), count(v) from names',
      'select v::text, v::varchar, list::text[], to_json(v), v is null from names order by id',
      'select v::text, v is null from maps order by id',
      'select v::text is null from pairs order by id',
    )
  })

  test('follows ALTER TYPE with its refresh, except in a transaction that has read it', async () => {
    await source(`create type size as enum ('s', 'l')`)
    await column('shirts', 'size', ['l', 's'])
    await column('socks', 'size', ['l'])
    const [{ agrees, values }, earlier] = [await connect(), await connect()]
    const query = `select min(v), count(*) filter (where v > 's') from shirts`
    await earlier.values('begin isolation level repeatable read')
    expect([await values(query), await earlier.values(query)]).toEqual([
      ['s', '1'],
      ['s', '1'],
    ])
    await expect(values(`select v > 'm' from shirts`)).rejects.toThrow('invalid input value for enum size')

    await source(`alter type size add value 'm' before 'l'`)
    await mirror('shirts')
    await agrees(
      `select v > 'm' from shirts order by id`,
      'select a.v, b.v from shirts a join socks b on a.v <= b.v order by 1',
    )
    await source(`alter type size rename value 's' to 'small'`)
    await mirror('shirts')
    await expect(values(query)).rejects.toThrow('invalid input value for enum size: "s"')
    expect(await earlier.values(query)).toEqual(['s', '1'])
  })

  test('keeps enums of one name apart', async () => {
    await source(`create schema other; create type other."Level" as enum ('high', 'low');
      create table other.votes (v other."Level"); insert into other.votes values ('low'), ('high')`)
    await mirror('other.votes', 'votes')
    const { values } = await connect()
    expect(await values('select max(v), max(level) from votes, tickets')).toEqual(['low', 'high'])
    expect(await values(`select v from votes where v < 'low'::"Level"`)).toEqual(['high'])
    await expect(values('select v = level from votes, tickets')).rejects.toThrow('"Level_2" = "Level"')
  })

  test('gives a view the types of the columns that it passes on', async () => {
    await execute(`create view urgent as with t as (select * exclude (title) from tickets)
        select t.level as rank, code, upper(level) as shouted, body from t join notes on ticket = id;
      create view again as from urgent`)
    const { values } = await connect()
    expect(
      await values(`select max(rank), max(shouted), count(*) filter (where code = 'open') from again`),
    ).toEqual(['high', 'LOW', '2'])
  })

  test('checks what other writes have stored, and has no key until its refresh', async () => {
    await source(`create table edited (id int primary key, level "Level", code char(3), ref uuid, doc jsonb, n int2, gone time);
      insert into edited values (1, 'low', 'a', '${UUID}', '{"a": 1, "b": 2}', 1, '09:00')`)
    await mirror('edited')
    await execute(`insert into edited values (1, 'urgent', 'a', '${UUID.toUpperCase()}', '{"b":2,"a":1}', 2, null);
      alter table edited alter n type bigint; alter table edited add extra text`)
    const { values, result, agrees } = await connect()
    expect(
      await values(
        `select count(distinct code), count(distinct doc::text), count(*) from edited where ref = '${UUID}'`,
      ),
    ).toEqual(['1', '1', '2'])
    expect((await result('select n, extra, gone from edited')).fields.map(each => each.dataTypeID)).toEqual([
      20, 25, 1083,
    ])
    await expect(values(`select id from edited where level > 'low'`)).rejects.toThrow(
      /cast the column to text.* Level lacks a stored label: "urgent"/,
    )
    expect(await values('select level::text from edited order by 1')).toEqual(['low', 'urgent'])
    await expect(values('select n from edited group by id')).rejects.toThrow(/edited was changed in Shoal/)
    await mirror('edited')
    await agrees('select * from edited group by id')
  })

  test('skips files by an enum, a char(n) and a UUID', async ({ signal }) => {
    await source(`create table parts (id int primary key, level "Level", code char(4), ref uuid);
      insert into parts values (1, 'low', 'a', '${UUID}')`)
    await mirror('parts')
    await source(`insert into parts values (2, 'high', 'b', '${UUID.replace('0', 'f')}')`)
    await mirror('parts')
    // The listener's query processes cannot be watched, so this does their steps.
    await using analyzer = await Analyzer.open()
    const { mesh } = server.peer
    const { columns } = await resolveTables(mesh, ['parts'], {}, signal)
    const request = {
      parameters: [],
      values: [],
      inputZones: { literals: 'UTC', values: 'UTC' },
      tables: [{ name: 'parts', columns: columns.get('parts')! }],
    }
    for (const condition of [
      `level = 'low'`,
      `level in ('low', 'medium')`,
      `code = 'a'`,
      `code in ('a', 'c')`,
      `ref <= '${UUID}'`,
    ]) {
      const { query } = await analyzer.translate({
        ...request,
        sql: `select id from parts where ${condition}`,
      })
      using needed = vi.spyOn(ZoneFilter.prototype, 'needed')
      expect(await mesh.sql(query!.sql).collect(), condition).toEqual([{ c1: 1 }])
      expect(needed.mock.calls[0]![0].zones, condition).toHaveLength(2)
      expect(await needed.mock.results[0]!.value, condition).toHaveLength(1)
    }
  })

  test("leaves Shoal's dialect as it is", async () => {
    const { result } = await connectTo(server.url())
    expect(await result('select max(level), min(took) from tickets where id < 3')).toMatchObject({
      rows: [['low', 'PT2H']],
      fields: [{ dataTypeID: 25 }, { dataTypeID: 25 }],
    })
  })

  test('differs from a plain table, whose text needs casts', async () => {
    await execute('create table plain as from tickets')
    const { values } = await connect()
    await expect(values(`select settings ->> 'plan' from plain`)).rejects.toThrow(`payload::jsonb ->> 'kind'`)
    expect(await values(`select settings::jsonb ->> 'plan', took::interval from plain where id = 1`)).toEqual(
      ['free', '00:09:00'],
    )
  })
})
