import type { Cost } from './engine.ts'

export const NODE = 'plain Node'
export const SHOAL = 'Shoal'

export const RUNS = ['first', 'warm'] as const
export type Run = (typeof RUNS)[number]

/** What one job has cost. An engine that lacks the job has no entry. */
export interface Result {
  title: string
  rows: number
  costs: ReadonlyMap<string, Record<Run, Cost>>
}

/** Markdown for docs/benchmarks.md: Shoal's range against each rival, and every job's first and warm run. */
export function report(results: readonly Result[]): string {
  const engines = [...new Set(results.flatMap(({ costs }) => [...costs.keys()]))]
  const others = engines.filter(name => name !== NODE)
  const ranges = engines
    .filter(name => name !== SHOAL)
    .map(rival => [rival, ...RUNS.map(run => range(results, rival, run))])
  const jobs = results.map(result => [
    result.title,
    result.rows.toLocaleString('en'),
    RUNS.map(run => `${rounded(result.costs.get(NODE)![run].processorSeconds)} s`).join(' / '),
    ...others.map(name =>
      result.costs.has(name) ? RUNS.map(run => rounded(ratio(result, name, NODE, run))).join(' / ') : '–',
    ),
  ])
  return [
    "Shoal's processor time over all jobs, relative to the rival; 0.5 means half the time.",
    table(['rival', 'first run', 'warm run'], ranges),
    'Processor time of the first run / of a warm run, relative to plain Node; 0.5 means half the time.',
    table(['job', 'rows', NODE, ...others], jobs),
  ].join('\n\n')
}

export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  return [header, header.map(() => '---'), ...rows].map(cells => `| ${cells.join(' | ')} |`).join('\n')
}

export function range(results: readonly Result[], rival: string, run: Run): string {
  const ratios = results
    .filter(({ costs }) => costs.has(rival))
    .map(result => ({ title: result.title, value: ratio(result, SHOAL, rival, run) }))
    .sort((a, b) => a.value - b.value)
  const ends = [ratios[0]!, ratios.at(-1)!].map(({ title, value }) => `${rounded(value)} (${title})`)
  return `${ends.join(' to ')}; faster in ${ratios.filter(({ value }) => value < 1).length} of ${ratios.length}`
}

export function ratio({ costs }: Result, name: string, base: string, run: Run): number {
  return costs.get(name)![run].processorSeconds / costs.get(base)![run].processorSeconds
}

/** Two significant digits: runs differ by more than the third. */
export function rounded(value: number): string {
  return value >= 9.95 ? value.toFixed(0) : value.toPrecision(2)
}
