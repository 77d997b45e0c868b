import type { TaskIsolation } from '../../../src/node/control.ts'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { BenchMesh, CHECKOUT, type Build } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { onRelease, PREVIOUS_RELEASE, type BaselineOptions } from '../releases/previous-release.ts'
import { measureCosts, type Cost } from './costs.ts'
import { surviveFaults } from './faults.ts'
import { countingBuild } from './traffic.ts'
import { NOISE } from '../peers/peers.ts'

export interface ScaleOptions extends BaselineOptions {
  /** The numbers of peers. */
  sizes: number[]
  tasks: TaskIsolation
  /** Whether the previous release runs too. */
  baseline: boolean
  /** Whether peers of large meshes are killed at the end. */
  faults: boolean
  /** The pause before the third shuffle. Idle connections may close after two minutes. */
  idleSeconds: number
}

const BASE_PEERS = 8
const TARGET_PEERS = 64

/** The most that 64 peers may cost, as a multiple of what 8 peers cost. */
const GROWTH_MAX: Partial<Record<Cost['kind'], number>> = { up: 12, term: 1 }

/**
 * How the cost of the same work grows with the number of peers. Scores are multiples of the cost with 8 peers where that
 * growth has a limit, and otherwise of the previous release's cost with as many peers.
 */
export async function scale(
  figures: Figures,
  { sizes, tasks, baseline, baselineCommit, faults, idleSeconds }: ScaleOptions,
): Promise<void> {
  const baselineName = baselineCommit ?? PREVIOUS_RELEASE.version
  await using traffic = await tempFolder('traffic')
  const measuring = { trafficFolder: traffic.path, pauseSeconds: idleSeconds }
  let base: Map<string, number> | undefined
  for (const peers of sizes) {
    const settings = { peers, workers: 1, tasks, onWarning: () => {} }
    const start = (build: Build): Promise<BenchMesh> =>
      BenchMesh.start({ ...settings, build: countingBuild(build, traffic.path) })
    const costs = { checkout: new Map<string, number>(), release: new Map<string, number>() }
    if (baseline) {
      await onRelease(async build => {
        await using bench = await start(build)
        for await (const { name, value } of measureCosts(bench, measuring)) costs.release.set(name, value)
      }, baselineCommit).catch((error: unknown) => {
        figures.add({ name: `${peers} peers of ${baselineName}`, value: `failed: ${String(error)}` })
      })
    }
    if (peers === BASE_PEERS) base = costs.checkout
    await using bench = await start(CHECKOUT)
    for await (const { kind, name, value } of measureCosts(bench, measuring)) {
      costs.checkout.set(name, value)
      const [released, growthMax] = [costs.release.get(name), GROWTH_MAX[kind]]
      const unit = growthMax === undefined ? released : base?.get(name)
      figures.add({
        name: `${peers} peers: ${name}`,
        value: rounded(value),
        ...(released !== undefined && { against: `${rounded(released)} in ${baselineName}` }),
        // A warm shuffle may need no handshake.
        ...(unit !== undefined && unit > 0 && { score: value / unit }),
        ...(peers === TARGET_PEERS && { target: { atMost: growthMax ?? NOISE } }),
      })
    }
    if (faults && peers >= TARGET_PEERS) await surviveFaults(figures, bench)
  }
}

function rounded(value: number): string {
  return String(Number(value.toPrecision(3)))
}
