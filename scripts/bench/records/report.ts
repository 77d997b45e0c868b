import { range, ratio, rounded, RUNS, SHOAL, table, type Result } from '../peers/report.ts'

/** Markdown for docs/benchmarks.md. @param rivals Each of these engines that ran all jobs gets a column with Shoal's ratio to it. */
export function recordReport(results: readonly Result[], rivals: readonly string[]): string {
  const engines = [...new Set(results.flatMap(({ costs }) => [...costs.keys()]))]
  const bases = rivals.filter(name => results.every(({ costs }) => costs.has(name)))
  const jobs = results.map(result => [
    result.title,
    ...engines.map(name => {
      const costs = result.costs.get(name)
      return costs === undefined ? '–' : RUNS.map(run => rounded(costs[run].processorSeconds)).join(' / ')
    }),
    ...bases.map(base => RUNS.map(run => rounded(ratio(result, SHOAL, base, run))).join(' / ')),
  ])
  const ranges = engines
    .filter(name => name !== SHOAL)
    .map(rival => [rival, ...RUNS.map(run => range(results, rival, run))])
  return [
    'Processor seconds of the first run / of a warm run.',
    table(['job', ...engines, ...bases.map(base => `${SHOAL} relative to ${base}`)], jobs),
    "Shoal's processor time over all jobs, relative to the rival; 0.5 means half the time.",
    table(['rival', 'first run', 'warm run'], ranges),
  ].join('\n\n')
}
