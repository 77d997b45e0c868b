import { parentPort, threadId, workerData, type Transferable } from 'node:worker_threads'
import { useGuardCell } from '../../../base/process/termination-guard.ts'
import { CpuRecorder, type Recorder } from './profiling/cpu-recorder.ts'
import { MemoryGrants } from './memory-grants.ts'
import { guardCell, type WorkerCells } from './worker-cells.ts'
import type { FromWorker, ThreadSettings, ToWorker, WorkerSettings } from './worker-protocol.ts'

/** A worker's part of the peer's task memory. */
export interface WorkerMemory {
  /**
   * Sets how much the worker may use in total, or returns false and changes nothing. Does not wait for others to release memory.
   * @param isNeeded Without it, a worker process does not ask for more while the peer is short of memory.
   */
  resize(totalBytes: number, isNeeded?: boolean): boolean
  /** Returns freed memory to the system if the peer is short of it. Tasks call it between blocks of rows. */
  trim?(): void
}

/** A worker's connection to its peer, which hides from `task-worker.ts` whether it is a process or a thread. */
export interface WorkerPort {
  readonly settings: WorkerSettings
  /** Shared memory, through which the worker is controlled while a task blocks its event loop. */
  readonly cells: WorkerCells
  readonly memory: WorkerMemory
  /** Records CPU profiles of tasks. */
  readonly recorder: Recorder
  /** The limit for copies of cached partitions, in encoded bytes. 0 if the worker shares the peer's memory. */
  readonly copiedBytesMax: number
  /** Map outputs of at least this size go to files. Infinity if the worker shares the peer's memory. */
  readonly fileBytesMin: number
  /** The prefix of the worker's file names. */
  readonly filePrefix: string
  post(message: FromWorker, transfer?: Transferable[]): void
  listen(onMessage: (message: ToWorker) => void): void
}

/** The port of a worker that is a thread of the peer's process. Call it in that thread. */
export function threadPort(): WorkerPort {
  const { cells, memoryBytes, memoryCells, worker, ...settings } = workerData as ThreadSettings
  const port = parentPort!
  // Tells the peer when this thread is inside DuckDB, where terminating it would abort the process.
  useGuardCell(guardCell(cells))
  const grants = new MemoryGrants(memoryCells, memoryBytes)
  return {
    settings,
    cells,
    memory: { resize: totalBytes => grants.resize(worker, totalBytes) },
    recorder: new CpuRecorder('this thread'),
    copiedBytesMax: 0,
    fileBytesMin: Infinity,
    filePrefix: `thread-${threadId}-`,
    post: (message, transfer = []) => port.postMessage(message, transfer),
    listen: onMessage => void port.on('message', onMessage),
  }
}
