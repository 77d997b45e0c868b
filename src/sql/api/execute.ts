import { folded } from '../duckdb/sql-text.ts'
import { destinationOf } from '../../rdd/plan/destination.ts'
import { hasCode } from '../../base/errors.ts'
import { atCaller } from '../../rdd/call-site.ts'
import { parseColumns } from '../../rows/types/duckdb-types.ts'
import { ImplicitTxn } from '../delta/write/implicit-txn.ts'
import { currentFences, withTxn, type TxnOptions, type WriteEffect } from '../delta/write/write-txn.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import type {
  ActionContext,
  ParsedStatement,
  QueryHost,
  QueryOptions,
  QueryOrigin,
  ScriptQuery,
  StatementCommand,
  StatementReport,
} from './query-engine.ts'
import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import { freeze } from '../../rdd/lineage/freeze.ts'
import { beginQuery } from '../../rdd/plan/traces/query-trace.ts'
import { writeOrigin } from '../../rdd/plan/write-origin.ts'
import { insideOf, RDD } from '../../rdd/dataset/rdd.ts'
import type { ActionOptions } from '../../rdd/dataset/run.ts'
import type { QueryScope, SqlOptions, TableRegistry } from './table-registry.ts'
import { NamedResult } from './named-result.ts'
import { ScriptProgress } from './script-progress.ts'
import { tablesReadBy } from './stored-results.ts'
import { columnsOfTable, tableRows, writeToTable, type JobOptions } from './saving/table-saving.ts'
import { holdQuery, queryOf, rowsOf, type Table } from './table.ts'
import { WatchedWrite, type WriteTarget } from '../../rdd/dataset/saving/watched-write.ts'

/** The result of a statement that `execute` has run. */
export interface StatementResult<Row extends object = Record<string, unknown>> extends StatementReport {
  /** The rows of a query or of EXPLAIN. Its names are resolved, but it does not run until its first action. */
  table?: Table<Row>
}

/** The options of `execute`: those of `sql` except `columns`, those of actions, and those below. */
export interface ExecuteOptions<Row extends object = Record<string, unknown>>
  extends Omit<SqlOptions, 'columns'>, ActionOptions, TxnOptions {
  /**
   * MERGE, and INSERT by name, add the columns and struct fields of their source that the table lacks, as an append
   * with this option does.
   * @default false
   */
  mergeSchema?: boolean
  /** Called with the `command` of every statement before any runs. If it throws, none runs. */
  onStart?: (commands: readonly StatementCommand[]) => unknown
  /**
   * Called and awaited after each statement. With it, a query runs only if you call an action on its `table`. Without
   * it, queries before the last statement run, and their rows are dropped.
   */
  onResult?: (result: StatementResult<Row>) => unknown
}

interface HostedQuery<Row extends object> extends ScriptQuery {
  table: Table<Row>
  /** Computes all rows, and drops them. */
  drain(): Promise<unknown>
}

const ROW_WRITES: readonly StatementCommand[] = ['INSERT', 'UPDATE', 'DELETE', 'MERGE', 'TRUNCATE']
const ADDING_NO_ROWS: readonly StatementCommand[] = ['UPDATE', 'DELETE', 'TRUNCATE']
const DISCARDING: readonly StatementCommand[] = ['DROP TABLE', 'RESTORE', 'TRUNCATE']

/** Whether a repeated batch would write again. CREATE counts only if it has replaced a table. */
function needsTxn({ command, version = 0 }: StatementReport): boolean {
  return ROW_WRITES.includes(command) || (command === 'CREATE TABLE' && version > 0)
}

function effectOf({ command, rowCounts }: StatementReport): WriteEffect {
  if (command === 'INSERT') return 'keeps'
  return command === 'UPDATE' || (command === 'MERGE' && !rowCounts?.deleted) ? 'updates' : 'removes'
}

/** Undefined if the statement writes no rows, like a CREATE TABLE without a query. */
function targetOf(
  { command, writes, unrepeatable }: ParsedStatement,
  script: string,
): WriteTarget | undefined {
  if (command === 'CREATE TABLE' && unrepeatable !== undefined) return undefined
  if (writes !== undefined)
    return { kind: 'table', name: writes, ...(ADDING_NO_ROWS.includes(command) && { command }) }
  return command === 'COPY' || command === 'CREATE TABLE' ? { kind: 'script', name: script } : undefined
}

/** Runs a script. @returns the result of its last statement */
export async function execute<Row extends object>(
  environment: DatasetEnvironment,
  registry: TableRegistry,
  text: string,
  given: ExecuteOptions<Row>,
): Promise<StatementResult<Row>> {
  const script: WriteTarget = { kind: 'script', name: text }
  using write = new WatchedWrite(environment, script, given)
  const progress = new ScriptProgress()
  try {
    return await write.run(() =>
      runStatements(environment, registry, text, given, write, progress).catch((error: unknown) => {
        throw progress.explain(error)
      }),
    )
  } catch (error) {
    // A write with an unknown keyword is taken for a query.
    const isMalformed = hasCode(error, 'SQL_INVALID') && error.message.includes('syntax error')
    if (isMalformed) write.pending[0] ??= script
    throw atCaller(error)
  }
}

async function runStatements<Row extends object>(
  environment: DatasetEnvironment,
  registry: TableRegistry,
  text: string,
  given: ExecuteOptions<Row>,
  write: WatchedWrite,
  progress: ScriptProgress,
): Promise<StatementResult<Row>> {
  if (typeof text !== 'string')
    throw sqlInvalid(
      `execute() takes the text of statements, as in execute('insert into t values ($1)', { values: [1] })`,
    )
  const { onStart, onResult, mergeSchema = false, txnAppId: _id, txnVersion: _version, ...options } = given
  if (typeof mergeSchema !== 'boolean') throw sqlInvalid('mergeSchema is true or false')
  const { signal, name, taskTimeoutMs, speculation, optimize, tags, ...sqlOptions } = options
  const action: ActionOptions = {
    signal,
    ...(name !== undefined && { name }),
    ...(taskTimeoutMs !== undefined && { taskTimeoutMs }),
    ...(speculation !== undefined && { speculation }),
    ...(optimize !== undefined && { optimize }),
    ...(tags !== undefined && { tags }),
  }
  const scope = registry.scope(text, sqlOptions)
  const implicit = new ImplicitTxn(environment.connection, given)
  const errors: Error[] = []
  const host = queryHost<Row>(environment, scope, action, errors)
  let last: StatementResult<Row> | undefined
  await withTxn('execute', given, async txn => {
    const { runScript, warnOfRunningLoops } = await import('./query-engine.ts')
    await runScript<HostedQuery<Row>>(text, scope.options, {
      ...host,
      txn,
      implicit,
      mergeSchema,
      onMissingTarget: () => {
        const [target] = write.pending
        if (target?.command === 'DELETE' || target?.command === 'UPDATE') target.isMissing = true
      },
      onStart: statements => {
        progress.onStart(statements.length)
        write.pending = statements.map(statement => targetOf(statement, text))
        return onStart?.(statements.map(({ command }) => command))
      },
      onResult: async (report, rows, isLast) => {
        write.advance()
        progress.onResult(report)
        const { path, command, rowCount, skipped } = report
        if (rowCount !== undefined && skipped !== true) txn?.countRows?.(rowCount)
        if (path !== undefined && needsTxn(report)) implicit.noteWritten(path, effectOf(report), rowCount)
        if (path !== undefined && DISCARDING.includes(command)) await warnOfRunningLoops(host, path)
        last = { ...report, ...(rows && { table: rows.table }) }
        if (onResult !== undefined) await writeOrigin.run(undefined, onResult, last)
        else if (!isLast) await rows?.drain()
      },
    })
  })
  if (errors.length > 0) throw errors[0]
  progress.attachTo(last!)
  return last!
}

/** Runs the queries of statements as tables of a context. @param errors See `Destination`. Without it, no row is left out. */
export function queryHost<Row extends object>(
  environment: DatasetEnvironment,
  scope: QueryScope,
  action: JobOptions,
  errors?: Error[],
): QueryHost<HostedQuery<Row>> {
  const { signal } = action
  const fences = currentFences(environment.connection)
  const hosted = (sql: string, options: QueryOptions, origin: QueryOrigin): HostedQuery<Row> => {
    const table = scope.query<Row>(sql, options, origin)
    /** Starts the trace of a query whose rows later queries read. */
    const begin = (): ActionContext['options'] => {
      const labelled = { ...action, labels: environment.runner.labels(action) }
      const { lineage } = insideOf(table)
      if (lineage.op === 'deferred') beginQuery(labelled, lineage.sql ?? sql, false)
      return labelled
    }
    return {
      table,
      columns: async () => parseColumns(await table.columns(action)),
      givenColumns: async () => {
        using rows = await tableRows(environment, rowsOf(table), action)
        return rows.columns
      },
      origins: async () => {
        using rows = await tableRows(environment, rowsOf(table), action)
        return rows.origins
      },
      explain: analyze => table.explain({ ...action, analyze }),
      write: (path, how) =>
        writeToTable(environment, path, rowsOf(table), { ...action, ...how, isStatement: true, fences }),
      stage: async (transaction, schema, match) => {
        const labels = { ...environment.runner.labels(action), output: transaction.path }
        using rows = await tableRows(environment, rowsOf(table), action, labels)
        return await transaction.write(rows, schema, match)
      },
      markDeleted: async (transaction, files) => {
        using rows = await tableRows(environment, rowsOf(table), action)
        await transaction.markDeleted(rows, files)
      },
      rows: () => table.collect(action),
      prepare: async () => {
        const held = holdQuery(table)
        const labelled = begin()
        const { nodes } = await freeze(insideOf(table).lineage, { kind: 'collect' }, environment, labelled)
        // A udf that seems deterministic may still read the clock through a package.
        if (nodes.some(node => node.op === 'fragment' && node.fragment.settings.functions !== undefined))
          await (await held.source.get(labelled)).store({ runsJobs: true, options: labelled })
        return { source: new NamedResult(held, false), reads: tablesReadBy(environment.connection, nodes) }
      },
      isWorthStoring: async ({ trustsUdfs }) => {
        const { isWorthStoring } = await import('./query-engine.ts')
        const labelled = { ...action, labels: environment.runner.labels(action) }
        const query = await queryOf(table, labelled)
        return await isWorthStoring(query, { runsJobs: true, options: labelled }, trustsUdfs)
      },
      store: async () => {
        const { storeRows } = await import('./query-engine.ts')
        const labelled = begin()
        const query = await queryOf(table, labelled)
        const { nodes, ...rows } = await storeRows(query, { runsJobs: true, options: labelled })
        return { ...rows, reads: tablesReadBy(environment.connection, nodes) }
      },
      save: (path, saved, mode) => {
        if (saved.format === 'csv') return table.saveAsCsv(path, { ...saved, ...action, mode })
        if (saved.format === 'json') return table.saveAsJsonLines(path, { ...saved, ...action, mode })
        return table.saveAsParquet(path, { ...saved, ...action, mode })
      },
      // `Table.count` would prune the columns, including an error() call that should stop the script.
      drain: () => RDD.prototype.count.call(scope.query(sql, { ...options, asText: true }, origin), action),
    }
  }
  return {
    files: environment.files,
    connection: environment.connection,
    signal,
    warn: environment.onWarning,
    fences,
    isRegistered: table => scope.has(table),
    async datasetShape(table, { path, ...how }) {
      const destination = errors && destinationOf(path, fences, { ...how, errors })
      const labels = environment.runner.labels(action)
      const storedColumns = columnsOfTable(environment, path, signal)
      const storesAsIs = (column: string): boolean =>
        typeof how.match === 'string' || how.match.includes(folded(column))
      return await scope.dataset(table)?.shape({ ...action, labels, destination, storedColumns, storesAsIs })
    },
    query: (sql, values, origin) => hosted(sql, { ...scope.options, values }, origin),
  }
}
