import { invariant } from '../../../base/errors.ts'
import { resourcesFit, resourcesSum, resourcesWithout, type Resources } from '../../../base/resources.ts'
import { SCHEDULER } from '../../config.ts'
import type { Task } from './task-state.ts'
import { attemptKey, type TaskId } from '../../plan/task.ts'

const NO_PEERS: ReadonlySet<string> = new Set()

export interface Assignment {
  jobId: string
  id: TaskId
  resources?: Resources | undefined
  /** Adopted from an earlier leader, so it may exceed the resources. The executor then queues it. */
  isAdopted?: boolean
}

export interface ExecutorState {
  /** For error messages. */
  name: string
  workers: number
  resources: Resources
  /** The sum of the resources of the attempts in `running`. */
  claimed: Resources
  /** Assigned attempts that are not reported as ended, in order of assignment. Includes queued ones. */
  running: Map<string, Assignment>
  /** When it joined, or last finished a task. */
  progressMs: number
  /** The earliest time for the next recall of its queued tasks. */
  nextRecallMs: number
  /** Doubles with each recall that returns no task. */
  recallBackoffMs: number
}

/** Tracks the live executors, their assigned attempts and their free resources. */
export class ExecutorCapacity {
  /**
   * The maximum from the leader to an executor; 0 within a host. It applies to all, since all fetch from each other.
   */
  roundTripMs = 0
  readonly #executors = new Map<string, ExecutorState>()

  join(peer: string, has: Pick<ExecutorState, 'name' | 'workers' | 'resources'>, nowMs: number): void {
    const known = this.#executors.get(peer)
    if (known !== undefined) Object.assign(known, has)
    else
      this.#executors.set(peer, {
        ...has,
        claimed: {},
        running: new Map(),
        progressMs: nowMs,
        nextRecallMs: 0,
        recallBackoffMs: 0,
      })
  }

  assign(peer: string, assignment: Assignment): void {
    const executor = this.#executors.get(peer)
    if (executor === undefined) return
    const key = keyOf(assignment)
    if (assignment.resources !== undefined && !executor.running.has(key))
      executor.claimed = resourcesSum(executor.claimed, assignment.resources)
    executor.running.set(key, assignment)
    executor.nextRecallMs = 0
    executor.recallBackoffMs = 0
  }

  /** Whether the attempt is assigned to the peer and has not ended. */
  holds(peer: string, assignment: Assignment): boolean {
    return this.#executors.get(peer)?.running.has(keyOf(assignment)) === true
  }

  /** Frees the capacity of an attempt that ended or is being cancelled. */
  release(peer: string, assignment: Assignment): void {
    const executor = this.#executors.get(peer)
    if (executor === undefined) return
    const key = keyOf(assignment)
    const resources = executor.running.get(key)?.resources
    if (resources !== undefined) executor.claimed = resourcesWithout(executor.claimed, resources)
    executor.running.delete(key)
  }

  /** Returns false if the peer was not an executor. */
  leave(peer: string): boolean {
    return this.#executors.delete(peer)
  }

  get(peer: string): ExecutorState | undefined {
    return this.#executors.get(peer)
  }

  has(peer: string): boolean {
    return this.#executors.has(peer)
  }

  get size(): number {
    return this.#executors.size
  }

  get peers(): string[] {
    return [...this.#executors.keys()]
  }

  get workers(): number {
    let workers = 0
    for (const executor of this.#executors.values()) workers += executor.workers
    return workers
  }

  /** The number of assigned attempts, including queued ones. */
  get running(): number {
    let running = 0
    for (const executor of this.#executors.values()) running += executor.running.size
    return running
  }

  /** Whether round trips would take a noticeable part of a worker's time between such tasks. */
  hasHighLatencyFor(taskMs: number): boolean {
    return taskMs < SCHEDULER.shortTaskRoundTrips * this.roundTripMs
  }

  [Symbol.iterator](): IterableIterator<[string, ExecutorState]> {
    return this.#executors.entries()
  }

  /** Whether some executor has these resources free, and capacity for a task. */
  hasFree(
    resources: Resources | undefined,
    capacityOf: (executor: ExecutorState) => number = () => 1,
  ): boolean {
    return (
      resources === undefined ||
      this.#executors.values().some(executor => isFree(executor, resources) && capacityOf(executor) > 0)
    )
  }

  /** How many executors have these resources, free or not. */
  countWith(resources: Resources | undefined): number {
    if (resources === undefined) return this.#executors.size
    return [...this.#executors.keys()].filter(peer => this.suits(peer, resources)).length
  }

  /** Whether the peer is an executor with these resources, free or not. */
  suits(peer: string, resources: Resources | undefined): boolean {
    const executor = this.#executors.get(peer)
    return executor !== undefined && (resources === undefined || resourcesFit(resources, executor.resources))
  }

  /** The eligible peer with the most free capacity per worker, or undefined if all are full. */
  leastLoaded(
    peers: Iterable<string>,
    task: Task,
    capacityOf: (capacity: ExecutorState) => number,
  ): string | undefined {
    const failedOn = this.failedOn(task)
    let best: string | undefined
    let most = 0
    let mostEach = 0
    for (const peer of peers) {
      const executor = this.#executors.get(peer)
      if (executor === undefined || failedOn.has(peer) || !isFree(executor, task.resources)) continue
      const capacity = capacityOf(executor)
      const each = capacity / executor.workers
      if (each > mostEach || (each === mostEach && capacity > most))
        [best, most, mostEach] = [peer, capacity, each]
    }
    return best
  }

  /** The executors excluded for retries of the task. Empty once it has failed on all that have its resources. */
  failedOn(task: Task): ReadonlySet<string> {
    if (task.errors.length === 0 && task.workersKilled.length === 0) return NO_PEERS
    const failed = [...task.errors.map(({ peer }) => peer), ...task.workersKilled]
    const here = new Set(failed.filter(peer => this.suits(peer, task.resources)))
    return here.size < this.countWith(task.resources) ? here : NO_PEERS
  }

  assertInvariants(): void {
    for (const [peer, { running, resources, claimed }] of this.#executors) {
      let all: Resources = {}
      let assigned: Resources = {}
      for (const { resources: needed, isAdopted } of running.values()) {
        if (needed === undefined) continue
        all = resourcesSum(all, needed)
        if (isAdopted !== true) assigned = resourcesSum(assigned, needed)
      }
      invariant(
        resourcesFit(all, claimed) && resourcesFit(claimed, all),
        `${peer} has claimed what its attempts need`,
      )
      invariant(resourcesFit(assigned, resources), `${peer} was given no more tasks than its resources allow`)
    }
  }
}

/** Tasks wait for resources at the leader, so that they take no other task's place at an executor. */
export function isFree({ resources, claimed }: ExecutorState, needed: Resources | undefined): boolean {
  return needed === undefined || resourcesFit(needed, resources, claimed)
}

function keyOf({ jobId, id }: Assignment): string {
  return `${jobId} ${attemptKey(id)}`
}
