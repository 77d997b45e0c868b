import type { Resources, WireError } from '../../../base/index.ts'
import type {
  CacheKey,
  CallRecord,
  ShuffleLocations,
  TaskId,
  TaskInput,
  TaskOutcome,
} from '../../../rdd/index.ts'
import type { SharedBroadcast } from '../../broadcast/index.ts'
import type { CachedPartition } from '../worker/storage/partition-cache.ts'
import type { WorkerEnvironment } from '../worker/worker-protocol.ts'

/** One run of a task on this peer. A retry is a new object. */
export interface RunningTask {
  jobId: string
  /** The tasks of a pool share the workers as one program. @default the job's session */
  pool?: string
  input: TaskInput
  /** Where the map outputs of `input.shuffles` are. The worker never sees this, because the peer fetches for it. */
  locations?: readonly ShuffleLocations[]
  /** @default the peer's own */
  environment?: WorkerEnvironment | undefined
  /** The custom resources that it holds while it runs. @default none */
  resources?: Resources
  /** The id shown to users, which does not count attempts that never started. */
  shownAs?: TaskId
  /** Counted from when a worker starts the task. @default no limit */
  timeoutMs?: number
  /** No other peer would try it again after a timeout. */
  isOnlyExecutor?: true
  /** Set when a tracked run ends by a cancellation or with its worker. */
  inFlight?: CallRecord | undefined
}

/** Tasks of one job, to run one after the other. */
export interface AssignedTasks {
  tasks: readonly RunningTask[]
  plan: Uint8Array
  /** The broadcasts that the tasks may read. */
  broadcasts: readonly SharedBroadcast[]
}

/** A worker's events, in order. Only `onTakenBack` may fire synchronously during a call to the host. */
export interface TaskHostEvents {
  /** The worker has finished loading, and starts its batch. */
  onReady(): void
  /** Fires for each task of the batch (the tasks of one `run`), in order. */
  onEnded(outcome: TaskOutcome): void
  /** The worker starts no more tasks and must be killed, for example because its state may be corrupt. */
  onRetiring(): void
  /** The reply to `takeBack`: the first `begun` tasks of the last batch have started, and no other will. */
  onTakenBack(begun: number): void
  /** The worker has exited, and its running task is lost. This is the last event. */
  onExit(begun: number, error: WireError): void
}

/**
 * Where a task must run. `fresh`: on an unused worker, after a crash. `alone`: as the only task, with the memory of all
 * workers.
 */
export type Place = 'any' | 'fresh' | 'alone'

/** The pool's view of a worker. It runs one task at a time, holds no durable state, and may crash. */
export interface TaskHost {
  /** Requires that all earlier tasks have ended or been taken back. */
  run(assigned: AssignedTasks): void
  /** Stops the worker from starting more tasks of its batch. Called at most once for each `run`. */
  takeBack(): void
  /** Cancels the task cooperatively. Does nothing if it is not running. */
  stop(task: RunningTask): void
  /** Resolves when the worker has exited. @param why For the error of the running task. */
  kill(why?: string): Promise<void>
  forgetJob(jobId: string): void
  forgetBroadcasts(ids: readonly string[]): void
  /** Announces where a cached partition can be read. */
  shareCached(entry: CachedPartition): void
  unshareCached(key: CacheKey): void
}

/** The resource usage of workers outside the peer's own process. */
export interface WorkerUsage {
  residentBytes: number
  /** Since the peer's start. */
  processorMs: number
}

/** A factory for one kind of worker: threads or processes. */
export interface TaskHosts {
  readonly usage: WorkerUsage
  /** The peer is close to its memory budget. */
  readonly isMemoryShort: boolean
  /** @param start.isLarge The worker runs alone, and may use the memory of all. */
  start(start: { worker: number; isLarge: boolean; events: TaskHostEvents }): TaskHost
  /** No more workers will be started. The pool kills the existing ones. */
  close(): void
}
