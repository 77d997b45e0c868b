import assert from 'node:assert/strict'
import { BenchMesh } from '../bench-mesh.ts'
import { median, type Figures } from '../figures.ts'
import { againstRelease, processorSeconds, type ThroughputOptions } from './against-release.ts'

const LINES = 2_000_000
const LINE_BYTES = 100
const PARTITIONS = 8
const WARM_RUNS = 3

/** Tasks make lines that cost next to nothing, and save them: with one replica on two peers, and with three on three. */
export async function saves(figures: Figures, options: ThroughputOptions): Promise<void> {
  const lines = Math.ceil(LINES * options.part)
  const what = `saving ${(lines * LINE_BYTES) / 1e6} MB`
  const [first, warm, three] = [
    `${what}, first run`,
    `${what}, warm run`,
    `${what}, three replicas, warm run`,
  ]
  await againstRelease(figures, options, { [first]: 0.6, [warm]: 0.6, [three]: 1 }, async build => {
    const single = await runs({ peers: 2, workers: 1, build }, lines, 1)
    const triple = await runs({ peers: 3, workers: 1, build }, lines, 3)
    return { [first]: single[0]!, [warm]: median(single.slice(1)), [three]: median(triple.slice(1)) }
  })
}

/** The processor time of each save on a new mesh. */
async function runs(
  settings: Parameters<typeof BenchMesh.start>[0],
  lines: number,
  replication: number,
): Promise<number[]> {
  await using bench = await BenchMesh.start(settings)
  const { mesh } = bench
  const texts = Array.from({ length: 97 }, (_, i) => String(i * 7_919).padEnd(LINE_BYTES - 1, `${i} `))
  const seconds: number[] = []
  for (let run = 0; run <= WARM_RUNS; run++) {
    const path = `/saved-${run}`
    const save = (): Promise<unknown> =>
      mesh
        .range(0, lines, 1, PARTITIONS)
        .map(x => texts[x % texts.length])
        .saveAsTextFile(path, { replication })
    seconds.push(await processorSeconds(bench, save))
    assert.equal(
      (await mesh.fs.ls(path)).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      lines * LINE_BYTES,
    )
  }
  return seconds
}
