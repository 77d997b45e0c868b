import type { Resources, WireError } from '../../../base/index.ts'
import type { KeptKey, ShuffleLocations, TaskId, TaskInput, TaskOutcome } from '../../../rdd/index.ts'
import type { SharedBroadcast } from '../../broadcast/index.ts'
import type { CachedPartition } from '../worker/partition-cache.ts'
import type { WorkerEnvironment } from '../worker/worker-protocol.ts'

/** A task as the peer runs it; one that runs again is another object. */
export interface RunningTask {
  jobId: string
  input: TaskInput
  /** Of `input.shuffles`. They stay with the peer, which fetches for the worker. */
  locations?: readonly ShuffleLocations[]
  /** @default the peer's own */
  environment?: WorkerEnvironment | undefined
  /** What it takes of the peer while it runs. @default nothing */
  resources?: Resources
  /** As people are told of it: attempts that never began do not count. */
  shownAs?: TaskId
  /** From when a worker takes it; then it is ended. @default no limit */
  timeoutMs?: number
}

/** Tasks of one job, to run one after the other. */
export interface HandedTasks {
  tasks: readonly RunningTask[]
  plan: Uint8Array
  /** What the tasks may read. */
  broadcasts: readonly SharedBroadcast[]
}

/**
 * What a worker tells of itself. It comes in the order in which it happened, never while the pool calls the host but
 * for `onTakenBack`.
 */
export interface TaskHostEvents {
  /** It has loaded what tasks need, and begins with what it was given. */
  onReady(): void
  /** The first task of those that it was given has ended, then the next. */
  onEnded(outcome: TaskOutcome): void
  /** It begins nothing more of what it has, for it is not to be trusted; it is to be killed. */
  onRetiring(): void
  /** The answer to `takeBack`: so many of the tasks that it was given last have begun, and no other will. */
  onTakenBack(begun: number): void
  /** It is gone, and so is the task that had begun and not ended. Comes once, and nothing after it. */
  onExit(begun: number, error: WireError): void
}

/**
 * Where a task is to run. `fresh`: on a worker that has run nothing, for the one before died under it. `alone`: with the
 * memory of all workers, while none of them runs anything.
 */
export type Place = 'any' | 'fresh' | 'alone'

/** A worker as its pool sees it: it runs one task at a time, has nothing worth saving, and may die of a task. */
export interface TaskHost {
  /** Only when it has ended or given back all that it was given before. */
  run(handed: HandedTasks): void
  /** It is to begin no more of what it was given; asked once for each `run`. */
  takeBack(): void
  /** The task is to stop as soon as it can; nothing happens when it does not run (any more). */
  stop(task: RunningTask): void
  /** Ends it, whatever it does. Resolves when it is gone. @param why For the error of the task that it runs. */
  kill(why?: string): Promise<void>
  forgetJob(jobId: string): void
  forgetBroadcasts(ids: readonly string[]): void
  /** Where a kept partition is read from now on… */
  shareCached(entry: CachedPartition): void
  /** …and that it is no longer. */
  unshareCached(key: KeptKey): void
}

/** What workers take beside the peer's own process. */
export interface WorkerUsage {
  residentBytes: number
  /** Since the peer's start. */
  processorMs: number
}

/** One kind of worker. */
export interface TaskHosts {
  readonly usage: WorkerUsage
  /** @param start.isLarge It may use the memory of all workers, for no other runs beside it. */
  start(start: { worker: number; isLarge: boolean; events: TaskHostEvents }): TaskHost
  /** No other will be started; those that were are killed by their pool. */
  close(): void
}
