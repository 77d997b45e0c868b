import { beforeEach, describe, expect, test, vi } from 'vitest'
import { Binder } from '../../../../src/sql/parser/binding/binder.ts'
import { useLocalTable } from '../../../support/sql/local-table.ts'

/** Texts that DuckDB's implicit casts would read as another value than the one that was meant. */

const { mesh, warnings, latest } = useLocalTable()

const [SHORT, ISO] = ['22/01/26', '2026-01-22']
const REFUSED = 'no year of four digits'

const ids = async (sql = 'from t', options = {}) =>
  (await mesh.sql(`select id from (${sql}) order by id`, options).collect()).map(({ id }) => id)

beforeEach(async () => {
  await mesh.execute(`
    create table t as select id, day::date as day, day::timestamp as wall, (day || ' 00:00:00Z')::timestamptz as instant
    from (values (1, '2025-12-01'), (2, '${ISO}'), (3, '2026-02-01')) v(id, day);
    create table s as select '${SHORT}' as day`)
})

describe('a constant with a short year', () => {
  test.each<[string, number[]]>([
    ['day > ?', [3]],
    ['? = wall', [2]],
    ['instant <= ?', [1, 2]],
    [`day between ? and '2027-01-01'`, [2, 3]],
    [`day not in ('2026-02-01', ?)`, [1]],
    ['(id, day) = (2, ?)', [2]],
    ['[day] = [?]', [2]],
    ['list_position([day], ?) = 1', [2]],
    ['greatest(day, ?) = day', [2, 3]],
    [`date_diff('day', ?, day) = 10`, [3]],
    ['id = 1 and ? in (select day from t)', [1]],
    ['day = (select ?)', [2]],
    [`day = ? || ''`, [2]],
    ['day > ?::date', [3]],
    ['day > date(?)', [3]],
    ['day > try_cast(? as timestamp)', [3]],
    ['list_contains([?]::date[], day)', [2]],
  ])('is refused in %s, until it is written as YYYY-MM-DD', async (condition, expected) => {
    const where = (text: string) => `from t where ${condition.replace('?', () => text)}`
    await expect(ids(where(`'${SHORT}'`))).rejects.toThrow(REFUSED)
    await expect(ids(where('$1'), { values: [SHORT], timeZone: 'Asia/Tokyo' })).rejects.toThrow(REFUSED)
    expect([await ids(where(`'${ISO}'`)), warnings]).toEqual([expected, []])
  })

  test('is refused in a list parameter and by a DataFrame', async () => {
    for (const condition of ['day in $1', 'day = any($1)', 'day = any($1::date[])'])
      await expect(ids(`from t where ${condition}`, { values: [[ISO, SHORT]] })).rejects.toThrow(REFUSED)
    const frame = mesh.read.table('t')
    for (const rows of [
      frame.where(e => e.day.gt(SHORT)),
      frame.where(e => e.instant.between(SHORT, ISO)),
      frame.where(e => e.day.isIn([ISO, SHORT])),
    ])
      await expect(rows.count()).rejects.toThrow(REFUSED)
  })

  test('changes nothing in DELETE, UPDATE, MERGE and replaceWhere', async () => {
    const replace = (day: string) =>
      mesh.sql('from t where id = 3').saveAsTable('t', { mode: 'overwrite', replaceWhere: `day > '${day}'` })
    for (const statement of [
      `delete from t where day > '${SHORT}'`,
      `delete from t where day > date '${SHORT}'`,
      `update t set id = 0 where wall > '${SHORT}'`,
      `merge into t using (select 1 as id) s using (id) when not matched by source and day > '${SHORT}' then delete`,
    ])
      await expect(mesh.execute(statement), statement).rejects.toMatchObject({
        code: 'SQL_INVALID',
        message: expect.stringMatching(/'22\/01\/26'.*write it as YYYY-MM-DD/),
      })
    await expect(replace(SHORT)).rejects.toThrow(REFUSED)
    expect((await latest()).version).toBe(0)
    await replace(ISO)
    await mesh.execute(`delete from t where day < '${ISO}'`)
    expect(await ids()).toEqual([2, 3])
  })

  test('is accepted with a year of four digits, and where it stays a text or is only tested', async () => {
    expect(await ids(`from t where day > '0022-01-26'`)).toEqual([1, 2, 3])
    const asText = `s.day = '${SHORT}'::varchar and try_cast('${SHORT}' as date) is null`
    expect([await ids(`select id from t, s where ${asText}`), warnings]).toEqual([[1, 2, 3], []])
  })

  test('is refused in a new view, and in one without sqlVersion until that is replaced', async () => {
    const sql = `select id from t, s where t.day > '${SHORT}' and t.day > date '${SHORT}' and t.day <> s.day`
    await expect(mesh.execute(`create view v as ${sql}`)).rejects.toThrow(REFUSED)
    mesh.files.write('/tables/v/_view.json', JSON.stringify({ version: 1, type: 'view', sql }))
    await expect(ids('from v')).rejects.toThrow(REFUSED)
    await mesh.execute(`create or replace view v as select id from t where day >= '${ISO}'`)
    expect([await ids('from v'), warnings]).toEqual([await ids(`from t where day >= '${ISO}'`), []])
  })
})

describe('a text column with a short year', () => {
  const PARSED = `(select strptime(day, '%d/%m/%y') as day from s)`

  test.each([
    't join ? s on t.day = s.day',
    't join ? s on s.day = t.instant',
    't join ? s using (day)',
    't natural join ?',
    't, ? s where t.wall in (s.day, null)',
    `t join ? s on trim(s.day::text) = make_date(2026, 1, id + 20)`,
    `(select id, strptime(day::text, '%Y-%m-%d') as day from t) join ? using (day)`,
  ])('is refused in %s, until it has a format or four digits', async from => {
    for (const tuning of [{}, { wholeBytes: 0, broadcastBytes: 0, parts: 3 }]) {
      const joined = (source: string) => ids(`select id from ${from.replace('?', source)}`, { tuning })
      await expect(joined('s')).rejects.toThrow(/22\/01\/26 is compared with a date.*strptime/)
      expect(await joined(PARSED)).toEqual([2])
      expect(await joined(`(select replace(day, '${SHORT}', '${ISO}') as day from s)`)).toEqual([2])
    }
  })

  test('is refused beside a list of Dates, and in the join of DataFrames', async () => {
    await expect(mesh.sql('from s where day in $1', { values: [[new Date(ISO)]] }).count()).rejects.toThrow(
      REFUSED,
    )
    await expect(mesh.sql('from t').toDF().join(mesh.read.table('s'), 'day').count()).rejects.toThrow(REFUSED)
  })

  test('is checked without renaming the column of its comparison', async () => {
    const matched = (text: string) =>
      ids(`from (select id, day = note from t, (select '${text}' as note)) where "(""day"" = note)"`)
    expect(await matched(ISO)).toEqual([2])
    await expect(matched(SHORT)).rejects.toThrow(REFUSED)
  })

  test('changes nothing as the key of a MERGE or DELETE', async () => {
    const merge = (source: string) =>
      mesh.execute(`merge into t using ${source} s on t.day = s.day when not matched by source then delete`)
    await expect(merge('s')).rejects.toThrow(REFUSED)
    await expect(mesh.execute('delete from t using s where t.day <> s.day')).rejects.toThrow(REFUSED)
    expect(await ids()).toEqual([1, 2, 3])
    await merge(PARSED)
    expect(await ids()).toEqual([2])
  })
})

describe('a written cast of a text with a short year', () => {
  const ADVISED = /22\/01\/26 is cast to a date.*strptime\(text, '%d\/%m\/%y'\)/

  test.each([
    'select day::date from ?',
    'select date(day) from ?',
    'select day::timestamp(3) from ?',
    `select (day || ' 00:00:00Z')::timestamptz from ?`,
    'select to_json(day)::date from ?',
    `select day::enum('${SHORT}', '${ISO}')::date from ?`,
    'select (select day from ?)::date',
    'select max(day)::date from ?',
    'select unnest([day])::date from ?',
    'select trim(day::date::text)::date from ?',
    'select trim(day)::date from ? group by trim(day)::date order by trim(day)::date',
    'select list_transform([day], lambda v: trim(v)::date)[1] from ?',
    `select columns(*)::date from (select date '${ISO}' as other, day from ?)`,
    `select case when '${ISO}' || left(day, 0) in $days then day::date end from ?`,
  ])('is refused in %s, and an ISO text is not', async query => {
    await mesh.execute(`create table iso as select '${ISO}' as day`)
    const values = query.includes('$days') ? { days: [new Date(ISO)] } : {}
    for (const tuning of [{}, { wholeBytes: 0, broadcastBytes: 0, parts: 3 }]) {
      const from = (table: string) => mesh.sql(query.replace('?', table), { values, tuning }).collect()
      await expect(from('s')).rejects.toThrow(/22\/01\/26.* is cast to a date/)
      expect(Object.values((await from('iso'))[0]!).at(-1)).toEqual(new Date(ISO))
    }
  })

  test.each(['', 'partitioned by (text)'])(
    'changes nothing in a table %s, until it has a format',
    async layout => {
      await mesh.execute(`
      create table n (id int, text text, day date) ${layout};
      insert into n values (1, '${SHORT}', '${ISO}')`)
      for (const statement of [
        `delete from n where text::date < date '2026-01-01'`,
        'update n set day = text::date',
        `update n set text = text::date::text`,
        'insert into n (id, day) select 2, day::date from s',
        'merge into n using s on true when matched then update set day = s.day::date',
      ])
        await expect(mesh.execute(statement), statement).rejects.toThrow(ADVISED)
      const values = [SHORT]
      await expect(mesh.execute('delete from n where day > trim($1)::date', { values })).rejects.toThrow(
        ADVISED,
      )
      await mesh.execute(`delete from n where strptime(text, '%d/%m/%y') < date '2026-01-01'`)
      expect(await ids('from n where day = strptime(text, $1)', { values: ['%d/%m/%y'] })).toEqual([1])
    },
  )

  test('gives NULL in TRY_CAST and TRY, and keeps the names of its columns', async () => {
    const rows = mesh.sql(
      `select try_cast(day as date), try(day::date), replace(day, day, $1)::date from s`,
      { values: [ISO] },
    )
    expect(await rows.collect()).toEqual([
      {
        'TRY_CAST("day" AS "DATE")': null,
        'TRY(CAST("day" AS "DATE"))': null,
        'CAST("replace"("day", "day", $1) AS DATE)': new Date(ISO),
      },
    ])
    const inner = mesh.sql('select r from (select try_cast(day as date) from s) r')
    expect(await inner.collect()).toEqual([{ r: { 'TRY_CAST("day" AS "DATE")': null } }])
    const named = mesh.sql('select "CAST(""day"" AS ""DATE"")" from (select day::date from s)')
    await expect(named.collect()).rejects.toThrow(ADVISED)
  })

  test('is checked once by a DataFrame', async () => {
    const parsed = vi.spyOn(Binder.prototype, 'expression')
    const hasCheck = () => parsed.mock.calls.some(([sql]) => sql.includes('is cast to a date'))
    const frame = mesh.read.table('s').select(e => ({ day: e.day.cast('DATE') }))
    await expect(frame.collect()).rejects.toThrow('parseDate')
    expect(hasCheck()).toBe(false)
    await expect(mesh.sql('select day::date from s').collect()).rejects.toThrow(ADVISED)
    expect(hasCheck()).toBe(true)
  })

  test('is refused by a view, also without sqlVersion', async () => {
    const sql = 'select year(day::date)::int + year(try_cast(day as date))::int as id from s'
    await mesh.execute(`create view checked as ${sql}`)
    await expect(mesh.read.table('checked').collect()).rejects.toThrow(ADVISED)
    mesh.files.write('/tables/v/_view.json', JSON.stringify({ version: 1, type: 'view', sql }))
    await expect(ids('from v')).rejects.toThrow(ADVISED)
  })
})

test.each([
  [`wall >= '${ISO} 00:00:00.0000001'`, 'at most six digits', `wall >= '${ISO} 00:00:00.000001'`, [1, 2]],
  [`day not in ('${ISO},2026-02-01')`, 'a value of its own', `day not in ('${ISO}', '2026-02-01')`, [2, 3]],
  [`id * '1.5' > 5`, 'give it as a number', 'id * 1.5 > 5', [1, 2, 3]],
  [`greatest(id, '1.5') = 2`, 'give it as a number', 'greatest(id, 1.5) = 2', [1, 3]],
  [`'1.5' in [id]`, 'give it as a number', '1.5 in [id]', [1, 2, 3]],
])('a DELETE is refused for %s, until it follows the advice', async (misread, advice, corrected, left) => {
  await expect(mesh.execute(`delete from t where ${misread}`)).rejects.toThrow(advice)
  await mesh.execute(`delete from t where ${corrected}`)
  expect([await ids(), warnings]).toEqual([left, []])
})

test('a text keeps its fraction beside a subquery, and where DuckDB computes with a DOUBLE', async () => {
  expect(await ids(`from t where '1.5' in (select id from t)`)).toEqual([])
  expect([await ids(`from t where id::decimal(9,2) - '0.004' < 1`), warnings]).toEqual([[1], []])
})

describe('a text column with a fraction', () => {
  const ROUNDED = /1\.54.* is compared with .* would be rounded: compare texts.*code = '7'.*DECIMAL\(38,10\)/
  const create = (layout = '') =>
    mesh.execute(
      `create table n (id int, txt text) ${layout}; insert into n values (1, '1.54'), (2, '2'), (3, '2.00'), (4, '-7'), (5, null)`,
    )

  test.each<[string, number[], unknown[]?]>([
    ['? = 2', [2, 3]],
    ['? <> 2', [1, 4]],
    ['? is distinct from 2', [1, 4, 5]],
    ['? in (2, 1000, -7)', [2, 3, 4]],
    ['? in (1.5, 1000)', []],
    ['? = id', [2]],
    ['? = id + 1', []],
    ['? = (select count(*) - 1 from t)', [2, 3]],
    ['case ? when 2 then true end', [2, 3]],
    ['? = $1', [2, 3], [2]],
    ['? in ($1, $2)', [2, 3, 4], [2n, -7]],
    ['? in $1', [2, 3], [[2, 9]]],
  ])('is refused in %s, until it is cast', async (condition, expected, values = []) => {
    await create()
    const where = (text: string) => ids(`from n where ${condition.replace('?', text)}`, { values })
    for (const text of ['txt', 'trim(txt)', `(json_object('a', txt) ->> 'a')`])
      await expect(where(text), text).rejects.toThrow(ROUNDED)
    expect(await where('txt::decimal(38,10)')).toEqual(expected)
    await mesh.execute('delete from n where id = 1')
    expect([await where('txt'), warnings]).toEqual([expected.filter(id => id !== 1), []])
  })

  test.each([`code = '1234567890123456789'`, 'code::DECIMAL(38,10) = 1234567890123456789'])(
    'keeps long ids apart with the advised %s',
    async advised => {
      await mesh.execute(
        `create table n as from (values (1, '1234567890123456789'), (2, '1234567890123456790'), (3, '1.54')) v(id, code)`,
      )
      await expect(mesh.execute('delete from n where code = 1234567890123456789')).rejects.toThrow(ROUNDED)
      await mesh.execute(`delete from n where ${advised}`)
      expect(await ids('from n')).toEqual([2, 3])
    },
  )

  test('is compared where all its places fit', async () => {
    await create()
    expect(await ids('from n where txt = 1.54')).toEqual([1])
    expect(await ids('from n where txt in (2, $1)', { values: [1.54] })).toEqual([1, 2, 3])
    expect(await ids(`from n where txt = '2' or length(txt) = 2`)).toEqual([2, 4])
  })

  test.each([
    ['15e-1', 'text'],
    ['1.5', 'json'],
    ['1.5', `enum('1.5', '2')`],
  ])('is refused as %s of the type %s', async (fraction, type) => {
    const joined = (text: string) =>
      ids(`from t, (select replace(day, day, '${text}')::${type} as v from s) where v = id`)
    await expect(joined(fraction)).rejects.toThrow('would be rounded')
    expect(await joined('2')).toEqual([2])
  })

  test('is refused in joins and by DataFrames', async () => {
    await create()
    for (const tuning of [{}, { wholeBytes: 0, broadcastBytes: 0, parts: 3 }])
      for (const from of ['t join n on t.id = txt', 't join (select txt as id from n) using (id)'])
        await expect(ids(`select t.id from ${from}`, { tuning })).rejects.toThrow(ROUNDED)
    const frame = mesh.read.table('n')
    for (const rows of [
      frame.where(e => e.txt.eq(2)),
      frame.where(e => e.txt.isIn([2, 3])),
      frame.where(e => e.txt.isIn([...Array(2000).keys()])),
      frame.select(e => ({ id: e.txt })).join(mesh.read.table('t'), 'id'),
    ])
      await expect(rows.count()).rejects.toThrow(ROUNDED)
  })

  test.each(['', 'partitioned by (txt)'])('changes nothing in a table %s', async layout => {
    await create(layout)
    for (const statement of [
      'delete from n where txt = 2',
      'update n set id = 0 where txt in (2, 3)',
      'delete from t using n where t.id = n.txt',
      'merge into t using n on t.id = n.txt when matched then delete',
      'merge into n using t on t.id = n.txt when matched then delete',
    ])
      await expect(mesh.execute(statement), statement).rejects.toThrow(ROUNDED)
    await expect(
      mesh.sql('from n where id = 2').saveAsTable('n', { mode: 'overwrite', replaceWhere: 'txt = 2' }),
    ).rejects.toThrow(ROUNDED)
    await mesh.execute('delete from n where txt::decimal(9,2) = 2')
    expect([await ids('from n'), await ids()]).toEqual([
      [1, 4, 5],
      [1, 2, 3],
    ])
  })

  test('is refused in a view without sqlVersion too', async () => {
    await create()
    const sql = 'select id from n where txt = 2'
    mesh.files.write('/tables/v/_view.json', JSON.stringify({ version: 1, type: 'view', sql }))
    await expect(ids('from v')).rejects.toThrow('would be rounded')
  })
})

test.each<[string, number[], unknown[]?]>([
  ['l = [1.5]', []],
  ['l > [1.5]', [2, 3]],
  ['l in ([1.5], [3])', [3]],
  ['l between [1.4] and [2.6]', [2]],
  ['l = list_sort([1.5])', []],
  ['l = $1', [], [[1.5]]],
  [`s = {name: 'a', id: 1.5}`, []],
  [`(day, id) >= (date '${ISO}', 2.4)`, [3]],
  ['(id, 0) > ($1, 0)', [2, 3], [1.5]],
  [`[day] = [timestamp '${ISO} 10:00:00']`, []],
])('the constant in %s is not rounded', async (condition, expected, values = []) => {
  await mesh.execute(`create table n as select id, day, [id] as l, {name: 'a', id: id} as s from t`)
  expect(await ids(`from n where ${condition}`, { values })).toEqual(expected)
  await mesh.execute(`delete from n where ${condition}`, { values })
  expect([await ids('from n'), warnings]).toEqual([[1, 2, 3].filter(id => !expected.includes(id)), []])
})

test('a constant struct with a fraction is not rounded beside a text', async () => {
  const where = (day: string) => ids(`from t where {d: day, n: id} in ({d: ${day}, n: 1.5})`)
  expect(await where(`'${ISO}'`)).toEqual([])
  expect(await where(`date '${ISO}'`)).toEqual([])
})
