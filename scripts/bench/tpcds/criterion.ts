import type { Load, SqlStep } from '../../../src/sql/planner/steps/step.ts'

/** An input is large from this part of the fact rows that the query reads. In one task, it limits the speedup to 20. */
const LARGE_SHARE = 0.05

/** A task is overloaded above this multiple of its even share, or above this fraction of the step's rows. */
const SKEW = { times: 4, fraction: 1 / 2 } as const

export interface Miss {
  step: SqlStep
  kind: 'to every task' | 'to one task' | 'uneven'
  /** Of the fact rows that the query reads. */
  share: number
}

/**
 * The worst step of a query that does not scale out. Only inputs count whose rows come from fact tables: dimensions are meant
 * to be broadcast.
 * @param factRows The rows of each fact table, by its path.
 */
export function missOf(steps: readonly SqlStep[], factRows: ReadonlyMap<string, number>): Miss | undefined {
  const tables = new Set(steps.flatMap(({ inputs = [] }) => inputs.flatMap(input => input.tables)))
  const total = tables.values().reduce((sum, path) => sum + (factRows.get(path) ?? 0), 0)
  const misses = steps.flatMap((step): Miss[] => {
    const { parts, inputs = [], fullestTask } = step
    const facts = inputs.filter(input => input.tables.some(path => factRows.has(path)))
    if (facts.length === 0 || step.what.startsWith('the first rows of')) return []
    if (parts === 1) return [{ step, kind: 'to one task', share: rowsOf(facts) / total }]
    const { broadcast = [], partitioned = [] } = Object.groupBy(facts, ({ isBroadcast }) =>
      isBroadcast ? 'broadcast' : 'partitioned',
    )
    // At worst, one task has the most of each input.
    const most = Math.min(fullestTask?.rows ?? 0, rowsOf(partitioned.map(input => input.fullestTask)))
    const isUneven = most > Math.min(SKEW.fraction, SKEW.times / parts) * rowsOf(partitioned)
    return [
      { step, kind: 'to every task', share: rowsOf(broadcast) / total },
      { step, kind: 'uneven', share: isUneven ? most / total : 0 },
    ]
  })
  return misses.filter(({ share }) => share >= LARGE_SHARE).sort((a, b) => b.share - a.share)[0]
}

function rowsOf(loads: readonly Load[]): number {
  return loads.reduce((sum, { rows = 0 }) => sum + rows, 0)
}
