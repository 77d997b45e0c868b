import assert from 'node:assert/strict'
import { join } from 'node:path'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { childrenOf, cpuSeconds } from '../bench-mesh.ts'
import { median, type Figures } from '../figures.ts'
import { install, installCommit, packCheckout } from './installed-package.ts'
import { PREVIOUS_RELEASE, sidesOf, type BaselineOptions, type Side } from './previous-release.ts'
import { cleanEnvironment, runLocalQuery, runOneTask, startPeer } from './started-processes.ts'

export interface StartsOptions extends BaselineOptions {
  rounds: number
  /** @default this checkout, packed */
  tarball?: string
  /** @default the baseline commit, packed */
  baselineTarball?: string
}

const TARGET = 0.75
const CACHES = ['cold', 'warm'] as const
const STARTS = ['peer', 'worker', 'local query'] as const

/** Processor seconds. */
type Costs = Record<(typeof STARTS)[number], number>

/** The processor time of starting, in the installed packages of this checkout and of the previous release. */
export async function starts(figures: Figures, options: StartsOptions): Promise<void> {
  const { tarball, baselineTarball, baselineCommit } = options
  await using folder = await tempFolder('starts')
  const pathOf = (name: string): string => join(folder.path, name)
  const commit = baselineCommit ?? PREVIOUS_RELEASE.commit
  const programs = {
    ours: await install(pathOf('ours'), tarball ?? (await packCheckout(pathOf('checkout')))),
    theirs:
      baselineTarball === undefined
        ? await installCommit(pathOf('theirs'), commit)
        : await install(pathOf('theirs'), baselineTarball),
  }
  const runs: { side: Side; cache: string; costs: Costs }[] = []
  for (let round = 0; round < options.rounds; round++)
    for (const cache of CACHES)
      for (const side of sidesOf(round))
        runs.push({ side, cache, costs: await costsOf(programs[side], pathOf(`cache-${side}-${round}`)) })
  for (const start of STARTS) {
    for (const cache of CACHES) {
      const secondsOf = (side: Side): number =>
        median(runs.filter(run => run.side === side && run.cache === cache).map(({ costs }) => costs[start]))
      figures.add({
        name: `start of a ${start}, ${cache} compile cache`,
        value: `${secondsOf('ours').toFixed(2)} s`,
        against: `${secondsOf('theirs').toFixed(2)} s in ${baselineTarball ?? baselineCommit ?? PREVIOUS_RELEASE.version}`,
        score: secondsOf('ours') / secondsOf('theirs'),
        target: { atMost: TARGET },
      })
    }
  }
}

/** @param caches Each kind of process has its own cache below this folder, so that none warms that of another. */
async function costsOf(program: string, caches: string): Promise<Costs> {
  await using folder = await tempFolder('start')
  const placeOf = (kind: string) => ({
    cwd: folder.path,
    env: { ...cleanEnvironment(), XDG_CACHE_HOME: join(caches, kind) },
  })
  const before = endedChildrenSeconds()
  await runLocalQuery(program, placeOf('local'))
  const localSeconds = endedChildrenSeconds() - before
  await using peer = await startPeer(program, placeOf('peer'))
  const peerSeconds = cpuSeconds(peer.pid)
  await runOneTask(program, placeOf('client'))
  // The peer may have started a spare worker since, which is the later one.
  const [worker] = childrenOf(peer.pid).sort((a, b) => a - b)
  assert(worker !== undefined, 'the peer has no worker process')
  return { peer: peerSeconds, worker: cpuSeconds(worker), 'local query': localSeconds }
}

function endedChildrenSeconds(): number {
  return cpuSeconds(process.pid, { withChildren: true }) - cpuSeconds(process.pid)
}
