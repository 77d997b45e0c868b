import assert from 'node:assert/strict'
import { BenchMesh } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { againstRelease, processorSeconds, type ThroughputOptions } from './against-release.ts'

const PAIRS = 1_000_000
const KEYS = 100_003
const PARTITIONS = 2_000

/** Sums by key through many partitions on both sides, so that most buckets have one row or none. */
export async function wideShuffle(figures: Figures, options: ThroughputOptions): Promise<void> {
  const partitions = Math.ceil(PARTITIONS * options.part)
  const pairs = Math.ceil(PAIRS * options.part)
  const name = `${pairs} pairs through ${partitions} × ${partitions} partitions`
  await againstRelease(figures, options, { [name]: 0.15 }, async build => {
    await using bench = await BenchMesh.start({ peers: 2, workers: 1, build })
    const seconds = await processorSeconds(bench, async () => {
      const total = await bench.mesh
        .range(0, pairs, 1, partitions)
        .map((x): [number, number] => [x % KEYS, 1])
        .reduceByKey((a, b) => a + b, partitions)
        .values()
        .sum()
      assert.equal(total, pairs)
    })
    return { [name]: seconds }
  })
}
