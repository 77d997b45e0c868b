import assert from 'node:assert/strict'
import { BenchMesh } from '../bench-mesh.ts'
import { median, type Figures } from '../figures.ts'
import { againstRelease, processorSeconds, type ThroughputOptions } from './against-release.ts'

const LINES = 2_000_000
const LINE_BYTES = 100
const PARTITIONS = 8
const WARM_RUNS = 3

/** Tasks make lines that cost next to nothing, and save them with one replica. */
export async function saves(figures: Figures, options: ThroughputOptions): Promise<void> {
  const lines = Math.ceil(LINES * options.part)
  const what = `saving ${(lines * LINE_BYTES) / 1e6} MB`
  const [first, warm] = [`${what}, first run`, `${what}, warm run`]
  await againstRelease(figures, options, { [first]: 0.6, [warm]: 0.6 }, async build => {
    await using bench = await BenchMesh.start({ peers: 2, workers: 1, build })
    const { mesh } = bench
    const texts = Array.from({ length: 97 }, (_, i) => String(i * 7_919).padEnd(LINE_BYTES - 1, `${i} `))
    const save = async (path: string): Promise<number> => {
      const seconds = await processorSeconds(bench, () =>
        mesh
          .range(0, lines, 1, PARTITIONS)
          .map(x => texts[x % texts.length])
          .saveAsTextFile(path, { replication: 1 }),
      )
      assert.equal(
        (await mesh.fs.ls(path)).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
        lines * LINE_BYTES,
      )
      return seconds
    }
    const runs: number[] = []
    for (let run = 0; run <= WARM_RUNS; run++) runs.push(await save(`/saved-${run}`))
    return { [first]: median(runs.slice(0, 1)), [warm]: median(runs.slice(1)) }
  })
}
