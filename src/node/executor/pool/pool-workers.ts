import { invariant, type Resources } from '../../../base/index.ts'
import { WORKERS_PER_SLOT } from '../worker/memory-grants.ts'
import { CacheAffinity } from './cache-affinity.ts'
import type { Environment, PoolEffect, PoolTask } from './pool-types.ts'

const PEER_ENVIRONMENT: Environment = { key: '' }

export interface Entry<Task> {
  task: Task
  /** Set if the task was cancelled after its assignment: how long it may take to stop. */
  graceMs: number | undefined
  isRecalled: boolean
  /** It has been running throughout another program's wait for a worker. */
  isLong: boolean
}

export interface Worker<Task> {
  number: number
  phase: 'starting' | 'ready' | 'retiring' | 'ending'
  isLarge: boolean
  /** Fixed by the first task. */
  environment: Environment | undefined
  /** The resources of the latest task, held while the worker is busy. All its tasks have the same labels. */
  resources: Resources | undefined
  /** Orders workers by when they were last given tasks. */
  lastUse: number
  /** No task has ended here yet. */
  isFresh: boolean
  /** Assigned tasks that have not ended. The first is running or runs next. */
  batch: Entry<Task>[]
  /** The number of tasks of the batch that have ended. */
  ended: number
  /**
   * `open`: the worker runs its batch in order. `asked`: a `take-back` is unanswered. `closed`: every task in `batch`
   * has started. A batch is recalled at most once, which guarantees termination.
   */
  state: 'open' | 'asked' | 'closed'
}

/**
 * The workers as `PoolMachine` sees them. Each method that commands a worker updates its state and emits the effect. A
 * slot is the right to run one task; there may be more workers than slots, since idle ones stay alive for reuse.
 */
export class PoolWorkers<Task extends PoolTask> {
  /** How many may run at once, not counting the extra slot. */
  readonly slots: number
  readonly all: Worker<Task>[] = []
  readonly affinity = new CacheAffinity()
  readonly #emit: (effect: PoolEffect<Task>) => void
  #uses = 0

  constructor(slots: number, emit: (effect: PoolEffect<Task>) => void) {
    this.slots = slots
    this.#emit = emit
  }

  get hasLarge(): boolean {
    return this.all.some(({ isLarge }) => isLarge)
  }

  get hasFreeSlot(): boolean {
    return this.all.filter(isBusy).length < this.slots
  }

  /** While long tasks fill all slots, one more task may run, so that small work does not wait for them. */
  get hasExtraSlot(): boolean {
    const busy = this.all.filter(isBusy)
    return busy.length === this.slots && busy.every(({ batch }) => batch[0]?.isLong)
  }

  at(number: number): Worker<Task> {
    const worker = this.all.find(worker => worker.number === number)
    invariant(worker !== undefined, `worker ${number} was started and has not exited`)
    return worker
  }

  /** The workers that could be given the task now. */
  idleFor(task: Task): Worker<Task>[] {
    return this.hasFreeSlot ? this.all.filter(worker => isIdle(worker) && serves(worker, task)) : []
  }

  couldBegin(task: Task | undefined): boolean {
    return task !== undefined && this.idleFor(task).some(({ phase }) => phase === 'ready')
  }

  start(isLarge: boolean): Worker<Task> {
    let number = 0
    while (this.all.some(worker => worker.number === number)) number++
    const worker: Worker<Task> = {
      number,
      phase: 'starting',
      isLarge,
      environment: undefined,
      resources: undefined,
      lastUse: 0,
      isFresh: true,
      batch: [],
      ended: 0,
      state: 'closed',
    }
    this.all.push(worker)
    this.#emit({ type: 'start', worker: number, isLarge })
    return worker
  }

  assign(worker: Worker<Task>, tasks: readonly [Task, ...Task[]]): void {
    worker.batch = tasks.map(task => ({ task, graceMs: undefined, isRecalled: false, isLong: false }))
    worker.environment ??= tasks[0].task.environment ?? PEER_ENVIRONMENT
    worker.resources = tasks[0].task.resources
    worker.lastUse = ++this.#uses
    worker.ended = 0
    worker.state = 'open'
    for (const { task } of tasks) this.affinity.recordRead(task.input, worker.number)
    this.#emit({ type: 'run', worker: worker.number, tasks })
  }

  recall(worker: Worker<Task>): void {
    if (worker.state !== 'open' || worker.batch.length === 0) return
    worker.state = 'asked'
    this.#emit({ type: 'take-back', worker: worker.number })
  }

  kill(worker: Worker<Task>): void {
    if (worker.phase === 'ending') return
    worker.phase = 'ending'
    this.#emit({ type: 'kill', worker: worker.number })
  }

  remove(worker: Worker<Task>): void {
    this.all.splice(this.all.indexOf(worker), 1)
    this.affinity.forgetWorker(worker.number)
  }

  assertInvariants(): void {
    invariant(this.all.length <= WORKERS_PER_SLOT * this.slots, 'there are no more workers than there may be')
    invariant(this.all.filter(isBusy).length <= this.slots + 1, 'only one worker runs beyond the slots')
    invariant(
      this.all.every(worker => worker.batch.every(({ task }) => serves(worker, task))),
      'a worker serves one environment and one set of labels',
    )
    invariant(
      this.all.every(({ resources, batch }) => resources === undefined || batch.length <= 1),
      'a worker has one task with resources at a time',
    )
    invariant(!this.hasLarge || this.all.length === 1, 'a worker with all memory has no others beside it')
    for (const { batch, state } of this.all) {
      invariant(
        state !== 'open' || batch.every(({ graceMs, isRecalled }) => graceMs === undefined && !isRecalled),
        'a worker that has a cancelled or recalled task begins no other',
      )
    }
  }
}

export function isStaying({ phase }: Worker<unknown>): boolean {
  return phase === 'ready' || phase === 'starting'
}

export function isBusy({ batch, state }: Worker<unknown>): boolean {
  return batch.length > 0 || state === 'asked'
}

export function isIdle(worker: Worker<unknown>): boolean {
  return !isBusy(worker) && isStaying(worker)
}

export function serves({ environment, resources }: Worker<unknown>, { task }: PoolTask): boolean {
  if (environment === undefined) return true
  return (
    environment.key === (task.environment ?? PEER_ENVIRONMENT).key &&
    labelsOf(resources) === labelsOf(task.resources)
  )
}

function labelsOf(resources: Resources | undefined): string {
  return resources === undefined ? '' : Object.keys(resources).sort().join()
}

/** The number of tasks in the worker's batch that another worker could steal. */
export function waitingAt({ batch, state, phase }: Worker<PoolTask>): number {
  if (state === 'closed' || batch[0]?.task.place !== 'any') return 0
  return phase === 'ready' ? batch.length - 1 : batch.length
}
