import { once } from 'node:events'
import { flushCompileCache } from 'node:module'
import { Socket } from 'node:net'
import { Worker } from 'node:worker_threads'
import { moduleBeside } from '../../../base/index.ts'
import { collectGarbage } from '../../../base/process/garbage.ts'
import { largestGrantBytes } from '../../../rdd/worker.ts'
import { raiseOomScore } from '../../child-processes.ts'
import { growHeaps, keepHiddenClasses } from '../../garbage-collection.ts'
import { HeapShrinker } from './heap-shrinker.ts'
import { MessagePipe } from './message-pipe.ts'
import { watchdogRecorder } from './profiling/watchdog-recorder.ts'
import { residentBytes } from './resident-bytes.ts'
import { hasMemoryPressure, waitForAnswer, workerCells, type WorkerCells } from './worker-cells.ts'
import type { WorkerMemory, WorkerPort } from './worker-port.ts'
import {
  PIPE_LOST_CODE,
  type FirstMessage,
  type FromWorker,
  type ProcessSettings,
  type ToWorker,
} from './worker-protocol.ts'

/** The peer holds the other end of this pipe. */
const PIPE_DESCRIPTOR = 3
const MIB = 2 ** 20
/** More than the pipe holds. By itself Node reads 64 KiB at a time, each into a new buffer. */
const READ_BYTES = 256 * 1024
/** The granularity of memory requests, so that few of them interrupt a task. */
const REQUEST_STEP_MIB = 16
/** A request that a busy peer does not answer in this time counts as refused, and the task spills. */
const ANSWER_TIMEOUT_MS = 50
/** Smaller map outputs take less time through the pipe than as a file of their own. */
const FILE_BYTES_MIN = MIB

/** Creates the port of a worker process. The peer's first message carries the settings. */
export async function processPort(): Promise<WorkerPort> {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    // Service managers signal every process, but only the peer may stop a worker.
    process.on(signal, () => {})
  }
  raiseOomScore()
  const cells = workerCells()
  const watchdog = new Worker(moduleBeside(import.meta.url, 'watchdog-thread'), {
    workerData: { cells },
    execArgv: [],
  })
  watchdog.unref()
  const online = once(watchdog, 'online')
  const buffer = Buffer.allocUnsafeSlow(READ_BYTES)
  const callback = (bytes: number): boolean => {
    messages.readFrom(buffer.subarray(0, bytes))
    return true
  }
  const pipe = new Socket({
    fd: PIPE_DESCRIPTOR,
    readable: true,
    writable: true,
    onread: { buffer, callback },
  })
  // Save the original, because process.exit is later replaced by a function that throws.
  const exit = process.exit.bind(process)
  const end = (): void => exit(PIPE_LOST_CODE)
  pipe.on('error', end)
  pipe.on('close', end)
  const begun = Promise.withResolvers<ProcessSettings>()
  let onMessage: ((message: ToWorker) => void) | undefined
  const waiting: ToWorker[] = []
  const messages = new MessagePipe<FromWorker, FirstMessage | ToWorker>(pipe, {
    onMessage(message) {
      // Its tasks may have loaded more of the program.
      if (message.type === 'forget-job') flushCompileCache()
      if (message.type === 'settings') begun.resolve(message.settings)
      else if (onMessage === undefined) waiting.push(message)
      else onMessage(message)
    },
    onBroken(error, unhandled) {
      if (unhandled === undefined) return end()
      // The peer logs what a worker writes here.
      process.stderr.write(`a worker failed to handle the message '${unhandled.type}': ${error.stack}\n`)
      exit(1)
    },
  })
  // Node writes the cache on a normal exit, which a worker never has. It cuts the next worker's start-up to a third.
  flushCompileCache()
  const { totalBytes, shareBytes, copiedBytesMax, ...settings } = await begun.promise
  // A thread that starts under changed V8 flags cannot use Node's cached code, and takes three times as long.
  await online
  growHeaps(totalBytes)
  keepHiddenClasses()
  return {
    settings,
    cells,
    memory: requestedMemory(shareBytes, largestGrantBytes(settings), cells, watchdog),
    recorder: watchdogRecorder(watchdog),
    copiedBytesMax,
    fileBytesMin: FILE_BYTES_MIN,
    filePrefix: `process-${process.pid}-`,
    post: message => messages.send(message),
    listen(listener) {
      onMessage = listener
      for (const message of waiting.splice(0)) listener(message)
    },
  }
}

/** Requests memory beyond the worker's share through the watchdog thread, since the task blocks this event loop. */
function requestedMemory(
  shareBytes: number,
  largestBytes: number,
  cells: WorkerCells,
  watchdog: Worker,
): WorkerMemory {
  let grantedBytes = shareBytes
  let requests = 0
  const ask = (bytes: number): number => {
    requests = (requests % 2 ** 29) + 1
    watchdog.postMessage({ type: 'want', request: requests, mib: bytes / MIB })
    return requests
  }
  const shrinker = new HeapShrinker({
    nowMs: () => performance.now(),
    residentBytes,
    shrink: () => collectGarbage('all'),
  })
  return {
    trim() {
      if (hasMemoryPressure(cells)) shrinker.onPressure()
    },
    resize(totalBytes, isNeeded = false) {
      if (totalBytes <= shareBytes) {
        if (grantedBytes > shareBytes) ask(0)
        grantedBytes = shareBytes
        return true
      }
      if (totalBytes <= grantedBytes) return true
      if (!isNeeded && hasMemoryPressure(cells)) return false
      // Rounding must not turn a request into one that is never granted, or into a loan.
      const stepBytes = totalBytes + REQUEST_STEP_MIB * MIB > largestBytes ? MIB : REQUEST_STEP_MIB * MIB
      const wantedBytes = Math.ceil(totalBytes / stepBytes) * stepBytes
      if (waitForAnswer(cells, ask(wantedBytes), ANSWER_TIMEOUT_MS)) {
        grantedBytes = wantedBytes
        return true
      }
      // Undo the request, in case it is granted after the timeout.
      ask(grantedBytes > shareBytes ? grantedBytes : 0)
      return false
    },
  }
}
