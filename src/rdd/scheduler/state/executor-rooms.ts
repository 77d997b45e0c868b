import { invariant } from '../../../base/errors.ts'
import { resourcesFit, resourcesSum, resourcesWithout, type Resources } from '../../../base/resources.ts'
import { SCHEDULER } from '../../config.ts'
import type { Task } from './task-state.ts'
import { attemptKey, type TaskId } from '../../plan/task.ts'

const NOBODY: ReadonlySet<string> = new Set()

export interface Given {
  jobId: string
  id: TaskId
  resources?: Resources | undefined
  /** Adopted from an earlier leader, so it may exceed the resources. The executor then queues it. */
  isAdopted?: boolean
}

export interface ExecutorRoom {
  /** For error messages. */
  name: string
  workers: number
  resources: Resources
  /** The sum of the resources of the attempts in `running`. */
  claimed: Resources
  /** Assigned attempts that are not reported as ended, in order of assignment. Includes queued ones. */
  running: Map<string, Given>
  /** When it joined, or last finished a task. */
  movedMs: number
  /** The earliest time for the next recall of its queued tasks. */
  askMs: number
  /** Doubles with each recall that returns no task. */
  pauseMs: number
}

/** Tracks the live executors, their assigned attempts and their free resources. */
export class ExecutorRooms {
  /**
   * The maximum from the leader to an executor; 0 within a host. It applies to all, since all fetch from each other.
   */
  roundTripMs = 0
  readonly #rooms = new Map<string, ExecutorRoom>()

  join(peer: string, has: Pick<ExecutorRoom, 'name' | 'workers' | 'resources'>, nowMs: number): void {
    const known = this.#rooms.get(peer)
    if (known !== undefined) Object.assign(known, has)
    else
      this.#rooms.set(peer, { ...has, claimed: {}, running: new Map(), movedMs: nowMs, askMs: 0, pauseMs: 0 })
  }

  give(peer: string, given: Given): void {
    const room = this.#rooms.get(peer)
    if (room === undefined) return
    const key = keyOf(given)
    if (given.resources !== undefined && !room.running.has(key))
      room.claimed = resourcesSum(room.claimed, given.resources)
    room.running.set(key, given)
    room.askMs = 0
    room.pauseMs = 0
  }

  /** Whether the attempt is assigned to the peer and has not ended. */
  holds(peer: string, given: Given): boolean {
    return this.#rooms.get(peer)?.running.has(keyOf(given)) === true
  }

  /** Frees the capacity of an attempt that ended or is being cancelled. */
  take(peer: string, given: Given): void {
    const room = this.#rooms.get(peer)
    if (room === undefined) return
    const key = keyOf(given)
    const resources = room.running.get(key)?.resources
    if (resources !== undefined) room.claimed = resourcesWithout(room.claimed, resources)
    room.running.delete(key)
  }

  /** Returns false if the peer was not an executor. */
  leave(peer: string): boolean {
    return this.#rooms.delete(peer)
  }

  get(peer: string): ExecutorRoom | undefined {
    return this.#rooms.get(peer)
  }

  has(peer: string): boolean {
    return this.#rooms.has(peer)
  }

  get size(): number {
    return this.#rooms.size
  }

  get peers(): string[] {
    return [...this.#rooms.keys()]
  }

  get workers(): number {
    let workers = 0
    for (const room of this.#rooms.values()) workers += room.workers
    return workers
  }

  /** The number of assigned attempts, including queued ones. */
  get running(): number {
    let running = 0
    for (const room of this.#rooms.values()) running += room.running.size
    return running
  }

  /** Whether round trips would take a noticeable part of a worker's time between such tasks. */
  areFarFor(taskMs: number): boolean {
    return taskMs < SCHEDULER.shortTaskRoundTrips * this.roundTripMs
  }

  [Symbol.iterator](): IterableIterator<[string, ExecutorRoom]> {
    return this.#rooms.entries()
  }

  /** Whether some executor has these resources free, and capacity for a task. */
  hasFree(resources: Resources | undefined, roomOf: (room: ExecutorRoom) => number = () => 1): boolean {
    return (
      resources === undefined ||
      this.#rooms.values().some(room => isFree(room, resources) && roomOf(room) > 0)
    )
  }

  /** How many executors have these resources, free or not. */
  having(resources: Resources | undefined): number {
    if (resources === undefined) return this.#rooms.size
    return [...this.#rooms.keys()].filter(peer => this.suits(peer, resources)).length
  }

  /** Whether the peer is an executor with these resources, free or not. */
  suits(peer: string, resources: Resources | undefined): boolean {
    const room = this.#rooms.get(peer)
    return room !== undefined && (resources === undefined || resourcesFit(resources, room.resources))
  }

  /** The eligible peer with the most free capacity per worker, or undefined if all are full. */
  roomiest(peers: Iterable<string>, task: Task, roomOf: (room: ExecutorRoom) => number): string | undefined {
    const failedOn = this.failedOn(task)
    let best: string | undefined
    let most = 0
    let mostEach = 0
    for (const peer of peers) {
      const executor = this.#rooms.get(peer)
      if (executor === undefined || failedOn.has(peer) || !isFree(executor, task.resources)) continue
      const room = roomOf(executor)
      const each = room / executor.workers
      if (each > mostEach || (each === mostEach && room > most)) [best, most, mostEach] = [peer, room, each]
    }
    return best
  }

  /** The executors excluded for retries of the task. Empty once it has failed on all that have its resources. */
  failedOn(task: Task): ReadonlySet<string> {
    if (task.errors.length === 0 && task.workersKilled.length === 0) return NOBODY
    const failed = [...task.errors.map(({ peer }) => peer), ...task.workersKilled]
    const here = new Set(failed.filter(peer => this.suits(peer, task.resources)))
    return here.size < this.having(task.resources) ? here : NOBODY
  }

  assertInvariants(): void {
    for (const [peer, { running, resources, claimed }] of this.#rooms) {
      let all: Resources = {}
      let handedOut: Resources = {}
      for (const { resources: needed, isAdopted } of running.values()) {
        if (needed === undefined) continue
        all = resourcesSum(all, needed)
        if (isAdopted !== true) handedOut = resourcesSum(handedOut, needed)
      }
      invariant(
        resourcesFit(all, claimed) && resourcesFit(claimed, all),
        `${peer} has claimed what its attempts need`,
      )
      invariant(
        resourcesFit(handedOut, resources),
        `${peer} was given no more tasks than its resources allow`,
      )
    }
  }
}

/** Tasks wait for resources at the leader, so that they take no other task's place at an executor. */
export function isFree({ resources, claimed }: ExecutorRoom, needed: Resources | undefined): boolean {
  return needed === undefined || resourcesFit(needed, resources, claimed)
}

function keyOf({ jobId, id }: Given): string {
  return `${jobId} ${attemptKey(id)}`
}
