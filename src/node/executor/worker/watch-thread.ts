import { flushCompileCache } from 'node:module'
import { Socket } from 'node:net'
import { parentPort, workerData } from 'node:worker_threads'
import { residentBytes } from './resident-bytes.ts'
import { WATCH, watchMessage, WatchReader } from './watch-line.ts'
import {
  answerRequest,
  closeHand,
  linesUntold,
  setShortage,
  stopTask,
  type WorkerCells,
} from './worker-cells.ts'

/**
 * The watchdog thread of a worker process. It answers the peer while a task blocks the main thread, and kills the
 * process when the peer is gone. It loads very little, because every worker has one.
 */

/** The peer holds the other end of this pipe. */
const WATCH_DESCRIPTOR = 4
/** At 1 GB/s, a task can exceed its memory by 100 MB before the peer knows. */
const STATE_EVERY_MS = 100
/** Smaller increases of CPU time are not reported, so that an idle worker does not wake the peer. */
const TOLD_PROCESSOR_MS = 50
const MIB = 2 ** 20

const { cells } = workerData as { cells: WorkerCells }
const line = new Socket({ fd: WATCH_DESCRIPTOR, readable: true, writable: true })
const reader = new WatchReader()

/** Kills the process group, which includes the tasks' subprocesses. */
function endAll(): void {
  try {
    process.kill(-process.pid, 'SIGKILL')
  } catch {
    process.kill(process.pid, 'SIGKILL')
  }
}

line.on('error', endAll)
line.on('close', endAll)
line.on('data', (chunk: Uint8Array) => {
  for (const [kind, first, second] of reader.push(chunk)) {
    if (kind === WATCH.closeHand) line.write(watchMessage(WATCH.handClosed, first, closeHand(cells, first)))
    else if (kind === WATCH.stopTask) stopTask(cells, first, second)
    else if (kind === WATCH.granted) answerRequest(cells, first, second === 1)
    else if (kind === WATCH.shortage) setShortage(cells, first === 1)
  }
})

/** Forwards the memory requests of the main thread. */
parentPort!.on('message', ({ request, mib }: { request: number; mib: number }) => {
  line.write(watchMessage(WATCH.want, request, mib))
})

// Without the cache, each watchdog would load the type stripper, which takes five times as much memory as the rest.
flushCompileCache()

let toldMib = 0
let toldLines = 0
let toldMs = 0
setInterval(() => {
  const { user, system } = process.cpuUsage()
  const ms = Math.round((user + system) / 1_000)
  if (ms - toldMs >= TOLD_PROCESSOR_MS) {
    toldMs = ms
    line.write(watchMessage(WATCH.processor, ms, 0))
  }
  const mib = Math.round(residentBytes() / MIB)
  const lines = linesUntold(cells)
  if (mib === toldMib && lines === toldLines) return
  toldMib = mib
  toldLines = lines
  line.write(watchMessage(WATCH.state, mib, lines))
}, STATE_EVERY_MS)
