import assert from 'node:assert/strict'
import { join } from 'node:path'
import { counted, humanBytes } from '../../../src/base/units.ts'
import { DATABASES } from '../../../src/postgres/config.ts'
import { literal } from '../../../src/sql/duckdb/sql-text.ts'
import { BenchMesh, residentBytes, withWorkers } from '../bench-mesh.ts'
import { median, ms, timeMs, type Figures } from '../figures.ts'
import { onRelease, RELEASE_NAME, sidesOf, type Side } from '../releases/previous-release.ts'
import { SqlClient } from '../releases/sql-client.ts'
import { tasksOf } from '../support/tasks-of.ts'
import { Judge } from '../tpch/judge.ts'
import { connect, urlOf } from './connection.ts'
import { createTables, SHOPS, SMALL_QUERIES } from './dashboard.ts'

const WARM_RUNS = 30
const MEMORY_SAMPLES = 10
const CONNECTIONS = 2

/** Elapsed time in the library and through node-postgres without the result cache, against one DuckDB on the same files. */
export async function smallQueries(figures: Figures): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, postgres: true, resultCache: false })
  await createTables(bench.mesh)
  using judge = await Judge.open()
  for (const table of ['shops', 'goals', 'sales']) {
    const folder = join(bench.directory, table)
    await bench.mesh.fs.downloadTree(`/tables/${table}`, folder)
    await judge.run(`create view ${table} as from ${literal(join(folder, 'data-*/*.parquet'))}`)
  }
  await firstQueries(figures, bench)
  await using own = await connect(await urlOf(bench, 'shoal'))
  await using translated = await connect(await urlOf(bench, 'postgres'))
  const ways: Record<string, (sql: string) => Promise<number>> = {
    'the library': async sql => (await bench.mesh.sql(sql).collect()).length,
    [DATABASES.shoal]: sql => own.count(sql),
    [DATABASES.postgres]: sql => translated.count(sql),
  }
  for (const [way, count] of Object.entries(ways)) {
    const total = { ours: 0, theirs: 0 }
    for (const [name, query] of Object.entries(SMALL_QUERIES)) {
      const earlier = new Set((await bench.mesh.jobs()).map(({ jobId }) => jobId))
      const times = await alternated((side, run) =>
        side === 'ours' ? count(query(run)) : judge.run(query(run)),
      )
      const tasks = await tasksOf(bench.mesh, ({ jobId }) => !earlier.has(jobId))
      assert.equal(await count(query(0)), (await judge.rows(query(0))).length)
      figures.add({
        name: `${way}, ${name}: first / warm`,
        value: `${shown(times.ours)}, ${counted(tasks, 'task')} in ${times.ours.length} runs`,
        against: shown(times.theirs),
      })
      total.ours += warm(times.ours)
      total.theirs += warm(times.theirs)
    }
    figures.add({
      name: `${way}, the five together, against DuckDB`,
      value: ms(total.ours),
      against: ms(total.theirs),
      score: total.ours / total.theirs,
      target: { atMost: 3 },
    })
  }
}

/** Each dialect has a peer of its own, whose listener has not had a query yet. */
async function firstQueries(figures: Figures, bench: BenchMesh): Promise<void> {
  for (const [peer, dialect] of (['shoal', 'postgres'] as const).entries()) {
    await using connection = await connect(await urlOf(bench, dialect, peer))
    const tookMs = await timeMs(() => connection.count(SMALL_QUERIES['distinct values'](WARM_RUNS + 1)))
    figures.add({
      name: `${DATABASES[dialect]}, the first query of a listener`,
      value: ms(tookMs),
      score: tookMs,
      target: { atMost: 250 },
    })
  }
}

/** Elapsed time of a program's query of a small table, against the previous release. */
export async function library(figures: Figures): Promise<void> {
  const times = await onRelease(async build => {
    await using ours = await BenchMesh.start({ peers: 3, workers: 1 })
    await using theirs = await BenchMesh.start({ peers: 3, workers: 1, build })
    using ourClient = await SqlClient.start(ours)
    using theirClient = await SqlClient.start(theirs)
    const clients = { ours: ourClient, theirs: theirClient }
    for (const client of Object.values(clients)) await client.call('execute', SHOPS)
    return await alternated((side, run) =>
      clients[side].call('collect', SMALL_QUERIES['distinct values'](run)),
    )
  })
  figures.add({
    name: `in the library, against ${RELEASE_NAME}: first / warm`,
    value: shown(times.ours),
    against: shown(times.theirs),
    score: warm(times.ours) / warm(times.theirs),
    target: { atMost: 0.5 },
  })
}

/** The resident memory of all peers, workers and query processes. Every second query repeats the one before. */
export async function memory(figures: Figures, { queryCount }: { queryCount: number }): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, postgres: true })
  await bench.mesh.execute(SHOPS)
  const url = await urlOf(bench)
  let asked = 0
  const askUntil = async (count: number): Promise<void> => {
    await using connection = await connect(url)
    while (asked < count) {
      asked += 2
      const sql = SMALL_QUERIES['distinct values'](asked)
      assert.equal(await connection.count(sql), await connection.count(sql))
    }
  }
  for (let sample = 1; sample <= MEMORY_SAMPLES; sample++) {
    const count = (sample * queryCount) / MEMORY_SAMPLES
    await Promise.all(Array.from({ length: CONNECTIONS }, () => askUntil(count)))
    const total = bench.peers.reduce((sum, { pid }) => sum + withWorkers(pid, residentBytes), 0)
    const peers = bench.peers.reduce((sum, { pid }) => sum + residentBytes(pid), 0)
    figures.add({
      name: `memory after ${asked} queries: peers; their children`,
      value: `${humanBytes(peers)}; ${humanBytes(total - peers)}`,
    })
  }
}

/** The milliseconds of a first run and of the warm ones. */
async function alternated(
  work: (side: Side, run: number) => Promise<unknown>,
): Promise<Record<Side, number[]>> {
  const times: Record<Side, number[]> = { ours: [], theirs: [] }
  for (let run = 0; run <= WARM_RUNS; run++)
    for (const side of sidesOf(run)) times[side].push(await timeMs(() => work(side, run)))
  return times
}

function warm(times: readonly number[]): number {
  return median(times.slice(1))
}

function shown(times: readonly number[]): string {
  return `${ms(times[0]!)} / ${ms(warm(times))}`
}
