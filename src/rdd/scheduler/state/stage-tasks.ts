import { SCHEDULER } from '../../config.ts'
import type { OutputRegistry } from './output-registry.ts'
import { Task } from './task-state.ts'
import type { TaskStory } from './task-story.ts'
import type { Stage } from '../../plan/task.ts'

/** Durations kept of a stage: enough for a median. */
const DURATIONS_MAX = 101

/** The tasks of a stage, and the queue of those that may have to begin. */
export class StageTasks {
  readonly stage: Stage
  /** By partition. */
  readonly tasks: ReadonlyMap<number, Task>
  /** How many attempts each peer was given and did not return. */
  readonly given = new Map<string, number>()
  /** When its tasks were first to be handed out while a peer was slow. */
  dueMs: number | undefined
  /** Name and size of the map outputs that it makes; undefined of the stage that makes the results. */
  readonly #shuffle: { key: string; maps: number } | undefined
  /** What may have to begin, in order; looked through from `#next`. Who is done or runs by then is passed over. */
  #queue: Task[]
  #next = 0
  /** Losses of outputs that the queue knows of: after more, finished tasks may have to begin again. */
  #losses = 0
  /** How long its finished attempts took, in ms: a sample. */
  readonly #durationsMs: number[] = []
  #finished = 0

  constructor(
    stage: Stage,
    options: { shuffle: { key: string; maps: number } | undefined; story: TaskStory },
  ) {
    this.stage = stage
    this.#shuffle = options.shuffle
    const { story } = options
    const { id, resources } = stage
    this.#queue = stage.partitions.map(partition => new Task({ stage: id, partition, story, resources }))
    this.tasks = new Map(this.#queue.map(task => [task.partition, task]))
  }

  /** It computes what the action asked for. */
  get makesResults(): boolean {
    return this.#shuffle === undefined
  }

  isDone(task: Task, outputs: OutputRegistry): boolean {
    if (this.#shuffle === undefined) return task.hasResult
    const isThere = outputs.has(this.#shuffle.key, task.partition)
    if (isThere) task.wasDone = true
    return isThere
  }

  /** All map outputs of the stage are there. */
  hasAllOutputs(outputs: OutputRegistry): boolean {
    return this.#shuffle !== undefined && outputs.complete(this.#shuffle.key, this.#shuffle.maps)
  }

  /** About how many tasks wait: no fewer than there are. */
  waitingAbout(outputs: OutputRegistry): number {
    this.#refresh(outputs)
    return this.#queue.length - this.#next
  }

  /** Tasks to start now, in order; only of a stage whose inputs are all there. */
  *waiting(outputs: OutputRegistry): Generator<Task> {
    this.#refresh(outputs)
    const queue = this.#queue
    const isWaiting = (task: Task): boolean => !task.isRunning && !this.isDone(task, outputs)
    // What has been begun in the order of the queue is never looked at again.
    while (this.#next < queue.length && !isWaiting(queue[this.#next]!)) this.#next += 1
    for (let at = this.#next; at < queue.length; at++) {
      const task = queue[at]!
      if (isWaiting(task)) yield task
    }
  }

  /** After a loss any finished map task may have to begin again. */
  #refresh(outputs: OutputRegistry): void {
    if (this.#losses === outputs.losses) return
    this.#losses = outputs.losses
    if (!this.makesResults) this.#queueAll()
  }

  /** The task's turn has passed, and has come to nothing: it waits once more. */
  again(task: Task): void {
    if (this.#queue.length > 2 * this.tasks.size) this.#queueAll()
    else this.#queue.push(task)
  }

  #queueAll(): void {
    this.#queue = [...this.tasks.values()]
    this.#next = 0
  }

  /** How long an attempt took that came to a good end. */
  took(durationMs: number): void {
    // A ring: the latest say most about those that run.
    this.#durationsMs[this.#finished % DURATIONS_MAX] = durationMs
    this.#finished += 1
  }

  /** Tasks whose only attempt takes far longer than most of the stage did; none before the stage is nearly done. */
  *stragglers(outputs: OutputRegistry, nowMs: number): Generator<Task> {
    if (this.#durationsMs.length === 0) return
    let done = 0
    for (const task of this.tasks.values()) if (this.isDone(task, outputs)) done += 1
    if (done < SCHEDULER.speculationQuantile * this.tasks.size) return
    const median = this.#durationsMs.toSorted((a, b) => a - b)[this.#durationsMs.length >> 1]!
    const longMs = Math.max(SCHEDULER.speculationMinMs, SCHEDULER.speculationMultiplier * median)
    for (const task of this.tasks.values()) {
      const [attempt, other] = task.attempts.values()
      if (attempt !== undefined && other === undefined && nowMs - attempt.startedMs > longMs) yield task
    }
  }
}
