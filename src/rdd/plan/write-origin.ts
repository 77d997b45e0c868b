import { AsyncLocalStorage } from 'node:async_hooks'
import { toWire } from '../../base/errors.ts'
import type { JobRunner } from './ports/job-runner.ts'
import type { QueryTrace } from './traces/query-trace.ts'
import type { ChangedRows } from './schema/job-subject.ts'
import { StatementTrace, type StatementStep } from './traces/statement-trace.ts'

/** Connects a save or statement with the jobs that it starts. `runWrite` clears it at the end. */
export interface WriteOrigin {
  /** After an `await`, the stack no longer has the line of the call. */
  callSite?: string | undefined
  /** The query of its latest job, unless that job has failed. */
  lastQuery?: QueryTrace | undefined
  /** The statement that its jobs belong to. */
  statement?: StatementTrace | undefined
  /** The scripts that it runs are part of `statement`, like the MERGE of a mirror's refresh. */
  isOneStatement?: true
  /** Adds a row change that has run no job to the job history. It never rejects. */
  listChange?: (statement: StatementTrace, table: string) => Promise<void>
}

/** That of the write which the running code is part of. */
export const writeOrigin = new AsyncLocalStorage<WriteOrigin | undefined>()

/** Does a write. It can fail after its jobs have succeeded, as in its commit: the job history then gets the error. */
export async function runWrite<T>(
  origin: WriteOrigin,
  runner: Required<Pick<JobRunner, 'endQuery'>>,
  work: () => Promise<T>,
): Promise<T> {
  const outer = writeOrigin.getStore()?.statement
  try {
    const result = await writeOrigin.run(origin, work)
    if (origin.statement !== outer) origin.statement?.onSuccess?.()
    return result
  } catch (error) {
    // Programs see a query's status, and a mirror's failure has never changed it.
    const failed = origin.isOneStatement ? origin.statement : (origin.lastQuery ?? origin.statement)
    if (failed !== undefined) runner.endQuery(failed, toWire(error).message, true)
    throw error
  } finally {
    // Sockets and timers that the write has created keep its origin.
    origin.callSite = origin.lastQuery = origin.statement = undefined
  }
}

/** The statement so far has succeeded. The next jobs of the running script belong to the one with this text, or to none. */
export function switchStatement(text: string | undefined): void {
  const origin = writeOrigin.getStore()
  if (origin === undefined || origin.isOneStatement) return
  origin.statement?.onSuccess?.()
  origin.statement = text === undefined ? undefined : new StatementTrace(text)
}

/** Gives the job history the rows that the running statement has committed to the table at this path. */
export async function noteChangedRows(table: string, counts: ChangedRows): Promise<void> {
  const { statement, listChange } = writeOrigin.getStore() ?? {}
  if (statement === undefined) return
  statement.rowCounts = counts
  // A DELETE without WHERE changes only the table's log.
  if (statement.id === undefined) await listChange?.(statement, table)
}

/** Until this is disposed of, the jobs of the running statement belong to this step. */
export function beginStep(step: StatementStep): Disposable | undefined {
  const statement = writeOrigin.getStore()?.statement
  if (statement === undefined) return undefined
  const outer = statement.step
  statement.step = step
  return { [Symbol.dispose]: () => void (statement.step = outer) }
}
