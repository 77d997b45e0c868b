import { invariant } from '../../../base/errors.ts'
import { SCHEDULER } from '../../config.ts'
import type { MapOutputTracker } from './map-output-tracker.ts'
import type { JobProgress, JobSpec } from '../scheduler-types.ts'
import { StageTasks, type MeshLoad } from './stage-tasks.ts'
import type { Attempt, Task } from './task-state.ts'
import { TaskHistory } from './task-history.ts'
import type { Stage, TaskId } from '../../plan/task.ts'

export interface PendingTask {
  stage: Stage
  task: Task
}

/** Whether tasks of the stage could begin now. */
type IsOpen = (stage: Stage) => boolean

const ALL_OPEN: IsOpen = () => true

/** The progress of a job that runs only on the leader's executor. */
export interface LeaderLocalProgress {
  sinceMs: number
  /** The time of the next progress check. */
  checkMs: number
  ended: number
  endedAtLastCheck: number
}

/**
 * The scheduler's state of one job: its stages, tasks and counters. The parts of `Scheduler` ask it which tasks can
 * start, and begin and end attempts through it, which keeps the counters consistent. A result is *sealed* while it
 * waits at its executor, and *accepted* once the requester (the program that called the action) has it.
 */
export class JobState {
  spec: JobSpec
  /** Every result partition is accepted; only `job-closed` is awaited. */
  finished = false
  /** The progress has changed since it was last reported. */
  changed = true
  submittedMs = 0
  /** When a task was last launched on a holder of its cached input. Initially the submission time. */
  lastLocalLaunchMs = 0
  /** When progress was last reported. Initially the submission time. */
  reportedMs = 0
  /** Set while the job runs only on the leader's executor. */
  leaderLocal: LeaderLocalProgress | undefined
  /** Some of its stages need resources. */
  readonly needsResources: boolean
  /** It has started no task, and starts none until it is known that all its stages can run. */
  isHeld = false
  /** Since when no executor has the resources for one of its stages. */
  lackingSinceMs: number | undefined
  /** Orders jobs by when they last got resources; 0 before. */
  resourceTurn = 0
  /** Executors that have had attempts of the job. */
  readonly peers = new Set<string>()
  readonly #stages: StageTasks[]
  readonly #result: StageTasks
  #locality: Locality
  #running = 0
  #started = 0
  #retried = 0
  #unaccepted: number
  /** Results that are neither accepted nor sealed. */
  #missing: number
  /** Attempts to cancel, because their tasks finished elsewhere. */
  #redundant: Attempt[] = []

  constructor(spec: JobSpec) {
    this.spec = spec
    this.#locality = localityOf(spec)
    this.needsResources = spec.stages.some(({ resources }) => resources !== undefined)
    const history = new TaskHistory()
    this.#stages = spec.stages.map(stage => {
      const shuffle = stage.sink.kind === 'result' ? undefined : spec.shuffles[stage.sink.node]!
      return new StageTasks(stage, { shuffle, history })
    })
    this.#result = this.#stages.find(({ makesResults }) => makesResults)!
    this.#unaccepted = this.#result.tasks.size
    this.#missing = this.#unaccepted
    this.accept(spec.accepted)
  }

  /** Called when the requester has reattached or found a new leader. */
  resubmit(spec: JobSpec): void {
    this.spec = { ...spec, stages: this.spec.stages }
    this.#locality = localityOf(spec)
    this.accept(spec.accepted)
  }

  /** Peers that cache the task's input, or else those that the SQL planner chose. */
  cachedAt({ stage, partition }: Task): readonly string[] {
    return this.spec.cachedAt[stage]?.[partition] ?? this.spec.plannedAt?.[stage]?.[partition] ?? []
  }

  /** Whether the peer caches the task's input and the locality wait has not expired. Such a task is not stolen. */
  waitsAt(peer: string, task: Task, nowMs: number): boolean {
    return nowMs - this.lastLocalLaunchMs < SCHEDULER.localityWaitMs && this.cachedAt(task).includes(peer)
  }

  /**
   * Whether a temporary peer may take the task from the peer that the SQL planner chose, or that holds its local
   * checkpoint. Short jobs keep their plan.
   */
  mayLeavePlan({ stage, partition }: Task, nowMs: number): boolean {
    const isCached = this.spec.cachedAt[stage]?.[partition] !== undefined
    if (isCached && this.spec.readsCheckpoint !== true) return false
    return nowMs - this.submittedMs >= SCHEDULER.localityWaitMs
  }

  /** Whether `cachedAt` is non-empty for some task. */
  get readsCache(): boolean {
    return this.#locality.readsCache
  }

  /** Whether no task of the stage has a preferred location. */
  runsAnywhere(stage: Stage): boolean {
    return !this.#locality.stages.has(stage.id)
  }

  get hasNoLocality(): boolean {
    return this.spec.stages.every(stage => this.runsAnywhere(stage))
  }

  task(id: TaskId): Task | undefined {
    return this.#stages[id.stage]?.tasks.get(id.partition)
  }

  tasksOf({ id }: Stage): StageTasks {
    return this.#stages[id]!
  }

  *tasks(): Generator<Task> {
    for (const { tasks } of this.#stages) yield* tasks.values()
  }

  get running(): number {
    return this.#running
  }

  begin(task: Task, attempt: Attempt): void {
    this.peers.add(attempt.peer)
    if (task.begin(attempt)) this.#running += 1
    this.changed = true
  }

  /** Counts an attempt that this leader launches. */
  countStart(task: Task, peer: string): void {
    this.#countAssigned(task, peer, 1)
    this.#started += 1
    if (task.hasBegun) this.#retried += 1
    task.started += 1
  }

  /** Undoes `countStart` for an attempt that was recalled before it started. */
  countReturn(task: Task, peer: string): void {
    this.#countAssigned(task, peer, -1)
    task.returned += 1
    this.#started -= 1
    if (task.hasBegun) this.#retried -= 1
  }

  #countAssigned({ stage }: Task, peer: string, attempts: number): void {
    const { assigned } = this.#stages[stage]!
    assigned.set(peer, (assigned.get(peer) ?? 0) + attempts)
  }

  /** Ends an attempt with any outcome. Returns it if it was running. */
  end(task: Task, key: string): Attempt | undefined {
    const attempt = task.end(key)
    if (attempt === undefined) return undefined
    this.#running -= 1
    this.changed = true
    return attempt
  }

  /** Ends and returns the task's running attempts. */
  endAll(task: Task): Attempt[] {
    return Array.from(task.attempts.keys(), key => this.end(task, key)!)
  }

  /** Ends the attempts of result tasks that have only one. */
  endSoleResultAttempts(): Attempt[] {
    return [...this.#result.tasks.values()].flatMap(task =>
      task.attempts.size === 1 ? this.endAll(task) : [],
    )
  }

  /** For successful attempts only. */
  recordDuration({ id, peer, startedMs }: Attempt, nowMs: number): void {
    this.#stages[id.stage]!.recordDuration(peer, nowMs - startedMs)
  }

  /** How long an attempt of this stage may take before it is late. Some attempt must have finished. */
  lateMs(stage: number): number {
    return this.#stages[stage]!.lateMs
  }

  /** The first complete attempt wins. */
  sealResult(partition: number, peer: string): void {
    const task = this.#result.tasks.get(partition)
    if (task === undefined || task.hasResult) return
    this.#missing -= 1
    this.#drop(task.seal(peer))
  }

  accept(partitions: readonly number[]): void {
    for (const partition of partitions) {
      const task = this.#result.tasks.get(partition)
      if (task === undefined || task.state.is === 'accepted') continue
      this.#unaccepted -= 1
      if (!task.hasResult) this.#missing -= 1
      this.#drop(task.accept())
    }
  }

  #drop(attempts: readonly Attempt[]): void {
    this.#redundant.push(...attempts)
    this.#running -= attempts.length
    this.changed = true
  }

  /** Removes and returns the attempts whose tasks finished elsewhere. The caller must cancel them. */
  takeRedundant(): readonly Attempt[] {
    const redundant = this.#redundant
    if (redundant.length > 0) this.#redundant = []
    return redundant
  }

  /** Requeues a task whose sealed result cannot be fetched. */
  loseResult(partition: number): void {
    const task = this.#result.tasks.get(partition)
    if (task?.state.is !== 'sealed') return
    this.#missing += 1
    task.lose()
    this.changed = true
    this.requeue(task)
  }

  get allAccepted(): boolean {
    return this.#unaccepted === 0
  }

  /** Marks attempts as redundant if their map outputs were found elsewhere. */
  dropDone(outputs: MapOutputTracker): void {
    for (const { makesResults, tasks } of this.#stages) {
      if (makesResults) continue
      for (const task of tasks.values())
        if (task.isRunning && this.isDone(task, outputs)) this.#redundant.push(...this.endAll(task))
    }
  }

  /** Once a result task has started, its rows may have reached the requester and cannot be rolled back. */
  get hasBegunResults(): boolean {
    if (this.spec.hasEarlierResults === true) return true
    for (const task of this.#result.tasks.values())
      if (task.started > task.returned || task.state.is !== 'idle') return true
    return false
  }

  readersOf(shuffle: string): StageTasks[] {
    return this.#stages.filter(({ stage }) =>
      stage.reads.some(node => this.spec.shuffles[node]?.key === shuffle),
    )
  }

  isDone(task: Task, outputs: MapOutputTracker): boolean {
    return this.#stages[task.stage]!.isDone(task, outputs)
  }

  /** Requeues the tasks that ran on the peer, or whose results were sealed there. */
  losePeer(executor: { peer: string; isTemporary: boolean }): void {
    const { peer } = executor
    for (const task of this.tasks()) {
      task.forgive(executor)
      for (const [key, attempt] of task.attempts) {
        if (attempt.peer !== peer) continue
        this.end(task, key)
        this.requeue(task)
      }
      if (task.state.is === 'sealed' && task.state.at === peer) this.loseResult(task.partition)
    }
    this.changed = true
  }

  /** Stages that have yet to run, now or later. */
  unfinishedStages(outputs: MapOutputTracker): Stage[] {
    return this.#needed(outputs, true).map(({ stage }) => stage)
  }

  /** Stages with tasks to start now. */
  #due(outputs: MapOutputTracker): StageTasks[] {
    return this.isHeld ? [] : this.#needed(outputs, false).filter(tasks => !this.#isOmitted(tasks))
  }

  /** Whether the job cannot go on without a stage that its plan omits. Running attempts may finish first. */
  needsLineage(outputs: MapOutputTracker): boolean {
    if (this.spec.omitted === undefined || this.#running > 0) return false
    return this.#needed(outputs, false).some(tasks => this.#isOmitted(tasks))
  }

  #isOmitted({ stage }: StageTasks): boolean {
    return this.spec.omitted?.includes(stage.id) === true
  }

  /**
   * Stages that the action needs, transitively. A stage with complete outputs is skipped, with its ancestors.
   * @param withLater Includes stages whose inputs are incomplete.
   */
  #needed(outputs: MapOutputTracker, withLater: boolean): StageTasks[] {
    const due: StageTasks[] = []
    const seen = new Set<number>()
    const need = (index: number): void => {
      if (seen.has(index)) return
      seen.add(index)
      if (this.#isComplete(index, outputs)) return
      const incomplete = this.#stages[index]!.stage.parents.filter(
        parent => !this.#isComplete(parent, outputs),
      )
      for (const parent of incomplete) need(parent)
      if (withLater || incomplete.length === 0) due.push(this.#stages[index]!)
    }
    need(this.#result.stage.id)
    return due
  }

  #isComplete(index: number, outputs: MapOutputTracker): boolean {
    const tasks = this.#stages[index]!
    return tasks.makesResults ? this.#missing === 0 : tasks.hasAllOutputs(outputs)
  }

  /** An upper bound on the number of pending tasks. */
  pendingEstimate(outputs: MapOutputTracker, isOpen = ALL_OPEN): number {
    return this.#due(outputs).reduce(
      (sum, tasks) => sum + (isOpen(tasks.stage) ? tasks.pendingEstimate(outputs) : 0),
      0,
    )
  }

  /** Yields the tasks that can start now, in order. A task stays pending until it is launched. */
  *pending(outputs: MapOutputTracker, isOpen = ALL_OPEN): Generator<PendingTask> {
    for (const tasks of this.#due(outputs)) {
      for (const task of tasks.pending(outputs)) {
        if (!isOpen(tasks.stage)) break
        yield { stage: tasks.stage, task }
      }
    }
  }

  requeue(task: Task): void {
    this.#stages[task.stage]!.requeue(task)
  }

  /** Candidates for speculation. Skips stages whose tasks must not run twice at once. */
  *stragglers(outputs: MapOutputTracker, nowMs: number, load: MeshLoad): Generator<PendingTask> {
    for (const tasks of this.#due(outputs)) {
      if (this.spec.runsOnce.includes(tasks.stage.id)) continue
      for (const task of tasks.stragglers(outputs, nowMs, load)) yield { stage: tasks.stage, task }
    }
  }

  /** Checks that counters and queues agree with the task states. */
  assertInvariants(outputs: MapOutputTracker): void {
    const { jobId } = this.spec
    invariant(this.#redundant.length === 0, `${jobId} has attempts at tasks that have their results`)
    invariant(!this.isHeld || this.#started === 0, `${jobId} is held after it has started tasks`)
    let running = 0
    for (const { makesResults, tasks } of this.#stages) {
      for (const task of tasks.values()) {
        task.assertInvariants()
        task.check(makesResults || !task.hasResult, `makes map outputs and is ${task.state.is}`)
        running += task.attempts.size
      }
    }
    invariant(running === this.#running, `${jobId} counts ${this.#running} attempts of ${running}`)
    const results = [...this.#result.tasks.values()]
    const unaccepted = results.filter(({ state }) => state.is !== 'accepted').length
    invariant(
      unaccepted === this.#unaccepted,
      `${jobId} awaits ${unaccepted} results, not ${this.#unaccepted}`,
    )
    const missing = results.filter(({ hasResult }) => !hasResult).length
    invariant(missing === this.#missing, `${jobId} lacks ${missing} results, not ${this.#missing}`)
    const pending = new Set(Array.from(this.pending(outputs), ({ task }) => task))
    for (const { tasks } of this.#due(outputs)) {
      for (const task of tasks.values())
        task.check(task.isRunning || this.isDone(task, outputs) || pending.has(task), 'is left out')
    }
  }

  progress(executors: number): JobProgress {
    return {
      stages: this.#stages.map(({ stage, tasks }) => {
        let done = 0
        let running = 0
        for (const task of tasks.values()) {
          if (task.isRunning) running += 1
          else if (task.hasResult || task.wasDone) done += 1
        }
        return { id: stage.id, tasks: tasks.size, done, running }
      }),
      started: this.#started,
      retried: this.#retried,
      executors,
    }
  }
}

/** Computed once, because testing a record for emptiness lists all its keys. */
interface Locality {
  /** Stages in which some task has a preferred location. */
  stages: Set<number>
  readsCache: boolean
}

function localityOf({ preferred, cachedAt, plannedAt = {} }: JobSpec): Locality {
  const filled = (byStage: Record<number, object>): number[] =>
    Object.entries(byStage).flatMap(([id, tasks]) => (Object.keys(tasks).length > 0 ? Number(id) : []))
  const cached = [...filled(cachedAt), ...filled(plannedAt)]
  return { stages: new Set([...filled(preferred), ...cached]), readsCache: cached.length > 0 }
}
