import type { Resources, WireError } from '../../../base/index.ts'
import type { CacheKey, TaskInput } from '../../../rdd/index.ts'
import type { Place } from './task-host.ts'

/** The pool's view of a task. Tasks are compared by identity. */
export interface PoolTask {
  task: {
    jobId: string
    pool?: string
    input: Pick<TaskInput, 'holders'>
    environment?: Environment | undefined
    resources?: Resources
  }
  place: Place
}

export interface Environment {
  key: string
  program?: string | undefined
}

export type PoolEvent<Task> =
  /** Queues a task. It is assigned at the next `turn-ended`. */
  | { type: 'added'; task: Task }
  /** Tasks that came in one turn of the event loop can go to a worker together. */
  | { type: 'turn-ended' }
  /** Starts a worker ahead of the first task, because start-up takes longer than most tasks. */
  | { type: 'warmed-up' }
  | { type: 'ready'; worker: number }
  /** The worker starts no more tasks, and must be killed. */
  | { type: 'retiring'; worker: number }
  /** The first task of the worker's batch has ended. */
  | { type: 'ended'; worker: number; durationMs: number }
  /** The timer of `start-slice` fired. */
  | { type: 'slice-ended' }
  /** The timer of `start-wait` fired. `isMemoryShort`: the peer cannot afford another task. */
  | { type: 'wait-ended'; isMemoryShort: boolean }
  /** The reply to `take-back`: the first `begun` tasks of the batch have started, and no other will. */
  | { type: 'taken-back'; worker: number; begun: number }
  /** The worker has exited. This follows all of its `ended` events. */
  | { type: 'exited'; worker: number; begun: number; error: WireError }
  | { type: 'cancelled'; matches: (task: Task) => boolean; graceMs: number }
  /** Work stealing: matching tasks are returned unless they have started. */
  | { type: 'recalled'; matches: (task: Task) => boolean }
  | { type: 'held'; isHeld: boolean }
  /** A partition was added to or removed from this peer's cache. */
  | { type: 'cache-changed'; key: CacheKey; isGone: boolean }
  | { type: 'program-ended'; program: string }
  | { type: 'closed' }

export type PoolEffect<Task> =
  /** `isLarge`: the worker gets the memory of all workers. */
  | { type: 'start'; worker: number; isLarge: boolean }
  /** The tasks belong to one job, and run in order. */
  | { type: 'run'; worker: number; tasks: readonly [Task, ...Task[]] }
  /** Another program waits. Batches that outlast this time slice are recalled. */
  | { type: 'start-slice' }
  /** A program without a worker waits. If the running tasks outlast this timer, it may use one extra worker. */
  | { type: 'start-wait' }
  | { type: 'take-back'; worker: number }
  /** Stops a started task. The worker is killed if the task still runs after `graceMs`. */
  | { type: 'stop'; worker: number; task: Task; graceMs: number }
  | { type: 'kill'; worker: number }
  /** The task leaves the pool without having started. */
  | { type: 'settle'; task: Task; how: 'returned' | 'cancelled' }
  /** The worker died while it ran the task, or before it could start any. */
  | { type: 'died'; task: Task; hadBegun: boolean; error: WireError }
