import { invariant, resourcesFit, resourcesSum, type Resources } from '../../../base/index.ts'
import type { PoolTask } from './pool-types.ts'
import { isBusy, type PoolWorkers } from './pool-workers.ts'

/**
 * The tasks of `PoolMachine` that have no worker yet, in one queue for each thing that they can wait for. It also
 * grants custom resources, such as GPUs, and never more than the peer has.
 */
export class WaitingTasks<Task extends PoolTask> {
  /** Tasks that wait for resources. Those in the other lists have theirs. */
  blocked: Task[] = []
  /** Tasks whose resources would be unused while they waited behind `queue`. */
  urgent: Task[] = []
  queue: Task[] = []
  /** Tasks that need an unused worker. */
  fresh: Task[] = []
  /** Tasks that need the memory of all workers. */
  alone: Task[] = []
  readonly #workers: PoolWorkers<Task>
  readonly #resources: Resources

  constructor(workers: PoolWorkers<Task>, resources: Resources) {
    this.#workers = workers
    this.#resources = resources
  }

  /** How many wait only for a worker. */
  get unblockedCount(): number {
    return this.urgent.length + this.queue.length + this.fresh.length + this.alone.length
  }

  get resourcesInUse(): Resources {
    return this.#claims().reduce(resourcesSum, {})
  }

  #unblocked(): Task[] {
    return [...this.urgent, ...this.queue, ...this.fresh, ...this.alone]
  }

  /** The resources granted to each task. */
  #claims(): Resources[] {
    return [...this.#workers.all.filter(isBusy), ...this.#unblocked().map(({ task }) => task)]
      .map(({ resources }) => resources)
      .filter(resources => resources !== undefined)
  }

  add(tasks: readonly Task[], isFirst: boolean): void {
    for (const task of isFirst ? tasks.toReversed() : tasks) {
      const queue = needsResources(task) ? this.blocked : this.#queueOf(task)
      if (isFirst) queue.unshift(task)
      else queue.push(task)
    }
  }

  #queueOf({ place }: Task): Task[] {
    return place === 'any' ? this.queue : place === 'fresh' ? this.fresh : this.alone
  }

  /** Gives free resources to the tasks that wait for them. They go before other tasks in up to half of the slots. */
  unblock(): void {
    if (this.blocked.length === 0) return
    const claims = this.#claims()
    let used = claims.reduce(resourcesSum, {})
    for (const next of this.blocked.splice(0)) {
      const { resources = {} } = next.task
      if (!resourcesFit(resources, this.#resources, used)) {
        this.blocked.push(next)
        continue
      }
      const isUrgent = next.place === 'any' && claims.length < this.#workers.slots / 2
      const queue = isUrgent ? this.urgent : this.#queueOf(next)
      queue.push(next)
      claims.push(resources)
      used = resourcesSum(used, resources)
    }
  }

  take(matches: (task: Task) => boolean): Task[] {
    const [alone, aloneLeft] = partitioned(this.alone, matches)
    const [fresh, freshLeft] = partitioned(this.fresh, matches)
    const [queued, queueLeft] = partitioned(this.queue, matches)
    const [urgent, urgentLeft] = partitioned(this.urgent, matches)
    const [blocked, blockedLeft] = partitioned(this.blocked, matches)
    this.urgent = urgentLeft
    this.blocked = blockedLeft
    this.alone = aloneLeft
    this.fresh = freshLeft
    this.queue = queueLeft
    return [...alone, ...fresh, ...urgent, ...queued, ...blocked]
  }

  /** @param isPlacing False while no task may be assigned. */
  assertInvariants(isPlacing: boolean): void {
    const used = this.resourcesInUse
    invariant(resourcesFit(used, this.#resources), 'no more resources are used than there are')
    const assigned = this.#workers.all.flatMap(({ batch }) => batch.map(({ task }) => task))
    const all = [...this.blocked, ...this.#unblocked(), ...assigned]
    invariant(new Set(all).size === all.length, 'each task is in one place')
    invariant(
      !isPlacing ||
        this.blocked.every(({ task }) => !resourcesFit(task.resources ?? {}, this.#resources, used)),
      'no task waits for resources that are free',
    )
  }
}

export function needsResources({ task }: PoolTask): boolean {
  return task.resources !== undefined
}

export function partitioned<Item>(
  items: readonly Item[],
  isFirst: (item: Item) => boolean,
): [Item[], Item[]] {
  const [first, second]: [Item[], Item[]] = [[], []]
  for (const item of items) (isFirst(item) ? first : second).push(item)
  return [first, second]
}
