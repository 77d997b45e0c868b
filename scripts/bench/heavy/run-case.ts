import { messageOf } from '../../../src/base/caught-value.ts'
import { ShoalError, type Mesh } from '../../../src/index.ts'
import { BenchMesh } from '../bench-mesh.ts'
import { median, ms, type Figure } from '../figures.ts'
import { measured, type Cost } from '../peers/engine.ts'
import { cleanUp, storeInput, type Case } from './case.ts'
import { killedWorkers, peerBytes, workerExitLines } from './peer-usage.ts'

/** Each has one worker. */
export const PEERS = 3
const SAMPLE_EVERY_MS = 100
/** Enough for ten times the usual size on a busy machine. */
const CASE_TIMEOUT_MS = 1_800_000
const MESSAGE_LENGTH = 600

export interface Outcome {
  /** Absent if the job did not finish. */
  cost?: Cost
  /** Absent if the result is right. */
  failure?: string
  /** Of the fullest peer with its worker, during the job. */
  peakBytes: number
  killed: number
}

export async function startPeers(memory: string): Promise<BenchMesh> {
  return await BenchMesh.start({ peers: PEERS, workers: 1, memory })
}

/** Runs each case as a program of its own, whose shuffle files leave the disk when it ends. */
export async function runCases(
  bench: BenchMesh,
  cases: readonly Case[],
  labelOf: (job: Case) => string,
): Promise<Outcome[]> {
  const outcomes: Outcome[] = []
  for (const [at, job] of cases.entries()) {
    if ((await bench.localPeers()).length < PEERS) await bench.revive()
    await using mesh = await bench.attach()
    outcomes.push(await runCase(bench, mesh, job, labelOf(job)))
    await cleanUp(bench.mesh, job, cases.slice(at + 1)).catch((error: unknown) => {
      console.log(`  its files stay: ${describeFailure(error)}`)
    })
  }
  return outcomes
}

/** Measures and checks a case, and prints its line. A failure is part of the outcome. */
export async function runCase(bench: BenchMesh, mesh: Mesh, job: Case, label: string): Promise<Outcome> {
  const outcome: Outcome = { peakBytes: 0, killed: 0 }
  const pids = (await bench.localPeers()).map(({ pid }) => pid)
  const earlierExits = new Set(workerExitLines(bench))
  try {
    const killedBefore = await killedWorkers(bench)
    await attempt(mesh, job, pids, outcome)
    if ((await bench.localPeers()).length < PEERS) outcome.failure = 'because a peer has exited'
    else outcome.killed = (await killedWorkers(bench)) - killedBefore
  } catch (error) {
    outcome.failure ??= `to count killed workers: ${describeFailure(error)}`
  }
  const { cost, failure, peakBytes, killed } = outcome
  const facts = [
    ...(cost === undefined ? [] : [costText(cost)]),
    `peak ${Math.round(peakBytes / 2 ** 20)} MiB`,
    ...(killed === 0 ? [] : [`KILLED WORKERS: ${killed}`]),
  ]
  printResult(label, facts.join(', '), failure)
  for (const line of workerExitLines(bench)) if (!earlierExits.has(line)) console.log(`    ${line}`)
  return outcome
}

/** Fills in `outcome` as far as the case gets. */
async function attempt(mesh: Mesh, job: Case, pids: number[], outcome: Outcome): Promise<void> {
  const sample = (): void => {
    outcome.peakBytes = Math.max(outcome.peakBytes, ...pids.map(peerBytes))
  }
  // The caller cancels an overdue job by closing the mesh.
  const overdue = Promise.withResolvers<never>()
  using _deadline = setTimeout(() => overdue.reject(new Error('timed out')), CASE_TIMEOUT_MS)
  let phase = 'input'
  let startMs = performance.now()
  try {
    await Promise.race([storeInput(mesh, job), overdue.promise])
    phase = 'job'
    startMs = performance.now()
    outcome.cost = await measured(pids, async () => {
      using _sampler = setInterval(sample, SAMPLE_EVERY_MS)
      await Promise.race([job.run(mesh), overdue.promise]).finally(sample)
      return []
    })
    phase = 'check'
    startMs = performance.now()
    await Promise.race([job.check?.(mesh), overdue.promise])
  } catch (error) {
    outcome.failure = `in its ${phase} after ${ms(performance.now() - startMs)}: ${describeFailure(error)}`
  }
}

export function printResult(label: string, facts: string, failure?: string): void {
  console.log(`  ${label.padEnd(40)} ${failure === undefined ? 'right ' : 'FAILED'}  ${facts}`)
  if (failure !== undefined) console.log(`    failed ${failure}`)
}

export function costText({ wallSeconds, processorSeconds }: Cost): string {
  return `${wallSeconds.toFixed(1)} s, ${processorSeconds.toFixed(1)} processor s`
}

export function describeFailure(error: unknown): string {
  const code = error instanceof ShoalError ? `${error.code} ` : ''
  const message = messageOf(error)
  return code + message.replaceAll(/\s+/g, ' ').slice(0, MESSAGE_LENGTH)
}

/** NaN, which misses every target, unless the result is right. */
export function processorSecondsOf({ cost, failure }: Outcome): number {
  return cost === undefined || failure !== undefined ? Number.NaN : cost.processorSeconds
}

/** Compares the medians of two lists of processor seconds. One failed run fails its whole list. */
export function ratioFigure(name: string, ours: number[], base: number[]): Figure {
  const middle = (runs: number[]): number =>
    runs.length === 0 || runs.some(Number.isNaN) ? Number.NaN : median(runs)
  const text = (seconds: number): string => (Number.isNaN(seconds) ? 'failed' : `${seconds.toFixed(1)} s`)
  return { name, value: text(middle(ours)), against: text(middle(base)), score: middle(ours) / middle(base) }
}
