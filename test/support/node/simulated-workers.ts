import assert from 'node:assert/strict'
import type {
  AssignedTasks,
  RunningTask,
  TaskHost,
  TaskHostEvents,
  TaskHosts,
} from '../../../src/node/executor/pool/task-host.ts'
import { noMetrics } from '../../../src/rdd/plan/task.ts'

/** A task completes, stops when it is cancelled, or has to be killed. */
export type TaskEnd = 'done' | 'stopped' | 'killed'

/** A worker that a test advances step by step. Its messages arrive later and in order, as from another process. */
export class SimulatedWorker implements TaskHost {
  readonly isLarge: boolean
  readonly #workers: SimulatedWorkers
  readonly #events: TaskHostEvents
  /** Messages in flight. */
  readonly #said: (() => void)[] = []
  /** The pending reply to `takeBack`, which uses a separate channel. */
  #answer: (() => void) | undefined
  #tasks: readonly RunningTask[] = []
  #isOpen = false
  #isReady = false
  #begun = 0
  #ended = 0
  #heardEnds = 0
  #isTold = false
  #hasRun = false
  #isRetiring = false
  isDead = false
  isGone = false

  constructor(workers: SimulatedWorkers, isLarge: boolean, events: TaskHostEvents) {
    this.#workers = workers
    this.isLarge = isLarge
    this.#events = events
  }

  get running(): RunningTask | undefined {
    return this.#begun > this.#ended ? this.#tasks[this.#begun - 1] : undefined
  }

  run({ tasks }: AssignedTasks): void {
    assert(this.#answer === undefined && !this.#isTold, 'what it was asked has an answer')
    const left = this.#isOpen ? this.#tasks.length : this.#begun
    assert(this.#heardEnds === left, 'it has nothing left of what it was given before')
    this.#workers.calls += 1
    this.#tasks = tasks
    this.#isOpen = true
    this.#begun = this.#ended = this.#heardEnds = 0
  }

  takeBack(): void {
    assert(this.#isOpen, 'it is asked once')
    this.#workers.calls += 1
    if (this.isDead) return
    this.#isOpen = false
    const begun = this.#begun
    if (this.#workers.answerAtOnce) this.#events.onTakenBack(begun)
    else this.#answer = () => this.#events.onTakenBack(begun)
  }

  stop(task: RunningTask): void {
    this.#workers.calls += 1
    if (!this.isDead && this.running === task && this.#workers.endsWhen(task) !== 'killed') this.#end()
  }

  kill(): Promise<void> {
    this.die()
    return Promise.resolve()
  }

  forgetJob(): void {}
  forgetBroadcasts(): void {}
  shareCached(): void {}
  unshareCached(): void {}

  /** Advances one step: becomes ready, starts a task or finishes one. Returns false if there was nothing to do. */
  work(): boolean {
    if (this.isDead) return false
    if (!this.#isReady) {
      this.#isReady = true
      this.#said.push(() => this.#events.onReady())
      return true
    }
    const { running } = this
    if (running !== undefined) {
      if (this.#workers.endsWhen(running) !== 'done') return false
      this.#end()
      return true
    }
    const next = this.#tasks[this.#begun]
    if (!this.#isOpen || this.#isRetiring || next === undefined) return false
    this.#begun += 1
    this.#workers.noteBegun(next, !this.#hasRun)
    this.#hasRun = true
    return true
  }

  retire(): void {
    if (this.isDead || this.#isRetiring) return
    this.#isRetiring = true
    this.#said.push(() => this.#events.onRetiring())
  }

  #end(): void {
    this.#ended += 1
    this.#said.push(() => {
      this.#heardEnds += 1
      this.#events.onEnded({
        type: 'result',
        bytes: new Uint8Array(),
        rows: 0,
        checksum: 0,
        metrics: noMetrics(),
      })
    })
  }

  /** Delivers one message. The two channels are not ordered relative to each other. */
  hear(isAnswerFirst: boolean): boolean {
    const answer = this.#answer
    const next = (isAnswerFirst ? answer : undefined) ?? this.#said.shift() ?? answer
    if (next === answer) this.#answer = undefined
    next?.()
    return next !== undefined
  }

  die(): void {
    if (this.isDead) return
    this.isDead = true
    this.#answer = undefined
    const { running } = this
    if (running !== undefined) this.#workers.diedUnder.add(running)
    this.#said.push(() => {
      this.isGone = true
      this.#events.onExit(this.#begun, { code: 'INTERNAL', message: 'dead', details: {} })
    })
  }
}

/** The simulated workers of one pool, with a record of the tasks that they ran. */
export class SimulatedWorkers implements TaskHosts {
  readonly answerAtOnce: boolean
  readonly endsWhen: (task: RunningTask) => TaskEnd
  readonly begun = new Set<RunningTask>()
  /** The tasks that were the first to run on their worker. */
  readonly firsts = new Set<RunningTask>()
  readonly diedUnder = new Set<RunningTask>()
  /** The number of commands that the pool has sent to workers. */
  calls = 0
  readonly #onBegun: () => void
  #workers: SimulatedWorker[] = []

  constructor(options: {
    answerAtOnce: boolean
    endsWhen: (task: RunningTask) => TaskEnd
    onBegun?: () => void
  }) {
    this.#onBegun = options.onBegun ?? ((): void => {})
    this.answerAtOnce = options.answerAtOnce
    this.endsWhen = options.endsWhen
  }

  get present(): readonly SimulatedWorker[] {
    return (this.#workers = this.#workers.filter(({ isGone }) => !isGone))
  }

  isMemoryShort = false
  readonly usage = { residentBytes: 0, processorMs: 0 }

  close(): void {}

  start({ isLarge, events }: Parameters<TaskHosts['start']>[0]): SimulatedWorker {
    assert(!isLarge || this.present.length === 0, 'it has all memory for itself')
    const worker = new SimulatedWorker(this, isLarge, events)
    this.#workers.push(worker)
    return worker
  }

  /** @param isFirst Whether this is the worker's first task. */
  noteBegun(task: RunningTask, isFirst: boolean): void {
    if (isFirst) this.firsts.add(task)
    assert(!this.begun.has(task), 'no task begins twice')
    this.begun.add(task)
    this.#onBegun()
  }
}
