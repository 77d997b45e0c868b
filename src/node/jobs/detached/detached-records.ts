import { finishedParts, jobIdOf, partsDirectory, runIdOf, type JobRecord } from '../../../rdd/index.ts'
import type { DetachedPorts } from './detached-ports.ts'

/** Looks up detached jobs and their finished parts for `DetachedDriver`, in this peer's copy of the log. */
export class DetachedRecords {
  readonly #ports: Pick<DetachedPorts, 'jobs' | 'list'>

  constructor(ports: Pick<DetachedPorts, 'jobs' | 'list'>) {
    this.#ports = ports
  }

  running(): JobRecord[] {
    return this.#ports.jobs().filter(job => job.detached !== undefined && job.status === 'running')
  }

  recordOf(jobId: string): JobRecord | undefined {
    return this.#ports.jobs().find(job => job.jobId === jobId && job.detached !== undefined)
  }

  /** The job whose current run (execution) has this id; undefined once that run is over. */
  jobOf(runId: string): JobRecord | undefined {
    const job = this.recordOf(jobIdOf(runId))
    return job?.status === 'running' && runIdOf(job) === runId ? job : undefined
  }

  partsOf(job: JobRecord): number[] {
    return finishedParts(this.#ports.list(partsDirectory(job)) ?? [])
  }
}
