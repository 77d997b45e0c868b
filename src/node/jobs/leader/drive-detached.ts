import {
  jobIdOf,
  runIdOf,
  uploadsAborterOf,
  type JobSpec,
  type SchedulerEvent,
  sessionOf,
} from '../../../rdd/index.ts'
import { hasFormerSql } from '../../../sql/index.ts'
import { DetachedDriver } from '../detached/detached-driver.ts'
import type { DetachedPorts, DetachedScheduling } from '../detached/detached-ports.ts'
import type { RunHistory } from '../detached/run-history.ts'
import type { ActiveJobs } from './active-job.ts'
import type { JobEvents, JobEventsPorts } from './job-events.ts'

interface Leader {
  ports: Pick<JobEventsPorts, 'former' | 'events'>
  jobs: ActiveJobs
  events: JobEvents
  history: RunHistory
  schedule(job: JobSpec, isResumed: boolean): void
  step(events: readonly SchedulerEvent[]): void
  cancel: DetachedScheduling['cancel']
}

/** Connects a driver of detached jobs to the scheduler and the job events of one term. */
export function driveDetached(ports: DetachedPorts, leader: Leader): DetachedDriver {
  const inherited = new Set(ports.jobs().flatMap(job => (job.status === 'running' ? [runIdOf(job)] : [])))
  const driver: DetachedDriver = new DetachedDriver(ports, {
    adopt: (record, planBytes, done) => {
      const job = leader.jobs.addDetached(record, planBytes, done, driver)
      driver.onFailure(job.spec.jobId, uploadsAborterOf(job.plan))
      leader.history.begin(record, ports.jobs())
      leader.ports.events.useOwnFile?.(record.jobId)
      const hasBegun =
        done.length > 0 || record.run !== undefined || record.startedMs < (leader.ports.former?.heardMs ?? 0)
      leader.events.announce(job, hasBegun)
      leader.schedule(job.spec, inherited.delete(job.spec.jobId))
      return hasFormerSql(job.plan)
    },
    accept: (jobId, partitions) =>
      leader.step([{ type: 'result-accepted', jobId, partitions: [...partitions] }]),
    forget: (jobId, error) => {
      if (ports.jobs().some(job => job.jobId === jobIdOf(jobId) && job.status === 'running'))
        leader.history.supersede(jobId)
      leader.step([
        error === undefined ? { type: 'job-closed', jobId } : { type: 'job-aborted', jobId, error },
      ])
    },
    cancel: leader.cancel,
    renew: jobIds =>
      leader.step(
        jobIds.map(id => ({ type: 'lease-renewed', session: sessionOf(id), jobs: [id], begun: 1 })),
      ),
  })
  return driver
}
