import { invariant, type Resources, type WireError } from '../../../base/index.ts'
import type { PoolEffect, PoolEvent, PoolTask } from './pool-types.ts'
import { isStaying, PoolWorkers, waitingAt, type Entry, type Worker } from './pool-workers.ts'
import { TaskPlacement } from './task-placement.ts'
import { partitioned, WaitingTasks } from './waiting-tasks.ts'
import { FairShares } from './fair-shares.ts'

/**
 * The pure state machine behind `WorkerPool`. It follows each task through cancellations, worker exits and recalls,
 * which take back the unstarted tasks of a batch (the tasks sent to a worker together). A task is always in exactly one
 * queue or batch until it ends. After each event, `TaskPlacement` decides what runs where.
 */
export class PoolMachine<Task extends PoolTask> {
  readonly #workers: PoolWorkers<Task>
  readonly #waiting: WaitingTasks<Task>
  readonly #placement: TaskPlacement<Task>
  readonly #shares: FairShares<Task>
  #isSliceRunning = false
  /** While the timer of `start-wait` runs: the tasks that were running when it began. */
  #awaited: Entry<Task>[] | undefined
  #isHeld = false
  #isClosed = false
  #effects: PoolEffect<Task>[] = []

  constructor({ workers, resources, batchMax }: { workers: number; resources: Resources; batchMax: number }) {
    this.#workers = new PoolWorkers(workers, effect => this.#effects.push(effect))
    this.#waiting = new WaitingTasks(this.#workers, resources)
    this.#shares = new FairShares(this.#workers)
    this.#placement = new TaskPlacement(this.#workers, this.#waiting, this.#shares, batchMax)
  }

  /** The number of waiting tasks, including those queued in a worker's batch. */
  get waiting(): number {
    return this.#workers.all.reduce((sum, worker) => sum + waitingAt(worker), this.#waiting.unblockedCount)
  }

  get resourcesInUse(): Resources {
    return this.#waiting.resourcesInUse
  }

  /** The task that the worker is running or runs next. */
  running(worker: number): Task | undefined {
    return this.#workers.all.find(({ number }) => number === worker)?.batch[0]?.task
  }

  step(event: PoolEvent<Task>): PoolEffect<Task>[] {
    this.#apply(event)
    if (event.type !== 'added' && !this.#isClosed) {
      this.#placement.decide(this.#isHeld)
      // The end of a task within a batch, by far the most frequent event, starts no contention.
      if (event.type !== 'ended' || this.#effects.length > 0) {
        this.#startSliceIfContended()
        this.#startWaitIfStarved()
      }
    }
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  #startSliceIfContended(): void {
    if (this.#isSliceRunning || this.#shares.contended(this.#waiting.queue).length === 0) return
    this.#isSliceRunning = true
    this.#effects.push({ type: 'start-slice' })
  }

  #startWaitIfStarved(): void {
    if (this.#awaited !== undefined || this.#shares.starved(this.#waiting.queue).length === 0) return
    this.#awaited = this.#workers.all.flatMap(({ phase, batch }) =>
      phase === 'starting' ? [] : batch.slice(0, 1),
    )
    this.#effects.push({ type: 'start-wait' })
  }

  #apply(event: PoolEvent<Task>): void {
    switch (event.type) {
      case 'added':
        this.#enqueue([event.task])
        break
      case 'turn-ended':
        break
      case 'warmed-up':
        if (!this.#isClosed) this.#placement.warmUp()
        break
      case 'ready':
        this.#pass(this.#workers.at(event.worker), 'ready')
        break
      case 'retiring':
        this.#pass(this.#workers.at(event.worker), 'retiring')
        break
      case 'ended':
        this.#onEnded(this.#workers.at(event.worker), event.durationMs)
        break
      case 'slice-ended':
        this.#isSliceRunning = false
        this.#placement.preempt()
        break
      case 'wait-ended':
        for (const entry of this.#awaited ?? []) entry.isLong = !event.isMemoryShort
        this.#awaited = undefined
        break
      case 'taken-back':
        this.#onTakenBack(this.#workers.at(event.worker), event.begun)
        break
      case 'exited':
        this.#onExited(this.#workers.at(event.worker), event.begun, event.error)
        break
      case 'cancelled':
        this.#onCancelled(event.matches, event.graceMs)
        break
      case 'recalled':
        this.#onRecalled(event.matches)
        break
      case 'held':
        this.#isHeld = event.isHeld
        break
      case 'cache-changed':
        if (event.isGone) this.#workers.affinity.forget(event.key)
        else this.#workers.affinity.add(event.key)
        break
      case 'program-ended':
        for (const worker of this.#workers.all)
          if (worker.environment?.program === event.program && isStaying(worker)) worker.phase = 'retiring'
        break
      case 'closed':
        this.#isClosed = true
        this.#onCancelled(() => true, 0)
        break
    }
  }

  /** Phases only advance, even if a worker's message arrives late. */
  #pass(worker: Worker<Task>, phase: 'ready' | 'retiring'): void {
    if (worker.phase === 'starting' || (worker.phase === 'ready' && phase === 'retiring'))
      worker.phase = phase
  }

  #settle(tasks: readonly Task[], how: 'returned' | 'cancelled'): void {
    for (const task of tasks) this.#effects.push({ type: 'settle', task, how })
  }

  /** @param isFirst Put the tasks at the front of the queue. */
  #enqueue(tasks: readonly Task[], isFirst = false): void {
    if (this.#isClosed) this.#settle(tasks, 'cancelled')
    else this.#waiting.add(tasks, isFirst)
  }

  #onEnded(worker: Worker<Task>, durationMs: number): void {
    const ended = worker.batch.shift()
    invariant(ended !== undefined, `worker ${worker.number} ends only tasks that it was given`)
    this.#shares.charge(ended.task, durationMs)
    worker.ended += 1
    worker.isFresh = false
    this.#stopCurrent(worker)
  }

  #onTakenBack(worker: Worker<Task>, begun: number): void {
    invariant(worker.state === 'asked', `worker ${worker.number} was asked for what it has not begun`)
    worker.state = 'closed'
    this.#putBack(worker.batch.splice(Math.max(0, begun - worker.ended)))
    this.#stopCurrent(worker)
  }

  /** Treats tasks that have not started as if they had never been assigned. */
  #putBack(entries: readonly Entry<Task>[]): void {
    const [cancelled, others] = partitioned(entries, ({ graceMs }) => graceMs !== undefined)
    const [recalled, waiting] = partitioned(others, ({ isRecalled }) => isRecalled)
    this.#settle(cancelled.map(taskOf), 'cancelled')
    this.#settle(recalled.map(taskOf), 'returned')
    this.#enqueue(waiting.map(taskOf), true)
  }

  /**
   * Started tasks die with the worker. So does the first task of a fresh worker, or a worker that can never start would
   * be retried forever.
   */
  #onExited(worker: Worker<Task>, begun: number, error: WireError): void {
    this.#workers.remove(worker)
    const hadBegun = begun > worker.ended
    const lost = worker.batch.splice(0, Math.max(worker.isFresh ? 1 : 0, begun - worker.ended))
    for (const { task } of lost) this.#effects.push({ type: 'died', task, hadBegun, error })
    this.#putBack(worker.batch)
  }

  #onCancelled(matches: (task: Task) => boolean, graceMs: number): void {
    this.#settle(this.#waiting.take(matches), 'cancelled')
    for (const worker of this.#workers.all) {
      const cancelled = worker.batch.filter(({ task }) => matches(task))
      if (cancelled.length === 0) continue
      for (const entry of cancelled) entry.graceMs = Math.min(entry.graceMs ?? Infinity, graceMs)
      this.#workers.recall(worker)
      this.#stopCurrent(worker)
    }
  }

  /** Retries, which ask for a special place, have started before and are not recalled. */
  #onRecalled(matches: (task: Task) => boolean): void {
    const isMeant = (task: Task): boolean => task.place === 'any' && matches(task)
    this.#settle(this.#waiting.take(isMeant), 'returned')
    for (const worker of this.#workers.all) {
      const recalled = worker.batch.filter(({ task }) => isMeant(task))
      for (const entry of recalled) entry.isRecalled = true
      if (recalled.length > 0) this.#workers.recall(worker)
    }
  }

  /** Acts only once the task is known to have started, so that no worker is killed for one that has not. */
  #stopCurrent({ number, state, batch: [current] }: Worker<Task>): void {
    if (state !== 'closed' || current?.graceMs === undefined) return
    this.#effects.push({ type: 'stop', worker: number, task: current.task, graceMs: current.graceMs })
  }

  assertInvariants(): void {
    const isPlacing =
      !this.#isHeld && !this.#isClosed && !this.#workers.hasLarge && this.#waiting.alone.length === 0
    this.#workers.assertInvariants()
    this.#waiting.assertInvariants(isPlacing)
    if (isPlacing) this.#placement.assertInvariants()
  }
}

function taskOf<Task>({ task }: Entry<Task>): Task {
  return task
}
