import { toWire } from '../../../base/errors.ts'
import { environmentOf } from '../../../rdd/dataset/context.ts'
import type { JobLimits } from '../../../rdd/dataset/job-groups.ts'
import type { DataType, TypedColumn } from '../../../rows/types/data-type.ts'
import { loadSnapshot } from '../../delta/log/table-log.ts'
import { Database } from '../../duckdb/database.ts'
import { Binder } from '../../parser/binding/binder.ts'
import { Functions } from '../../parser/functions.ts'
import { normalized } from '../../parser/normalized.ts'
import { inferParameterTypes } from '../../parser/binding/parameter-types.ts'
import type { Query } from '../../parser/tree.ts'
import type { FixedVersions } from '../../sources/fixed-versions.ts'
import type { InputListener } from '../../sources/connection-state.ts'
import { readerOf } from '../../sources/table-grant.ts'
import type { BoundQuery } from '../../query/query-run.ts'
import type { SqlContext } from '../sql-context.ts'
import { queryOf, textRows, type Table } from '../table.ts'

/** What a server needs to know about a query beyond the public API. Only `startRows` and a dynamic PIVOT run jobs. */

export interface ResultShape {
  /** Unlike in `Table.columns`, equal names stay equal. */
  columns: TypedColumn[]
  /** The syntax tree of the client's own text, with the locations of its calls, if DuckDB can parse that. */
  written: Query | undefined
}

/** Does the work that only the first query of a process has: loading DuckDB, and listing its functions. */
export async function preloadSql(signal: AbortSignal): Promise<void> {
  await using database = await Database.open({ signal })
  await Functions.of(new Binder(database))
}

/** Makes all queries of a context those of a reader. It does not restrict statements or RDDs. */
export function restrictToTables(context: SqlContext, patterns: readonly string[]): void {
  environmentOf(context).connection.user = readerOf(patterns)
}

/** Whether a query has named a view since `restrictToTables`. */
export function hasUsedView(context: SqlContext): boolean {
  const { user } = environmentOf(context).connection
  return user.isReader && user.hasUsedView
}

/** Applies to all later jobs of a context. */
export function limitJobs(context: SqlContext, limits: JobLimits): void {
  environmentOf(context).runner.limits = limits
}

/** Reports the inputs of a context's queries and of their views. Other statements may read more. */
export function watchInputs(context: SqlContext, listener: InputListener): void {
  environmentOf(context).connection.inputListener = listener
}

/** Makes a context's queries read these versions, by directory. They add those of the other tables and views that they read. */
export function fixVersions(context: SqlContext, versions: FixedVersions, atMs?: number): void {
  const { connection } = environmentOf(context)
  connection.fixedVersions = versions
  connection.fixedAtMs = atMs
}

/** Makes `now()` and the like return the start of a transaction, in a context's queries and in their views. */
export function fixClock(context: SqlContext, startMs: number): void {
  environmentOf(context).connection.startMs = startMs
}

export async function resultShape(table: Table, text: string, signal: AbortSignal): Promise<ResultShape> {
  return await inspect(table, signal, query => shapeOf(query, text))
}

/** Starts a query, and resolves once it is bound. The signal must abort unless all rows are read. */
export async function startRows(
  table: Table,
  text: string,
  textOf: Parameters<typeof textRows>[1],
  signal: AbortSignal,
): Promise<{ shape: ResultShape; csv: AsyncIterable<Uint8Array> }> {
  return await startBoundRows(table, query => shapeOf(query, text), textOf, signal)
}

/** The same for a caller that chooses what to learn from the bound query. */
export async function startBoundRows<Shape>(
  table: Table,
  describe: (query: BoundQuery) => Promise<Shape>,
  textOf: Parameters<typeof textRows>[1],
  signal: AbortSignal,
): Promise<{ shape: Shape; csv: AsyncIterable<Uint8Array> }> {
  const shape = Promise.withResolvers<Shape>()
  const chunks = textRows(table, textOf, async query => shape.resolve(await describe(query)), signal)
  const first = chunks.next()
  first.catch(shape.reject)
  async function* csv(): AsyncGenerator<Uint8Array, void> {
    try {
      for (let next = await first; next.done !== true; next = await chunks.next()) yield next.value
    } finally {
      await chunks.return()
    }
  }
  return { shape: await shape.promise, csv: csv() }
}

async function shapeOf({ columns, tree, binder }: BoundQuery, text: string): Promise<ResultShape> {
  const named = tree === undefined ? columns : await binder.describe(tree)
  const written = await binder.parseAsWritten(text).catch((error: unknown) => {
    if (toWire(error).code !== 'SQL_INVALID') throw error
    return undefined
  })
  return {
    columns: columns.map(({ type }, at) => ({ name: named[at]!.name, type })),
    written: written && normalized(written),
  }
}

/** The types of the query's `untypedParameter`s, by number. */
export async function parameterTypes(table: Table, signal: AbortSignal): Promise<Map<number, DataType>> {
  return await inspect(table, signal, async ({ tree, binder }) =>
    tree ? await inferParameterTypes(tree, binder) : new Map(),
  )
}

/** The names of a stored table's NOT NULL columns. */
export async function requiredColumns(
  context: SqlContext,
  path: string,
  signal: AbortSignal,
): Promise<string[]> {
  const snapshot = await loadSnapshot(environmentOf(context).files, path, { signal })
  return snapshot?.fields.flatMap(({ name, nullable }) => (nullable ? [] : name)) ?? []
}

async function inspect<T>(
  table: Table,
  signal: AbortSignal,
  use: (query: BoundQuery) => Promise<T>,
): Promise<T> {
  const query = await queryOf(table, { signal })
  return await query.inspect({ runsJobs: false, options: { signal } }, use)
}
