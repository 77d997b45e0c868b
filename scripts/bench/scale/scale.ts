import type { TaskIsolation } from '../../../src/node/control.ts'
import { BenchMesh } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { onRelease, PREVIOUS_RELEASE } from '../releases/previous-release.ts'
import { COST_NAMES, measureCosts, type Cost } from './costs.ts'
import { surviveFaults } from './faults.ts'
import { NOISE } from '../peers/peers.ts'

export interface ScaleOptions {
  /** The numbers of peers. */
  sizes: number[]
  tasks: TaskIsolation
  /** Whether the previous release runs too. */
  baseline: boolean
  /** Whether peers of large meshes are killed at the end. */
  faults: boolean
}

const BASE_PEERS = 8
const TARGET_PEERS = 64

/** The most that 64 peers may cost, as a multiple of what 8 peers cost. */
const GROWTH_MAX: Partial<Record<Cost, number>> = { up: 12, term: 1 }

/**
 * How the cost of the same work grows with the number of peers. Scores are multiples of the cost with 8 peers where that
 * growth has a limit, and otherwise of the previous release's cost with as many peers.
 */
export async function scale(
  figures: Figures,
  { sizes, tasks, baseline, faults }: ScaleOptions,
): Promise<void> {
  let base: Map<Cost, number> | undefined
  for (const peers of sizes) {
    const settings = { peers, workers: 1, tasks, onWarning: () => {} }
    const costs = { checkout: new Map<Cost, number>(), release: new Map<Cost, number>() }
    if (baseline) {
      await onRelease(async build => {
        await using bench = await BenchMesh.start({ ...settings, build })
        for await (const [cost, value] of measureCosts(bench)) costs.release.set(cost, value)
      }).catch((error: unknown) => {
        figures.add({
          name: `${peers} peers of ${PREVIOUS_RELEASE.version}`,
          value: `failed: ${String(error)}`,
        })
      })
    }
    if (peers === BASE_PEERS) base = costs.checkout
    await using bench = await BenchMesh.start(settings)
    for await (const [cost, value] of measureCosts(bench)) {
      costs.checkout.set(cost, value)
      const [released, growthMax] = [costs.release.get(cost), GROWTH_MAX[cost]]
      const unit = growthMax === undefined ? released : base?.get(cost)
      figures.add({
        name: `${peers} peers: ${COST_NAMES[cost]}`,
        value: rounded(value),
        ...(released !== undefined && { against: `${rounded(released)} in ${PREVIOUS_RELEASE.version}` }),
        ...(unit !== undefined && { score: value / unit }),
        ...(peers === TARGET_PEERS && { target: { atMost: growthMax ?? NOISE } }),
      })
    }
    if (faults && peers >= TARGET_PEERS) await surviveFaults(figures, bench)
  }
}

function rounded(value: number): string {
  return String(Number(value.toPrecision(3)))
}
