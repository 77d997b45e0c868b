import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import type { LocalDatasets } from '../../../../src/sql/api/local-datasets.ts'
import { udf } from '../../../../src/sql/index.ts'
import type { SqlTuning } from '../../../../src/sql/planner/steps/tuning.ts'
import type { SqlStep } from '../../../../src/sql/planner/steps/step.ts'
import { referenceAnswer } from '../../../support/sql/rule-check.ts'
import { scattered } from '../../../support/sql/scattered.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const FILES = 4
/** Users 0 to 99 each have two rows. Events name the users 50 to 149, and only those above 99 have a bad `amount`. */
const TABLES = {
  users: `select (range % 100)::integer as id, repeat(md5(range::varchar), 40) as address, range as n from range(200)`,
  kinds: `select range::integer as id, range as n, repeat('x', 40) as kind from range(4000)`,
  events: `select (50 + range // 4 % 100)::integer as user_id, range as n, (range // 8)::integer as day,
    if(user_id > 99, 'bad', '1') as amount, 9223372036854775807 as big from range(8000)`,
}
const tables = { users: '/users', events: '/events', kinds: '/kinds' }
const SHUFFLED = { wholeBytes: 0, broadcastBytes: 0, mergeRows: 0, parts: FILES, ranges: false, reuse: false }

let judge: Judge
let local: LocalDatasets

beforeAll(async () => {
  judge = await Judge.open()
  await using folder = await tempFolder('reduction')
  const scratch = join(folder.path, 'part.parquet')
  const files: Record<string, Uint8Array> = {}
  for (const [name, sql] of Object.entries(TABLES)) {
    await judge.run(`create table ${name} as ${sql}`)
    for (let file = 0; file < FILES; file++) {
      await judge.run(`copy (from ${name} where n % ${FILES} = ${file}) to $1 (format parquet)`, [scratch])
      files[`/${name}/${file}.parquet`] = await readFile(scratch)
    }
  }
  local = scattered(files, FILES)
})

afterAll(() => judge[Symbol.dispose]())

/** Runs a query, and compares its result with DuckDB's. */
async function stepsOf(sql: string, tuning: Partial<SqlTuning> = {}): Promise<SqlStep[]> {
  const table = local.sql(sql, { tables, tuning: { ...SHUFFLED, ...tuning }, asText: true })
  const wanted = await referenceAnswer(judge, { sql, isOrdered: false })
  expect(difference(await answerOf(table), wanted!, { isOrdered: false })).toBeUndefined()
  return await table.steps()
}

async function planOf(sql: string, tuning: Partial<SqlTuning> = {}): Promise<string> {
  return (await stepsOf(sql, tuning)).map(({ what }) => what).join('\n')
}

/** The most rows that a step writes. */
function rowsMax(steps: readonly SqlStep[]): number {
  return Math.max(...steps.map(({ rows = 0 }) => rows))
}

describe('aggregate-first', () => {
  const JOIN = 'from users u left join events e on e.user_id = u.id'

  test('shuffles one row for each key and task, once, and its sums exceed BIGINT as before', async () => {
    const steps = await stepsOf(`select u.id, count(*), count(e.n), sum(e.big), avg(e.n) ${JOIN} group by 1`)
    expect(steps.at(-1)!.what).toContain('aggregate-first')
    expect(steps.map(({ rows }) => rows).slice(0, 2)).toEqual([100 * FILES, 200])
    expect(steps).toHaveLength(3)
  })

  test('raises no error for a row that the join drops', async () => {
    expect(await planOf(`select sum(e.amount::integer) ${JOIN}`)).not.toContain('aggregate-first')
  })

  test('keeps the error for a row that the join keeps', async () => {
    const table = local.sql(`select sum(e.big + e.n) ${JOIN}`, { tables, tuning: SHUFFLED })
    await expect(table.collect()).rejects.toThrow(/overflow/i)
  })

  test('does not move a udf below the join, where it would be called for more rows', async () => {
    const functions = { one: udf('INTEGER', (id: number) => Math.sign(id)) }
    const table = local.sql(`select sum(one(e.user_id))::integer as n ${JOIN}`, {
      tables,
      functions,
      tuning: SHUFFLED,
    })
    expect(await table.collect()).toEqual([{ n: 8000 }])
    expect(await table.explain()).not.toContain('aggregate-first')
  })

  test.for([
    ['its keys are unique', 'select count(*) from users u left join events e on e.n = u.id'],
    ['a filter leaves few rows for each key', `select count(*) ${JOIN} and e.day < 10`],
    [
      'the sums of a group cost more than its few rows',
      `select sum(e.n), sum(e.n * 2), sum(e.n * 3) ${JOIN} and e.day < 100`,
    ],
    ['an aggregate of the other table counts rows', `select sum(u.n) ${JOIN}`],
    ['the whole row is used', `select max(e::varchar) ${JOIN}`],
  ] as const)('declines if %s', async ([, sql]) => {
    expect(await planOf(sql)).not.toContain('aggregate-first')
  })

  test('declines if the table is joined where it is stored', async () => {
    const sql = 'select u.id, count(*) from events e join users u on e.user_id = u.id group by 1'
    expect(await planOf(sql, { broadcastBytes: 10_000 })).not.toContain('aggregate-first')
  })
})

test.for([
  ['distinct-keys', 'select u.n from users u where not exists (from events e where e.user_id = u.id)'],
  ['distinct-keys', 'select u.n from users u anti join events e on e.user_id = u.id'],
  ['distinct-subquery', 'select n from users where id not in (select user_id from events)'],
] as const)('%s writes each key at most once in each task: %s', async ([rule, sql]) => {
  const steps = await stepsOf(sql)
  expect(steps.at(-1)!.what).toContain(rule)
  expect(rowsMax(steps)).toBe(100 * FILES)
})

describe('wide-table-last', () => {
  const SQL = 'select u.address, e.n, e.big from events e join users u on u.id = e.user_id'
  const tuning = { broadcastBytes: 100_000, parts: 8 }

  test('joins the filtered rows to each row of the wide table with their key', async () => {
    const steps = await stepsOf(`${SQL} where e.day = 3`, tuning)
    expect(steps.at(-1)!.what).toContain('wide-table-last')
    expect(steps[0]!.rows).toBe(8)
  })

  test.for([
    ['few rows are dropped', `${SQL} where e.day > 3`],
    [
      'its texts have few values',
      'select k.kind, e.n, e.big from events e join kinds k on k.id = e.user_id where e.day = 3',
    ],
    ['the wide table is filtered', `${SQL} where e.day = 3 and u.n < 150`],
  ] as const)('declines if %s', async ([, sql]) => {
    expect(await planOf(sql, tuning)).not.toContain('wide-table-last')
  })
})

test('a table whose keys filter the scan of another is itself scanned once', async () => {
  const steps = await stepsOf(
    `select count(*), sum(e.big) from events e join users u on u.id = e.user_id
    where u.n = 60 and e.day < (select avg(o.n) from events o where o.user_id = u.id)`,
    { broadcastBytes: 20_000 },
  )
  const scans = steps.flatMap(({ inputs = [] }) => inputs).filter(({ rows }) => rows === 200)
  expect(scans).toHaveLength(1)
})
