import type { Resources, WireError } from '../../../base/index.ts'
import type { KeptKey, TaskInput } from '../../../rdd/index.ts'
import type { Place } from './task-host.ts'

/** What the pool knows of a task; it is told apart from others by identity. */
export interface PoolTask {
  task: {
    jobId: string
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
  /** A task that waits for a worker; `turn-ended` hands it out. */
  | { type: 'added'; task: Task }
  /** Tasks that came in one turn of the event loop can go to a worker together. */
  | { type: 'turn-ended' }
  /** A worker should be ready before the first task: loading what tasks need takes longer than most of them. */
  | { type: 'warmed-up' }
  /** The worker has loaded all that tasks need. */
  | { type: 'ready'; worker: number }
  /** The worker begins no other task, and is to be killed. */
  | { type: 'retiring'; worker: number }
  /** The first task of the worker's hand has ended. */
  | { type: 'ended'; worker: number }
  /** Answer to `take-back`: so many tasks of the hand have begun, counted from its first, and no other will. */
  | { type: 'taken-back'; worker: number; begun: number }
  /** The worker is gone, after the ends that it could still tell of. */
  | { type: 'exited'; worker: number; begun: number; error: WireError }
  | { type: 'cancelled'; matches: (task: Task) => boolean; graceMs: number }
  /** Who asks wants these tasks back as far as they have not begun. */
  | { type: 'recalled'; matches: (task: Task) => boolean }
  | { type: 'held'; isHeld: boolean }
  /** This peer keeps the partition from now on, or no longer. */
  | { type: 'kept'; key: KeptKey; isGone: boolean }
  | { type: 'program-ended'; program: string }
  | { type: 'closed' }

export type PoolEffect<Task> =
  /** `isLarge`: with the memory of all workers. */
  | { type: 'start'; worker: number; isLarge: boolean }
  /** One after the other; all are of one job. */
  | { type: 'run'; worker: number; tasks: readonly [Task, ...Task[]] }
  | { type: 'take-back'; worker: number }
  /** The task has begun. The worker is to be killed when the task runs on after `graceMs`. */
  | { type: 'stop'; worker: number; task: Task; graceMs: number }
  | { type: 'kill'; worker: number }
  /** No worker has the task any more, and none has begun it. */
  | { type: 'settle'; task: Task; how: 'returned' | 'cancelled' }
  /** The worker has died: under the task, or before it could begin anything. */
  | { type: 'died'; task: Task; hadBegun: boolean; error: WireError }
