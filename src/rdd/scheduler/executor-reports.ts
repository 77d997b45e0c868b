import { attemptKey, sessionOf, type TaskId } from '../plan/task.ts'
import { fatalError, hasFullDisk, type TaskFailure } from './fatal-error.ts'
import type { JobTerminator } from './job-terminator.ts'
import type { LeaderLocalJobs } from './leader-local-jobs.ts'
import type { Orphans, TaskEnded } from './orphans.ts'
import type { SchedulerEvent } from './scheduler-types.ts'
import type { JobState } from './state/job-state.ts'
import type { MapOutput } from './state/map-output-tracker.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { Task } from './state/task-state.ts'
import { judgeSpeed } from './speculate.ts'

interface ReportParts {
  orphans: Orphans
  terminator: JobTerminator
  leaderLocal: LeaderLocalJobs
  isStale(jobId: string, id: TaskId): boolean
  restartReaders(shuffle: string): void
  /** @param completed The only shuffle that has changed. */
  dropOutdated(completed?: string): void
}

/**
 * The part of `Scheduler` that applies what executors report: the ends of attempts, accepted results, and the
 * *inventory* of running attempts and stored outputs that a new leader asks for. Reports may be late or repeated, so a
 * failure counts only while its attempt is known to run, and an output of stale input is ignored.
 */
export class ExecutorReports {
  readonly #state: SchedulerState
  readonly #parts: ReportParts

  constructor(state: SchedulerState, parts: ReportParts) {
    this.#state = state
    this.#parts = parts
  }

  onInventory(event: Extract<SchedulerEvent, { type: 'inventory-received' }>, nowMs: number): void {
    const { executors, jobs, outputs } = this.#state
    const { orphans, terminator } = this.#parts
    if (!executors.has(event.peer)) return
    const over = new Set<string>()
    for (const output of event.outputs) {
      if (output.shuffle !== undefined) {
        const { shuffle, checksum, sizeBytes, inputs } = output
        if (!this.#parts.isStale(output.jobId, output.id))
          this.#addOutput(shuffle.key, shuffle.map, { peer: event.peer, checksum, sizeBytes, inputs })
        continue
      }
      const job = jobs.get(output.jobId)
      if (terminator.has(output.jobId)) over.add(output.jobId)
      else if (job === undefined) orphans.addSealed(output.jobId, output.id, event.peer, nowMs)
      else job.sealResult(output.id.partition, event.peer)
    }
    for (const { jobId, id } of event.running) {
      const job = jobs.get(jobId)
      if (terminator.has(jobId)) over.add(jobId)
      else if (job === undefined) orphans.addRunning(jobId, id, event.peer, nowMs)
      else this.#adopt(job, id, event.peer, nowMs)
    }
    this.#parts.dropOutdated()
    for (const job of jobs.values()) {
      job.dropDone(outputs)
      this.#state.cancelAttempts(job, job.takeRedundant())
    }
    // The executor was disconnected when these jobs ended.
    for (const jobId of over) this.#state.emit({ type: 'forget-job', jobId, peers: [event.peer] })
    for (const report of orphans.takeEarly(event.peer)) this.onTaskEnded(report, nowMs)
  }

  /** Takes over an attempt that an earlier leader launched. */
  #adopt(job: JobState, id: TaskId, peer: string, nowMs: number): void {
    const { executors, outputs } = this.#state
    const task = job.task(id)
    if (!executors.has(peer) || task === undefined) return
    const attempt = { id, peer, startedMs: nowMs }
    if (job.finished || job.isDone(task, outputs)) this.#state.cancelAttempts(job, [attempt])
    else {
      job.begin(task, attempt)
      executors.assign(peer, { jobId: job.spec.jobId, id, resources: task.resources, isAdopted: true })
    }
  }

  /** Gives a submitted job what executors have reported of it before. */
  adoptOrphans(job: JobState, nowMs: number): void {
    const { jobId } = job.spec
    const { orphans } = this.#parts
    for (const { id, peer } of orphans.takeRunning(jobId)) this.#adopt(job, id, peer, nowMs)
    for (const { partition, peer } of orphans.takeSealed(jobId)) job.sealResult(partition, peer)
  }

  onTaskEnded(event: TaskEnded, nowMs: number): void {
    const { executors, sessions, jobs, term } = this.#state
    const { orphans, terminator } = this.#parts
    const { peer, jobId, id, outcome } = event
    const executor = executors.get(peer)
    if (executor === undefined) {
      orphans.addEarly(event, nowMs)
      // An acceptance holds even if an unregistered executor reports it.
      if (outcome.type === 'result' && outcome.accepted) this.onAccepted(jobId, [id.partition])
      return
    }
    orphans.end(jobId, id)
    executors.release(peer, { jobId, id })
    if (outcome.type !== 'returned') executor.progressMs = nowMs
    // A map output is worth keeping even when its job is over: it belongs to the session.
    if (outcome.type === 'map-output') {
      const { shuffle, checksum, sizeBytes, inputs } = outcome
      sessions.ensure(sessionOf(shuffle), peer, nowMs)
      if (this.#parts.isStale(jobId, id)) this.#onStaleOutput(shuffle, id.partition, peer)
      else this.#addOutput(shuffle, id.partition, { peer, checksum, sizeBytes, inputs })
      // The job that computed it may be gone, while another one reads it.
      const maps = jobs.get(jobId)?.spec.stages[id.stage]?.partitions.length ?? 0
      if (this.#state.outputs.complete(shuffle, maps)) this.#parts.dropOutdated(shuffle)
    }
    const job = jobs.get(jobId)
    if (job === undefined) {
      // An earlier leader launched it, and the job is not resubmitted yet.
      if (outcome.type === 'result' && !terminator.has(jobId)) orphans.addSealed(jobId, id, peer, nowMs)
      return
    }
    const task = job.task(id)
    if (task === undefined) return
    const attempt = job.end(task, attemptKey(id))
    if (job.leaderLocal !== undefined) job.leaderLocal.ended += 1
    if (attempt !== undefined && (outcome.type === 'map-output' || outcome.type === 'result')) {
      job.recordDuration(attempt, nowMs)
      judgeSpeed(this.#state, { job, task, attempt, nowMs })
      sessions.recordDuration(job.spec.session, outcome.metrics.durationMs)
    }
    switch (outcome.type) {
      case 'map-output':
        if (job.isDone(task, this.#state.outputs)) this.#state.cancelAttempts(job, job.endAll(task))
        else if (attempt !== undefined) job.requeue(task)
        break
      case 'result':
        job.sealResult(id.partition, peer)
        if (outcome.accepted) job.accept([id.partition])
        terminator.finishIfDone(job)
        break
      // Only failures of running attempts count. Reports are resent when their reply is lost, and cancelled attempts
      // may fail.
      case 'failed':
      case 'worker-died':
        if (attempt !== undefined) this.#onFailed(job, task, { id, peer, outcome }, nowMs)
        break
      case 'returned':
        if (attempt === undefined) break
        executor.emptyRecalls = 0
        // This leader's counters exclude attempts of earlier terms.
        if (id.term === term) job.countReturn(task, peer)
        job.requeue(task)
        break
    }
  }

  /** Registers a map output. If it differs from an earlier version, its readers restart. */
  #addOutput(shuffle: string, map: number, output: MapOutput): void {
    if (this.#state.outputs.add(shuffle, map, output)) this.#parts.restartReaders(shuffle)
  }

  /** The stale output may have overwritten that of a later attempt on the same peer. */
  #onStaleOutput(shuffle: string, map: number, peer: string): void {
    const { outputs } = this.#state
    if (!outputs.isAt(shuffle, map, peer)) return
    outputs.drop(shuffle, map, peer)
    this.#parts.restartReaders(shuffle)
  }

  #onFailed(job: JobState, task: Task, failure: TaskFailure, nowMs: number): void {
    const { outputs, executors } = this.#state
    const { outcome } = failure
    if (job.leaderLocal !== undefined) this.#parts.leaderLocal.spread(job).forEach(this.#state.emit)
    job.requeue(task)
    if (outcome.type === 'failed' && outcome.fetch !== undefined) {
      const { node, map, peer } = outcome.fetch
      const shuffle = job.spec.shuffles[node]
      if (shuffle !== undefined) outputs.drop(shuffle.key, map, peer)
    }
    if (hasFullDisk(failure)) executors.markDiskFull(failure.peer, nowMs)
    const fatal = fatalError(task, failure, executors)
    if (fatal !== undefined) this.#parts.terminator.fail(job, fatal)
  }

  onAccepted(jobId: string, partitions: number[]): void {
    const job = this.#state.jobs.get(jobId)
    if (job === undefined) return
    job.accept(partitions)
    this.#parts.terminator.finishIfDone(job)
  }
}
