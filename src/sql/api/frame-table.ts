import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import { watchReads } from '../delta/read/stale-reads.ts'
import { storingAllColumns } from '../../rdd/plan/destination.ts'
import { frameLinesOf } from '../frame/compiler/frame-lines.ts'
import { callsOf, sourcesOf } from '../frame/compiler/step-graph.ts'
import type { FrameSource, FrameStep } from '../frame/compiler/step.ts'
import { NamedResult } from './named-result.ts'
import type { Origin, QueryContext, QueryOptions } from './query-engine.ts'
import { holdQuery, queryOf, Table, type NewQuery } from './table.ts'

/** What the DataFrames of one connection share. */
export type FrameContext = QueryContext & { environment: DatasetEnvironment }

/** The query that each source stands for. */
export const origins = new WeakMap<FrameSource, Origin>()

export function tableSource(name: string, table: Table<object>, cached?: NamedResult): FrameSource {
  const source = { name }
  origins.set(source, { query: options => queryOf(table, options), cached })
  return source
}

/** The rows of a step, computed once like those of a registered query. */
export function cachedSource(context: FrameContext, step: FrameStep): FrameSource {
  const table = frameTable(context, { ...step }, {}, true)
  return tableSource('cached', table, new NamedResult(holdQuery(table), true))
}

/** Dates are made at the end of a query, so `dates: 'date'` of a source applies there. */
async function acceptedDates(step: FrameStep, options: Parameters<NewQuery>[0]): Promise<QueryOptions> {
  const queries = await Promise.all(sourcesOf(step).map(source => origins.get(source)!.query(options)))
  return queries.some(query => query.options.dates === 'date') ? { dates: 'date' } : {}
}

/** A DataFrame as a query, which its first action compiles. */
export function frameTable<Row extends object = Record<string, unknown>>(
  context: FrameContext,
  step: FrameStep,
  options: QueryOptions = {},
  keepsOrder = false,
): Table<Row> {
  let text = 'the sources of a DataFrame'
  let checkAgain: (() => void) | undefined
  const newQuery: NewQuery = async ofAction => {
    // The query of `toDF()` passes the rows of its RDD on unchanged.
    const given = step.op === 'source' && step.source.name === 'rdd' ? storingAllColumns(ofAction) : ofAction
    checkAgain = watchReads(context.environment.connection.committed, given)
    const { frameQuery } = await import('./query-engine.ts')
    const accepted = await acceptedDates(step, given)
    const query = await frameQuery(
      step,
      { context, options: { ...accepted, ...options }, keepsOrder, origins },
      { runsJobs: false, options: given.mergesFrames ? { ...given, mergesSchema: true } : given },
    )
    text = query.text
    return query
  }
  return new Table(
    context.environment,
    () => ({ text, frameSteps: callsOf(step), frameLines: frameLinesOf(step) }),
    newQuery,
    { onReuse: () => checkAgain?.() },
  )
}
