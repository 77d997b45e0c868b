import assert from 'node:assert/strict'
import { join } from 'node:path'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { BenchMesh } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { PYTHON } from '../peers/other-engine.ts'
import { onRelease, PREVIOUS_RELEASE, sidesOf, type BaselineOptions } from '../releases/previous-release.ts'
import { SqlClient } from '../releases/sql-client.ts'
import { processorSeconds } from '../support/processor-time.ts'
import { difference, type Answer } from '../tpch/judge.ts'
import { tpcdsData } from './data.ts'
import type { TpcdsOptions } from './tpcds.ts'

const MESH = { peers: 2, workers: 1, memory: '4096mb' } as const

/** The processor time of TPC-DS, in turn on this checkout and on the previous release. */
export async function tpcdsAgainstRelease(
  figures: Figures,
  options: TpcdsOptions & BaselineOptions & { rounds: number },
): Promise<void> {
  await using folder = await tempFolder('tpcds')
  const data = await tpcdsData(options.tpcds ?? folder.path, options.tpcdsScale)
  if (data === undefined) return console.log(`  skipped: ${PYTHON} has no duckdb-extension-tpcds`)
  await onRelease(async build => {
    await using ours = await BenchMesh.start(MESH)
    await using theirs = await BenchMesh.start({ ...MESH, build })
    using ourClient = await SqlClient.start(ours)
    using theirClient = await SqlClient.start(theirs)
    const sides = { ours: { bench: ours, client: ourClient }, theirs: { bench: theirs, client: theirClient } }
    for (const { bench, client } of Object.values(sides)) {
      for (const name of data.tables) {
        await bench.mesh.fs.upload(join(data.folder, `${name}.parquet`), `/${name}.parquet`)
        await client.call('registerTable', name, `/${name}.parquet`)
      }
    }
    for (let round = 0; round <= options.rounds; round++) {
      const seconds = { ours: 0, theirs: 0 }
      for (const number of options.queries ?? data.queries.map((_, at) => at + 1)) {
        const answers: Answer[] = []
        for (const side of sidesOf(round + number)) {
          const { bench, client } = sides[side]
          const sql = data.queries[number - 1]!
          seconds[side] += await processorSeconds(bench, async () =>
            answers.push(await client.call('answer', sql)),
          )
        }
        const fault = difference(answers[0]!, answers[1]!, { isOrdered: false })
        assert(fault === undefined, `the answers to query ${number} differ: ${fault}`)
      }
      figures.add({
        name: `TPC-DS ${options.tpcdsScale}, ${round === 0 ? 'first' : 'warm'} run`,
        value: `${seconds.ours.toFixed(2)} s`,
        against: `${seconds.theirs.toFixed(2)} s in ${options.baselineCommit ?? PREVIOUS_RELEASE.version}`,
        score: seconds.ours / seconds.theirs,
      })
    }
  }, options.baselineCommit)
}
