import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import type { LocalDatasets } from '../../../../src/sql/api/local-datasets.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { StepRunner } from '../../../../src/sql/planner/steps/step-runner.ts'
import type { SqlStep } from '../../../../src/sql/planner/steps/step.ts'
import type { SqlTuning } from '../../../../src/sql/planner/steps/tuning.ts'
import { runs } from '../../../support/seeds.ts'
import { Dice } from '../../../support/sql/dice.ts'
import { scattered } from '../../../support/sql/scattered.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const ANY = '(hash(i) % 5000)::bigint'
/** 60% of the events have one value of `k`, `absent` and `sorted`. `pair` has two frequent values. */
const TABLES = {
  events: `select i as id, ${ANY} as even, if(i % 5 < 3, 7, ${ANY}) as k, if(i % 5 < 3, null, ${ANY}) as absent,
    if(i % 5 < 4, 7 + i % 2, ${ANY}) as pair, greatest(7, i - 9830) as sorted from range(16384) t(i)`,
  users: `select nullif(i % 4000, 99) as id, i % 11 as team from range(4096) t(i) order by hash(i)`,
  days: `select i as id, i % 11 as team from range(8192) t(i)`,
}
const tables = Object.fromEntries(Object.keys(TABLES).map(name => [name, `/${name}.parquet`]))
const TUNING = { wholeBytes: 0, broadcastBytes: 0, parts: 4 }
const JOINED = 'events e join users u on e.k = u.id'

const files: Record<string, Uint8Array> = {}
let judge: Judge
let local: LocalDatasets
beforeAll(async () => {
  judge = await Judge.open()
  await using folder = await tempFolder('frequent')
  for (const [name, sql] of Object.entries(TABLES)) {
    const path = join(folder.path, name)
    await judge.run(`create table ${name} as ${sql}`)
    await judge.run(`copy ${name} to $1 (format parquet, row_group_size 2048)`, [path])
    files[`/${name}.parquet`] = await readFile(path)
  }
  local = scattered(files, 4)
})
afterAll(() => judge[Symbol.dispose]())

/** Compares the result with that of one DuckDB, and returns the steps that split a key. */
async function splitSteps(sql: string, tuning: Partial<SqlTuning> = {}, mesh = local): Promise<SqlStep[]> {
  const table = mesh.sql(sql, { tables, tuning: { ...TUNING, ...tuning }, asText: true })
  expect(
    difference(await answerOf(table), await judge.answer(sql), { isOrdered: false }),
    sql,
  ).toBeUndefined()
  const steps = await table.steps({ analyze: true })
  expect(
    steps.map(({ how }) => how),
    sql,
  ).not.toContain('whole')
  return steps.filter(({ what }) => what.includes('frequent keys'))
}

test('with 60% of identical rows, the fullest of the tasks for eight workers has at most 1.5 times the mean', async () => {
  const table = local.sql('select k from events e anti join users u on e.k = -u.id - 1', {
    tables,
    tuning: { ...TUNING, parts: 8 },
  })
  const sizes = await table
    .glom()
    .map(rows => rows.length)
    .collect()
  expect(sizes.reduce((sum, size) => sum + size)).toBe(16_384)
  expect(Math.max(...sizes)).toBeLessThanOrEqual((1.5 * 16_384) / sizes.length)
  const { what, inputs } = (await table.steps({ analyze: true })).at(-1)!
  expect(what).toBe('e, u by k, frequent keys of e split into 8 tasks')
  expect(inputs!.at(-1)).toMatchObject({ rows: 16_384, fullestTask: { rows: Math.max(...sizes) } })
})

test.for([
  ['a right join', 'select e.id, team from users u right join events e on e.k = u.id and e.id % 11 = team'],
  ['EXISTS', 'select sum(id) from events e where exists (from users u where u.id = e.k and team < e.even)'],
  [
    'a join in which NULLs match',
    'select sum(team) from events join users u on absent is not distinct from u.id',
  ],
  ['groups by the key', `select k, count(*), count(distinct even) from ${JOINED} group by k`],
  ['a join before another', `select sum(d.team + u.team) from ${JOINED} join days d on d.id = even + u.team`],
  ['a join before a window', `select e.id, count(*) over (partition by k) from ${JOINED}`],
  ['tables sorted by the key', 'select sum(even * team) from events join days d on sorted = d.id'],
  [
    'a self-join',
    'select sum(a.id - b.even) from events a join events b on a.k = b.k + 5000 * (b.k = 7)::int',
  ],
])('a frequent key is split in %s', async ([, sql]) => {
  expect(await splitSteps(sql!)).toHaveLength(1)
})

test('a task that shares a bucket still filters the map outputs that were too small to partition', async () => {
  // The side with the frequent key has more columns, so that this key has enough of the bytes.
  const sql = `select count(*), sum(a.id + b.even + b.pair + b.sorted) from events a join events b on a.id = b.k
    where a.k <> b.id and (b.id < 8192 or b.id % 3 = 0)`
  expect(await splitSteps(sql, { mergeRows: 8_000, ranges: false })).toHaveLength(1)
})

test.for([
  ['even keys', 'select sum(team) from events join users u on even = u.id'],
  ['a full join', 'select count(*) from events e full join users u on e.k = u.id and e.id < 99'],
  ['the right side of a semi join', 'select u.id from users u semi join events e on e.k = u.id'],
  ['groups that need all their rows', `select k, len(list(team)) from ${JOINED} group by k`],
  [
    'groups that a subquery reads',
    'select k, count(*), (select team from users u where u.id = k order by 1 limit 1) from events group by k',
  ],
])('nothing is split for %s', async ([, sql]) => {
  expect(await splitSteps(sql!)).toEqual([])
})

test('a split join is saved whole', async () => {
  const sql = `select e.id, team from ${JOINED}`
  await local.sql(sql, { tables, tuning: TUNING }).saveAsParquet('/saved')
  expect(local.files.list('/saved').filter(path => path.endsWith('.parquet')).length).toBeGreaterThan(4)
  const saved = await answerOf(local.sql(`from '/saved'`, { asText: true }))
  expect(difference(saved, await judge.answer(sql), { isOrdered: false })).toBeUndefined()
})

test("a join finishes although the rows of one key exceed a task's memory", async () => {
  await using mesh = createLocal({ memoryLimitBytes: 96 * 2 ** 20, onWarning() {} })
  // DuckDB builds its hash table of the notes, because they are fewer. They have 160 MB.
  const notes = "select if(i % 100 = 0, i, 7) as k, i || repeat(md5('x'), 500) as body from range(10000) t(i)"
  const names = 'select i as k, i::varchar as name from range(100000) t(i)'
  await mesh.sql(notes).saveAsParquet('/notes')
  await mesh.sql(names).saveAsParquet('/names')
  // The rows of a single map output cannot be split, so one task gets all of them.
  const exchange = Reflect.get(StepRunner.prototype, 'exchange')
  using _ = vi.spyOn(StepRunner.prototype, 'exchange').mockImplementation(async function (...args) {
    const written = await exchange.apply(this, args)
    return { ...written, mapRows: [written.bucketRows] }
  })
  const sql = (a: string, b: string): string =>
    `select k, sum(hash(body, name)) from ${a} join ${b} using (k) group by k`
  const table = mesh.sql(sql(`'/notes'`, `'/names'`), {
    tuning: { ...TUNING, parts: 2, ranges: false },
    asText: true,
  })
  const wanted = await judge.answer(sql(`(${notes})`, `(${names})`))
  expect(difference(await answerOf(table), wanted, { isOrdered: false })).toBeUndefined()
})

function randomJoin(dice: Dice): string {
  const key = `e.${dice.one('k', 'k', 'absent', 'pair', 'sorted', 'k + 1', 'k::varchar')}`
  const kind = dice.one('inner', 'inner', 'left', 'right', 'full', 'semi', 'anti')
  const isSwapped = dice.chance(0.3)
  const sides = ['events e', `${dice.one('users', 'days', '(from users where team <> 3)')} u`]
  const from =
    `from ${(isSwapped ? sides.toReversed() : sides).join(` ${kind} join `)} ` +
    `on ${key} ${dice.one('=', '=', 'is not distinct from')} u.id${dice.maybe(0.3, () => ' and e.id < 999 * u.team')}`
  const isOneSided = kind === 'semi' || kind === 'anti'
  const group = isSwapped && isOneSided ? 'u.id' : key
  const value = isOneSided && !isSwapped ? 'e.even' : 'u.team'
  return dice.one(
    `select ${group} as g, ${value} ${from}`,
    `select distinct ${group} as g ${from}`,
    `select ${group} as g, count(*), sum(${value}) ${from} group by 1 having count(*) > 1`,
    `select ${group} as g, count(distinct ${value}), median(${value}) ${from} group by 1`,
    `select ${group} as g, ${value} ${from} order by all limit 99`,
    `select z.team, count(*) ${from} left join users z on z.id = ${dice.one(group, value)} group by 1`,
  )
}

test('random joins with frequent keys give the rows of one DuckDB', async () => {
  const seeds = runs(10, 80)
  let splits = 0
  for (let seed = 1; seed <= seeds; seed++) {
    const dice = new Dice(seed)
    const tuning = {
      parts: dice.between(3, 6),
      mergeRows: dice.one(0, 100_000),
      network: dice.chance(0.3),
      joinBudget: dice.one(0.68, Infinity),
    }
    splits += (await splitSteps(randomJoin(dice), tuning)).length
  }
  expect(splits).toBeGreaterThanOrEqual(seeds / 4)
})
