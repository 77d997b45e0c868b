import { invariant } from '../../../base/index.ts'
import { WORKERS_PER_SLOT } from '../worker/memory-grants.ts'
import type { PoolTask } from './pool-types.ts'
import {
  isBusy,
  isIdle,
  isStaying,
  serves,
  waitingAt,
  type PoolWorkers,
  type Worker,
} from './pool-workers.ts'
import { needsResources, partitioned, type WaitingTasks } from './waiting-tasks.ts'
import type { FairShares } from './fair-shares.ts'

/** How many batches may overtake a task that needs a worker replaced, which takes half a second or reloads a model. */
const OVERTAKES_MAX = 32

/**
 * Assigns waiting tasks to workers for `PoolMachine`. Tasks are sent in batches, because a message costs more than a
 * tiny task. Durations vary a thousandfold, so a batch is recalled if an idle worker could start its remaining tasks. A
 * worker serves one runtime environment, and stays alive when idle, so that alternating programs do not restart it.
 *
 * Tasks that need custom resources have dedicated workers for each set of labels, such as `gpu`. Such a worker is idle
 * whenever its resources are free, so the next task reuses it and its loaded model.
 */
export class TaskPlacement<Task extends PoolTask> {
  readonly #workers: PoolWorkers<Task>
  readonly #waiting: WaitingTasks<Task>
  readonly #shares: FairShares<Task>
  readonly #batchMax: number
  /** Tasks that led a preempted batch. If they come back they go singly, so that even a slow worker makes progress. */
  readonly #preempted = new WeakSet<Task>()
  /** How many batches have overtaken a task since the last worker was started. */
  #overtakes = 0

  constructor(
    workers: PoolWorkers<Task>,
    waiting: WaitingTasks<Task>,
    shares: FairShares<Task>,
    batchMax: number,
  ) {
    this.#workers = workers
    this.#waiting = waiting
    this.#shares = shares
    this.#batchMax = batchMax
  }

  get #next(): Task | undefined {
    return this.#waiting.urgent[0] ?? this.#waiting.queue[0]
  }

  warmUp(): void {
    if (this.#workers.all.length === 0) this.#start(false)
  }

  /** @param isHeld No task may begin. */
  decide(isHeld: boolean): void {
    this.#waiting.unblock()
    for (const worker of this.#workers.all) if (worker.phase === 'retiring') this.#retire(worker)
    if (isHeld) for (const worker of this.#workers.all) this.#workers.recall(worker)
    else if (this.#workers.hasLarge) this.#endLarge()
    else if (this.#waiting.alone.length > 0) this.#drainForAlone()
    else {
      this.#assignFresh()
      this.#assign()
      this.#assignExtraSlot()
      this.#freeSlotForUrgent()
      this.#steal()
    }
  }

  /** Recalls the batches behind which another program waits. Their running tasks continue. */
  preempt(): void {
    for (const worker of this.#shares.contended(this.#waiting.queue)) {
      this.#preempted.add(worker.batch[0]!.task)
      this.#workers.recall(worker)
    }
  }

  #retire(worker: Worker<Task>): void {
    this.#workers.recall(worker)
    if (worker.batch.length === 0 && worker.state !== 'asked') this.#workers.kill(worker)
  }

  /** A worker with the memory of all others runs one task. */
  #endLarge(): void {
    for (const worker of this.#workers.all) if (worker.batch.length === 0) this.#workers.kill(worker)
  }

  #drainForAlone(): void {
    for (const worker of this.#workers.all) this.#workers.recall(worker)
    if (this.#workers.all.some(({ batch }) => batch.length > 0)) return
    // Idle workers still hold memory from earlier tasks.
    for (const worker of this.#workers.all) this.#workers.kill(worker)
    if (this.#workers.all.length === 0)
      this.#workers.assign(this.#start(true), [this.#waiting.alone.shift()!])
  }

  /** Recalls batches, so that the first task to end frees its slot. */
  #freeSlotForUrgent(): void {
    if (this.#waiting.urgent.length === 0 || this.#workers.hasFreeSlot) return
    for (const worker of this.#workers.all) if (worker.batch.length > 1) this.#workers.recall(worker)
  }

  /** Tasks go singly, so that the slot is free again as soon as possible. */
  #assignExtraSlot(): void {
    if (!this.#workers.hasExtraSlot) return
    const [next] = this.#shares.ordered(this.#shares.starved(this.#waiting.queue))
    if (next === undefined) return
    const idle = this.#workers.all.find(worker => isIdle(worker) && serves(worker, next))
    const worker = idle ?? this.#startFor(next, this.#workers.slots + 1)
    if (worker === undefined) return
    this.#waiting.take(task => task === next)
    this.#workers.assign(worker, [next])
  }

  /** Starts a worker for the task. At the limit, kills the longest idle worker of another environment instead. */
  #startFor(task: Task, slots = this.#workers.slots): Worker<Task> | undefined {
    const [serving, others] = partitioned(this.#workers.all, worker => serves(worker, task))
    if (this.#workers.all.filter(isBusy).length >= slots || serving.length >= slots) return undefined
    if (this.#workers.all.length < WORKERS_PER_SLOT * this.#workers.slots) return this.#start(false)
    const [oldest] = others.filter(isIdle).sort((a, b) => a.lastUse - b.lastUse)
    if (oldest !== undefined && this.#workers.all.every(({ phase }) => phase !== 'ending'))
      this.#workers.kill(oldest)
    return undefined
  }

  #assignFresh(): void {
    for (let next = this.#waiting.fresh[0]; next !== undefined; next = this.#waiting.fresh[0]) {
      const worker = this.#workers.idleFor(next).find(({ isFresh }) => isFresh) ?? this.#startFor(next)
      if (worker === undefined) break
      this.#workers.assign(worker, [this.#waiting.fresh.shift()!])
    }
    // Each remaining task needs a worker to exit first.
    const serving = this.#workers.all.filter(worker => this.#waiting.fresh.some(task => serves(worker, task)))
    const staying = serving.filter(isStaying)
    const lacking = this.#waiting.fresh.length - (serving.length - staying.length)
    if (lacking <= 0) return
    for (const worker of staying.sort((a, b) => a.batch.length - b.batch.length).slice(0, lacking)) {
      if (isIdle(worker)) this.#workers.kill(worker)
      // A lone task may itself need a fresh worker, and recalling it would cause a livelock.
      else if (worker.batch.length > 1) this.#workers.recall(worker)
    }
  }

  /** A task with an idle worker may overtake one that would replace a worker, unless that is its program's first. */
  #nextInQueue(): Task | undefined {
    if (this.#waiting.urgent.length > 0) return this.#waiting.urgent[0]
    if (this.#workers.hasFreeSlot) this.#waiting.queue = this.#shares.ordered(this.#waiting.queue)
    const [first] = this.#waiting.queue
    const isFull = this.#workers.all.length === WORKERS_PER_SLOT * this.#workers.slots
    if (first === undefined || !isFull || !this.#workers.hasFreeSlot || this.#overtakes === OVERTAKES_MAX)
      return first
    const idle = this.#workers.all.filter(isIdle)
    const served = this.#waiting.queue.find(task => idle.some(worker => serves(worker, task)))
    if (served === undefined || served === first || this.#shares.isNew(first)) return first
    this.#overtakes += 1
    this.#waiting.queue = [served, ...this.#waiting.queue.filter(task => task !== served)]
    return served
  }

  #assign(): void {
    for (let next = this.#nextInQueue(); next !== undefined; next = this.#nextInQueue()) {
      const { input } = next.task
      const idle = this.#workers.idleFor(next)
      if (needsResources(next)) idle.sort((a, b) => b.lastUse - a.lastUse)
      const ready = idle.filter(({ phase }) => phase === 'ready')
      const worker =
        ready.find(({ number }) => this.#workers.affinity.prefers(input, number)) ??
        ready[0] ??
        idle[0] ??
        this.#startFor(next)
      if (worker === undefined) return
      this.#workers.assign(
        worker,
        needsResources(next)
          ? [this.#waiting.urgent.shift() ?? this.#waiting.queue.shift()!]
          : this.#takeFor(worker.number),
      )
    }
  }

  /** Takes the next batch of one job. Tasks that read cached partitions go singly, preferably to their last reader. */
  #takeFor(worker: number): [Task, ...Task[]] {
    const { jobId } = this.#waiting.queue[0]!.task
    const isAlike = (other: Task): boolean => other.task.jobId === jobId && !needsResources(other)
    const at = this.#waiting.queue.findIndex(
      other => isAlike(other) && this.#workers.affinity.prefers(other.task.input, worker),
    )
    if (at >= 0) return [this.#waiting.queue.splice(at, 1)[0]!]
    const others = this.#waiting.queue.findIndex(
      other => !isAlike(other) || this.#workers.affinity.readsCached(other.task.input),
    )
    const alike = others < 0 ? this.#waiting.queue.length : others
    const share = this.#preempted.has(this.#waiting.queue[0]!) ? 1 : Math.ceil(alike / this.#workers.slots)
    const [next, ...more] = this.#waiting.queue.splice(0, Math.max(1, Math.min(share, this.#batchMax)))
    return [next!, ...more]
  }

  /** Work stealing: recalls the longest batch that an idle worker could start on. */
  #steal(): void {
    // Recalled tasks would queue behind one that waits for a worker, be assigned as before, and be recalled for ever.
    if (this.#next !== undefined) return
    // One recall at a time, since it may return enough tasks for all idle workers.
    if (!this.#workers.hasFreeSlot || this.#workers.all.some(({ state }) => state === 'asked')) return
    const fullest = this.#workers.all
      .filter(worker => waitingAt(worker) > 0)
      .sort((a, b) => waitingAt(b) - waitingAt(a))
      .find(({ batch }) => this.#workers.couldBegin(batch[0]?.task))
    if (fullest !== undefined) this.#workers.recall(fullest)
  }

  #start(isLarge: boolean): Worker<Task> {
    this.#overtakes = 0
    return this.#workers.start(isLarge)
  }

  /** Holds while tasks may be assigned. */
  assertInvariants(): void {
    const isAsked = this.#workers.all.some(({ state }) => state === 'asked')
    const batched = this.#workers.all
      .filter(worker => waitingAt(worker) > 0)
      .map(({ batch }) => batch[0]?.task)
    const waiting = this.#next === undefined ? batched : [this.#next]
    invariant(
      isAsked || !waiting.some(task => this.#workers.couldBegin(task)),
      'no worker is idle while tasks wait',
    )
  }
}
