import { parentPort, threadId, workerData, type Transferable } from 'node:worker_threads'
import { useGuardCell } from '../../../base/process/termination-guard.ts'
import { CpuRecorder, type Recorder } from './profiling/cpu-recorder.ts'
import { MemoryGrants } from './memory-grants.ts'
import { guardCell, type WorkerCells } from './worker-cells.ts'
import type { FromWorker, ThreadSettings, ToWorker, WorkerSettings } from './worker-protocol.ts'

/** A worker's part of the peer's task memory. */
export interface WorkerMemory {
  /** Sets the total grant, or returns false and changes nothing. Does not wait for others to release memory. */
  resize(totalBytes: number, isNeeded?: boolean): boolean
  /** Returns freed memory to the system if the peer is short of it. Tasks call it between blocks of rows. */
  trim?(): void
}

/** A worker's connection to its peer, which hides from `task-worker.ts` whether it is a process or a thread. */
export interface WorkerPort {
  readonly settings: WorkerSettings
  readonly cells: WorkerCells
  readonly memory: WorkerMemory
  readonly recorder: Recorder
  /** The limit for copies of cached partitions, in encoded bytes. 0 if the worker shares the peer's memory. */
  readonly copiedBytesMax: number
  /** Map outputs of this size go to files. */
  readonly fileBytesMin: number
  /** The prefix of the worker's file names. */
  readonly filePrefix: string
  post(message: FromWorker, transfer?: Transferable[]): void
  listen(onMessage: (message: ToWorker) => void): void
}

export function threadPort(): WorkerPort {
  const { cells, memoryBytes, memoryCells, worker, ...settings } = workerData as ThreadSettings
  const port = parentPort!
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
