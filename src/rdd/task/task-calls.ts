import { ASYNC_CALLS } from '../config.ts'
import type { Plan } from '../plan/plan.ts'
import type { CallCounts, TaskInput, TaskPorts } from '../plan/task.ts'
import type { CallTally } from '../shared/call-tally.ts'

/** The calls of one operator in the tasks that a worker has run for a job. */
interface WorkerTally {
  hasSucceeded: boolean
  /** Those of the tasks since the last one with a success. */
  failedCalls: number
}

/** What a worker counts for a job's operators with a `tallyId`. */
export interface CallTallies {
  /** For the program. */
  ofAttempt: CallTally[]
  ofWorker: Map<string, WorkerTally>
}

/** What `mapAsync`, `mapBatches` and their variants know of their task attempt, and the counts of their calls. */
export class TaskCalls {
  readonly counts: CallCounts = { finished: 0, failed: 0, retried: 0, waiting: 0, running: 0, totalMs: 0 }
  /** The action may need only the first rows, so calls that begin early may be wasted. */
  readonly mayStopEarly: boolean
  /** After a failure, the scheduler would run the task on another peer. */
  readonly hasOtherPeers: boolean
  /** There is no other peer, or one has already failed. */
  readonly isLastAttempt: boolean
  /** The most tasks of the stage that can run at once. */
  readonly tasksAtOnce: number
  /** This task's number among them. */
  readonly slot: number
  /** The first error that has left a row without its result, although the task goes on. */
  stop: { error: unknown } | undefined
  readonly #name: string
  readonly #tallies: CallTallies
  readonly #ports: Pick<TaskPorts, 'reportCalls'>
  readonly #timer: NodeJS.Timeout | undefined
  #reportedMs = performance.now()

  constructor(
    { action }: Plan,
    { id, sink, capacity, worker = 0, followsError }: TaskInput,
    ports: TaskPorts,
    tallies: CallTallies,
  ) {
    const { tasks = 1, slots = 1, firstSlot = 0, peers = 1 } = capacity ?? {}
    this.mayStopEarly = sink.kind === 'result' && action.kind === 'take'
    this.hasOtherPeers = peers > 1
    this.isLastAttempt = !this.hasOtherPeers || followsError === true
    this.tasksAtOnce = Math.max(1, Math.min(tasks, slots))
    this.slot = (tasks <= slots ? id.partition : firstSlot + worker) % this.tasksAtOnce
    this.#name = `${id.stage}/${id.partition}`
    this.#tallies = tallies
    this.#ports = ports
    if (this.#ports.reportCalls !== undefined)
      this.#timer = setInterval(() => this.#report(performance.now()), ASYNC_CALLS.reportEveryMs).unref()
  }

  tallySuccess(id: string): void {
    this.#tallyOf(id).succeeded += 1
    this.#tallies.ofWorker.set(id, { hasSucceeded: true, failedCalls: 0 })
  }

  tallyFailures(id: string, { calls, rows, error }: NonNullable<CallTally['failed']>): void {
    const failed = (this.#tallyOf(id).failed ??= { calls: 0, rows: 0, error })
    failed.calls += calls
    failed.rows += rows
  }

  /** Call when all calls of an operator have failed. @returns the worker's tally, which includes them */
  tallyOnWorker(id: string, failedCalls: number): WorkerTally {
    const tally = this.#tallies.ofWorker.getOrInsertComputed(id, () => ({
      hasSucceeded: false,
      failedCalls: 0,
    }))
    tally.failedCalls += failedCalls
    return tally
  }

  /** After `coalesce`, a task runs its operator for several partitions. */
  #tallyOf(id: string): CallTally {
    const { ofAttempt } = this.#tallies
    let tally = ofAttempt.find(each => each.id === id)
    if (tally === undefined) ofAttempt.push((tally = { id, task: this.#name, succeeded: 0 }))
    return tally
  }

  /** Call after each call, because synchronous calls keep the timer from firing. */
  reportIfDue(nowMs: number): void {
    if (nowMs - this.#reportedMs >= ASYNC_CALLS.reportEveryMs) this.#report(nowMs)
  }

  #report(nowMs: number): void {
    this.#reportedMs = nowMs
    this.#ports.reportCalls?.({ ...this.counts })
  }

  /** The final counts. Calls that are still running or waiting are abandoned. */
  get totals(): CallCounts {
    return { ...this.counts, waiting: 0, running: 0 }
  }

  close(): void {
    clearInterval(this.#timer)
    // An abandoned call that ends later must not report for the worker's next task.
    this.#reportedMs = Infinity
  }
}
