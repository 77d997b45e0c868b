import type { PeerId, Transport } from '../../../base/index.ts'
import {
  isOrdinary,
  JobTracer,
  NAME_MAX,
  plannedStages,
  type CallReport,
  type InheritedWork,
  type JobEvent,
  type PrintedBatch,
  type Scheduler,
  type SchedulerEffect,
  type SchedulerEvent,
} from '../../../rdd/index.ts'
import { RepeatedWork, type EarlierProgress } from '../repeated-work.ts'
import type { ActiveJob, ActiveJobs } from './active-job.ts'
import type { ExecutorRegistry } from './executor-registry.ts'
import type { JobListener } from './job-listener.ts'

export interface JobEventsPorts {
  transport: Transport
  term: number
  /** The leader that this peer followed last, and when it last heard from it, by the wall clock. */
  former?: { peer: PeerId; heardMs: number } | undefined
  /** Stores the events of jobs on this peer's disk, and replicates them. */
  events: { append(events: readonly JobEvent[]): void; useOwnFile?(jobId: string): void; releaseJobs(): void }
}

export interface OrphanEnd {
  status: 'done' | 'failed' | 'cancelled'
  reason?: string
}

interface JobEventsParts extends JobEventsPorts {
  jobs: ActiveJobs
  scheduler: Pick<Scheduler, 'inherited' | 'jobs'>
  executors: Pick<ExecutorRegistry, 'has'>
}

/**
 * Turns the scheduler's steps into the job events that `mesh.jobEvents` and the web UI show. `JobLeader` calls it after
 * each step. All events go to the event log; each job's listener gets them too, except routine task events.
 */
export class JobEvents {
  readonly #parts: JobEventsParts
  readonly #tracer: JobTracer
  /** Jobs that their requester has closed, while the tracer waits for the reports of their last tasks. */
  readonly #ending = new Map<string, { listener: JobListener; resolve: () => void }>()

  constructor(parts: JobEventsParts) {
    this.#parts = parts
    this.#tracer = new JobTracer({ term: parts.term })
  }

  /** Call right before the scheduler gets the job. @param resumed true when it began under an earlier leader */
  announce(job: ActiveJob, resumed: boolean, earlier?: EarlierProgress): void {
    const { plan, spec, requester } = job
    const { former, transport, scheduler, executors } = this.#parts
    const inherited = (): InheritedWork => {
      const work = scheduler.inherited(spec.jobId)
      if (earlier !== undefined) job.repeated = new RepeatedWork(earlier, work)
      return work
    }
    this.#tracer.announce({
      jobId: spec.jobId,
      name: spec.name.slice(0, NAME_MAX),
      leader: transport.self,
      requester: requester.client,
      action: plan.action.kind,
      resumed,
      stages: plannedStages(plan, spec),
      ...(job.queryPlan && { query: job.queryPlan }),
      ...(resumed && { inherited }),
      ...(resumed &&
        former !== undefined &&
        former.heardMs >= (job.resumedMs ?? 0) && {
          former: { ...former, isDead: !executors.has(former.peer) },
        }),
    })
  }

  /** Call after each step of the scheduler, before its effects are performed. */
  trace(events: readonly SchedulerEvent[], effects: readonly SchedulerEffect[], nowMs: number): void {
    const traced = this.#tracer.trace(events, effects, { nowMs, epochMs: Date.now() })
    if (traced.length > 0) this.#post(traced)
  }

  /** Stores lines that tasks printed. The requester gets them from the executor, so its listener is left out. */
  printed(batch: PrintedBatch, nowMs: number): void {
    const traced = this.#tracer.printed(batch, { nowMs, epochMs: Date.now() })
    if (traced.length > 0) this.#parts.events.append(traced)
  }

  /** The scheduler reports progress only when tasks start or end, so this reports that of long tasks. */
  callsCounted(reports: readonly CallReport[], nowMs: number): void {
    const traced = this.#tracer.callsCounted(reports, { nowMs, epochMs: Date.now() })
    if (traced.length > 0) this.#parts.events.append(traced)
    const reported = new Set(reports.map(({ jobId }) => jobId))
    for (const { jobId, progress } of this.#parts.scheduler.jobs())
      if (reported.has(jobId) && this.#tracer.isRunning(jobId))
        this.notify({ type: 'progress', jobId, progress })
  }

  notify(effect: Extract<SchedulerEffect, { type: 'progress' | 'job-done' | 'job-failed' }>): void {
    const { jobId } = effect
    const job = this.#parts.jobs.get(jobId)
    if (job === undefined) return
    if (effect.type === 'job-failed') {
      const tasks = job.spec.stages.reduce((sum, { partitions }) => sum + partitions.length, 0)
      job.listener.failed(effect.error, tasks)
      return
    }
    const { progress } = effect
    const event = this.#tracer.progress({ type: 'progress', jobId, progress }, Date.now())
    if (effect.type === 'job-done') {
      const tasks = progress.stages.reduce((sum, stage) => sum + stage.tasks, 0)
      job.listener.done({ tasks, retried: progress.retried + (job.repeated?.retried ?? 0) }, event)
    } else if (event !== undefined) job.listener.progress?.(event)
  }

  /** Posts the end of a job of an earlier term whose plan never reached this leader. */
  orphanEnded(jobId: string, { status, reason }: OrphanEnd): void {
    this.#post([this.#tracer.endedBeforeSubmission(jobId, status, Date.now(), reason)])
  }

  /** The unsent events of a closed job. Waits for the reports of its last tasks, which may follow their results. */
  async lastEvents({ spec: { jobId }, listener }: ActiveJob): Promise<JobEvent[]> {
    if (this.#tracer.isEnding(jobId)) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#ending.set(jobId, { listener, resolve })
      await promise
    }
    return listener.unsent?.() ?? []
  }

  /** Whether no requester waits for the last events of its job. */
  get isIdle(): boolean {
    return this.#ending.size === 0
  }

  stop(nowMs: number): void {
    this.#post(this.#tracer.finish({ nowMs, epochMs: Date.now() }))
    this.#parts.events.releaseJobs()
  }

  /** Stores all events, and passes them to the listeners, except those of successful tasks. */
  #post(events: readonly JobEvent[]): void {
    this.#parts.events.append(events)
    for (const event of events) {
      if (event.type === 'task-started') continue
      if (event.type === 'task-ended' && isOrdinary(event.outcome)) continue
      const ending = this.#ending.get(event.jobId)
      const receiver = ending ?? this.#parts.jobs.get(event.jobId)
      receiver?.listener.event?.(withoutTasks(event))
      if (ending === undefined || event.type !== 'job-ended') continue
      this.#ending.delete(event.jobId)
      ending.resolve()
    }
  }
}

/** Drops the list of inherited tasks and the query plan, which may be too large for a message. */
function withoutTasks(event: JobEvent): JobEvent {
  if (event.type !== 'job-started') return event
  const { found: _, query: _query, ...rest } = event
  return rest
}
