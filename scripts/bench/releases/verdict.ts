import type { Cost } from '../peers/engine.ts'
import type { Side } from './previous-release.ts'

export const RATIO_MAX = 1.2
/** Smaller differences are noise: a garbage collection, or in a first run a module that a worker has yet to load. */
const NOISE_SECONDS = { first: 0.3, warm: 0.1 } as const

/** The runs of one job on both builds: the first run, and at least one warm run. */
export type Comparison = Record<Side, Cost[]>

export interface Measure {
  run: 'first' | 'warm'
  time: keyof Cost
}

export const MEASURES: readonly Measure[] = [
  { run: 'first', time: 'processorSeconds' },
  { run: 'warm', time: 'processorSeconds' },
  { run: 'first', time: 'wallSeconds' },
  { run: 'warm', time: 'wallSeconds' },
]

/** The fastest warm run counts, since noise only adds time. */
export function secondsOf(runs: readonly Cost[], { run, time }: Measure): number {
  const counted = run === 'first' ? runs.slice(0, 1) : runs.slice(1)
  return Math.min(...counted.map(cost => cost[time]))
}

/** The measures by which the checkout was slower in every comparison of a job. */
export function slowdowns(comparisons: readonly Comparison[], measures: readonly Measure[]): Measure[] {
  return measures.filter(measure =>
    comparisons.every(({ ours, theirs }) => {
      const now = secondsOf(ours, measure)
      const before = secondsOf(theirs, measure)
      return now > RATIO_MAX * before && now - before > NOISE_SECONDS[measure.run]
    }),
  )
}
