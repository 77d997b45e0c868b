import { afterEach, describe, expect, test, vi } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import type { SqlOptions } from '../../../../src/sql/api/table-registry.ts'
import { Binder } from '../../../../src/sql/parser/binding/binder.ts'
import { allowFallback } from '../../../support/sql/fallbacks.ts'

/** A DATE that has been a `Date` in JavaScript keeps its day in every time zone. */

// Clocks change in Los Angeles on March 8.
const [FIRST, SECOND] = [new Date('2026-03-07'), new Date('2026-03-09')]
const CREATE = `create table t as from (values (date '2026-03-07', 1), (date '2026-03-09', 2)) v(day, n)`

async function open(timeZone?: string) {
  const warnings: string[] = []
  const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
  await mesh.execute(CREATE)
  const tables = { s: mesh.table('t').map(row => ({ ...row })) }
  const defaults = { tables, integers: 'number', ...(timeZone && { timeZone }) } as const
  const column = async (sql: string, options?: Omit<SqlOptions, 'columns'>) =>
    (await mesh.sql(sql, { ...defaults, ...options }).collect()).map(row => Object.values(row)[0])
  const run = (sql: string, values: SqlOptions['values'] = []) => mesh.execute(sql, { ...defaults, values })
  return { mesh, warnings, column, run, [Symbol.asyncDispose]: () => mesh[Symbol.asyncDispose]() }
}

describe.each(['Europe/Berlin', 'America/Los_Angeles'])('in %s', timeZone => {
  test('a parameter at midnight UTC is a day against a DATE', async () => {
    await using db = await open(timeZone)
    for (const [condition, wanted] of [
      ['day < $1', [1]],
      ['$1 <= day', [2]],
      ['day between $1 and $1', [2]],
      ['day not in ($1, null::date) or day in [$1]', [2]],
      ['day = $1 - interval 2 day', [1]],
      ['day + interval 2 day = $1', [1]],
      ['day = date_add($1, interval 0 day)', [2]],
      ['day = $1::date', [2]],
      [`day - $1 = interval 0 day`, [2]],
      ['(day, n) = ($1, 2) and (day, n) in (($1, 2), ($1, 3))', [2]],
      ['day = (with p as (select $1 as d) select max(d) from p)', [2]],
      ['exists (select 1 where t.day >= $1)', [2]],
    ] as const)
      expect(await db.column(`select n from t where ${condition}`, { values: [SECOND] }), condition).toEqual(
        wanted,
      )
    for (const condition of ['day in $1', 'day = any($1)', 'day in (select unnest($1))', 'list_has($1, day)'])
      expect(
        await db.column(`select n from t where ${condition}`, { values: [[SECOND]] }),
        condition,
      ).toEqual([2])
  })

  test('other instants stay instants', async () => {
    await using db = await open(timeZone)
    const both = `select n from t where day = $1 and $1 = timestamptz '2026-03-09 00:00:00Z'`
    expect(await db.column(both, { values: [SECOND] })).toEqual([2])
    const [local] = await db.column(`select timestamptz '2026-03-09'`)
    expect(await db.column(`select n from t where day >= timestamptz '2026-03-09'`)).toEqual([2])
    expect(await db.column('select n from t where day = $1', { values: [local as Date] })).toEqual([2])
    expect(
      await db.column(`select n from t where day = timestamptz '2026-03-09 00:00:00Z' or day > $1`, {
        values: [SECOND],
      }),
    ).toEqual([])
    const events = db.mesh.range(0, 24).map(hour => ({ ts: new Date(Date.UTC(2026, 2, 9, hour)) }))
    await events.saveAsTable('stored')
    const days = (await events.collect()).map(({ ts }) => ts.toLocaleDateString('sv', { timeZone }))
    for (const from of ['events', 'stored'])
      expect(
        await db.column(`select ts::date::text from ${from} order by ts`, { tables: { events } }),
      ).toEqual(days)
  })

  test('a column of days that has passed through map matches its DATE column', async () => {
    await using db = await open(timeZone)
    await db.mesh
      .table('t')
      .map(row => ({ ...row }))
      .saveAsTable('u')
    await db.mesh.table('u').saveAsParquet('/u')
    for (const [sql, wanted] of [
      ['select day from s join t using (day) order by 1', [FIRST, SECOND]],
      ['select day from t natural full join u order by 1', [FIRST, SECOND]],
      [`select count(*) from t join '/u' p on p.day >= t.day`, [3]],
      ['select count(*) from t join s on s.day = t.day', [2]],
      ['select count(*) from t where day in (select day from s)', [2]],
      ['select count(*) from t where exists (from u where u.day between t.day and t.day)', [2]],
      ['with c(d) as (select max(day) from s) select n from t, c where day < d', [1]],
      ['select s.day::date from s group by day::date having day::date > $$2026-03-07$$', [SECOND]],
      ['select coalesce(s.day, t.day) from t left join s on s.n = t.n + 1 order by t.n', [SECOND, SECOND]],
      ['from t except from s', []],
      ['select count(*) from t, (select null as d union all select day from s) where day = d', [2]],
    ] as const)
      expect(await db.column(sql), sql).toEqual(wanted)
    const cast = db.mesh.sql('select day::date from u', { timeZone })
    expect(await cast.columns()).toEqual([{ name: 'CAST("day" AS "DATE")', type: 'DATE' }])
    expect(db.warnings).toEqual([])
  })

  test('each of several columns of Dates is judged on its own, also after a save as JSON', async () => {
    await using db = await open(timeZone)
    const hour = new Date('2026-03-09T01:00:00Z')
    const times = Object.fromEntries([0, 1, 2, 3, 4].map(at => [`at${at}`, hour]))
    const wide = db.mesh.parallelize([{ first: FIRST, second: SECOND, ...times }])
    await wide.saveAsJsonLines('/wide')
    for (const from of ['wide', `'/wide'`]) {
      const sql = `select n from t, ${from} where day between first and second and first::date < at1 order by n`
      expect(await db.column(sql, { tables: { wide } }), from).toEqual([1, 2])
    }
  })

  test('statements and saves keep the day', async () => {
    await using db = await open(timeZone)
    const days = (table: string) => db.column(`select day from ${table} order by n`)
    await db.run('create table p (day date, n integer) partitioned by (day); insert into p from s')
    await db.run(`insert into p values ($1, 3), ('2026-03-07', 4); update p set day = $2 where n = 2`, [
      SECOND,
      FIRST,
    ])
    expect(await days('p')).toEqual([FIRST, FIRST, SECOND, FIRST])
    await db.mesh
      .table('t')
      .map(row => ({ ...row }))
      .saveAsTable('u')
    const upsert = 'using (day) when matched then update set * when not matched then insert *'
    await db.run(`merge into u using t ${upsert}; merge into t using u ${upsert}`)
    expect([await days('t'), await days('u')]).toEqual([
      [FIRST, SECOND],
      [FIRST, SECOND],
    ])
    await db.mesh
      .sql('from u', { timeZone })
      .saveAsParquet('/out', { columns: { day: 'DATE', n: 'INTEGER' } })
    expect(await days(`'/out'`)).toEqual([FIRST, SECOND])
    const merged = await db.run(`merge into t using (select $1 as day, 2 as n) v ${upsert}`, [SECOND])
    expect(merged.rowCounts).toEqual({ updated: 1, deleted: 0, inserted: 0 })
    await db.run('delete from t where day < $1; delete from p where day in $2', [SECOND, [FIRST]])
    expect([await days('t'), await days('p')]).toEqual([[SECOND], [SECOND]])
  })

  test('data skipping reads only the file of the day', async () => {
    await using db = await open(timeZone)
    await db.run(`insert into t values ('2026-03-10', 3)`)
    const [, later] = await db.column(
      `select filename from delta_scan('/tables/t', filename = true) group by 1 order by min(n)`,
    )
    await db.mesh.files.store.remove(String(later), { skipTrash: true })
    await expect(db.column('select sum(n) from t')).rejects.toThrow(String(later))
    for (const [condition, value] of [
      ['day = $1', SECOND],
      ['day in $1', [SECOND]],
      ['day in $1', ['2026-03-09']],
    ] as const)
      expect(await db.column(`select n from t where ${condition}`, { values: [value] })).toEqual([2])
  })
})

test('conditions without a Date, and lists of the right type, need no probe of their own', async () => {
  await using db = await open('Europe/Berlin')
  const probes = vi.spyOn(Binder.prototype, 'failureOf')
  const sums = Array.from(
    { length: 20 },
    (_, at) => `count(*) filter (x.n > ${at} or x.n + ${at} in $2) as c${at}`,
  )
  expect(await db.column(`select ${sums.join()} from t x where day < $1`, { values: [SECOND, [1]] })).toEqual(
    [1],
  )
  expect(probes.mock.calls.length).toBeLessThan(10)
  probes.mockRestore()
})

test('a query that excludes many columns from * converts its days', async () => {
  await using db = await open('Europe/Berlin')
  const names = 'abcdefghijkl'.split('').map(letter => `${letter}1`)
  const from = `(select n, ${names.map(name => `0 as ${name}`).join()} from t where day = $1) w`
  const sql = `select * exclude (${names.map(name => `w.${name}`).join()}) from ${from}`
  expect(await db.column(sql, { values: [SECOND] })).toEqual([2])
})

test('a query that runs as written is refused until it states what its Dates mean', async () => {
  allowFallback('does not print')
  await using db = await open('Europe/Berlin')
  const found = (value: string, given = SECOND) =>
    db.column(`select 1 operator(main.*) n from t where day = ${value}`, { values: [given] })
  await expect(found('$1')).rejects.toThrow(`write ($1 AT TIME ZONE 'UTC')::DATE for the day`)
  expect(await found(`($1 AT TIME ZONE 'UTC')::DATE`)).toEqual([2])
  expect(await found('$1::TIMESTAMPTZ')).toEqual([])
  expect(await found('$1', new Date(SECOND.getTime() + 1))).toEqual([])

  const joined = (value: string, seen: Date) =>
    db.column(`select 1 operator(main.*) n from t, e where day = ${value}`, {
      tables: { e: db.mesh.parallelize([{ seen }]) },
    })
  await expect(joined('seen', SECOND)).rejects.toThrow('"seen" has Dates at midnight UTC')
  expect(await joined(`(e.seen AT TIME ZONE 'UTC')::DATE`, SECOND)).toEqual([2])
  expect(await joined('seen', new Date(SECOND.getTime() + 1))).toEqual([])
})

test('IN with a list parameter converts text as = does', async () => {
  await using db = await open()
  for (const [condition, list] of [
    ['day in $1', ['2026-03-09']],
    ['day not in $1', ['2026-03-07']],
    ['day = any($1)', ['2026-03-09', null]],
    ['n in $1', ['2']],
    ['n::text in $1', [2]],
    ['day::timestamp in $1', ['2026-03-09 00:00']],
    ['n::text in $1', ['2']],
  ] as const)
    expect(await db.column(`select n from t where ${condition}`, { values: [list] }), condition).toEqual([2])
  await expect(db.column('from t where day in $1', { values: [['soon']] })).rejects.toThrow('soon')
})

test('100,000 values work as one list, and are refused with that remedy as literals or parameters', async () => {
  await using db = await open()
  const ids = Array.from({ length: 100_000 }, (_, at) => at * 2)
  // Searching the list for each row would take a minute.
  const sql = 'select count(*) from range(2_000_000) r(n) where n not in $1'
  expect(await db.column(sql, { values: [[...ids, null]] })).toEqual([1_900_000])
  const refusal = /IN lists \d+ \w+ at most, not 100000.*IN \$ids/
  await expect(db.column(`from t where n in (${ids.join()})`)).rejects.toThrow(refusal)
  await expect(db.run(`delete from t where n in (${ids.map(() => '?').join()})`, ids)).rejects.toThrow(
    refusal,
  )
})

describe('a run outside UTC', () => {
  afterEach(() => void vi.unstubAllEnvs())
  const INSTANT = `timestamptz '2026-06-01 23:30:00Z'`
  async function warningsOf(queries: readonly string[], timeZone?: string): Promise<string[]> {
    vi.stubEnv('SHOAL_RUN_ID', '0123456789ab/0')
    vi.stubEnv('TZ', 'Europe/Berlin')
    await using db = await open(timeZone)
    for (const sql of queries) await db.column(sql, { values: sql.includes('$1') ? [SECOND] : [] })
    return db.warnings
  }

  test.each([
    `select (${INSTANT})::date`,
    'select hour(day) from s',
    `from s where day > '2026-03-08'`,
    'select localtimestamp::text',
  ])('is warned once of %s', async sql => {
    expect(await warningsOf([sql, sql])).toEqual([expect.stringContaining(`timeZone: 'Europe/Berlin'`)])
  })

  test('is not warned if the query names its zone, or gives the same result in both', async () => {
    expect(await warningsOf([`select (${INSTANT})::date`], 'UTC')).toEqual([])
    const neutral = [
      `select now() - interval 1 hour > ${INSTANT}, epoch(${INSTANT}), date_trunc('hour', ${INSTANT})`,
      `select (${INSTANT} at time zone 'Asia/Tokyo')::date, year(day) from t where day < $1`,
      'select max(s.day) from t join s using (day) where s.day = t.day',
    ]
    expect(await warningsOf(neutral)).toEqual([])
  })
})
