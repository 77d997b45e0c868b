import type { AbortOptions } from '../../base/time/deadline.ts'
import { DatasetContext, environmentOf, type DatasetOptions } from '../../rdd/dataset/context.ts'
import { RDD } from '../../rdd/dataset/rdd.ts'
import type { ParquetOptions } from '../../rdd/io/formats/parquet/parquet-reader.ts'
import { checkOptionsOf } from '../../rdd/known-options.ts'
import { parquetSource } from '../delta/read/parquet-source.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { identifier } from '../duckdb/sql-text.ts'
import { execute, queryHost, type ExecuteOptions, type StatementResult } from './execute.ts'
import { SQL_CONTEXT_OPTIONS } from './option-names.ts'
import type { DeclaredRow, Preview } from './query-engine.ts'
import {
  TableRegistry,
  type SqlOptions,
  type TableContent,
  type TableOptions,
  type WorkersOf,
} from './table-registry.ts'
import { deltaTableSink, queryHosts } from './table-saving.ts'
import type { Table } from './table.ts'

declare module '../../rdd/dataset/context.ts' {
  interface ExtendedContext extends SqlContext {}
}

type AnyColumns = NonNullable<SqlOptions['columns']>

export interface SqlContextOptions extends DatasetOptions {
  /** Returns the number of workers of each peer, by which queries are partitioned. @default one worker */
  workers?: WorkersOf
}

/** Adds queries and tables to the context of RDDs, as Spark's SparkSession does to SparkContext. */
export class SqlContext extends DatasetContext {
  readonly #environment = environmentOf(this)
  readonly #tables: TableRegistry

  static {
    checkOptionsOf(SqlContext.prototype, SQL_CONTEXT_OPTIONS, context => context.#environment.onWarning)
  }

  constructor(options: SqlContextOptions) {
    super(options, { context: () => this, tableSink: deltaTableSink })
    this.#tables = new TableRegistry(this.#environment, options.workers)
    queryHosts.set(this.#environment, (text, timeZone, action) =>
      queryHost(this.#environment, this.#tables.scope(text, { timeZone }), action),
    )
  }

  /**
   * Reads Parquet files as row objects. Each stored partition yields one RDD partition with the row groups that start
   * in it, possibly none. 64-bit integers become bigints. The directory of a Delta table yields that table's rows.
   */
  parquet<T = Record<string, unknown>>(
    path: string | readonly string[],
    options: ParquetOptions = {},
  ): RDD<T> {
    const { lineage, types } = parquetSource(path, options, this.#environment)
    return new RDD(this.#environment, lineage, new Set([types]))
  }

  /**
   * A SELECT in DuckDB's dialect over files of the mesh (`FROM '/sales/*.parquet'`) and registered names. Like any RDD it runs
   * with its first action. Its rows have the type argument, or else the types of `columns`. docs/reference/sql.md has the rest.
   */
  sql<Result extends object, Columns extends AnyColumns>(
    text: string,
    options: SqlOptions & { columns: Columns },
  ): Table<DeclaredRow<Columns, Result>>
  sql<Result extends object = Record<string, unknown>>(
    text: string,
    options?: SqlOptions<NoInfer<Result>>,
  ): Table<Result>
  sql(text: string, options: SqlOptions = {}): Table {
    const scope = this.#tables.scope(text, options)
    return scope.query(text, scope.options)
  }

  /** A stored table, a view or a registered name, as `FROM name` reads it. */
  table<Result extends object, Columns extends AnyColumns>(
    name: string,
    options: TableOptions & { columns: Columns },
  ): Table<DeclaredRow<Columns, Result>>
  table<Result extends object = Record<string, unknown>>(
    name: string,
    options?: TableOptions<NoInfer<Result>>,
  ): Table<Result>
  table(name: string, { version, ...options }: TableOptions = {}): Table {
    if (typeof name !== 'string' || name === '') throw sqlInvalid('table() takes the name of a table')
    if (version === undefined) return this.sql(`FROM ${identifier(name)}`, options)
    return this.sql(`FROM ${identifier(name)} AT (VERSION => $1)`, { ...options, values: [version] })
  }

  /**
   * Runs SQL statements now, one after the other: CREATE TABLE, CREATE VIEW, INSERT, UPDATE, DELETE, MERGE, COPY, DROP, VACUUM, EXPLAIN and queries.
   * Each commits on its own, and the first that fails ends the script. docs/guides/tables.md has the rest.
   * @returns the result of the last one
   */
  async execute<Result extends object = Record<string, unknown>>(
    text: string,
    options: ExecuteOptions<NoInfer<Result>> = {},
  ): Promise<StatementResult<Result>> {
    return await execute<Result>(this.#environment, this.#tables, text, options)
  }

  /** The stored tables and views in order of name, as SHOW TABLES lists them. It runs no job. */
  async storedTables(
    options: AbortOptions = {},
  ): Promise<{ name: string; type: 'table' | 'view'; path: string | null }[]> {
    const { storedNames } = await import('./query-engine.ts')
    return await storedNames(this.#environment.files, options)
  }

  /** Registers a path, a query or a dataset of objects under a case-insensitive name for later queries. */
  registerTable(name: string, content: TableContent): void {
    this.#tables.register(name, content)
  }

  /** False when there was no such name. */
  unregisterTable(name: string): boolean {
    return this.#tables.unregister(name)
  }

  /** The registered names, each with its path, 'a query' or 'a dataset'. */
  tables(): { name: string; source: string }[] {
    return this.#tables.list()
  }
}

/** The first rows of a file or directory of the mesh, for the web UI. They are read in this process, without a job. */
export async function previewOf(context: SqlContext, path: string, signal: AbortSignal): Promise<Preview> {
  const { preview } = await import('./query-engine.ts')
  return await preview(path, environmentOf(context).files, signal)
}
