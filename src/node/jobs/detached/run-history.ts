import { jobIdOf, runIdOf, type JobEvent, type JobRecord } from '../../../rdd/index.ts'

/**
 * Joins the events of a detached job's runs into one history. The scheduler treats each run (the first execution, or a
 * resumption) as a separate job, so `JobLeader` passes events through here to give them one id and one sequence.
 */
export class RunHistory {
  readonly #jobs = new Map<string, { runId: string; seq: number }>()

  /** @param listed all records of the log; other jobs are forgotten */
  begin(job: JobRecord, listed: readonly JobRecord[]): void {
    const ids = new Set(listed.map(({ jobId }) => jobId))
    for (const jobId of this.#jobs.keys()) if (!ids.has(jobId)) this.#jobs.delete(jobId)
    this.#jobs.set(job.jobId, { runId: runIdOf(job), seq: this.#jobs.get(job.jobId)?.seq ?? 0 })
  }

  /** The job continues in another run, so this run's end event is suppressed. */
  supersede(runId: string): void {
    const job = this.#jobs.get(jobIdOf(runId))
    if (job?.runId === runId) job.runId = ''
  }

  joined(events: readonly JobEvent[]): readonly JobEvent[] {
    if (this.#jobs.size === 0) return events
    return events.flatMap(event => {
      const jobId = jobIdOf(event.jobId)
      const job = this.#jobs.get(jobId)
      if (job === undefined) return event
      if (event.type === 'job-ended' && event.jobId !== job.runId) return []
      return { ...event, jobId, seq: job.seq++ }
    })
  }
}
