import { parentPort, threadId, workerData, type TransferListItem } from 'node:worker_threads'
import { MemoryGrants } from './memory-grants.ts'
import type { WorkerCells } from './worker-cells.ts'
import type { FromWorker, ThreadSettings, ToWorker, WorkerSettings } from './worker-protocol.ts'

/** The account of what a worker's tasks hold. */
export interface TaskMemory {
  /** What a worker gets whatever the others have. */
  readonly shareBytes: number
  /** The task wants to have so much in all; false when it cannot, and nothing has changed. Does not wait for others. */
  resize(totalBytes: number, isNeeded?: boolean): boolean
}

/** A worker's way to its peer. */
export interface WorkerPort {
  readonly settings: WorkerSettings
  readonly cells: WorkerCells
  readonly memory: TaskMemory
  /** Encoded bytes of kept partitions that the worker may have copies of; none where it sees the peer's memory. */
  readonly copiedBytesMax: number
  /** Map outputs of this size go to files. */
  readonly fileBytesMin: number
  /** Begins the names of the worker's files. */
  readonly filePrefix: string
  post(message: FromWorker, transfer?: TransferListItem[]): void
  listen(onMessage: (message: ToWorker) => void): void
}

/** That of a worker which is a thread of the peer's process. */
export function threadPort(): WorkerPort {
  const { cells, memoryBytes, memoryCells, worker, ...settings } = workerData as ThreadSettings
  const port = parentPort!
  const grants = new MemoryGrants(memoryCells, memoryBytes)
  return {
    settings,
    cells,
    memory: { shareBytes: grants.shareBytes, resize: totalBytes => grants.resize(worker, totalBytes) },
    copiedBytesMax: 0,
    fileBytesMin: Infinity,
    filePrefix: `thread-${threadId}-`,
    post: (message, transfer = []) => port.postMessage(message, transfer),
    listen: onMessage => void port.on('message', onMessage),
  }
}
