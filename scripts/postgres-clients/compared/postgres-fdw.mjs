/** postgres_fdw on library.sql. The foreign tables are in the server at REFERENCE_URL. */
import { Client } from 'pg'
import { printReads } from './print-reads.mjs'

const remote = new URL(process.argv[2])
const database = `from_${remote.port}`
const local = new URL(process.env.REFERENCE_URL)

async function connect() {
  const client = new Client({ connectionString: local.href, types: { getTypeParser: () => text => text } })
  await client.connect()
  return client
}

const owner = await connect()
await owner.query(`create database ${database}`)
await owner.end()
local.pathname = database
const client = await connect()
await client.query(`create extension postgres_fdw;
  create server remote foreign data wrapper postgres_fdw
    options (host '${remote.hostname}', port '${remote.port}', dbname '${remote.pathname.slice(1)}', fetch_size '3');
  create user mapping for current_user server remote options (user '${remote.username}', password '${remote.password}');
  import foreign schema public from server remote into public`)

const titles = where => `select title from books where ${where} order by id`
const scripts = {
  'imported columns': `select table_name, column_name, udt_name, numeric_precision, numeric_scale
    from information_schema.columns where table_schema = 'public' order by 1, ordinal_position`,
  'all types': 'table authors order by id; table books order by id; table reviews order by id',
  filters: titles('(price >= 10.05 or price is null) and id not in (2, 6)'),
  'contains an underscore': titles(`title like '%e\\_c%'`),
  'regular expression': titles(`title ~* '^snake'`),
  arrays: titles(`'code' = any(tags) or tags && array['a, b']`),
  dates: titles(`published >= '2026-01-01 00:00+01'`),
  'integer division': titles('pages / 100 = 1'),
  page: 'select id from books order by price desc, id limit 3 offset 1',
  join: 'select name, title from authors a full join books b on a.id = author_id order by a.id, b.id',
  'relations as JSON': `select a.id, json_agg(b order by b.id) from authors a left join books b on a.id = author_id
    group by 1 order by 1`,
  'whole rows of a join': 'select a, b from authors a join books b on a.id = author_id order by b.id',
  parameters: 'select (select max(stars) from reviews where book_id = b.id) from books b order by id',
  aggregates: `select count(distinct price), sum(copies), round(avg(price), 2), string_agg(title, ', ' order by id) from books`,
  'averages (other digits)': 'select avg(price), avg(pages) from books',
  months: `select date_trunc('month', written), sum(stars) from reviews group by 1 having count(*) > 1 order by 1`,
  'repeated scan': `begin; set local enable_material = off;
    select n, id from generate_series(4, 6) n left join books on id > n order by 1, 2; commit`,
  transaction:
    'begin; select count(*) from books; savepoint s; select count(*) from reviews; rollback to s; select max(id) from books; commit',
  analyze: `analyze books; select attname, null_frac, n_distinct from pg_stats where tablename = 'books' order by 1`,
}

async function rowsOf(text) {
  return [await client.query({ text, rowMode: 'array' })].flat().flatMap(result => result.rows)
}

await printReads(
  Object.fromEntries(Object.entries(scripts).map(([name, text]) => [name, () => rowsOf(text)])),
)
await client.end()
