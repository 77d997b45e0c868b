import assert from 'node:assert/strict'
import { join } from 'node:path'
import { TUNING } from '../../../src/sql/planner/steps/tuning.ts'
import { BenchMesh } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { PYTHON } from '../peers/other-engine.ts'
import { answerOf, difference, Judge } from '../tpch/judge.ts'
import { missOf, type Miss } from './criterion.ts'
import { tpcdsData } from './data.ts'

/** The planner's thresholds shrink with the data, so that the queries get the plans of this scale. */
const PLANNED_SCALE = 100
const TASKS = 8
const FACT_TABLE = /_sales$|_returns$|^inventory$/
const SCALING_MIN = 96

export interface TpcdsOptions {
  tpcdsScale: number
  /** Their numbers. @default all */
  queries?: number[]
  /** A folder that keeps the tables for the next time. */
  tpcds?: string
}

/** Counts the queries of TPC-DS whose rows are spread over all tasks, and checks each answer. It measures plans, not speed. */
export async function tpcds(figures: Figures, options: TpcdsOptions): Promise<void> {
  const { tpcdsScale: scale } = options
  // With such thresholds many dimensions are large, and their broadcasts cause warnings.
  await using bench = await BenchMesh.start({ peers: 1, workers: 2, memory: '4096mb', onWarning: () => {} })
  const data = await tpcdsData(options.tpcds ?? bench.directory, scale)
  if (data === undefined)
    return console.log(
      `  skipped: ${PYTHON} has no duckdb-extension-tpcds (SHOAL_BENCH_PYTHON names another Python)`,
    )
  const { mesh } = bench
  using judge = await Judge.open()
  const factRows = new Map<string, number>()
  for (const name of data.tables) {
    const path = `/${name}.parquet`
    await judge.view(data.folder, name)
    await mesh.fs.upload(join(data.folder, path), path)
    mesh.registerTable(name, path)
    if (FACT_TABLE.test(name))
      factRows.set(path, Number((await judge.rows(`select count(*) from ${name}`))[0]![0]))
  }
  const scaled = (threshold: number): number => Math.round((threshold * scale) / PLANNED_SCALE)
  const tuning = {
    wholeBytes: scaled(TUNING.wholeBytes),
    broadcastBytes: scaled(TUNING.broadcastBytes),
    mergeRows: scaled(TUNING.mergeRows),
    parts: TASKS,
  }
  const asked = options.queries ?? data.queries.map((_, at) => at + 1)
  const missed: number[] = []
  const wrong: number[] = []
  let emptyAnswers = 0
  for (const number of asked) {
    const sql = data.queries[number - 1]!
    const table = mesh.sql(sql, { asText: true, tuning })
    const [given, wanted] = await Promise.all([answerOf(table), judge.answer(sql)])
    if (wanted.rows.length === 0) emptyAnswers++
    // Some queries leave the order of ties open.
    const fault = difference(given, wanted) && difference(given, wanted, { isOrdered: false })
    if (fault !== undefined) {
      wrong.push(number)
      console.log(`  query ${number} has a wrong answer: ${fault}`)
    } else if (difference(given, wanted) !== undefined)
      console.log(`  query ${number} has its rows in another order`)
    const miss = missOf(await table.steps({ analyze: true }), factRows)
    if (miss !== undefined) missed.push(number)
    console.log(`  query ${number}: ${miss === undefined ? 'scales out' : missText(miss)}`)
  }
  figures.add({
    name: `TPC-DS ${scale}, queries that scale out`,
    value: `${asked.length - missed.length} of ${asked.length}${missed.length > 0 ? `, not ${missed.join(', ')}` : ''}`,
    score: asked.length - missed.length,
    ...(options.queries === undefined && { target: { atLeast: SCALING_MIN } }),
  })
  figures.add({
    name: `TPC-DS ${scale}, answers equal to DuckDB's`,
    value: `${asked.length - wrong.length} of ${asked.length}; ${emptyAnswers} have no rows`,
  })
  assert.deepEqual(wrong, [])
}

function missText({ kind, share, step }: Miss): string {
  return `${Math.round(100 * share)}% of its fact rows, ${kind} (${step.how}: ${step.what})`
}
