import type { TaskIsolation } from '../../../src/node/control.ts'
import { BenchMesh } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { onRelease, TARGET_BASE_RELEASE } from '../throughput/against-release.ts'
import { COST_NAMES, measureCosts, type Cost } from './costs.ts'
import { surviveFaults } from './faults.ts'

export interface ScaleOptions {
  /** The numbers of peers. */
  sizes: number[]
  tasks: TaskIsolation
  /** Whether the release that the targets refer to runs too. */
  baseline: boolean
  /** Whether peers of large meshes are killed at the end. */
  faults: boolean
}

const BASE_PEERS = 8
const TARGET_PEERS = 64
/** On two cores that release does not start more. */
const RELEASE_PEERS_MAX = 32

/** The most that 64 peers may cost, as a multiple of what 8 peers of this checkout or of the release cost. */
const TARGETS: Partial<Record<Cost, { atMost: number; of: 'checkout' | 'release' }>> = {
  up: { atMost: 12, of: 'checkout' },
  term: { atMost: 1, of: 'checkout' },
  idle: { atMost: 0.5, of: 'release' },
  mkdir: { atMost: 3, of: 'release' },
  mkdirBusiest: { atMost: 1.5, of: 'release' },
  shuffle: { atMost: 5, of: 'release' },
}

/** How the cost of the same work grows with the number of peers. Scores are multiples of the cost with 8 peers. */
export async function scale(
  figures: Figures,
  { sizes, tasks, baseline, faults }: ScaleOptions,
): Promise<void> {
  let base: Record<'checkout' | 'release', Map<Cost, number>> | undefined
  for (const peers of sizes) {
    const settings = { peers, workers: 1, tasks, onWarning: () => {} }
    const costs = { checkout: new Map<Cost, number>(), release: new Map<Cost, number>() }
    if (baseline && peers <= RELEASE_PEERS_MAX) {
      await onRelease(async build => {
        await using bench = await BenchMesh.start({ ...settings, build })
        for await (const [cost, value] of measureCosts(bench)) costs.release.set(cost, value)
      }, TARGET_BASE_RELEASE).catch((error: unknown) => {
        figures.add({
          name: `${peers} peers of ${TARGET_BASE_RELEASE.version}`,
          value: `failed: ${String(error)}`,
        })
      })
    }
    if (peers === BASE_PEERS) base = costs
    await using bench = await BenchMesh.start(settings)
    for await (const [cost, value] of measureCosts(bench)) {
      costs.checkout.set(cost, value)
      const [released, target] = [costs.release.get(cost), TARGETS[cost]]
      const unit = target && base?.[target.of].get(cost)
      figures.add({
        name: `${peers} peers: ${COST_NAMES[cost]}`,
        value: rounded(value),
        ...(released !== undefined && { against: `${rounded(released)} in ${TARGET_BASE_RELEASE.version}` }),
        ...(unit !== undefined && { score: value / unit }),
        ...(target && peers === TARGET_PEERS && { target }),
      })
    }
    if (faults && peers >= TARGET_PEERS) await surviveFaults(figures, bench)
  }
}

function rounded(value: number): string {
  return String(Number(value.toPrecision(3)))
}
