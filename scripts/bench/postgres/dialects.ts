import assert from 'node:assert/strict'
import { join } from 'node:path'
import { BenchMesh } from '../bench-mesh.ts'
import { median, ms, timeMs, type Figures } from '../figures.ts'
import { tpchFolder } from '../tpch/data.ts'
import { TABLES } from '../tpch/generate.ts'
import { questions } from '../tpch/questions.ts'
import { connect, urlOf } from './connection.ts'
import { SHOPS, SMALL_QUERIES } from './dashboard.ts'

const SCALE = 1
const SMALL_RUNS = 100

interface Times {
  postgres: number[]
  shoal: number[]
}

/** Elapsed time of the same texts in PostgreSQL's dialect and in Shoal's, without the result cache. */
export async function dialects(
  figures: Figures,
  options: { rounds: number; tpch?: string | undefined },
): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, postgres: true, resultCache: false })
  const url = new URL(await urlOf(bench))
  await using shoal = await connect(url.href)
  await using postgres = await connect(Object.assign(url, { pathname: 'shoal_pg' }).href)
  let turn = 0
  const alternated = async (texts: readonly string[]): Promise<Times> => {
    const times: Times = { postgres: [], shoal: [] }
    for (const sql of texts) {
      const counts = new Set<number>()
      for (const side of turn++ % 2 === 0
        ? (['shoal', 'postgres'] as const)
        : (['postgres', 'shoal'] as const))
        times[side].push(await timeMs(async () => counts.add(await { shoal, postgres }[side].count(sql))))
      assert.equal(counts.size, 1)
    }
    return times
  }

  await bench.mesh.execute(SHOPS)
  const small = await alternated(
    Array.from({ length: SMALL_RUNS }, (_, run) => SMALL_QUERIES['distinct values'](run)),
  )
  figures.add({
    name: "a small query, and the ms above Shoal's dialect: first / warm",
    value: `${ms(small.postgres[0]!)} / ${ms(median(small.postgres))}`,
    against: `${ms(small.shoal[0]!)} / ${ms(median(small.shoal))}`,
    score: median(small.postgres) - median(small.shoal),
    target: { atMost: 10 },
  })

  const folder = await tpchFolder(options.tpch ?? bench.directory, SCALE)
  for (const name of TABLES) {
    await bench.command('fs', 'put', join(folder, `${name}.parquet`), `/${name}.parquet`)
    await bench.mesh.execute(`create table ${name} as from '/${name}.parquet'`)
  }
  for (let round = 0; round <= options.rounds; round++) {
    turn = round
    const times = await alternated(questions(SCALE).map(({ sql }) => sql))
    const losses = times.postgres.map((each, at) => each - times.shoal[at]!)
    const worst = Math.max(...losses)
    figures.add({
      name: `TPC-H, ${round === 0 ? 'first run' : 'warm'}; question ${losses.indexOf(worst) + 1} loses ${ms(worst)}`,
      value: ms(total(times.postgres)),
      against: ms(total(times.shoal)),
      score: total(times.postgres) / total(times.shoal),
      target: { atMost: 1.15 },
    })
  }
}

function total(times: readonly number[]): number {
  return times.reduce((sum, each) => sum + each, 0)
}
