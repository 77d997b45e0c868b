import assert from 'node:assert/strict'
import { inspect, isDeepStrictEqual } from 'node:util'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { CHECKOUT } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import type { Request } from './client-main.ts'
import { startContestant, type Contestant } from './contestant.ts'
import type { Job } from './job.ts'
import { JOBS } from './jobs.ts'
import { onRelease, PREVIOUS_RELEASE, sidesOf, type BaselineOptions, type Side } from './previous-release.ts'
import { MEASURES, RATIO_MAX, secondsOf, slowdowns, type Comparison, type Measure } from './verdict.ts'

export interface RegressionsOptions extends BaselineOptions {
  /** Selects jobs by name. @default all */
  match?: RegExp
  /** The number of warm runs. */
  rounds: number
  /** How often a slowdown must recur. */
  confirmations: number
  /** Whether elapsed time is judged too. */
  elapsed: boolean
}

/** Alternates this checkout with the previous release. A recurring slowdown or a different answer sets the exit code. */
export async function regressions(figures: Figures, options: RegressionsOptions): Promise<void> {
  const { match, rounds, confirmations, elapsed, baselineCommit } = options
  const baseline = baselineCommit ?? PREVIOUS_RELEASE.version
  const jobs = JOBS.filter(({ name }) => match?.test(name) ?? true)
  assert(jobs.length > 0, `--match selects none of the jobs: ${JOBS.map(({ name }) => name).join(', ')}`)
  const judged = MEASURES.filter(({ time }) => elapsed || time === 'processorSeconds')
  const differing = new Set<string>()
  let suspects = jobs.map((job): { job: Job; comparisons: Comparison[] } => ({ job, comparisons: [] }))
  await using inputs = await tempFolder('regressions')
  await onRelease(async release => {
    for (let pass = 0; pass <= confirmations && suspects.length > 0; pass++) {
      console.log(`\n  ${pass === 0 ? `Seconds of this checkout / of ${baseline}` : 'The slower jobs again'}`)
      printRow('job', MEASURES.map(titleOf))
      // New meshes make first runs repeatable, and do not inherit an unlucky compilation or placement.
      await using ours = await startContestant('this checkout', CHECKOUT, inputs.path)
      await using theirs = await startContestant(baseline, release, inputs.path)
      for (const { job, comparisons } of suspects) {
        const { comparison, isSame } = await compare(job, { ours, theirs }, rounds, pass)
        if (!isSame) differing.add(job.name)
        comparisons.push(comparison)
        const slower = slowdowns(comparisons, judged)
        printRow(
          job.name,
          MEASURES.map(measure => `${cellOf(comparison, measure)}${slower.includes(measure) ? ' !' : ''}`),
        )
      }
      suspects = suspects.filter(({ comparisons }) => slowdowns(comparisons, judged).length > 0)
    }
  }, baselineCommit)
  console.log()
  const failures = {
    [`jobs over ${RATIO_MAX} times slower than in ${baseline}`]: suspects.map(({ job }) => job.name),
    [`jobs with other answers than in ${baseline}`]: [...differing],
  }
  for (const [name, failed] of Object.entries(failures)) {
    figures.add({
      name,
      value: `${failed.length} of ${jobs.length}`,
      score: failed.length,
      target: { atMost: 0 },
    })
    for (const job of failed) console.log(`    ${job}`)
    if (failed.length > 0) process.exitCode = 1
  }
}

async function compare(
  { name, input }: Job,
  contestants: Record<Side, Contestant>,
  rounds: number,
  pass: number,
): Promise<{ comparison: Comparison; isSame: boolean }> {
  const comparison: Comparison = { ours: [], theirs: [] }
  let isSame = true
  const askBoth = async (step: Request['step'], round: number): Promise<void> => {
    const answers: Partial<Record<Side, unknown>> = {}
    for (const side of sidesOf(pass + round)) {
      const { answer, ...cost } = await contestants[side].ask({ name, step, round })
      answers[side] = answer
      if (step === 'run') comparison[side].push(cost)
    }
    if (!isSame || isDeepStrictEqual(answers.ours, answers.theirs)) return
    isSame = false
    console.log(`  ${name} has different answers: ${inspect(answers, { depth: 4, maxArrayLength: 5 })}`)
  }
  if (input !== undefined) for (const side of sidesOf(pass)) await contestants[side].store(input)
  await askBoth('prepare', 0)
  for (let round = 0; round <= rounds; round++) await askBoth('run', round)
  await askBoth('answer', rounds)
  return { comparison, isSame }
}

function titleOf({ run, time }: Measure): string {
  return `${time === 'processorSeconds' ? 'processor' : 'elapsed'}, ${run}`
}

function cellOf({ ours, theirs }: Comparison, measure: Measure): string {
  const now = secondsOf(ours, measure)
  const before = secondsOf(theirs, measure)
  return `${now.toFixed(2)} / ${before.toFixed(2)} = ${(now / before).toFixed(2)}`
}

function printRow(name: string, cells: string[]): void {
  console.log(
    `  ${[name, ...cells]
      .map(cell => cell.padEnd(23))
      .join(' ')
      .trimEnd()}`,
  )
}
