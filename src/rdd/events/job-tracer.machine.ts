import type { QueryPlan } from '../plan/traces/query-trace.ts'
import { invariant, type WireError } from '../../base/errors.ts'
import { truncate } from '../../base/printable.ts'
import { JOB_EVENTS } from '../config.ts'
import {
  JOB_EVENT_VERSION,
  type JobEvent,
  type JobEventOf,
  type PlannedStage,
  type FormerLeader,
} from './job-event.ts'
import { isOrdinary } from './task-outcome.ts'
import { attemptEnd } from './attempt-end.ts'
import { EarlyReports } from './early-reports.ts'
import { OutputBudget } from './output-budget.ts'
import type { PrintedBatch } from '../output/task-output.ts'
import type {
  EndedOutcome,
  InheritedWork,
  SchedulerEffect,
  SchedulerEvent,
} from '../scheduler/scheduler-types.ts'
import { callsField, StageCallCounter } from './stage-calls.ts'
import { StageMetrics } from './stage-metrics.ts'
import { attemptKey, type CallCounts, type TaskId } from '../plan/task.ts'

/** Job metadata that events need and the scheduler does not. */
export interface AnnouncedJob {
  jobId: string
  name: string
  /** Peer ids. */
  leader: string
  requester: string
  action: string
  resumed: boolean
  stages: PlannedStage[]
  query?: QueryPlan
  former?: FormerLeader
  /** Set for a resumed job. Called once, after the scheduler has accepted it. */
  inherited?: () => InheritedWork
}

export interface TraceTime {
  /** The scheduler's clock, for durations. */
  nowMs: number
  /** The wall clock, for timestamps. */
  epochMs: number
}

interface Attempt {
  id: TaskId
  peer: string
  startedMs: number
  /** Wall-clock time of its `task-started`. Absent if an earlier leader launched it. */
  launchedMs?: number
  isRetry: boolean
}

interface TracedStage {
  readonly plan: PlannedStage
  state: 'waiting' | 'running' | 'ended'
  startedMs: number
  /** The number of running attempts. */
  running: number
  figures: StageMetrics
  /** Created when a task first reports calls. */
  calls?: StageCallCounter
  /** Tasks that were done when this leader took the job over. */
  inherited: number
}

interface TracedJob {
  readonly jobId: string
  readonly announced: AnnouncedJob
  readonly startedMs: number
  readonly stages: readonly TracedStage[]
  /** Running attempts by `taskKey`, usually one. */
  readonly running: Map<number, Attempt[]>
  /** Executors that were assigned tasks. */
  readonly peers: Set<string>
  /** Deduplicates `task-ended` for attempts of earlier leaders. */
  readonly reportedEnds: Set<string>
  /** Tasks that have had an attempt under this leader. */
  readonly begun: Set<number>
  /** When the job finished. Its last task reports may arrive slightly later. */
  doneMs: number | undefined
  /** The requester closed the job, possibly before all tasks ran. */
  isClosed: boolean
  /** Why it has failed after it was done. */
  lateError?: { code: string; message: string }
  isForgotten: boolean
  ended: boolean
  started: number
  retried: number
  seq: number
  /** Task events emitted, and those dropped since the last `events-dropped`. */
  taskEvents: number
  dropped: number
  /** Created when a task first prints. */
  output?: OutputBudget
}

type Ended = JobEventOf<'task-ended'>
/** An event without the fields that `#emit` adds. */
type Unstamped = JobEvent extends infer Event
  ? Event extends JobEvent
    ? Omit<Event, 'v' | 'jobId' | 'term' | 'seq' | 'timeMs'>
    : never
  : never

/**
 * Derives the job events that users see from the scheduler's inputs and effects; the leader's `JobEvents` passes it
 * each step. It is pure, and never influences the scheduler. Each term has its own tracer, and the events of an earlier
 * term are in that leader's event log.
 *
 * What bounds each collection:
 * - `#announced`: removed by the job-submitted event of the same step.
 * - `#jobs`: removed by the forget-job effect, which ends every job. A finished job first waits for its last task
 *   reports.
 * - `#early`: removed by job-submitted, or when the plan does not arrive in time.
 * - In a job, `reportedEnds` and `begun` are bounded by its tasks, `running` by its running attempts.
 */
export class JobTracer {
  readonly #term: number
  readonly #announced = new Map<string, AnnouncedJob>()
  readonly #jobs = new Map<string, TracedJob>()
  readonly #early = new EarlyReports()
  #events: JobEvent[] = []
  /** Stages whose last task may have ended in this step. */
  #maybeFinished: { job: TracedJob; stage: TracedStage }[] = []
  #nowMs = 0
  #epochMs = 0

  constructor(options: { term: number }) {
    this.#term = options.term
  }

  /** Registers the metadata for the next `job-submitted`. */
  announce(job: AnnouncedJob): void {
    this.#announced.set(job.jobId, job)
  }

  /** Returns the job events for one scheduler step, in order. */
  trace(
    events: readonly SchedulerEvent[],
    effects: readonly SchedulerEffect[],
    { nowMs, epochMs }: TraceTime,
  ): JobEvent[] {
    this.#events = []
    this.#nowMs = nowMs
    this.#epochMs = Math.round(epochMs)
    for (const event of events) this.#onEvent(event, effects)
    for (const effect of effects) if (effect.type === 'job-done') this.#onDone(effect.jobId, events)
    for (const effect of effects) {
      if (effect.type === 'run-tasks') this.#onRunTasks(effect)
      if (effect.type === 'cancel-tasks') this.#onCancelTasks(effect)
      if (effect.type === 'nondeterministic') {
        this.#onNondeterministic(effect)
      }
    }
    this.#endFinishedStages()
    // A job ends after its tasks, whatever the order of the effects.
    for (const effect of effects) {
      if (effect.type === 'job-failed') this.#onFailed(effect.jobId, effect.error)
      if (effect.type === 'forget-job') this.#onForgotten(effect.jobId)
    }
    this.#endDone(JOB_EVENTS.lateMs)
    return this.#events
  }

  /** The events that store what tasks printed. Nothing follows the end of a job. */
  printed(
    { jobId, peer, printed }: Omit<PrintedBatch, 'peerName'>,
    { nowMs, epochMs }: TraceTime,
  ): JobEvent[] {
    const job = this.#jobs.get(jobId)
    if (job === undefined || job.ended) return []
    this.#events = []
    this.#epochMs = Math.round(epochMs)
    job.output ??= new OutputBudget(nowMs)
    for (const { id, lines } of printed) {
      const stored = id.stage < job.stages.length ? job.output.admit(lines, nowMs) : []
      if (stored.length > 0)
        this.#emit(job, {
          type: 'task-output',
          ...this.#attemptFields(id, peer),
          lines: 0,
          suppressed: 0,
          printed: stored,
        })
    }
    return this.#events
  }

  /** Counts the calls of running attempts, and returns the events that are due. */
  callsCounted(
    reports: readonly { jobId: string; id: TaskId; calls: CallCounts }[],
    { nowMs, epochMs }: TraceTime,
  ): JobEvent[] {
    this.#events = []
    this.#nowMs = nowMs
    this.#epochMs = Math.round(epochMs)
    const changed = new Map<TracedStage, TracedJob>()
    for (const { jobId, id, calls } of reports) {
      const job = this.#jobs.get(jobId)
      const stage = job?.stages[id.stage]
      // A report may arrive after the end of its attempt.
      const isRunning = job?.running.get(taskKey(id))?.some(each => attemptKey(each.id) === attemptKey(id))
      if (job === undefined || job.ended || stage === undefined || isRunning !== true) continue
      callsOf(stage).report(attemptKey(id), calls, nowMs)
      changed.set(stage, job)
    }
    for (const [stage, job] of changed)
      if (callsOf(stage).takeTurnToStore(nowMs))
        this.#emit(job, { type: 'stage-calls', stage: stage.plan.id, calls: callsOf(stage).current(nowMs) })
    return this.#events
  }

  isRunning(jobId: string): boolean {
    const job = this.#jobs.get(jobId)
    return job !== undefined && !job.ended && job.doneMs === undefined
  }

  /** Call when the term ends. Ends finished jobs without waiting for late task reports. */
  finish({ nowMs, epochMs }: TraceTime): JobEvent[] {
    this.#events = []
    this.#nowMs = nowMs
    this.#epochMs = Math.round(epochMs)
    this.#endDone(0)
    return this.#events
  }

  /** The end of a job that was over before this leader got its plan. */
  endedBeforeSubmission(
    jobId: string,
    status: JobEventOf<'job-ended'>['status'],
    epochMs: number,
    reason?: string,
  ): JobEvent {
    const stamp = {
      v: JOB_EVENT_VERSION,
      jobId,
      term: this.#term,
      seq: 0,
      timeMs: Math.round(epochMs),
    } as const
    const code = status === 'cancelled' ? 'JOB_CANCELLED' : 'FAILED'
    const cause = reason !== undefined && {
      error: { code, message: truncate(reason, JOB_EVENTS.messageMax) },
    }
    return { ...stamp, type: 'job-ended', status, durationMs: 0, started: 0, retried: 0, ...cause }
  }

  /** Whether the job is done but still waits for its last task reports. */
  isEnding(jobId: string): boolean {
    const job = this.#jobs.get(jobId)
    return job?.doneMs !== undefined && !job.ended
  }

  /** Builds a transient progress event, which uses up no sequence number. */
  progress(effect: Extract<SchedulerEffect, { type: 'progress' }>, epochMs: number): JobEvent | undefined {
    const job = this.#jobs.get(effect.jobId)
    if (job === undefined) return undefined
    const { jobId } = effect
    const stages = effect.progress.stages.map(each => {
      const calls = job.stages[each.id]?.calls?.current(this.#nowMs)
      return calls === undefined ? each : { ...each, calls }
    })
    const progress = { ...effect.progress, stages }
    const seq = Math.max(0, job.seq - 1)
    const stamp = { v: JOB_EVENT_VERSION, jobId, term: this.#term, seq, timeMs: Math.round(epochMs) } as const
    return { ...stamp, type: 'progress', name: job.announced.name, progress }
  }

  #onEvent(event: SchedulerEvent, effects: readonly SchedulerEffect[]): void {
    switch (event.type) {
      case 'job-submitted':
        this.#onSubmitted(event.job.jobId, effects)
        break
      case 'task-ended':
        this.#onTaskEnded(event)
        break
      case 'executor-gone':
        this.#onExecutorGone(event.peer)
        break
      case 'job-aborted':
        this.#onAborted(event.jobId, event.error)
        break
      case 'executor-joined': {
        const { peer, workers } = event
        for (const job of this.#jobs.values())
          if (!job.ended) this.#emit(job, { type: 'executor-joined', peer, workers })
        break
      }
      case 'result-lost': {
        const job = this.#jobs.get(event.jobId)
        const { partition, peer } = event
        if (job !== undefined) this.#emit(job, { type: 'result-lost', partition, peer })
        break
      }
      case 'tick':
        this.#early.expire(this.#nowMs)
        break
      default:
        break
    }
  }

  #onSubmitted(jobId: string, effects: readonly SchedulerEffect[]): void {
    const announced = this.#announced.get(jobId)
    this.#announced.delete(jobId)
    if (announced === undefined || this.#jobs.has(jobId)) return
    // A late resubmission of a job that has ended.
    if (effects.some(effect => effect.type === 'forget-job' && effect.jobId === jobId)) return
    const stages = announced.stages.map(plan => ({
      plan,
      state: 'waiting' as const,
      startedMs: 0,
      running: 0,
      figures: new StageMetrics(),
      inherited: 0,
    }))
    const job: TracedJob = {
      jobId,
      announced,
      startedMs: this.#nowMs,
      stages,
      running: new Map(),
      peers: new Set(),
      reportedEnds: new Set(),
      begun: new Set(),
      doneMs: undefined,
      isClosed: false,
      isForgotten: false,
      ended: false,
      started: 0,
      retried: 0,
      seq: 0,
      taskEvents: 0,
      dropped: 0,
    }
    this.#jobs.set(jobId, job)
    const { jobId: _, inherited, ...metadata } = announced
    if (inherited === undefined) this.#emit(job, { type: 'job-started', ...metadata })
    else this.#takeOver(job, { type: 'job-started', ...metadata }, inherited())
  }

  /** Emits the work recovered from earlier leaders, and the attempts that ended during the failover. */
  #takeOver(job: TracedJob, started: Extract<Unstamped, { type: 'job-started' }>, work: InheritedWork): void {
    const reports = this.#early.take(job.jobId).filter(({ id }) => id.stage < job.stages.length)
    const byKey = new Map([...work.running, ...reports].map(each => [attemptKey(each.id), each]))
    const attempts = [...byKey.values()].sort((a, b) => a.id.stage - b.id.stage)
    const running = attempts.map(({ id, peer }) => this.#attemptFields(id, peer))
    this.#emit(job, { ...started, found: { done: work.done.map(asRanges), running } })
    if (started.former?.isDead === true)
      this.#emit(job, { type: 'executor-lost', peer: started.former.peer, attempts: 0 })
    for (const [id, done] of work.done.entries()) job.stages[id]!.inherited = done.length
    for (const { id, peer } of attempts) {
      const stage = job.stages[id.stage]!
      if (stage.state !== 'running') this.#beginStage(job, stage)
      stage.running += 1
      job.peers.add(peer)
      const siblings = job.running.get(taskKey(id)) ?? []
      job.running.set(taskKey(id), [...siblings, { id, peer, startedMs: this.#nowMs, isRetry: false }])
    }
    for (const report of reports) this.#onTaskEnded(report)
  }

  #onNondeterministic({
    jobId,
    stage: id,
    shuffle,
  }: Extract<SchedulerEffect, { type: 'nondeterministic' }>): void {
    const job = this.#jobs.get(jobId)
    const stage = job?.stages[id]
    if (job === undefined || stage === undefined || stage.state === 'waiting') return
    this.#emit(job, { type: 'nondeterministic', stage: id, shuffle })
    stage.figures = new StageMetrics()
  }

  #onRunTasks({ jobId, peer, tasks }: Extract<SchedulerEffect, { type: 'run-tasks' }>): void {
    const job = this.#jobs.get(jobId)
    if (job === undefined) return
    job.peers.add(peer)
    for (const { id } of tasks) {
      const stage = job.stages[id.stage]!
      if (stage.state !== 'running') this.#beginStage(job, stage)
      const key = taskKey(id)
      const siblings = job.running.get(key)
      const isRetry = job.begun.has(key)
      job.started += 1
      if (isRetry) job.retried += 1
      job.begun.add(key)
      const attempt = { id, peer, startedMs: this.#nowMs, launchedMs: this.#epochMs, isRetry }
      const first = siblings?.[0]
      if (first !== undefined) {
        const ranMs = this.#nowMs - first.startedMs
        this.#emit(job, { type: 'speculated', ...this.#attemptFields(id, peer), besides: first.peer, ranMs })
      }
      if (siblings === undefined) job.running.set(key, [attempt])
      else siblings.push(attempt)
      stage.running += 1
      const speculative = first !== undefined
      this.#emitDroppable(job, { type: 'task-started', ...this.#attemptFields(id, peer), speculative })
    }
  }

  #beginStage(job: TracedJob, stage: TracedStage): void {
    // All its inputs exist, so each ancestor has finished or was skipped.
    for (const parent of ancestors(job, stage)) {
      if (parent.state === 'waiting') this.#endStage(job, parent, 'skipped')
      else if (parent.state === 'running' && parent.running === 0) this.#endStage(job, parent, 'done')
    }
    const again = stage.state === 'ended'
    stage.state = 'running'
    stage.startedMs = this.#nowMs
    const { id, tasks } = stage.plan
    this.#emit(job, { type: 'stage-started', stage: id, tasks, again })
  }

  #onTaskEnded(report: Extract<SchedulerEvent, { type: 'task-ended' }>): void {
    const { peer, jobId, id, outcome } = report
    const job = this.#jobs.get(jobId)
    if (job === undefined && id.term < this.#term) this.#early.add(report, this.#nowMs)
    if (job === undefined || job.ended || job.stages[id.stage] === undefined) return
    const calls = callsIn(outcome) ?? job.stages[id.stage]?.calls?.latest(attemptKey(id))
    const attempt = this.#take(job, id, calls)
    if (attempt === undefined) {
      // In this term it is a duplicate, or was cancelled. For earlier terms only duplicates can be detected.
      const key = attemptKey(id)
      if (id.term === this.#term || job.reportedEnds.has(key)) return
      job.reportedEnds.add(key)
    }
    job.peers.add(peer)
    const named = this.#attemptFields(id, peer)
    const isOwn = attempt !== undefined && id.term === this.#term
    const leaderMs = isOwn ? this.#nowMs - attempt.startedMs : 0
    if (outcome.type === 'returned') {
      if (isOwn) this.#uncountAttempt(job, attempt)
      this.#emitTaskEnd(job, { type: 'task-ended', ...named, leaderMs, outcome: 'returned' })
      return
    }
    const fields = attemptEnd(outcome, { launchedMs: attempt?.launchedMs, reportedMs: this.#epochMs })
    const { figures } = fields
    if (outcome.type === 'failed' && outcome.fetch !== undefined) {
      const { node, map, peer: from } = outcome.fetch
      this.#emit(job, { type: 'fetch-failed', ...named, node, map, from, code: outcome.error.code })
    }
    this.#emitTaskEnd(job, { type: 'task-ended', ...named, leaderMs, ...fields, ...callsField(calls) })
    if (figures === undefined || !('metrics' in outcome)) return
    const { outputLines: lines = 0, outputSuppressed: suppressed = 0 } = outcome.metrics
    if (lines + suppressed > 0) this.#emitDroppable(job, { type: 'task-output', ...named, lines, suppressed })
    const stage = job.stages[id.stage]!
    stage.figures.add(id.partition, figures, outcome.metrics.profile, outcome.metrics.samples)
    if (stage.figures.finished === stage.plan.tasks) this.#maybeFinished.push({ job, stage })
  }

  #uncountAttempt(job: TracedJob, { id, isRetry }: Attempt): void {
    job.started -= 1
    if (isRetry) job.retried -= 1
    else job.begun.delete(taskKey(id))
  }

  /** Call after speculative attempts are cancelled. Each rerun of a stage ends when it has no running attempt. */
  #endFinishedStages(): void {
    for (const { job, stage } of this.#maybeFinished) {
      const isFinished = stage.figures.finished === stage.plan.tasks && stage.running === 0
      if (stage.state === 'running' && isFinished) this.#endStage(job, stage, 'done')
    }
    this.#maybeFinished = []
  }

  #onExecutorGone(peer: string): void {
    for (const job of this.#jobs.values()) {
      if (job.ended || !job.peers.delete(peer)) continue
      const lost = [...job.running.values()].flat().filter(attempt => attempt.peer === peer)
      this.#emit(job, { type: 'executor-lost', peer, attempts: lost.length })
      for (const { id } of lost) this.#endAttempt(job, id, 'lost')
    }
  }

  #onCancelTasks({ jobId, ids }: Extract<SchedulerEffect, { type: 'cancel-tasks' }>): void {
    const job = this.#jobs.get(jobId)
    if (job === undefined) return
    for (const id of ids) {
      // The requester may have the result of an attempt before the leader hears of its end.
      const isLate = job.doneMs !== undefined && !job.stages[id.stage]!.figures.has(id.partition)
      if (!isLate) this.#endAttempt(job, id, 'cancelled')
    }
  }

  #endAttempt(job: TracedJob, id: TaskId, outcome: 'lost' | 'cancelled'): void {
    const calls = job.stages[id.stage]?.calls?.latest(attemptKey(id))
    const attempt = this.#take(job, id, calls)
    if (attempt === undefined) return
    const leaderMs = id.term === this.#term ? this.#nowMs - attempt.startedMs : 0
    this.#emitTaskEnd(job, {
      type: 'task-ended',
      ...this.#attemptFields(id, attempt.peer),
      leaderMs,
      outcome,
      ...callsField(calls),
    })
  }

  /** Removes and returns a running attempt. Returns undefined if it is unknown or has already ended. */
  #take(job: TracedJob, id: TaskId, calls: CallCounts | undefined): Attempt | undefined {
    const key = taskKey(id)
    const attempts = job.running.get(key)
    const index =
      attempts?.findIndex(each => each.id.attempt === id.attempt && each.id.term === id.term) ?? -1
    if (attempts === undefined || index < 0) return undefined
    const [attempt] = attempts.splice(index, 1)
    if (attempts.length === 0) job.running.delete(key)
    const stage = job.stages[id.stage]!
    stage.running -= 1
    if (calls !== undefined) callsOf(stage).end(attemptKey(id), this.#nowMs, calls)
    if (id.term !== this.#term) job.reportedEnds.add(attemptKey(id))
    return attempt
  }

  #onDone(jobId: string, events: readonly SchedulerEvent[]): void {
    const job = this.#jobs.get(jobId)
    if (job === undefined || job.ended) return
    job.doneMs = this.#nowMs
    job.isClosed = events.some(event => event.type === 'job-closed' && event.jobId === jobId)
  }

  /** Ends finished jobs once all their attempts are reported, or after `lateMs`. */
  #endDone(lateMs: number): void {
    for (const job of this.#jobs.values()) {
      if (job.doneMs === undefined || job.ended) continue
      if (job.running.size > 0) {
        if (this.#nowMs - job.doneMs < lateMs) continue
        for (const { id } of [...job.running.values()].flat()) this.#endAttempt(job, id, 'cancelled')
      }
      for (const stage of job.stages) {
        const isShort = job.isClosed && stage.figures.finished + stage.inherited < stage.plan.tasks
        if (stage.state === 'waiting') this.#endStage(job, stage, 'skipped')
        else if (stage.state === 'running') this.#endStage(job, stage, isShort ? 'enough' : 'done')
      }
      this.#end(job, job.lateError === undefined ? 'done' : 'failed', job.lateError)
      if (job.isForgotten) this.#jobs.delete(job.jobId)
    }
  }

  /** The scheduler reports no failure of a job that is done, but its requester may have failed to take the results. */
  #onAborted(jobId: string, { code, message }: WireError): void {
    const job = this.#jobs.get(jobId)
    if (job?.doneMs === undefined || code === 'JOB_CANCELLED') return
    job.lateError = { code, message: truncate(message, JOB_EVENTS.messageMax) }
    if (job.ended) this.#end(job, 'failed', job.lateError)
  }

  #onFailed(jobId: string, { code, message }: WireError): void {
    const job = this.#jobs.get(jobId)
    if (job === undefined || job.ended) return
    for (const stage of job.stages) if (stage.state === 'running') this.#endStage(job, stage, 'stopped')
    const error = { code, message: truncate(message, JOB_EVENTS.messageMax) }
    this.#end(job, code === 'JOB_CANCELLED' ? 'cancelled' : 'failed', error)
  }

  #onForgotten(jobId: string): void {
    const job = this.#jobs.get(jobId)
    if (job === undefined) return
    job.isForgotten = true
    if (job.doneMs !== undefined && !job.ended) return
    if (!job.ended) this.#end(job, 'cancelled')
    this.#jobs.delete(jobId)
  }

  #end(
    job: TracedJob,
    status: JobEventOf<'job-ended'>['status'],
    error?: { code: string; message: string },
  ): void {
    job.ended = true
    this.#emitDropCount(job)
    const { started, retried } = job
    const durationMs = (job.doneMs ?? this.#nowMs) - job.startedMs
    const cause = error === undefined ? {} : { error }
    this.#emit(job, { type: 'job-ended', status, durationMs, started, retried, ...cause })
  }

  #endStage(job: TracedJob, stage: TracedStage, outcome: JobEventOf<'stage-ended'>['outcome']): void {
    this.#emitDropCount(job)
    const durationMs = outcome === 'skipped' ? 0 : this.#nowMs - stage.startedMs
    const { figures } = stage
    stage.state = 'ended'
    const ended: Extract<Unstamped, { type: 'stage-ended' }> = {
      type: 'stage-ended',
      stage: stage.plan.id,
      outcome,
      durationMs,
      finished: figures.finished,
    }
    if (figures.finished > 0) ended.totals = figures.totals()
    if (figures.profile !== undefined) ended.profile = figures.profile
    if (figures.samples !== undefined) ended.samples = figures.samples
    if (stage.calls !== undefined) ended.calls = stage.calls.totals(this.#nowMs)
    const skew = figures.skew()
    if (skew.length > 0) ended.skew = skew
    this.#emit(job, ended)
  }

  #emitTaskEnd(job: TracedJob, ended: Omit<Ended, 'v' | 'jobId' | 'term' | 'seq' | 'timeMs'>): void {
    // Failures are never dropped: users look for them, and a job fails before there are many.
    if (isOrdinary(ended.outcome)) this.#emitDroppable(job, ended)
    else this.#emit(job, ended)
  }

  #emitDroppable(job: TracedJob, event: Unstamped): void {
    if (job.taskEvents >= JOB_EVENTS.taskEventsMax) {
      job.dropped += 1
      return
    }
    job.taskEvents += 1
    this.#emit(job, event)
  }

  #emitDropCount(job: TracedJob): void {
    if (job.dropped === 0) return
    this.#emit(job, { type: 'events-dropped', events: job.dropped })
    job.dropped = 0
  }

  #emit(job: TracedJob, event: Unstamped): void {
    const stamp = {
      v: JOB_EVENT_VERSION,
      jobId: job.jobId,
      term: this.#term,
      seq: job.seq++,
      timeMs: this.#epochMs,
    } as const
    this.#events.push({ ...stamp, ...event })
  }

  #attemptFields(
    id: TaskId,
    peer: string,
  ): Pick<Ended, 'stage' | 'partition' | 'attempt' | 'attemptTerm' | 'peer'> {
    const { stage, partition, attempt, term } = id
    return term === this.#term
      ? { stage, partition, attempt, peer }
      : { stage, partition, attempt, attemptTerm: term, peer }
  }

  assertInvariants(): void {
    for (const job of this.#jobs.values()) {
      const counts = job.stages.map(() => 0)
      for (const attempts of job.running.values()) {
        invariant(attempts.length > 0, `${job.jobId} keeps a task that does not run`)
        for (const { id } of attempts) counts[id.stage]! += 1
      }
      for (const [index, stage] of job.stages.entries()) {
        invariant(stage.running === counts[index], `stage ${index} of ${job.jobId} miscounts what runs`)
        invariant(
          stage.state === 'running' || stage.running === 0,
          `an ended stage of ${job.jobId} still runs`,
        )
        invariant(!job.ended || stage.running === 0, `${job.jobId} has ended and still runs`)
      }
    }
  }

  /** Checks for leaks after every job was forgotten. */
  assertEmpty(): void {
    invariant(this.#jobs.size === 0, 'jobs are left in the tracer')
    invariant(this.#announced.size === 0, 'announced jobs are left')
  }
}

function callsOf(stage: TracedStage): StageCallCounter {
  return (stage.calls ??= new StageCallCounter(stage.startedMs))
}

function callsIn(outcome: EndedOutcome): CallCounts | undefined {
  if ('metrics' in outcome) return outcome.metrics.calls
  return outcome.type === 'failed' ? outcome.calls : undefined
}

function ancestors(job: TracedJob, stage: TracedStage): TracedStage[] {
  const found = new Set<TracedStage>()
  const visit = ({ plan }: TracedStage): void => {
    for (const id of plan.parents) {
      const parent = job.stages[id]!
      if (found.has(parent)) continue
      found.add(parent)
      visit(parent)
    }
  }
  visit(stage)
  return [...found].sort((a, b) => a.plan.id - b.plan.id)
}

function asRanges(numbers: readonly number[]): [number, number][] {
  const ranges: [number, number][] = []
  for (const number of numbers) {
    const last = ranges.at(-1)
    if (last?.[1] === number - 1) last[1] = number
    else ranges.push([number, number])
  }
  return ranges
}

/** Exceeds the partition limit of a plan. */
const PARTITIONS = 2 ** 24

function taskKey({ stage, partition }: TaskId): number {
  return stage * PARTITIONS + partition
}
