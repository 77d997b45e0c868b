import assert from 'node:assert/strict'
import { join } from 'node:path'
import { quotedString } from '@duckdb/node-api'
import { BenchMesh } from '../bench-mesh.ts'
import { median, ms, type Figure, type Figures } from '../figures.ts'
import { treeSeconds } from '../peers/engine.ts'
import { answerOf, difference, Judge } from '../tpch/judge.ts'
import { pageViews } from './page-views.ts'
import { QUERIES } from './queries.ts'

export interface AnalyticsOptions {
  scale: number
  /** The warm runs of each query, after its first. */
  rounds: number
  match?: RegExp
}

const ROWS = 10_000_000
const PEERS = 3
/** Added to both times of a ratio, so that the shortest queries do not dominate the geometric mean. */
const ADDED_MS = 10
const TARGETS = { total: 1.5, mean: 2 } as const

/** The processor time of one query. */
interface Cost {
  shoalMs: number
  duckdbMs: number
}

/** Web analytics on a stored table, alternating with one DuckDB on the table's files. No run reuses a step's output. */
export async function analytics(figures: Figures, { scale, rounds, match }: AnalyticsOptions): Promise<void> {
  const queries = Object.entries(QUERIES).filter(([name]) => match?.test(name) ?? true)
  if (queries.length === 0) return console.log('  skipped: --match selects no query')
  await using bench = await BenchMesh.start({ peers: PEERS, workers: 1, memory: '2gb' })
  using judge = await Judge.open(PEERS)
  await load(bench, judge, Math.round(scale * ROWS))
  const firsts: Cost[] = []
  const warms: Cost[] = []
  for (const [name, sql] of queries) {
    const first = await compare(bench, judge, sql)
    const later: Cost[] = []
    for (let round = 0; round < rounds; round++) later.push(await compare(bench, judge, sql))
    const warm = combined(later, median)
    firsts.push(first)
    warms.push(warm)
    figures.add({
      name: `analytics ${name}: first / warm`,
      value: `${ms(first.shoalMs)} / ${ms(warm.shoalMs)}`,
      against: `DuckDB ${ms(first.duckdbMs)} / ${ms(warm.duckdbMs)}`,
      score: ratioOf(first),
    })
  }
  figures.add({ ...total('first', firsts), target: { atMost: TARGETS.total } })
  figures.add({ ...geometricMean('first', firsts), target: { atMost: TARGETS.mean } })
  figures.add(total('warm', warms))
  figures.add(geometricMean('warm', warms))
}

/** Creates the table from a generated file, and gives DuckDB a copy of the table's own files. */
async function load({ mesh, directory }: BenchMesh, judge: Judge, rows: number): Promise<void> {
  const generated = join(directory, 'generated.parquet')
  await judge.run(`copy (${pageViews(rows)}) to ${quotedString(generated)}`)
  await mesh.fs.upload(generated, '/generated.parquet')
  await mesh.execute(`create table page_views as from '/generated.parquet'`)
  const copy = join(directory, 'page_views')
  await mesh.fs.downloadTree('/tables/page_views', copy)
  await judge.run(`create view page_views as from ${quotedString(join(copy, '**/*.parquet'))}`)
}

/** Runs a query in both engines. @throws if their answers differ */
async function compare({ mesh, peers }: BenchMesh, judge: Judge, sql: string): Promise<Cost> {
  const peersMs = (): number => 1_000 * sum(peers.map(({ pid }) => treeSeconds(pid)))
  const beforeMs = peersMs()
  const table = mesh.sql(sql, { asText: true, tuning: { reuse: false } })
  const ours = await inThisProcess(() => table.collect())
  const shoalMs = ours.spentMs + peersMs() - beforeMs
  const theirs = await inThisProcess(() => judge.rows(sql))
  const given = await answerOf({ columns: () => table.columns(), collect: async () => ours.result })
  const fault = difference(given, { columns: await judge.columns(sql), rows: theirs.result })
  assert(fault === undefined, `${sql}: ${fault}`)
  return { shoalMs, duckdbMs: theirs.spentMs }
}

async function inThisProcess<T>(work: () => Promise<T>): Promise<{ result: T; spentMs: number }> {
  const before = process.cpuUsage()
  const result = await work()
  const { user, system } = process.cpuUsage(before)
  return { result, spentMs: (user + system) / 1_000 }
}

function total(runs: string, costs: readonly Cost[]): Figure {
  const { shoalMs, duckdbMs } = combined(costs, sum)
  return {
    name: `analytics, ${runs} runs: total processor time`,
    value: ms(shoalMs),
    against: `DuckDB ${ms(duckdbMs)}`,
    score: shoalMs / duckdbMs,
  }
}

function geometricMean(runs: string, costs: readonly Cost[]): Figure {
  const score = Math.exp(sum(costs.map(cost => Math.log(ratioOf(cost)))) / costs.length)
  return { name: `analytics, ${runs} runs: geometric mean`, value: `${score.toFixed(2)} ×`, score }
}

function ratioOf({ shoalMs, duckdbMs }: Cost): number {
  return (shoalMs + ADDED_MS) / (duckdbMs + ADDED_MS)
}

function combined(costs: readonly Cost[], combine: (times: number[]) => number): Cost {
  return {
    shoalMs: combine(costs.map(({ shoalMs }) => shoalMs)),
    duckdbMs: combine(costs.map(({ duckdbMs }) => duckdbMs)),
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((all, each) => all + each, 0)
}
