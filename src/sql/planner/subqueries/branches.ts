import { inParallel } from '../../../base/parallel.ts'
import type { Query } from '../../parser/tree.ts'
import type { PlannerContext } from '../planner-context.ts'
import { countOf } from '../steps/locality.ts'
import type { Step } from '../steps/step.ts'

/** Runs all steps of a query but the last, in the context of its branch. */
export type PlanBranch = (query: Query, branch: PlannerContext) => Promise<Step>

/** This many branches run at once even on fewer workers, so that some have tasks ready while others are planned. */
const BRANCHES_MIN = 8

/**
 * Plans and runs independent parts of a query concurrently. Each branch generates its own names and collects its own
 * reports, so neither depends on which finishes first. The first failure cancels the others, and is thrown.
 * In `(SELECT … FROM a GROUP BY k) UNION ALL (SELECT … FROM b GROUP BY k)`, a and b are thus scanned at the same time.
 */
export async function inBranches<Part extends { query: Query }, Result>(
  parts: readonly Part[],
  planning: PlannerContext,
  work: (part: Part, branch: PlannerContext) => Promise<Result>,
): Promise<Result[]> {
  const { binder, catalog, runner, workers } = planning
  // The measured cost of a udf in one part decides the plans of later ones, and a volatile udf may depend on their order.
  if (parts.length < 2 || parts.some(({ query }) => binder.callsUdf(query)))
    return await inTurn(parts, planning, work)
  const results: Result[] = []
  const catalogs = parts.map(() => catalog.branch())
  const runners: PlannerContext['runner'][] = []
  const concurrency = Math.min(parts.length, Math.max(BRANCHES_MIN, countOf(workers)))
  try {
    await inParallel(parts.entries(), concurrency, undefined, async ([at, part], signal) => {
      runners[at] = runner.branch(signal)
      results[at] = await work(part, { ...planning, catalog: catalogs[at]!, runner: runners[at] })
    })
  } finally {
    runner.reports.push(...runners.flatMap(({ reports }) => reports))
  }
  return results
}

/** Like `inBranches`, but one part after the other, and all in the same context. */
export async function inTurn<Part, Result>(
  parts: readonly Part[],
  planning: PlannerContext,
  work: (part: Part, branch: PlannerContext) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  for (const part of parts) results.push(await work(part, planning))
  return results
}
