import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { createLocal, rowNumber } from '../../../../src/sql/index.ts'
import type { SqlStep } from '../../../../src/sql/planner/steps/step.ts'
import { runs } from '../../../support/seeds.ts'
import type { Dice } from '../../../support/sql/dice.ts'
import { checkRule } from '../../../support/sql/rule-check.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const ROWS = 3_000
const KEYS = 10
const TASKS = 3
const tuning = { wholeBytes: 4_000, broadcastBytes: 4_000, mergeRows: 200, parts: TASKS }
const OVER = 'over (partition by k order by ts desc)'
const RANKED = `(select *, row_number() ${OVER} as r from events)`
const mesh = createLocal({ onWarning() {} })
let judge: Judge

beforeAll(async () => {
  judge = await Judge.open()
  await judge.run('pragma disable_optimizer')
  await judge.run(`create table events as
    select id, if(id % 7 > 1, 0, id % ${KEYS}) as k, id * 7919 % 3001 as ts from range(${ROWS}) r(id)`)
  await using folder = await tempFolder('first-rows')
  for (let part = 0; part < TASKS; part++) {
    const path = `${folder.path}/part`
    await judge.run(`copy (from events where id * ${TASKS} // ${ROWS} = ${part}) to $1 (format parquet)`, [
      path,
    ])
    mesh.files.write(`/events/${part}.parquet`, await readFile(path))
  }
  mesh.registerTable('events', '/events')
})
afterAll(() => judge[Symbol.dispose]())

/** Asserts DuckDB's answer. */
async function stepsOf(sql: string): Promise<SqlStep[]> {
  const table = mesh.sql(sql, { tuning, asText: true })
  expect(difference(await answerOf(table), await judge.answer(sql), { isOrdered: false })).toBeUndefined()
  return await table.steps({ analyze: true })
}

function shuffledRows(steps: SqlStep[]): number {
  return Math.max(...steps.map(({ rows = 0 }) => rows))
}

test.for([
  [`from events qualify row_number() ${OVER} <= 3`, 3, 3],
  [`select id, rank() ${OVER} as r from events qualify r < 3 order by id`, 2, 3],
  [`select id from events qualify dense_rank() ${OVER} between 2 and 4 and id > 9`, 4, 3],
  [`select id from ${RANKED} where r = 2`, 2, 3],
  [`with a as ${RANKED}, b as (select id, r as place from a) from b where 3 > place`, 2, 3],
  [`from range(12) t(n) left join ${RANKED} e on n = k and e.r in (1, 2)`, 2, 4],
  [`select distinct on (k) * from events order by k, ts`, 1, 2],
] as const)('tasks shuffle only the first rows of each key: %s', async ([sql, first, stepCount]) => {
  const steps = await stepsOf(sql)
  expect(shuffledRows(steps)).toBe(TASKS * KEYS * first)
  expect(steps).toHaveLength(stepCount)
})

test.for([{}, tuning])(
  'a bound on a row_number with its own order keeps the right rows, with %j',
  async tuning => {
    const frame = 'partition by k order by id rows between unbounded preceding and unbounded following'
    const last = mesh.sql(
      `select id, row_number(order by id desc) over (${frame}) as r from events qualify r <= 1`,
      { tuning, asText: true },
    )
    const expected = await judge.answer('select max(id) as id, 1::bigint as r from events group by k')
    expect(difference(await answerOf(last), expected, { isOrdered: false })).toBeUndefined()
  },
)

test.for([{}, tuning])('the latest row of a key is found among NULLs, with %j', async tuning => {
  const history = `(select id, k, if(id % 1000 < 100, null, ts) as ts from events)`
  const latest = mesh.sql(`select id from ${history} qualify row_number() ${OVER} = 1`, {
    tuning,
    asText: true,
  })
  const expected = await judge.answer(`select arg_max(id, ts) as id from ${history} group by k`)
  expect(difference(await answerOf(latest), expected, { isOrdered: false })).toBeUndefined()
})

test.for([1, 3])('tasks sort only the candidates for the first %i rows of each key', async count => {
  const first = mesh.sql(`from events qualify row_number() ${OVER} <= ${count}`, { tuning })
  const plan = await first.explain({ analyze: true })
  expect(plan).toMatch(`${TASKS * KEYS * count} rows   window`)
  expect(plan).not.toMatch('3,000 rows   window')
})

test.for(['', 'desc', 'nulls first', 'desc nulls first'])(
  'the candidates include ties, NULL and NaN, in the order %j',
  async direction => {
    const odd = `case when id % 997 = 0 or k = 3 then null when id % 499 = 0 then 'nan'::double else ts // 50 end`
    await stepsOf(
      `from events qualify rank() over (partition by nullif(k, 1) order by ${odd} ${direction}, id % 2) <= 3`,
    )
  },
)

test('the filter of a DataFrame and dropDuplicates shuffle only the first rows of each key', async () => {
  const events = mesh.sql<{ id: bigint; k: bigint; ts: bigint }>('from events', { tuning }).toDF()
  const ranked = events.withColumns(e => ({ r: rowNumber().over({ partitionBy: e.k, orderBy: e.ts }) }))
  for (const frame of [
    ranked.where(e => e.r.le(1)),
    ranked.where(e => e.r.eq(1)),
    events.dropDuplicates('k'),
  ]) {
    expect(await frame.count()).toBe(KEYS)
    expect(await frame.explain({ analyze: true })).toMatch(`→ ${TASKS * KEYS} rows`)
  }
})

test('keys that are nearly unique are ranked only once, and not shuffled if the table is in their order', async () => {
  const by = (key: string) =>
    stepsOf(`from events qualify row_number() over (partition by ${key} order by id) = 1`)
  expect(await by('ts % 2900')).toMatchObject([{}, { what: 'events', rows: ROWS }, { how: 'by key' }])
  expect(shuffledRows(await by('id'))).toBe(0)
})

test('a frequent key whose rows all tie is still divided among tasks', async () => {
  const steps = await stepsOf('from events qualify rank() over (partition by k order by ts < 0) = 1')
  expect(steps.at(-1)!.fullestTask!.rows).toBeLessThan(0.65 * ROWS)
})

test.for([
  `select id, count(*) over (partition by k) from events qualify row_number() ${OVER} = 1`,
  `select id, rank() over (partition by k order by ts) from events qualify row_number() ${OVER} = 1`,
  `from ${RANKED} where r = 1 or id = 5`,
  `from (from ${RANKED} order by id limit 900) where r < 3`,
  `select id from (select k as r, id, rank() ${OVER} as r from events) where r = 1`,
  `from (select * replace (r - 5 as r) from ${RANKED}) where r = 1`,
  `from ${RANKED} e left join range(3) t(n) on n = k and r = 1`,
  `from range(99) t(n) asof join ${RANKED} e on n >= id where r < 50`,
  `from (select id, -ts as ts, rank() ${OVER} as r from events) where r = 1`,
])('rows that a query needs are not dropped: %s', async sql => {
  await stepsOf(sql)
})

function randomSelect(dice: Dice): string {
  const keys = dice.several(0, 2, () => dice.one('t.k', 'ok', 't.x', 'lower(t.s)', 't.id // 9', 'm'))
  const terms = dice.several(1, 2, () => dice.one('t.id', 't.x', 't.s', 'big', '-m', 't.k'))
  const order = terms.map(term => term + dice.one('', ' desc') + dice.one('', ' nulls first'))
  const name = dice.one('row_number', 'row_number', 'rank', 'dense_rank')
  const window = `${name}() over (${keys.length > 0 ? `partition by ${keys.join()}` : ''} order by ${order.join()})`
  // row_number() may pick any of the rows that tie.
  const items =
    name === 'row_number' ? [...keys, ...terms].map((each, at) => `${each} as c${at}`).join() : 't.*'
  const from = dice.one('t', 't where id > 1', 't left join u using (k)', 't where k in (select k from v)')
  const ranked = `select ${items}, ${window} as r from ${from}`
  const bound = dice.one('r = 1', 'r <= 1', 'r = 2', 'r < 2.5', '2 >= r', 'r between 2 and 3', 'r < 1')
  return dice.one(
    `${ranked} qualify ${bound}`,
    `from (${ranked}) where ${bound}`,
    `with c as (${ranked}) from c where ${bound}`,
  )
}

test('random queries for the first rows of each key match single-node DuckDB', { timeout: 180_000 }, () =>
  checkRule({ rule: `each key's first rows of`, select: randomSelect, seeds: runs(8, 40) }),
)
