import { counted } from '../../../src/base/units.ts'
import { ms, type Figures } from '../figures.ts'
import { RATIO_MAX } from '../releases/verdict.ts'
import { addCount, groupOf, totalsOf, type Cost, type Result } from './contest.ts'

/** The speedups that eight machines should reach against one of the previous release, by TPC-H's scale factor. */
const TARGETS: Record<number, Record<string, number>> = {
  4: { 'tpch/total': 2.5, 'tpch/worst': 0.8, 'sql/window': 2, 'rdd/sort': 2.8, 'rdd/rounds': 3 },
  16: { 'tpch/total': 3.3, 'tpch/worst': 1.7 },
}
/** How much faster than as many machines of the previous release these should be. */
const GAINS: Record<string, number> = { 'tpcds/total': 1.3, 'analytics/total': 1.3 }

/** The positions in the costs of a result. */
const ONE = 0
const SEVERAL = 1
const BASELINE_MESH = 2

/** @param hasTargets The contenders are those for which the targets are set, and TPC-H is complete. */
export function addSpeedups(
  figures: Figures,
  title: string,
  results: readonly Result[],
  scale: number,
  hasTargets: (name: string) => boolean,
): void {
  const add = (key: string, result: Result, note = ''): void => {
    const atLeast = hasTargets(key) ? TARGETS[scale]?.[key] : undefined
    addRatio(figures, `${title}, ${key}: speedup`, result, ONE, atLeast, note)
  }
  for (const result of summaries(results)) add(result.name, result)
  const [worst] = results
    .filter(result => groupOf(result) === 'tpch')
    .sort((a, b) => ratioOf(a, ONE) - ratioOf(b, ONE))
  if (worst !== undefined) add('tpch/worst', worst, ` in ${worst.name}`)
}

/** Compares the two meshes of several machines. */
export function addGains(
  figures: Figures,
  title: string,
  results: readonly Result[],
  baseline: string,
): void {
  const jobs = results.filter(result => groupOf(result) !== 'control')
  for (const result of summaries(jobs))
    addRatio(
      figures,
      `${title}, ${result.name}: gain over ${baseline}`,
      result,
      BASELINE_MESH,
      GAINS[result.name],
    )
  addSlowdowns(figures, `${title}, jobs over ${RATIO_MAX} times slower than ${baseline}`, jobs, BASELINE_MESH)
}

/** @param rival The position of the contender that this checkout's mesh is compared with. */
export function addSlowdowns(
  figures: Figures,
  name: string,
  results: readonly Result[],
  rival: number,
): void {
  const slower = results.filter(result => 1 / ratioOf(result, rival) > RATIO_MAX)
  addCount(
    figures,
    name,
    slower.map(result => result.name),
    results.length,
  )
}

/** A figure of how many times faster the second contender is than the one at the position `rival`. */
export function addRatio(
  figures: Figures,
  name: string,
  result: Result,
  rival: number,
  atLeast?: number,
  note = '',
): void {
  const shown = ({ tookMs, tasks }: Cost): string => `${ms(tookMs)} with ${counted(tasks, 'task')}`
  figures.add({
    name,
    value: shown(result.costs[SEVERAL]!) + note,
    against: shown(result.costs[rival]!),
    score: ratioOf(result, rival),
    ...(atLeast !== undefined && { target: { atLeast } }),
  })
}

/** The totals of the suites, and the jobs that belong to none. */
function summaries(results: readonly Result[]): Result[] {
  const totals = totalsOf(results)
  const suites = totals.map(groupOf)
  return [...totals, ...results.filter(result => !suites.includes(groupOf(result)))]
}

function ratioOf({ costs }: Result, rival: number): number {
  return costs[rival]!.tookMs / costs[SEVERAL]!.tookMs
}
