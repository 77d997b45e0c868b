import type { TaskOutcome } from '../../../rdd/index.ts'

/** Counts what the tasks of a `WorkerPool` have done since the peer started, for its metrics. */
export class TaskCounters {
  /** Attempts, by how they ended. */
  readonly outcomes = { done: 0, failed: 0, cancelled: 0, 'fetch-failed': 0, 'worker-died': 0 }
  /** These totals cover successful attempts only. */
  durationMs = 0
  rowsRead = 0
  rowsWritten = 0
  shuffleWrittenBytes = 0
  /** Workers that have ended, for whatever reason. */
  workerExits = 0

  add(outcome: TaskOutcome | { type: 'worker-died' | 'returned' }): void {
    if ('metrics' in outcome) {
      const { durationMs, recordsRead, recordsWritten = 0, bytesWritten } = outcome.metrics
      this.outcomes.done += 1
      this.durationMs += durationMs
      this.rowsRead += recordsRead
      this.rowsWritten += recordsWritten
      if ('offsets' in outcome) this.shuffleWrittenBytes += bytesWritten
    } else if (outcome.type === 'failed' && outcome.error.code === 'CANCELLED') this.outcomes.cancelled += 1
    else if (outcome.type !== 'returned') this.outcomes[outcome.type] += 1
  }
}
