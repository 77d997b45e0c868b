import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { releasedBuild } from '../../../test/support/releases/released-build.ts'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { CHECKOUT, type BenchMesh, type Build } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { treeSeconds } from '../peers/engine.ts'
import { RELEASE } from '../peers/released-engine.ts'

export interface ThroughputOptions {
  /** Scales the data. */
  part: number
  /** Whether the release runs too. */
  baseline: boolean
}

/** Processor seconds by the name of the work. */
export type Costs = Record<string, number>

/** Processor time of some work: this process, the commands that it runs, the peers and their workers. */
export async function processorSeconds(bench: BenchMesh, work: () => Promise<unknown>): Promise<number> {
  const pids = [process.pid, ...bench.peers.map(({ pid }) => pid)]
  const spent = (): number => pids.reduce((sum, pid) => sum + treeSeconds(pid), 0)
  const before = spent()
  await work()
  return spent() - before
}

/**
 * Runs the same workload on this checkout and on the last release, each with its own peers, client and command, and
 * reports the ratio for each piece of work.
 * @returns the checkout's costs
 */
export async function againstRelease(
  figures: Figures,
  { baseline }: ThroughputOptions,
  targets: Record<string, number>,
  workload: (build: Build) => Promise<Costs>,
): Promise<Costs> {
  const ours = await workload(CHECKOUT)
  const theirs = baseline ? await onRelease(workload) : {}
  for (const [name, seconds] of Object.entries(ours)) {
    const base = theirs[name]
    const atMost = targets[name]
    figures.add({
      name,
      value: `${seconds.toFixed(2)} s`,
      ...(base !== undefined && {
        against: `${base.toFixed(2)} s in ${RELEASE.version}`,
        score: seconds / base,
      }),
      ...(atMost !== undefined && { target: { atMost } }),
    })
  }
  return ours
}

/** The release that this checkout must not be slower than. */
export const PREVIOUS_RELEASE = { version: '0.5.0', commit: '627a0f17' } as const

/** Runs a workload on a release from the history of this repository. */
export async function onRelease<T>(
  workload: (build: Build) => Promise<T>,
  { commit }: { commit: string } = RELEASE,
): Promise<T> {
  await using folder = await tempFolder('release')
  const program = await releasedBuild(folder.path, commit)
  const { attach }: Pick<Build, 'attach'> = await import(
    pathToFileURL(join(folder.path, 'src/node/index.ts')).href
  )
  return await workload({ program, attach })
}
