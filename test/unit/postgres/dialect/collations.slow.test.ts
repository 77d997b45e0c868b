import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, test } from 'vitest'
import { testsPostgres, usePostgres } from '../../../support/postgres-server.ts'
import { connectTo, useListener } from '../../../support/postgres/use-listener.ts'

const NAMES = `de Vries|Adams|Zhou|adams|Ádám|De Vries|devries|de-Vries|Dean|O'Brien|O’Brien|Obama|Öztürk|Ozu|Núñez|Nuno|Nunn|van Dyk|Vance|_admin|a_b|ab|a.c|ann@b.org|ann.a@b.org|10|9|$5|Åberg|Łukasz|Яна|Adams|`
const hasGlibcLocales = existsSync('/usr/share/i18n/locales/en_US')

const QUERIES = [
  `select name from people where name < 'M' order by name`,
  `select id from people where name between 'a' and 'Dean' or name >= 'zz' order by id`,
  'select name from people order by name desc nulls last limit 12',
  'select distinct name from people order by 1',
  'select distinct on (name) name, id from people order by name, id desc',
  `select lower(name) || '!' as shout, count(*) from people group by 1 order by shout`,
  'select id % 3 as k, min(name), max(name), min(code), max(code) from people group by 1 order by max(name), k',
  `select greatest(name, 'M'), least(name, other.last, null) from people, (select max(name) as last from people) other order by id`,
  'select rank() over (order by name), min(name) over (partition by id % 2 order by id) from people order by id',
  `select string_agg(name, ',' order by name desc), array_agg(distinct name), string_agg(distinct name, ',') from people`,
  `select percentile_disc(0.4) within group (order by name), percentile_disc(array[0.2, 0.9]) within group (order by name),
    mode() within group (order by name) from people where name <> ''`,
  `select id from people where (name, id) > ('Dean', 3) order by name, id`,
  `select name < any(array['b', 'C']), name > all(select name from people where id < 3) from people order by id`,
  'select a.id, count(*) from people a join people b on a.name > b.name group by 1 order by 1',
  `select name from people union select 'Mole' order by 1`,
  `with sorted as (select name from people order by name) select array_agg(name) from sorted`,
  `select id from people order by case when id > 3 then name else coalesce(name, 'q') end, id`,
  'select (select name from people b where b.id = a.id + 1) as next from people a order by next',
  `select code from people where code < 'e' order by code, id`,
  `select id from people where tags < array['n'] order by tags, id`,
  `select id from people order by facts ->> 'name', id`,
  `select name from people where name collate "C" < 'a' order by name collate "C"`,
  'select bytes from people order by bytes',
  'select name from named order by name',
]

describe.runIf(testsPostgres)('in shoal_pg, a mirror', () => {
  const postgres = usePostgres()
  const server = useListener()
  let count = 0

  /** Mirrors the table `people` from a new database. */
  async function mirrored(database: string, column = '', before = '') {
    const name = `source_${++count}`
    await postgres().client.query(`create database ${name} template template0 ${database}`)
    const source = await connectTo(postgres().url, name)
    await source.client.query(`${before};
      create table people (id int primary key, name text ${column}, code char(12) ${column}, tags text[] ${column}, facts jsonb, bytes text collate "C");
      create view named as select name from people`)
    await source.client.query(
      `insert into people select id, n, n, array[n, 'x'], jsonb_build_object('name', n), n from unnest($1::text[]) with ordinality t(n, id)`,
      [[...NAMES.split('|'), null]],
    )
    const { mesh } = server.peer
    await mesh.execute('drop table if exists people')
    const refresh = (options = {}) =>
      mesh.mirrorPostgres(new URL(name, postgres().url).href, 'people', { into: 'people', ...options })
    await refresh()
    await mesh.execute('create or replace view named as select name from people')
    const dashboard = await connectTo(server.url(), 'shoal_pg')
    const agrees = async (queries: string[]) => {
      for (const sql of queries)
        expect.soft(await dashboard.values(sql).catch(String), sql).toEqual(await source.values(sql))
    }
    return { ...dashboard, agrees, refresh }
  }

  test('sorts by the collation of each column', async () => {
    await (await mirrored('', 'collate "sv-x-icu"')).agrees(QUERIES)
  })

  test('sorts by the default of its database, while other tables keep sorting by bytes', async () => {
    const { agrees, values, sqlstate } = await mirrored(`locale_provider icu icu_locale 'en-US'`)
    await agrees(QUERIES)
    await server.peer.mesh.execute(`create table own as select unnest(['a', 'B']) as name`)
    expect(await values('select own.name from own, people where id = 1 order by 1')).toEqual(['B', 'a'])
    expect(await sqlstate('select name from own union select name from people')).toBe('no error')
    expect(await sqlstate('select id from people order by row(name, id)')).toBe('0A000')
    expect(await sqlstate('select id from people order by md5(random()::text)')).toBe('no error')
  })

  test.runIf(hasGlibcLocales).for(['en_US', 'es_ES'])("sorts as glibc's %s does", async locale => {
    const output = join(postgres().folder, `${locale}.UTF-8`)
    await promisify(execFile)('localedef', ['--inputfile', locale, '--charmap', 'UTF-8', output])
    await (await mirrored(`locale '${locale}.UTF-8'`)).agrees(QUERIES.slice(0, 7))
  })

  test('refuses only the order of a collation that Shoal lacks, with two remedies', async () => {
    const numeric = `create collation digits (provider = icu, locale = 'en-u-kn-true')`
    const { agrees, values, refresh } = await mirrored('', 'collate digits', numeric)
    for (const sql of QUERIES.slice(0, 4))
      await expect(values(sql)).rejects.toThrow(/collation en-u-kn.*COLLATE "C".*sourceTypes: false/)
    await agrees([
      `select id from people where name = 'Zhou'`,
      'select name from people order by name collate "C"',
    ])
    await refresh({ sourceTypes: false })
    expect(await values('select max(name) from people')).toEqual(['Яна'])
  })

  test('is refreshed from a database that is not in UTF-8', async () => {
    await postgres().client.query(
      `create database latin template template0 encoding 'LATIN1' locale_provider icu icu_locale 'de'`,
    )
    const source = await connectTo(postgres().url, 'latin')
    await source.client.query(`create table towns as select unnest(array['Zug', 'aarau']) as name`)
    await server.peer.mesh.mirrorPostgres(new URL('latin', postgres().url).href, 'towns', { into: 'towns' })
    const { values } = await connectTo(server.url(), 'shoal_pg')
    expect(await values('select name from towns order by name')).toEqual(['aarau', 'Zug'])
  })
})
