import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import type { FrameStep } from '../frame/compiler/step.ts'
import type { FrameSource } from '../frame/frame-source.ts'
import { NamedResult } from './named-result.ts'
import type { ActionContext, Origin, QueryContext, QueryOptions } from './query-engine.ts'
import { holdQuery, queryOf, Table } from './table.ts'

/** What the DataFrames of one connection share. */
export type FrameContext = QueryContext & { environment: DatasetEnvironment }

/** Every source is a query. */
const origins = new WeakMap<FrameSource, { table: Table<object>; cached: NamedResult | undefined }>()

export function tableSource(name: string, table: Table<object>, cached?: NamedResult): FrameSource {
  const source = { name }
  origins.set(source, { table, cached })
  return source
}

/** The rows of a step, computed once like those of a registered query. */
export function cachedSource(context: FrameContext, step: FrameStep): FrameSource {
  const table = frameTable(context, { ...step }, {}, true)
  return tableSource('cached', table, new NamedResult(holdQuery(table), true))
}

export function releaseSource(source: FrameSource | undefined): void {
  if (source !== undefined) origins.get(source)?.cached?.release()
}

/** A DataFrame as a query, which its first action compiles. */
export function frameTable<Row extends object = Record<string, unknown>>(
  context: FrameContext,
  step: FrameStep,
  options: QueryOptions = {},
  keepsOrder = false,
): Table<Row> {
  let text = 'the sources of a DataFrame'
  return new Table(
    context.environment,
    () => text,
    async action => {
      const { frameQuery } = await import('./query-engine.ts')
      const query = await frameQuery(step, { context, options, keepsOrder, originOf }, action)
      text = query.text
      return query
    },
  )
}

async function originOf(source: FrameSource, options: ActionContext['options']): Promise<Origin> {
  const { table, cached } = origins.get(source)!
  return { query: await queryOf(table, options), cached }
}
