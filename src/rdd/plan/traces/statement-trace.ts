import { cut, shownSql } from './query-trace.ts'
import type { ChangedRows, JobStatement } from '../schema/job-subject.ts'

/** What a statement is doing. The web UI shows these words. */
export type StatementStep =
  | 'sample columns'
  | 'compute rows'
  | 'count rows'
  | 'read source'
  | 'find rows'
  | 'write'
  | 'write deletion vectors'
  | 'write changed files'
  | 'write updated rows'
  | 'write new rows'
  | 'write all rows'
  | 'check new rows'
  | 'check conflicts'
  | 'compact'

/**
 * One SQL statement, save or refresh of a mirror, which may run several queries and jobs. The job client sends a
 * `report` with each job, so that the web UI can list them as one entry. Execution does not depend on it.
 */
export class StatementTrace {
  /** Set by the runner, with the first job. */
  id: string | undefined
  /** Set by the runner, with the first job that awaits it. */
  onSuccess: (() => void) | undefined
  step: StatementStep = 'write'
  /** What it has committed, if it is a row change. */
  rowCounts: ChangedRows | undefined
  /** A save has none, and takes the name of its write. */
  readonly text: string | undefined
  readonly #startedMs = performance.now()

  constructor(text?: string) {
    this.text = text
  }

  report(id: string, step = this.step): JobStatement {
    return {
      id,
      ...(this.text !== undefined && { text: cut(shownSql(this.text).replaceAll(/\s+/g, ' ')) }),
      step,
      leadMs: Math.round(performance.now() - this.#startedMs),
      ...(step !== 'write' && step !== 'compact' && { awaitsSuccess: true }),
    }
  }
}
