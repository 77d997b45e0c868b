import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { ATTEMPT, FETCHES } from '../../../src/sql/query/short/limits.ts'
import { lower } from '../../support/web/use-http-server.ts'
import { frameOf } from '../../../scripts/bench/tpch/frames.ts'
import { answerOf, difference, rowsDifference, type Judge } from '../../../scripts/bench/tpch/judge.ts'
import { scattered } from '../../support/sql/scattered.ts'
import { QUESTIONS, SCALE, smallTpch, tables } from '../../support/sql/small-tpch.ts'
import { OVER_NETWORK, SHORT_PATH, WAYS } from '../../support/sql/ways.ts'
import type { LocalDatasets } from '../../../src/sql/api/local-datasets.ts'
import { inRotation, runs } from '../../support/seeds.ts'

const SMALL_BUDGET = { wholeBytes: 0, broadcastBytes: 100_000, parts: 5, network: true, joinBudget: 0.1 }

const stack = new AsyncDisposableStack()
let judge: Judge
let local: LocalDatasets

beforeAll(async () => {
  const tpch = await smallTpch(stack)
  judge = tpch.judge
  local = scattered(
    Object.fromEntries(Object.values(tables).map(path => [path, readFileSync(tpch.folder + path)])),
    5,
  )
  for (const [name, path] of Object.entries(tables)) local.registerTable(name, path)
})
afterAll(() => stack.disposeAsync())

describe.for(QUESTIONS)('TPC-H $number, $about', ({ number, sql }) => {
  const ways = Object.entries({
    ...WAYS,
    'over a network': { ...OVER_NETWORK, broadcastBytes: 100_000 },
    'on a small budget': SMALL_BUDGET,
  })

  async function check(way, tuning) {
    const wanted = await judge.answer(sql)
    expect(wanted.rows[0]?.[0]).toBeTypeOf('string')
    const table = local.sql(sql, {
      tables,
      tuning: { ...tuning, parts: runs(2, tuning.parts) },
      asText: true,
    })
    expect(difference(await answerOf(table), wanted), way).toBeUndefined()

    // In place, query 22 is partitioned by its customers, which are one row group here.
    if (number === 22 && way !== 'by key' && way !== 'by range') return
    expect(Math.max(...(await table.steps()).map(({ parts }) => parts))).toBeGreaterThan(1)
  }

  test('matches single-node DuckDB', async () => {
    for (const [way, tuning] of inRotation(ways, number)) await check(way, tuning)
  })

  test('matches it without a job', async () => {
    const table = local.sql(sql, { tables, tuning: SHORT_PATH, asText: true })
    using run = vi.spyOn(local.runner, 'run')
    lower(ATTEMPT, { processorMs: Infinity, elapsedMs: Infinity })
    lower(FETCHES.local, { worthBytes: Infinity })
    expect(difference(await answerOf(table), await judge.answer(sql))).toBeUndefined()
    expect(run).not.toHaveBeenCalled()
  })

  test.for(['by key'] as const)('as a DataFrame, matches it without a single-task step: %s', async way => {
    const { rdd } = frameOf(local, number, SCALE, { tuning: { ...WAYS[way], parts: 2 } })
    expect(rowsDifference(await rdd.collect(), await judge.answer(sql))).toBeUndefined()

    const steps = await rdd.steps()
    expect(steps.filter(({ how }) => how === 'whole')).toEqual([])
    expect(Math.max(...steps.map(({ parts }) => parts))).toBeGreaterThan(1)
  })
})
