import { beforeAll, describe, expect, test } from 'vitest'
import { POSTGRES } from '../../../src/postgres/config.ts'
import { testsPostgres } from '../../support/postgres-server.ts'
import { binaryOf, useMirrors } from '../../support/postgres/mirrors.ts'
import { connectTo, override } from '../../support/postgres/use-listener.ts'

const COLUMNS = `select column_name::text, data_type::text, udt_name::text, character_maximum_length::int, datetime_precision::int,
  interval_type::text, numeric_precision::int, is_nullable::text from information_schema.columns where table_name = 'films' order by ordinal_position`
const KEY = `select constraint_name::text, column_name::text from information_schema.table_constraints
  join information_schema.key_column_usage using (constraint_name) where constraint_type = 'PRIMARY KEY' and constraint_name like 'films%'
  order by ordinal_position`
const LABELS = `select typname, enumlabel from pg_type t join pg_enum on enumtypid = t.oid order by typname, enumsortorder`
const OID = `select oid from pg_class where relname = 'films'`

describe.runIf(testsPostgres)("the catalog of a mirror's types", () => {
  const { server, source, mirror, connect, execute } = useMirrors()
  beforeAll(async () => {
    await source(`create type rating as enum ('G', 'PG', 'R'); create type secret as enum ('hidden');
      create table films (id int, part char(2), rating rating, earlier rating[], title varchar(20), length interval hour to minute,
        starts time(0), doc jsonb, price numeric, fee money, primary key (id, part));
      insert into films (id, part, rating, earlier) values (1, 'a', 'PG', '{G}');
      create table files (v secret)`)
    await mirror('films')
    await mirror('files')
  })

  test("in shoal_pg has the source's columns, enums and key, and elsewhere none of them", async () => {
    const { agrees, values } = await connect()
    const plain = await connectTo(server.url())
    const oid = await plain.values(OID)
    for (let round = 0; round < 2; round++) {
      await agrees(COLUMNS, KEY, LABELS)
      expect(await values(OID)).toEqual(oid)
      const { rows } = await plain.result(COLUMNS)
      expect(rows.map(row => row[2]).join(' ')).toBe('int4 text text _text text text text text numeric text')
      expect(rows.map(row => row[7])).not.toContain('NO')
      expect([await plain.values(KEY), await plain.values(LABELS)]).toEqual([[], []])
    }
  })

  test('explains the OIDs of results and parameters', async () => {
    const { client, result, values } = await connect()
    const { fields } = await result('select rating, earlier from films')
    const [item, array] = fields.map(({ dataTypeID }) => dataTypeID)
    expect(await values('select typname, typtype, typarray from pg_type where oid = $1', [item])).toEqual([
      'rating',
      'e',
      String(array),
    ])
    expect(
      await values('select typelem, format_type(oid, null) from pg_type where oid = $1', [array]),
    ).toEqual([String(item), 'rating[]'])
    expect(await values(`select enum_range(null::rating), pg_typeof('G'::rating)`)).toEqual([
      '{G,PG,R}',
      'rating',
    ])
    await expect(values('select pg_typeof(rating) from films')).rejects.toThrow('use both films and')
    // The array names the type of its items, and then has one of them, "G".
    expect(await binaryOf(client, 'select earlier from films')).toContain(
      `${item!.toString(16)}00000001000000010000000147`,
    )
    // node-postgres sends a buffer in the binary format.
    const query = { text: 'select id from films where rating = $1', values: [Buffer.from('PG')] }
    expect((await client.query(query)).rows).toEqual([{ id: '1' }])
  })

  test("shows a reader only its own tables' enums", async () => {
    await server.addReader('viewer', 'a long password', ['films'])
    await (await connect()).values('select v from files')
    const { values } = await connect(server.url('viewer', 'a long password'))
    expect(await values(LABELS)).toEqual(['rating', 'G', 'rating', 'PG', 'rating', 'R'])
    expect(await values(`select max(rating) from films`)).toEqual(['PG'])
    for (const table of ['films', 'films, files'])
      await expect(values(`select 'hidden'::secret from ${table}`)).rejects.toThrow(/does not exist/)
  })

  test('shows a reader the keys of its own tables in all views of information_schema', async () => {
    await source('create table codes (id int primary key)')
    await mirror('codes')
    await server.addReader('keys', 'a long password', ['films'])
    const { agrees, values } = await connect(server.url('keys', 'a long password'))
    await agrees(
      KEY,
      `select column_name::text from information_schema.constraint_column_usage where constraint_name = 'films_pkey' order by 1`,
      `select check_clause::text from information_schema.check_constraints join information_schema.table_constraints
        using (constraint_name) where table_name = 'films' order by 1`,
    )
    for (const view of ['constraint_column_usage', 'constraint_table_usage', 'key_column_usage'])
      expect(
        await values(
          `select distinct table_name from information_schema.${view} where table_schema = 'public'`,
        ),
      ).toEqual(['films'])
    expect(
      await values(`select has_table_privilege('films', 'insert'), pg_has_role('postgres', 'usage')`),
    ).toEqual(['f', 'f'])
  })

  test('follows a refresh, and gives way to tables of the same names', async () => {
    override(POSTGRES, { tableListMs: 0 })
    const { agrees, values } = await connect()
    await agrees(LABELS)
    await source(`alter type rating add value 'PG-13' before 'R'`)
    await mirror('films')
    await agrees(COLUMNS, KEY, LABELS)
    await execute(
      'create table rating (n int); create table films_pkey (n int); create table _rating_2 (n int)',
    )
    expect(await values(KEY)).toEqual(['films_pkey_2', 'id', 'films_pkey_2', 'part'])
    expect(await values(LABELS)).toContain('rating_2')
    expect(await values('select max(f.rating) from films f left join rating on true')).toEqual(['PG'])
    await execute('drop table films; drop table files')
    expect(await values(LABELS)).toEqual([])
  })
})
