import { Worker } from 'node:worker_threads'
import { moduleBeside } from '../../../base/index.ts'
import { forceExitIf } from '../../../base/process/forced-exit.ts'
import {
  GUARDED_THREAD_FLAGS,
  markEnding,
  terminateGuarded,
} from '../../../base/process/termination-guard.ts'
import type { CachedPartition } from '../worker/storage/partition-cache.ts'
import { takeUnreported } from '../worker/task-console.ts'
import { closeBatch, guardCell, outputCounts, stopTask, workerCells } from '../worker/worker-cells.ts'
import type { FromWorker, CacheLocation, ThreadSettings, ToWorker } from '../worker/worker-protocol.ts'
import type { WorkerEnd, WorkerLink, WorkerLinkEvents } from './worker-link.ts'

const MIB = 2 ** 20

/** The polling interval for a running task's heap. At 1 GB/s, a task can overshoot by 100 MB. */
const HEAP_CHECK_MS = 100

export interface ThreadLinkOptions {
  settings: Omit<ThreadSettings, 'cells'>
  /** The heap limit of a task. */
  oldSpaceMb: number
}

/**
 * Connects a `WorkerHandle` to a worker thread. Batches are closed and tasks stopped through shared memory, which works
 * while a task blocks the thread. It kills a thread whose heap grows too large, before V8 aborts the whole peer.
 */
export class ThreadLink implements WorkerLink {
  readonly filePrefix: string
  readonly #events: WorkerLinkEvents
  readonly #cells = workerCells()
  readonly #forcedExit = forceExitIf(() => markEnding(guardCell(this.#cells)))
  readonly #worker: Worker
  readonly #heapBytes: number
  /** The number of the last batch sent. */
  #batch = 0
  /** Changes with each task. */
  #tasks = 0
  #heapTimer: NodeJS.Timeout | undefined
  #lastError: Error | undefined
  #outOfMemory = false

  constructor({ settings, oldSpaceMb }: ThreadLinkOptions, events: WorkerLinkEvents) {
    this.#events = events
    this.#heapBytes = oldSpaceMb * MIB
    this.#worker = new Worker(moduleBeside(import.meta.url, '../worker/task-worker'), {
      workerData: { ...settings, cells: this.#cells } satisfies ThreadSettings,
      resourceLimits: { maxOldGenerationSizeMb: 2 * oldSpaceMb },
      stdout: true,
      stderr: true,
      execArgv: GUARDED_THREAD_FLAGS,
    })
    this.filePrefix = `thread-${this.#worker.threadId}-`
    // The process may end while workers are idle.
    this.#worker.unref()
    for (const stream of [this.#worker.stdout, this.#worker.stderr]) {
      stream.setEncoding('utf8')
      stream.on('data', (text: string) => events.onConsole(text))
    }
    this.#worker.on('message', (message: FromWorker) => events.onMessage(message))
    this.#worker.on('error', (error: Error) => {
      this.#lastError = error
    })
    this.#worker.on('exit', code => this.#onWorkerExit(code))
  }

  post(message: ToWorker): void {
    if (message.type === 'run') this.#batch = message.batch
    if (message.type !== 'chunk') return this.#worker.postMessage(message)
    // Copy before the transfer, since the chunk may be a view of a much larger buffer.
    const bytes = new Uint8Array(message.bytes)
    this.#worker.postMessage({ ...message, bytes }, [bytes.buffer])
  }

  closeBatch(batch: number): void {
    this.#events.onBatchClosed(closeBatch(this.#cells, batch))
  }

  stopTask(batch: number, number: number): void {
    stopTask(this.#cells, batch, number)
  }

  watch(isBusy: boolean): void {
    this.#tasks += 1
    if (isBusy) {
      this.#heapTimer ??= setInterval(() => this.#checkHeap(), HEAP_CHECK_MS).unref()
    } else {
      clearInterval(this.#heapTimer)
      this.#heapTimer = undefined
    }
  }

  /** Every thread reads the same shared memory, or the same file. */
  cacheLocation({ chunks, file }: CachedPartition): CacheLocation | undefined {
    if (chunks !== undefined) return { chunks }
    return file === undefined ? undefined : { file: file.path, fileBytes: file.sizeBytes }
  }

  async kill(): Promise<void> {
    await terminateGuarded(this.#worker, guardCell(this.#cells))
  }

  /**
   * V8 aborts the whole process when one allocation (a Map that doubles) takes a thread's heap far over its limit. So
   * the limit is twice the task's, and this check kills the thread earlier. Garbage grows a heap to halfway between its
   * live size and the limit, so a task within its own limit stays below 1.5 times that.
   */
  #checkHeap(): void {
    const task = this.#tasks
    this.#worker.getHeapStatistics().then(
      ({ used_heap_size: usedBytes }) => {
        if (this.#tasks !== task || usedBytes <= 1.5 * this.#heapBytes) return
        this.#outOfMemory = true
        void this.kill()
      },
      () => {
        // It has ended meanwhile.
      },
    )
  }

  #onWorkerExit(code: number): void {
    this.#forcedExit[Symbol.dispose]()
    clearInterval(this.#heapTimer)
    this.#events.onExit({
      begun: closeBatch(this.#cells, this.#batch),
      // Counted in shared memory, so it is exact even after a crash.
      unreportedLines: takeUnreported(outputCounts(this.#cells)),
      cause: this.#causeOfDeath(code),
    })
  }

  #causeOfDeath(code: number): WorkerEnd['cause'] {
    const { code: reasonCode } = (this.#lastError ?? {}) as { code?: string }
    if (this.#outOfMemory || reasonCode === 'ERR_WORKER_OUT_OF_MEMORY')
      return { type: 'memory', limitBytes: this.#heapBytes }
    return { type: 'crash', reason: this.#lastError?.message ?? `the worker thread exited with code ${code}` }
  }
}
