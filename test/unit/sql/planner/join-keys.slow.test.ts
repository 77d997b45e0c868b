import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { parseSqlType, sqlName } from '../../../../src/rows/types/duckdb-types.ts'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { comparedType } from '../../../../src/sql/planner/keys/key-types.ts'
import { Binder } from '../../../../src/sql/parser/binding/binder.ts'
import { scattered } from '../../../support/sql/scattered.ts'
import { tempFolder } from '../../../support/temp-folder.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import type { LocalDatasets } from '../../../../src/sql/api/local-datasets.ts'

const pick = (salt: number, count: number): string => `(hash(i, ${salt}) % ${count})::bigint`
const TABLES = {
  events: `select 1 as tenant, ${pick(1, 8192)} as user_id, ${pick(2, 8192)} as page_id, ${pick(3, 2)} as kind,
    case when i % 10 = 0 then user_id end as buyer_id, {'id': user_id} as who from range(16384) t(i)`,
  users: `select 1 as tenant, i as user_id, i::varchar as code, ${pick(4, 8192)} as team_id from range(8192) t(i) order by hash(i)`,
  teams: `select 1 as tenant, i as team_id from range(8192) t(i) order by hash(i)`,
  days: `select i as day, md5(i::varchar) as note from range(16384) t(i)`,
  visits: `select i // 8 as day from range(16384) t(i)`,
}
const tables = Object.fromEntries(Object.keys(TABLES).map(name => [name, `/${name}.parquet`]))
const tuning = { wholeBytes: 2 ** 10, broadcastBytes: 2 ** 14, parts: 4 }

const files: Record<string, Uint8Array> = {}
let judge: Judge
let local: LocalDatasets
beforeAll(async () => {
  judge = await Judge.open()
  await using folder = await tempFolder('keys')
  for (const [name, sql] of Object.entries(TABLES)) {
    const path = join(folder.path, name)
    await judge.run(`create table ${name} as ${sql}`)
    await judge.run(`copy ${name} to $1 (format parquet, row_group_size 2048)`, [path])
    files[`/${name}.parquet`] = await readFile(path)
  }
  local = createLocal({ files })
})
afterAll(() => judge[Symbol.dispose]())

const QUICK = [
  ['a key of two columns', `events join users using (tenant, user_id)`],
  [
    'NULL keys that an outer join keeps',
    `(select buyer_id from events) left join users on buyer_id = team_id`,
  ],
]
const SLOW = [
  ['NULL keys that a join drops', `events join users on buyer_id = users.user_id`],
  ['NULL keys of a full join', `events full join users on buyer_id = users.user_id`],
  [
    'NULL keys on one side of IS NOT DISTINCT FROM',
    `events join users on buyer_id is not distinct from users.user_id`,
  ],
  ['keys of two types', `events e join users u on e.user_id = u.code`],
  ['a field and a method call', `events join users on who.id::varchar = code.trim()`],
  [
    'a tenant that all tables share',
    `events join users using (tenant, user_id) join teams using (tenant, team_id)`,
  ],
  ['a key from unnest', `(select unnest([user_id, page_id]) as k from events) join teams on k = team_id`],
  ['a comma before unnest', `events, unnest([user_id, page_id]) t(k) join teams on k = team_id`],
  ['rows of two types', `events e join users u on (e.tenant, e.user_id) = (u.tenant, u.code::int)`],
  [
    'a derived table whose names repeat',
    `(select e.page_id, e.tenant, u.tenant from events e join users u using (user_id)) join teams on page_id = team_id`,
  ],
  [
    'a derived table with a subquery on another key',
    `(from events where user_id not in (select team_id from users)) join teams on page_id = team_id`,
  ],
  [
    'nested subqueries on different keys',
    `events e where exists (from users u where u.user_id = e.user_id and exists (from teams t where t.team_id = u.team_id))`,
  ],
  [
    'a method call over joins on different keys',
    `events e join users u using (user_id) join teams t on t.team_id = e.page_id where u.code.length() < t.team_id`,
  ],
  [
    'a lambda over joins on different keys',
    `events e join users u using (user_id) join teams t on t.team_id = e.page_id where list_filter([u.team_id], lambda id: id < t.team_id) <> []`,
  ],
  ['an ASOF join', `events e asof join users u on e.user_id = u.user_id and e.page_id >= u.team_id`],
  [
    'a correlated average on a key with two values',
    `events e where page_id > (select avg(page_id) from events where kind = e.kind)`,
  ],
  [
    'rows in one range of the larger table',
    `days join visits using (day) where note > '1' or visits.day < 0`,
  ],
]

test.for([...QUICK, ...SLOW])('tasks get even loads with %s', async ([, from]) => {
  const sql = `select count(*) as n from ${from}`
  // Every table must exceed the broadcast limit, however well it compresses. Below it, a broadcast may be faster.
  const own = { parts: from!.startsWith('days') ? 8 : tuning.parts, broadcastBytes: 2 ** 13 }
  const table = local.sql(sql, { tables, tuning: { ...tuning, ...own }, asText: true })
  expect(difference(await answerOf(table), await judge.answer(sql), { isOrdered: false })).toBeUndefined()
  const steps = await table.steps({ analyze: true })
  for (const { what, inputs = [], fullestTask } of steps) {
    const rowsOf = (isBroadcast: boolean): number =>
      inputs.reduce((sum, input) => sum + (input.isBroadcast === isBroadcast ? input.rows! : 0), 0)
    expect(rowsOf(true), what).toBeLessThan(100)
    expect(fullestTask!.rows, what).toBeLessThan(Math.max(100, 0.45 * rowsOf(false)))
  }
})

test('a failing cast of a join key raises an error only where single-node DuckDB does', async () => {
  const sql = (users: string): string =>
    `select count(*) from events e join ${users} u on e.user_id = (u.code || 'x')::int`
  await expect(local.sql(sql('users'), { tables, tuning }).collect()).rejects.toThrow(
    /Could not convert string/,
  )
  await expect(local.sql(sql(`(from users where code = 'none')`), { tables, tuning }).count()).resolves.toBe(
    1,
  )
})

test.for([
  [
    'WHERE',
    `events e join teams t on e.page_id = t.team_id, users u join users v using (team_id) where e.user_id = u.user_id and team_id < 99`,
  ],
  [
    'ON',
    `events e join teams t on e.page_id = team_id, users u join users v using (team_id) where e.user_id = u.user_id`,
  ],
])('a column name in %s still resolves correctly when another join has it in USING', async ([, from]) => {
  const sql = `select count(*) as n from ${from}`
  const table = local.sql(sql, { tables, tuning: { ...tuning, broadcastBytes: 0, parts: 2 }, asText: true })
  expect(difference(await answerOf(table), await judge.answer(sql), { isOrdered: false })).toBeUndefined()
})

test.for([
  `events e, users u, teams t where e.tenant = u.tenant and e.page_id = t.team_id and u.user_id = t.team_id + 1`,
  `users u join events e on u.tenant = e.tenant join teams t on u.user_id = t.team_id + 1 and e.page_id = t.team_id`,
])('a join on a low-cardinality key is not run first in %s', async from => {
  const sql = `select count(*) as n, max(code) as code from ${from}`
  const table = local.sql(sql, { tables, tuning, asText: true })
  expect(await table.explain()).not.toMatch(/(?:e, u|u, e) by tenant/)
  expect(difference(await answerOf(table), await judge.answer(sql), { isOrdered: false })).toBeUndefined()
})

test('a correlated aggregate fails only for a group that an outer row refers to', async () => {
  const sql = (where: string): string =>
    `select count(*) as n from events e where ${where}
       and page_id < (select max(day * 2000000000000000) from days where day = e.user_id)`
  const mesh = scattered(files, 3)
  const options = { tables, tuning: { ...tuning, network: true, ranges: false, parts: 2 }, asText: true }
  const asked = sql('user_id % 8192 < 4000')
  expect(
    difference(await answerOf(mesh.sql(asked, options)), await judge.answer(asked), { isOrdered: false }),
  ).toBeUndefined()
  await expect(mesh.sql(sql('user_id > 8000'), options).collect()).rejects.toThrow(/Overflow/)
})

test('equal values of different types have the same hash when cast to their comparison type', async () => {
  const numbers = [
    '0',
    '-0.0',
    '1',
    '01',
    '1.5',
    '0.1',
    '255',
    '16777216',
    '16777217',
    '9007199254740992',
    '9007199254740993',
  ]
  const moments = [
    '2024-02-29',
    '2024-02-29 00:00:00.4',
    '2024-02-29 00:00:00.0000004',
    '2024-02-29 01:00:00+01',
  ]
  const kinds = [
    [
      numbers,
      'TINYINT;UINTEGER;BIGINT;UBIGINT;HUGEINT;FLOAT;DOUBLE;DECIMAL(4,1);DECIMAL(38,0);DECIMAL(30,20);VARCHAR',
    ],
    [moments, 'DATE;TIMESTAMP;TIMESTAMP_S;TIMESTAMP_MS;TIMESTAMP_NS;TIMESTAMP WITH TIME ZONE;VARCHAR'],
  ] as const
  await using database = await Database.open({})
  const binder = new Binder(database)
  let matches = 0
  for (const [values, types] of kinds) {
    const column = (type: string): string =>
      `(SELECT TRY_CAST(unnest(['${values.join(`', '`)}']) AS ${type}))`
    for (const a of types.split(';')) {
      for (const b of types.split(';')) {
        const compared = await comparedType(parseSqlType(a), parseSqlType(b), binder)
        if (compared === undefined) continue
        const type = sqlName(compared)
        const [counts] = await database.rows<[number, number]>(
          `SELECT count(*)::INTEGER, count(*) FILTER (hash(TRY_CAST(x AS ${type})) <> hash(TRY_CAST(y AS ${type})))::INTEGER
           FROM ${column(a)} a(x), ${column(b)} b(y) WHERE TRY(x = y)`,
        )
        expect(counts![1], `${a} = ${b}`).toBe(0)
        matches += counts![0]
      }
    }
  }
  expect(matches).toBeGreaterThan(500)
})
