import type { Figures } from '../figures.ts'
import type { BaselineOptions } from '../releases/previous-release.ts'
import { RATIO_MAX } from '../releases/verdict.ts'
import { Contender } from './contender.ts'
import { contest, prepare, totalsOf, warmUp, type ContestOptions } from './contest.ts'
import { tpchJobs, type Selection } from './jobs.ts'
import { addRatio, addSlowdowns } from './targets.ts'
import { THIS_CHECKOUT, Workspace } from './workspace.ts'

const RATE_MBIT = 100
const MACHINES = 8

export interface SlowLinksOptions extends BaselineOptions, ContestOptions, Selection {
  scales: number[]
  tpch?: string
}

/** TPC-H on eight machines of each of two builds, whose links are slow once the tables are loaded. There are no quotas. */
export async function tpchOnSlowLinks(figures: Figures, options: SlowLinksOptions): Promise<void> {
  for (const scale of options.scales) {
    using workspace = new Workspace()
    const data = { scale, folder: workspace.folder, tpch: options.tpch }
    const jobs = await tpchJobs(data, options)
    if (jobs.length === 0) return
    const baseline = await workspace.baseline(options)
    using stack = new DisposableStack()
    const contenders: Contender[] = []
    for (const build of [baseline, THIS_CHECKOUT])
      contenders.push(
        stack.use(await Contender.start({ ...build, machines: MACHINES, workers: 1 }, { hasRates: true })),
      )
    await prepare(contenders, jobs)
    await warmUp(contenders, jobs, data)
    for (const { lab } of contenders) lab.setRate(`${RATE_MBIT}mbit`)
    const title = `TPC-H ${scale} at ${RATE_MBIT} Mbit/s`
    const results = await contest(figures, title, contenders, jobs, options)
    for (const total of totalsOf(results)) addRatio(figures, `${title}, gain over ${baseline.name}`, total, 0)
    addSlowdowns(
      figures,
      `${title}, queries over ${RATIO_MAX} times slower than ${baseline.name}`,
      results,
      0,
    )
  }
}
