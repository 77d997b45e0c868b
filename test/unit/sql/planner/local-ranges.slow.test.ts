import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { heldBytes } from '../../../../src/sql/planner/steps/locality.ts'
import { bytesOfSplits } from '../../../../src/sql/planner/steps/relation.ts'
import { StepRunner } from '../../../../src/sql/planner/steps/step-runner.ts'
import { PRICES } from '../../../../src/sql/planner/steps/tuning.ts'
import { runs } from '../../../support/seeds.ts'
import { Dice } from '../../../support/sql/dice.ts'
import { scattered } from '../../../support/sql/scattered.ts'
import { OVER_NETWORK } from '../../../support/sql/ways.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

/** These files are so small that a reader for each range would cost more than fetching them. */
const { scanRange } = PRICES
beforeEach(() => void Object.assign(PRICES, { scanRange: 0 }))
afterAll(() => void Object.assign(PRICES, { scanRange }))

const tables = { items: '/items', orders: '/orders' }
const options = { tables, tuning: { ...OVER_NETWORK, joinBudget: Infinity }, asText: true }

/** Two tables in the order of `k`, in files that end in the middle of a key. Each has keys that the other lacks. */
async function sortedTables(judge, seed) {
  const dice = new Dice(seed)
  const key = dice.one('n', 'n::int', `date '2020-01-01' + n::int`)
  await using folder = await tempFolder('sorted')
  const path = join(folder.path, 'part.parquet')
  const files = {}
  const shapes = { items: [dice.between(24, 40), 600, 11, 7], orders: [dice.between(3, 9), 60, 1, 5] }
  for (const [name, [count, rowsEach, perKey, gap]] of Object.entries(shapes)) {
    const total = name === 'items' ? count * rowsEach : Math.floor((shapes.items[0] * 600) / 11)
    await judge.run(`create or replace table ${name} as
      select ${key} as k, i, hash(i) % 1000 as v, md5(i::text) as s
      from (select i, i // ${perKey} - 20 as n from range(${total}) t(i)) where n % ${gap} <> 3 order by i`)
    const cuts = Array.from({ length: count + 1 }, (_, at) => Math.floor((at * total) / count))
    for (let file = 0; file < count; file++) {
      await judge.run(
        `copy (from ${name} where i >= ${cuts[file]} and i < ${cuts[file + 1]} order by i) to $1 (format parquet)`,
        [path],
      )
      files[`/${name}/${String(file).padStart(2, '0')}.parquet`] = await readFile(path)
    }
  }
  return files
}

/** Runs a query. @returns the fraction of `items` that its range step reads from other peers */
async function remoteFraction(local, judge, sql) {
  const exchange = vi.spyOn(StepRunner.prototype, 'exchange')
  onTestFinished(() => exchange.mockRestore())
  exchange.mockClear()
  expect(difference(await answerOf(local.sql(sql, options)), await judge.answer(sql)), sql).toBeUndefined()
  const step = exchange.mock.calls.map(([each]) => each).find(({ how }) => how === 'by range')
  expect(step, sql).toBeDefined()
  const { splits, peers } = step.inputs.find(({ relation }) =>
    relation.scan.files[0].path.startsWith('/items'),
  )
  const held = splits.reduce((sum, own, task) => sum + (heldBytes(own).get(peers[task]) ?? 0), 0)
  return 1 - held / bytesOfSplits(splits.flat())
}

const SEEDS = Array.from({ length: runs(2, 12) }, (_, seed) => seed)

test.for(SEEDS)('a range join reads its larger table on the holders: seed %i', async seed => {
  using judge = await Judge.open()
  const local = scattered(await sortedTables(judge, seed), 8)
  for (const kind of ['join', 'left join']) {
    const sql = `select count(*) as n, count(o.i) as m, sum(i.v * o.v) as p, max(i.s) as s
      from items i ${kind} orders o using (k)`
    expect(await remoteFraction(local, judge, sql), sql).toBe(0)
  }
})

test.for(SEEDS)('a key that spans files reaches one task: seed %i', async seed => {
  using judge = await Judge.open()
  const local = scattered(await sortedTables(judge, seed), 8)
  for (const sql of [
    'select k, count(*) as n, max(s) as s from items group by k order by k limit 10000',
    'select k, count(*) as n, sum(o.v) as v, max(i.s) as s from items i join orders o using (k) group by k order by k limit 10000',
    "select count(*) as n, sum(v) as v from orders o where not exists (from items i where i.k = o.k and i.s < '2')",
    'select o.i, count(i.s) as n from orders o left join items i using (k) group by o.i order by o.i limit 10000',
    'select i, max(s) over (partition by k) as s from items order by i limit 30000',
  ])
    await remoteFraction(local, judge, sql)
})

test('a step that keeps the order of rows keeps one range for each task', async () => {
  using judge = await Judge.open()
  const local = scattered(await sortedTables(judge, 0), 8)
  const sql = 'select k, list(i) as numbers from items group by k order by k limit 10000'
  expect(await remoteFraction(local, judge, sql)).toBeGreaterThan(0.25)
})

test('an unordered row_number() keeps one range for each task, and so do groups of tiny files', async () => {
  using judge = await Judge.open()
  const local = scattered(await sortedTables(judge, 0), 8)
  const numbered = 'select max(n) as n from (select row_number() over (partition by k) as n from items)'
  expect(await remoteFraction(local, judge, numbered)).toBeGreaterThan(0.25)
  const grouped = 'select k, max(v) as v from items group by k order by k limit 10000'
  const withoutPrice = await remoteFraction(local, judge, grouped)
  Object.assign(PRICES, { scanRange })
  expect(await remoteFraction(local, judge, grouped)).toBeGreaterThan(withoutPrice)
})
