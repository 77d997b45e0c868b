import { SCHEDULER } from '../../config.ts'
import type { MapOutputTracker } from './map-output-tracker.ts'
import { Task } from './task-state.ts'
import type { TaskHistory } from './task-history.ts'
import type { Stage } from '../../plan/task.ts'

/** Enough samples for a median. */
const DURATIONS_MAX = 101

/** What speculation takes into account besides the stage. */
export interface MeshLoad {
  slowdown: number
  /** Some attempts wait at executors for a worker. */
  hasQueuedTasks: boolean
  /** Whether the executor is known to be slow, from earlier races of two attempts. */
  isSlow: (peer: string) => boolean
}

/**
 * The tasks of one stage of a `JobState` and their pending queue, like Spark's TaskSetManager. A finished map task
 * becomes pending again when its output is lost.
 */
export class StageTasks {
  readonly stage: Stage
  /** By partition. */
  readonly tasks: ReadonlyMap<number, Task>
  /** Attempts assigned to each peer, less those it returned. */
  readonly assigned = new Map<string, number>()
  /** When assignment first considered this stage while some peer was slow. */
  dueMs: number | undefined
  /** The shuffle that the stage writes. Undefined for the result stage. */
  readonly #shuffle: { key: string; maps: number } | undefined
  /** Possibly pending tasks, from `#next` on. Running and finished ones are skipped lazily. */
  #queue: Task[]
  #next = 0
  /** The tracker's `losses` when the queue was last refreshed. */
  #losses = 0
  /** A sample of the durations of finished attempts. */
  readonly #durationsMs: number[] = []
  #finished = 0
  /** The duration of each executor's latest finished attempt. */
  readonly #latestMs = new Map<string, number>()

  constructor(
    stage: Stage,
    options: { shuffle: { key: string; maps: number } | undefined; history: TaskHistory },
  ) {
    this.stage = stage
    this.#shuffle = options.shuffle
    const { history } = options
    const { id, resources } = stage
    this.#queue = stage.partitions.map(partition => new Task({ stage: id, partition, history, resources }))
    this.tasks = new Map(this.#queue.map(task => [task.partition, task]))
  }

  get makesResults(): boolean {
    return this.#shuffle === undefined
  }

  isDone(task: Task, outputs: MapOutputTracker): boolean {
    if (this.#shuffle === undefined) return task.hasResult
    const exists = outputs.has(this.#shuffle.key, task.partition)
    if (exists) task.wasDone = true
    return exists
  }

  hasAllOutputs(outputs: MapOutputTracker): boolean {
    return this.#shuffle !== undefined && outputs.complete(this.#shuffle.key, this.#shuffle.maps)
  }

  /** An upper bound on the number of pending tasks. */
  pendingEstimate(outputs: MapOutputTracker): number {
    this.#refresh(outputs)
    return this.#queue.length - this.#next
  }

  /** Yields the tasks that can start now, in order. The stage's inputs must be complete. */
  *pending(outputs: MapOutputTracker): Generator<Task> {
    this.#refresh(outputs)
    const queue = this.#queue
    const isWaiting = (task: Task): boolean => !task.isRunning && !this.isDone(task, outputs)
    // The launched prefix of the queue is never scanned again.
    while (this.#next < queue.length && !isWaiting(queue[this.#next]!)) this.#next += 1
    for (let at = this.#next; at < queue.length; at++) {
      const task = queue[at]!
      if (isWaiting(task)) yield task
    }
  }

  /** After a loss, any finished map task may have to rerun. */
  #refresh(outputs: MapOutputTracker): void {
    if (this.#losses === outputs.losses) return
    this.#losses = outputs.losses
    if (!this.makesResults) this.#queueAll()
  }

  requeue(task: Task): void {
    if (this.#queue.length > 2 * this.tasks.size) this.#queueAll()
    else this.#queue.push(task)
  }

  #queueAll(): void {
    this.#queue = [...this.tasks.values()]
    this.#next = 0
  }

  /** For successful attempts only. */
  recordDuration(peer: string, durationMs: number): void {
    this.#latestMs.set(peer, durationMs)
    // A ring buffer, since recent durations best predict those of running tasks.
    this.#durationsMs[this.#finished % DURATIONS_MAX] = durationMs
    this.#finished += 1
  }

  /** How long an attempt may take before it is late. Some attempt must have finished. */
  get lateMs(): number {
    const { lateMultiplier, speculationMinMs } = SCHEDULER
    const median = this.#medianMs
    return Math.max(lateMultiplier * median, median + speculationMinMs)
  }

  get #medianMs(): number {
    return this.#durationsMs.toSorted((a, b) => a - b)[this.#durationsMs.length >> 1]!
  }

  /**
   * Tasks whose only attempt runs far longer than the median, once the stage is nearly done. A slow machine can hold
   * more tasks than that leaves, so half is enough if no task waits. Then the executor must look slow too: if it has
   * finished another task in time, this one is just larger, and would take as long elsewhere.
   *
   * On an executor that is slow, a task need only be late. That executor has lost its last race against a second
   * attempt, or has several late tasks and has finished none.
   */
  *stragglers(
    outputs: MapOutputTracker,
    nowMs: number,
    { slowdown, hasQueuedTasks, isSlow }: MeshLoad,
  ): Generator<Task> {
    if (this.#durationsMs.length === 0) return
    let done = 0
    for (const task of this.tasks.values()) if (this.isDone(task, outputs)) done += 1
    if (done < SCHEDULER.slowPeerQuantile * this.tasks.size) return
    const isNearlyDone = done >= SCHEDULER.speculationQuantile * this.tasks.size
    const someTaskWaits = hasQueuedTasks || this.pending(outputs).next().done !== true
    if (!isNearlyDone && someTaskWaits) return
    // Under overload, durations vary for lack of processor time, which further attempts would worsen.
    const { speculationMinMs, speculationMultiplier } = SCHEDULER
    const longMs = slowdown * Math.max(speculationMinMs, speculationMultiplier * this.#medianMs)
    const lateMs = someTaskWaits ? longMs : Math.min(longMs, slowdown * this.lateMs)
    const late = this.tasks.values().flatMap(task => {
      const [first] = task.attempts.values()
      return first === undefined || nowMs - first.startedMs <= lateMs ? [] : [{ task, ...first }]
    })
    for (const [peer, attempts] of Map.groupBy(late, attempt => attempt.peer)) {
      const latestMs = this.#latestMs.get(peer)
      const isSlowPeer = !someTaskWaits && (isSlow(peer) || (latestMs === undefined && attempts.length > 1))
      const mayRepeatLong = isNearlyDone || (latestMs ?? Infinity) > longMs
      for (const { task, startedMs } of attempts) {
        if (task.attempts.size > 1) continue
        if (isSlowPeer || (mayRepeatLong && nowMs - startedMs > longMs)) yield task
      }
    }
  }
}
