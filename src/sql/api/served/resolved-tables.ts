import { inParallel } from '../../../base/index.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { environmentOf } from '../../../rdd/dataset/context.ts'
import { Database } from '../../duckdb/database.ts'
import { withZones } from '../../duckdb/values/instants.ts'
import type { QueryOptions } from '../../query/sql-options.ts'
import type { TableLookup } from '../../sources/files-source.ts'
import type { TableSource } from '../../sources/table-source.ts'
import type { MirrorColumn } from './mirror-columns.ts'
import type { SqlContext } from '../sql-context.ts'
import { queryOf, Table } from '../table.ts'

export type { MirrorColumn, MirrorFacts } from './mirror-columns.ts'

const LOOKUPS_AT_ONCE = 8

/** Stored tables and views that are looked up before their query is known. */
export interface ResolvedTables {
  /** By name, as a query sees them. A name that does not exist, or that a reader may not use, is missing. */
  columns: Map<string, MirrorColumn[]>
  /** By name, for those that cannot be read. */
  errors: Map<string, unknown>
  /** A query that reads exactly the versions with these columns. @param shown Its text in the lists of jobs. */
  query(sql: string, shown: string): Table
}

/** For a server that needs the columns of tables in order to write a query. Only views are bound. */
export async function resolveTables(
  context: SqlContext,
  names: readonly string[],
  options: QueryOptions,
  signal: AbortSignal,
): Promise<ResolvedTables> {
  const { SqlQuery } = await import('../query-engine.ts')
  const { MirrorColumns } = await import('./mirror-columns.ts')
  const { spec } = await queryOf(context.sql('', options), { signal })
  const { tables, isZoned, workers, store } = spec
  const environment = environmentOf(context)
  const columns = new Map<string, MirrorColumn[]>()
  const errors = new Map<string, unknown>()
  await using database = await Database.open({ signal })
  const lookup = lookupOf(context, database, isZoned, signal)
  const described = new MirrorColumns(lookup, { runsJobs: false, options: { signal } })
  await inParallel(names, LOOKUPS_AT_ONCE, signal, async name => {
    try {
      const source = await tables.findAhead(name, lookup)
      const own = source && (await described.of(source))
      if (own !== undefined) columns.set(name, isZoned ? withZones(own) : own)
    } catch (error) {
      signal.throwIfAborted()
      errors.set(name, error)
    }
  })
  const query = (sql: string, shown: string): Table =>
    new Table(
      environment,
      () => ({ text: shown }),
      async () => new SqlQuery(sql, options, tables, { environment, workers, store }),
    )
  return { columns, errors, query }
}

/** A stored table or view with its columns, or with the reason why they cannot be read. */
export type DescribedTable = { name: string; type: 'table' | 'view' } & (
  | { columns: (TypedColumn & { isRequired: boolean })[] }
  | { error: unknown }
)

/**
 * The columns of many stored tables and views, without a job. Tables need only their logs. Views are bound one after the
 * other, because each binding beside another would start an instance of DuckDB.
 */
export async function describeTables(
  context: SqlContext,
  stored: readonly Pick<DescribedTable, 'name' | 'type'>[],
  options: QueryOptions,
  signal: AbortSignal,
): Promise<DescribedTable[]> {
  const action = { runsJobs: false, options: { signal } }
  const { tables, isZoned } = (await queryOf(context.sql('', options), { signal })).spec
  await using database = await Database.open({ signal })
  const lookup = lookupOf(context, database, isZoned, signal)
  const sources = new Map<string, TableSource | undefined>()
  await inParallel(stored, LOOKUPS_AT_ONCE, signal, async ({ name, type }) => {
    // The query below reports why a table cannot be read.
    if (type === 'table') sources.set(name, await tables.findAhead(name, lookup).catch(() => undefined))
  })
  const described: DescribedTable[] = []
  for (const { name, type } of stored) {
    try {
      const found = sources.get(name)
      const source = found ?? (await queryOf(context.table(name, options), { signal }))
      const columns = (await source.columns(action)).map((column, at) => ({
        ...column,
        isRequired: found?.snapshot?.fields[at]?.nullable === false,
      }))
      described.push({ name, type, columns })
    } catch (error) {
      signal.throwIfAborted()
      described.push({ name, type, error })
    }
  }
  return described
}

function lookupOf(
  context: SqlContext,
  database: Database,
  isZoned: boolean,
  signal: AbortSignal,
): TableLookup {
  const { files: resolver, connection, onWarning: warn } = environmentOf(context)
  return { resolver, connection, warn, database, signal, isZoned }
}
