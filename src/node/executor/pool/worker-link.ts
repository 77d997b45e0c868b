import type { KeptAt, FromWorker, ToWorker } from '../worker/worker-protocol.ts'
import type { CachedPartition } from '../worker/partition-cache.ts'

/** How a worker ended. */
export interface WorkerEnd {
  /** Tasks of its last hand that had begun; undefined where nobody can know. */
  begun: number | undefined
  /** Lines that its task printed and that did not arrive. */
  untoldLines: number
  cause: { type: 'memory'; limitBytes: number; heldBytes?: number } | { type: 'crash'; reason: string }
}

export interface WorkerLinkEvents {
  onMessage(message: FromWorker): void
  /** The answer to `closeHand`. */
  onHandClosed(begun: number): void
  /** Text that reached the worker's streams past `console`. */
  onConsole(text: string): void
  /** Once, and nothing after it. */
  onExit(end: WorkerEnd): void
}

/** The way between a peer and one worker: messages, and what reaches a worker whatever its task does. */
export interface WorkerLink {
  /** Begins the names of the worker's files. */
  readonly filePrefix: string
  post(message: ToWorker): void
  /** No other task of the hand is to begin. */
  closeHand(hand: number): void
  stopTask(hand: number, number: number): void
  /** Another task is its next one, or none. While it has one, its memory is looked at. */
  watch(isBusy: boolean): void
  /** Where the worker reads a partition that its peer keeps. */
  keptAt(entry: CachedPartition): KeptAt | undefined
  /** Ends the worker, whatever it does. Resolves when it is gone. */
  kill(why?: string): Promise<void>
}
