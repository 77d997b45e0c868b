import { QUERIES } from '../../../rdd/config.ts'
import { computedColumnOf, cut, type FrameLine } from '../../../rdd/plan/traces/query-trace.ts'
import { callsIn } from './expression-tree.ts'
import { readerCounts, sourceOf } from './step-graph.ts'
import type { FrameStep } from './step.ts'

/** The operator of a profile that each kind of step leads to. */
const OPERATORS: Partial<Record<FrameStep['op'], string>> = {
  where: 'filter',
  join: 'join',
  agg: 'aggregate',
  dropDuplicates: 'aggregate',
  orderBy: 'sort',
  limit: 'limit',
  explode: 'unnest',
}

/** Lets the web UI name the line behind an operator. Of a long DataFrame, it has the last steps. */
export function frameLinesOf(last: FrameStep): FrameLine[] {
  const lines = readerCounts(last).keys().flatMap(linesOf).take(QUERIES.stepsMax)
  return lines.toArray().reverse()
}

function* linesOf(step: FrameStep): Generator<FrameLine, undefined> {
  if (step.site === undefined) return
  const site = cut(step.site)
  const operator = sourceOf(step) === undefined ? OPERATORS[step.op] : 'scan'
  if (operator !== undefined) yield { operator, site }
  if (operator === 'scan' || !('columns' in step)) return
  for (const [name, node] of step.columns.toReversed()) {
    const calls = callsIn([node])
    if (calls.some(({ role }) => role === 'window')) yield { operator: 'window', site }
    const methods = calls.filter(({ role, udf }) => role === 'scalar' && udf === undefined)
    if (methods.length === 0) continue
    const names = methods.map(method => method.name)
    yield { operator: 'project', site, column: computedColumnOf(name, names) }
  }
}
