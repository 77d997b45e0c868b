import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import { Lazy } from '../../rdd/dataset/lazy.ts'
import { watchReads } from '../delta/read/stale-reads.ts'
import { storingAllColumns } from '../../rdd/plan/destination.ts'
import { frameLinesOf } from '../frame/compiler/frame-lines.ts'
import { callsOf, readerCounts, snapshotOf, sourcesOf } from '../frame/compiler/step-graph.ts'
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
  origins.set(source, {
    query: options => queryOf(table, options),
    hold: () => void holdQuery(table),
    cached,
  })
  return source
}

/** The rows of a step, computed once like those of a registered query. */
export function cachedSource(context: FrameContext, step: FrameStep, isAlwaysStored = false): FrameSource {
  const table = frameTable(context, { ...step }, { keepsOrder: true, isAlwaysStored })
  return tableSource('cached', table, new NamedResult(holdQuery(table), true))
}

type Options = Parameters<NewQuery>[0]

/** What the first action that reads a step must do to make it repeatable. */
const preparations = new WeakMap<FrameStep, Lazy<true, Options>>()

/**
 * Makes all queries read the same rows of a step with one input. They compute them again if that provably gives the same
 * rows, and otherwise read a stored copy. Only an action can tell, because it takes the types of the sources.
 */
export function makeRepeatable(context: FrameContext, step: FrameStep): void {
  const prepare = async (options: Options): Promise<true> => {
    await prepareSteps(step.inputs[0]!, options)
    // The rows may be repeatable only because of a cache, which the program could release.
    step.inputs = [snapshotOf(step.inputs[0]!)]
    for (const source of sourcesOf(step)) origins.get(source)!.hold()
    const { isRepeatable } = await import('./query-engine.ts')
    const spec = { context, options: {}, keepsOrder: false, origins }
    if (!(await isRepeatable(step, spec, { runsJobs: false, options })))
      step.cached = cachedSource(context, step, true)
    return true
  }
  preparations.set(step, new Lazy(prepare))
}

async function prepareSteps(last: FrameStep, options: Options): Promise<void> {
  for (const step of readerCounts(last).keys()) await preparations.get(step)?.get(options)
}

/** Dates are made at the end of a query, so `dates: 'date'` of a source applies there. */
async function acceptedDates(step: FrameStep, options: Options): Promise<QueryOptions> {
  const queries = await Promise.all(sourcesOf(step).map(source => origins.get(source)!.query(options)))
  return queries.some(query => query.options.dates === 'date') ? { dates: 'date' } : {}
}

/** A DataFrame as a query, which its first action compiles. */
export function frameTable<Row extends object = Record<string, unknown>>(
  context: FrameContext,
  step: FrameStep,
  { keepsOrder = false, isAlwaysStored = false } = {},
): Table<Row> {
  let text = 'the sources of a DataFrame'
  let checkAgain: (() => void) | undefined
  const newQuery: NewQuery = async ofAction => {
    // The query of `toDF()` passes the rows of its RDD on unchanged.
    const given = step.op === 'source' && step.source.name === 'rdd' ? storingAllColumns(ofAction) : ofAction
    checkAgain = watchReads(context.environment.connection.committed, given)
    const { frameQuery } = await import('./query-engine.ts')
    const ofSources = given.mergesFrames ? { ...given, mergesSchema: true } : given
    await prepareSteps(step, ofSources)
    const accepted = await acceptedDates(step, given)
    const query = await frameQuery(
      step,
      { context, options: accepted, keepsOrder, isAlwaysStored, origins },
      { runsJobs: false, options: ofSources },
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
