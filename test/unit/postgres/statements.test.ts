import { expect, test } from 'vitest'
import { SessionState } from '../../../src/postgres/session/session-state.machine.ts'
import { parseScript } from '../../../src/postgres/statements/parse-script.ts'
import { possibleTables } from '../../../src/postgres/statements/query-text.ts'
import { mayHaveRelativeTime } from '../../../src/postgres/statements/relative-times.ts'
import { tokensOf } from '../../../src/sql/parser/text/tokens.ts'

const parsed = (text: string) => parseScript(text)[0]

test.each([
  'insert into t values (1)',
  '/* c */ CREATE temp table t (a int)',
  'with gone as (delete from t returning *) select 1',
  'with s as (select 1) update t set a = 1',
  'explain analyze delete from t',
  'select * into u from t',
  'select * from t for update',
  'copy t from stdin',
  "copy t to '/out'",
  'copy (delete from t returning *) to stdout',
  'optimize t',
])('a write is refused: %s', text => {
  expect(parsed(text)).toMatchObject({ error: { sqlstate: '25006' } })
})

test.each([
  'begin isolation level serializable',
  'start transaction read only, isolation level serializable',
  'set session characteristics as transaction isolation level serializable',
  'fetch backward 1 from c',
  'with t as (select 1) select * from public.t',
])('what would silently mean something else is refused: %s', text => {
  expect(parsed(text)).toMatchObject({ error: { sqlstate: '0A000' } })
})

test.each([
  ['select pg_rating, version, extract(day from pg_day) from films', 'mesh'],
  ["select 'from pg_class' -- pg_catalog.x", 'mesh'],
  ['select * from public.pg_export', 'mesh'],
  ['select * from t, pg_class', 'catalog'],
  ['select * from INFORMATION_SCHEMA.tables', 'catalog'],
  ["select 't'::regclass", 'catalog'],
])('%s goes to the %s', (text, route) => {
  expect(parsed(text)).toMatchObject({ query: { route } })
})

test.each([
  ['select pg_catalog.sum(a::pg_catalog.int4 operator(pg_catalog.+) 1) from public.t', 'mesh'],
  [`with t as (select to_date('2026-01-01', 'YYYY-MM-DD')) select * from public.t`, 'mesh'],
  ['select * from pg_catalog.pg_class', 'catalog'],
  ['select pg_catalog.format_type(23, null)', 'catalog'],
  [`select 't'::pg_catalog.regclass`, 'catalog'],
])("in PostgreSQL's dialect, %s goes unchanged to the %s", (sql, route) => {
  expect(parseScript(sql, 'postgres')).toMatchObject([{ query: { route, sql } }])
})

test.each([
  'select x, extract(day from y), 1. from a x, shoal_pg.public.b join only c on x is distinct from y',
  'select * from (a join "b" on a.order = b.limit), lateral (table c) x, generate_series(1, n)',
  'select substring((select x from a) from y) from (values (x), (y)) v, b union select x, y from only (c) order by x, y',
])('only tables are looked up: %s', sql => {
  expect(possibleTables(tokensOf(sql))).toEqual(['a', 'b', 'c'])
})

test.each([
  [`date ' Yesterday'`, true],
  ['$$tomorrow 10:00$$', true],
  [`e'no'\n'w'`, true],
  [String.raw`'{n\ow}'`, true],
  [String.raw`E'\x6eow'`, true],
  [String.raw`U&'\006eow'`, true],
  [String.raw`today = 'unknown' or a ~ E'\\d'`, false],
])('%s may be a relative time: %s', (sql, expected) => {
  expect(mayHaveRelativeTime(tokensOf(sql), [])).toBe(expected)
})

test('public. is dropped before tables, but not as a struct or in text', () => {
  const { query } = parsed(
    "select public.a, public.a.b, 'public.t', public.t.c from shoal.public.t, (public.u join public.v on true)",
  )
  expect(query.sql.replaceAll(/ +/g, ' ')).toBe(
    "select public.a, public.a.b, 'public.t', t.c from t, ( u join v on true)",
  )
})

test.each([
  ["set time zone 'asia/tokyo'", 'Asia/Tokyo'],
  ["set time zone interval '+02:00' hour to minute", 'Etc/GMT-2'],
  ['set time zone 5.0', 'Etc/GMT-5'],
  ["set time zone 'Asia/Kolkata'", 'Asia/Kolkata'],
  ['set time zone -7', 'Etc/GMT+7'],
  ["set timezone to 'GMT-09:00'", 'Etc/GMT-9'],
  ['begin; set time zone 1; commit', 'Etc/GMT-1'],
  ['begin; set time zone 1; rollback', 'UTC'],
  ['begin; set time zone 1; set local time zone 2; commit', 'Etc/GMT-1'],
  [
    'begin; set time zone 1; savepoint a; set time zone 2; savepoint b; rollback to a; release a',
    'Etc/GMT-1',
  ],
  ['set time zone 1; reset all', 'UTC'],
])('after %s, the time zone is %s', (script, zone) => {
  const state = new SessionState([])
  for (const statement of parseScript(script)) state.apply(statement)
  expect(state.setting('timezone')).toBe(zone)
})

test.each([
  ['start transaction read only, isolation level repeatable read', true],
  ['begin; set transaction isolation level repeatable read read only; reset all', true],
  ['begin isolation level repeatable read; commit and chain', true],
  ['begin isolation level repeatable read; commit; begin', false],
  ['set session characteristics as transaction isolation level repeatable read; begin', true],
  [`begin; set default_transaction_isolation = 'repeatable read'`, false],
  [`set default_transaction_isolation = 'REPEATABLE READ'; begin isolation level read uncommitted`, false],
])('after %s, versions are fixed: %s', (script, isFixed) => {
  const state = new SessionState([])
  for (const statement of parseScript(script)) state.apply(statement)
  const [own, other] = isFixed ? ['repeatable read', 'read committed'] : ['read committed', 'repeatable read']
  expect([state.setting('transaction_isolation'), state.onQuery() !== undefined]).toEqual([own, isFixed])
  expect(() => state.apply(parsed(`set transaction isolation level ${other}`))).toThrow('before any query')
})

test('a failed transaction refuses statements, and its COMMIT rolls back', () => {
  const state = new SessionState([])
  state.apply(parsed('begin'))
  state.onError()
  expect(() => state.checkAllowed(parsed('select 1'))).toThrow('aborted')
  expect([state.apply(parsed('commit')), state.status]).toEqual(['ROLLBACK', 'idle'])
})

test.each([
  ['default_transaction_isolation', 'serializable'],
  ['client_encoding', 'latin1'],
  ['datestyle', 'german'],
  ['datestyle', 'iso, dmy'],
  ['search_path', 'other'],
  ['standard_conforming_strings', 'off'],
])('%s cannot be %s', (name, value) => {
  expect(() => new SessionState([[name, value]])).toThrow('can only be')
})
