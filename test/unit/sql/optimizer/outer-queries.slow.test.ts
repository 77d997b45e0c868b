import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import type { SqlStep } from '../../../../src/sql/planner/steps/step.ts'
import { runs } from '../../../support/seeds.ts'
import type { Dice } from '../../../support/sql/dice.ts'
import { emptied } from '../../../support/sql/nasty-tables.ts'
import { checkRule } from '../../../support/sql/rule-check.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const ROWS = 3_000
const KEYS = 600
const TASKS = 3
const tuning = { wholeBytes: 0, broadcastBytes: 0, mergeRows: 50, parts: TASKS, ranges: false }
const GAPS = '(select id, k, id - lag(id) over (partition by k order by id) as gap from events)'
const COUNTS = '(select k, count(*) as n, sum(id) as total, max(code) as code from events group by k)'
/** Only the groups that it drops have a code that is no number. */
const NUMERIC = `(select code, count(*) as n from events group by code having min(id) % 2 = 0)`
const mesh = createLocal({ onWarning() {} })
let judge: Judge

beforeAll(async () => {
  judge = await Judge.open()
  await judge.run('pragma disable_optimizer')
  await judge.run(`create table events as
    select id, id % ${KEYS} as k, if(id % 2 = 0, '', 'x') || id % ${KEYS} as code from range(${ROWS}) r(id)`)
  await using folder = await tempFolder('outer-queries')
  const path = `${folder.path}/part`
  for (let part = 0; part < TASKS; part++) {
    await judge.run(`copy (from events where id * ${TASKS} // ${ROWS} = ${part}) to $1 (format parquet)`, [
      path,
    ])
    mesh.files.write(`/events/${part}.parquet`, await readFile(path))
  }
  mesh.registerTable('events', '/events')
})
afterAll(() => judge[Symbol.dispose]())

/** Asserts DuckDB's answer. */
async function stepsOf(sql: string, isOrdered = false): Promise<SqlStep[]> {
  const table = mesh.sql(sql, { tuning, asText: true })
  expect(difference(await answerOf(table), await judge.answer(sql), { isOrdered })).toBeUndefined()
  return await table.steps()
}

describe('an outer query runs in the step that makes its rows', () => {
  test.for([
    [`select count(*) from ${GAPS} where gap > 30`, TASKS],
    [`select n, count(*) from ${COUNTS} group by n`, TASKS],
    [`select distinct gap from ${GAPS}`, 2 * TASKS],
    [`select id from ${GAPS} order by gap, id limit 5`, 5 * TASKS],
    [`with a as ${GAPS}, b as (select gap * 2 as g from a where id > 9) select sum(b.g) from b`, TASKS],
    [`select q.b, max(a) from ${COUNTS} q(a, b) group by b`, TASKS],
  ] as const)('%s', async ([sql, writtenRows]) => {
    const steps = await stepsOf(sql)
    expect(steps.at(-1)!.what).toContain('fuse-outer-query')
    expect(steps.at(-2)!.rows).toBe(writtenRows)
  })

  test.for([
    ['select k % 2, sum(v) from sides group by 1', [2 * TASKS, 2 * TASKS]],
    ['select k, count(distinct v) from sides where k < 90 group by rollup (k)', [450, 90]],
    ['select v from sides where k = 7', [5, 1]],
  ] as const)('in each side of a UNION ALL: %s', async ([select, rows]) => {
    const steps = await stepsOf(
      `with sides as (select k, id as v from events union all select k, n from ${COUNTS}) ${select}`,
    )
    // The first step has the partial groups of the second side.
    expect(steps.slice(1, 3).map(step => step.rows)).toEqual(rows)
  })

  test('a filter and projection need no step, and keep the order', async () => {
    const inner = '(from events order by id desc)'
    const steps = await stepsOf(`select id + 1 from ${inner} where k < 50`, true)
    expect(steps).toHaveLength((await stepsOf(inner, true)).length)
  })

  test.for([
    `select list(id), first(k) from (from events order by id desc)`,
    `select any_value(id), arg_max(id, 1) from (from (from events order by id desc) offset 0)`,
    `select code::int from (from events order by id % 2, id) limit 3`,
  ])('but not if the order of the rows matters: %s', async sql => {
    const answer = mesh.sql(sql, { tuning: { ...tuning, wholeBytes: 1 } })
    expect(await answer.steps()).not.toHaveLength(1)
    expect((await answer.steps()).at(-1)!.what).not.toContain('fuse-outer-query')
  })

  test('its condition fails for no row that the inner query drops', async () => {
    await stepsOf(`select sum(n) from ${NUMERIC} where code::int > 100`)
    await stepsOf(`select code from ${NUMERIC} where code::int > 100`)
  })

  test('its condition still fails for a row that the inner query keeps', async () => {
    const failing = mesh.sql(`select count(*) from ${COUNTS} where code::int > 100`, { tuning })
    await expect(failing.collect()).rejects.toThrow(/Could not convert string 'x/)
  })
})

describe('an inner result has only what its readers can use', () => {
  const narrowedStep = async (sql: string): Promise<SqlStep> =>
    (await stepsOf(sql)).find(({ what }) => what.includes('narrow-results'))!

  test('columns', async () => {
    const whole = (await stepsOf(`select c.* from events join ${COUNTS} c on id = c.k`))[1]!
    const narrow = await narrowedStep(`select n from events join ${COUNTS} c on id = c.k`)
    expect(narrow.rows).toBe(whole.rows)
    expect(narrow.bytes).toBeLessThan(whole.bytes! / 2)
  })

  test.for([
    [`select id, n from events join ${COUNTS} c on id = c.k where total < 6050`, 10],
    [`select list(k order by k) from ${COUNTS} where total < 6050`, 10],
    [`with c as ${COUNTS} from c a join c b using (n) where a.total < 6050 and b.k > 594`, 15],
    [`with c(x) as ${COUNTS} from c a join c b(y) using (n) where a.x < 2 and b.y > 594`, 7],
  ] as const)('rows: %s', async ([sql, rows]) => {
    expect((await narrowedStep(sql)).rows).toBe(rows)
  })

  test('an outer join keeps the rows for which its condition is false', async () => {
    await stepsOf(`select id from events left join ${COUNTS} c on id = c.k where n is null`)
    await stepsOf(`select id, n from ${COUNTS} c left join events on id = c.k and total < 6050`)
  })

  test('a condition that fails for a row does not fail the result', async () => {
    const sql = `select list(n) from ${COUNTS} where k % 2 = 0 and if(k % 2 = 0, code::int, 0) > 500 and code::int > 0`
    expect((await narrowedStep(sql)).rows).toBe(49)
  })
})

/** A query that is not linear, with the columns k, a and b. */
function innerSelect(dice: Dice): string {
  const t = dice.one('t', 't', 't', 'e', emptied('t'))
  return dice.one(
    `select k, sum(big) as a, max(s) as b from ${t} group by k`,
    `select k, big as a, s as b from ${t} group by all having count(*) > 1`,
    `select k, sum(big) over (partition by k) as a, s as b from ${t}`,
    `select k, rank() over (order by id) as a, s as b from ${t}`,
    `select distinct k, big as a, s as b from ${t}`,
    `select k, count(*) as a, s as b from ${t} group by rollup (k, s)`,
    `select k, big as a, s as b from ${t} union all select k, n, s from u`,
    `select k, big as a, s as b from ${t} except all select k, n, s from u`,
    `select l.k, count(u.id) as a, min(u.s) as b from ${t} l left join u using (k) group by l.k`,
    `select min(k) as k, sum(big) as a, max(s) as b from ${t}`,
  )
}

function condition(dice: Dice, table: string): string {
  return dice.one(
    `${table}.a > 1`,
    `${table}.k is null`,
    `${table}.b <> 'a'`,
    `${table}.k in (1, 2) or ${table}.a < 0`,
    `coalesce(${table}.k, 0) < 3`,
  )
}

test('seeded queries over one inner query give the answers of DuckDB', async () => {
  await checkRule({
    rule: 'fuse-outer-query',
    seeds: runs(10, 100),
    select(dice) {
      const inner = `(${innerSelect(dice)}) q`
      const rows = dice.one(
        inner,
        `(select b, a::hugeint + 1 as a, k from ${inner} where ${condition(dice, 'q')}) q`,
      )
      const from = `from ${rows} ${dice.maybe(0.6, () => `where ${condition(dice, 'q')}`)}`
      return dice.one(
        `select count(*), sum(a), min(b) ${from}`,
        `select q.k, count(distinct b), sum(a) ${from} group by k having count(a) > 0`,
        `select b, k, count(a) ${from} group by cube (b, k)`,
        `select distinct b ${from}`,
        `select k, b || 'x' ${from}`,
        `select k, b ${from} order by a desc, k, b limit 4 offset 1`,
      )
    },
  })
})

test('seeded joins of inner queries give the answers of DuckDB', async () => {
  await checkRule({
    rule: 'narrow-results',
    seeds: runs(10, 100),
    select(dice) {
      const join = dice.one('join', 'left join', 'right join', 'full join')
      const right = dice.one('c', `(${innerSelect(dice)})`)
      const on = `l.k = r.k ${dice.maybe(0.4, () => `and (${condition(dice, dice.one('l', 'r'))})`)}`
      const conditions = dice.several(1, 2, () => `(${condition(dice, dice.one('l', 'r'))})`)
      return `with c as (${innerSelect(dice)})
        select ${dice.one('count(*)', 'l.a, r.k', 'r.*', 'l.k, r.b')}
        from c l ${join} ${right} r on ${on} where ${conditions.join(' and ')}`
    },
  })
})

describe('an inner result that is joined to a large table', () => {
  test.for([
    `select sum(n * id) from events join ${COUNTS} c on id = c.k`,
    `select sum(n), count(id) from ${COUNTS} c left join events on id = c.k`,
    `select sum(n), count(*) from events left join (select nullif(k, 7) as k, n from ${COUNTS} offset 0) c on id = c.k`,
  ])('is written once, in the buckets of that join: %s', async sql => {
    const steps = (await stepsOf(sql)).map(({ what }) => what)
    expect(steps.filter(what => what.includes('bucket-results'))).toHaveLength(1)
    expect(steps.filter(what => /columns of c\b/.test(what))).toEqual([])
  })

  test('keeps its NULL keys if they match', async () => {
    const nullable = `(select nullif(k, 7) as k, n from ${COUNTS} offset 0)`
    await stepsOf(
      `select count(*), sum(n) from events join ${nullable} c on nullif(id, 9) is not distinct from c.k`,
    )
  })
})
