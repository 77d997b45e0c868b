import assert from 'node:assert/strict'
import type { Mesh } from '../../../src/node/index.ts'
import { BenchMesh, CHECKOUT } from '../bench-mesh.ts'
import { median, timeMs, type Figures } from '../figures.ts'
import { NOISE } from '../peers/peers.ts'
import { onRelease, PREVIOUS_RELEASE, processorSeconds } from '../throughput/against-release.ts'

type Work = (mesh: Mesh, round: number) => Promise<void>

/** A square shuffle. The round is part of each row, so that no map output is reused. */
function shuffle(partitions: number, rowsEach: number, chars: number): Work {
  return async (mesh, round) => {
    const rows = partitions * rowsEach
    const pairs = mesh
      .range(0, rows, 1, partitions)
      .map((n): [number, string] => [n, (n + round).toString(36).padEnd(chars, 'x')])
    assert.equal(await pairs.partitionBy(partitions).count(), rows)
  }
}

const WORKS: Record<string, Work> = {
  '200 mkdirs': async (mesh, round) => {
    for (let i = 0; i < 200; i++) await mesh.fs.mkdir(`/directory-${round}-${i}`)
  },
  '5,000 tiny tasks': async mesh => assert.equal(await mesh.range(0, 5_000, 1, 5_000).count(), 5_000),
  'shuffle of 200 × 200, tiny buckets': shuffle(200, 200, 4),
  'shuffle of 60 × 60, 12 MB': shuffle(60, 2_000, 100),
  'shuffle of 24 × 24, 50 MB': shuffle(24, 20_000, 100),
}

/** What a small mesh pays for the mechanisms of large ones. The builds take turns, and the first round warms them up. */
export async function threePeers(figures: Figures, { rounds }: { rounds: number }): Promise<void> {
  await onRelease(async release => {
    await using ours = await BenchMesh.start({ peers: 3, workers: 1, build: CHECKOUT })
    await using theirs = await BenchMesh.start({ peers: 3, workers: 1, build: release })
    for (const [name, work] of Object.entries(WORKS)) {
      const runs: { bench: BenchMesh; processor: number; elapsed: number }[] = []
      for (let round = 0; round <= rounds; round++) {
        for (const bench of round % 2 === 0 ? [ours, theirs] : [theirs, ours]) {
          let elapsed = 0
          const processor = await processorSeconds(bench, async () => {
            elapsed = (await timeMs(() => work(bench.mesh, round))) / 1_000
          })
          if (round > 0) runs.push({ bench, processor, elapsed })
        }
      }
      for (const time of ['processor', 'elapsed'] as const) {
        const secondsOf = (bench: BenchMesh): number =>
          median(runs.filter(run => run.bench === bench).map(run => run[time]))
        figures.add({
          name: `${name}: ${time} time`,
          value: `${secondsOf(ours).toFixed(2)} s`,
          against: `${secondsOf(theirs).toFixed(2)} s in ${PREVIOUS_RELEASE.version}`,
          score: secondsOf(ours) / secondsOf(theirs),
          target: { atMost: NOISE },
        })
      }
    }
  }, PREVIOUS_RELEASE)
}
