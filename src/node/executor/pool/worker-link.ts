import type { CacheLocation, FromWorker, ToWorker } from '../worker/worker-protocol.ts'
import type { CachedPartition } from '../worker/storage/partition-cache.ts'

export interface WorkerEnd {
  /** How many tasks of its last batch had started, if known. */
  begun: number | undefined
  /** Lines that its task printed and that did not arrive. */
  unreportedLines: number
  cause: { type: 'memory'; limitBytes: number; heldBytes?: number } | { type: 'crash'; reason: string }
}

export interface WorkerLinkEvents {
  onMessage(message: FromWorker): void
  /** The reply to `closeBatch`. */
  onBatchClosed(begun: number): void
  /** Output that bypassed `console`. */
  onConsole(text: string): void
  /** The last event. */
  onExit(end: WorkerEnd): void
}

/** The peer's connection to one worker: messages, and control signals that work even while a task blocks it. */
export interface WorkerLink {
  /** The prefix of the worker's file names. */
  readonly filePrefix: string
  post(message: ToWorker): void
  /** Prevents further tasks of the batch (the tasks of one `run` message) from starting. */
  closeBatch(batch: number): void
  stopTask(batch: number, number: number): void
  /** Called whenever the current task changes. Memory is monitored while the worker is busy. */
  watch(isBusy: boolean): void
  /** Where the worker reads a partition of the peer's cache. */
  cacheLocation(entry: CachedPartition): CacheLocation | undefined
  /** Resolves when the worker has exited. */
  kill(why?: string): Promise<void>
}
