import { flushCompileCache } from 'node:module'
import { Socket } from 'node:net'
import { parentPort, workerData } from 'node:worker_threads'
import { CpuRecorder, type RecorderCall } from './profiling/cpu-recorder.ts'
import { residentBytes } from './resident-bytes.ts'
import { WATCHDOG, watchdogMessage, WatchdogReader } from './watchdog-protocol.ts'
import {
  answerRequest,
  closeBatch,
  unreportedLines,
  setMemoryPressure,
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
/** Without tasks the interval doubles up to this. Timers that a task left behind may still take memory. */
const IDLE_STATE_EVERY_MS = 30_000
/** Smaller increases of CPU time are not reported, so that an idle worker does not wake the peer. */
const CPU_REPORT_STEP_MS = 50
const MIB = 2 ** 20

const { cells } = workerData as { cells: WorkerCells }
const pipe = new Socket({ fd: WATCH_DESCRIPTOR, readable: true, writable: true })
const reader = new WatchdogReader()

/** Kills the process group, which includes the tasks' subprocesses. */
function endAll(): void {
  try {
    process.kill(-process.pid, 'SIGKILL')
  } catch {
    process.kill(process.pid, 'SIGKILL')
  }
}

pipe.on('error', endAll)
pipe.on('close', endAll)
pipe.on('data', (chunk: Uint8Array) => {
  for (const [kind, first, second] of reader.push(chunk)) {
    if (kind === WATCHDOG.closeBatch)
      pipe.write(watchdogMessage(WATCHDOG.batchClosed, first, closeBatch(cells, first)))
    else if (kind === WATCHDOG.stopTask) stopTask(cells, first, second)
    else if (kind === WATCHDOG.granted) answerRequest(cells, first, second === 1)
    else if (kind === WATCHDOG.shortage) setMemoryPressure(cells, first === 1)
    else if (kind === WATCHDOG.monitor) {
      isMonitored = first === 1
      if (isMonitored && intervalMs > STATE_EVERY_MS) sampleAfter(STATE_EVERY_MS)
    }
  }
})

const recorder = new CpuRecorder('main thread')

/** Forwards the memory requests of the main thread, and samples it on request. */
parentPort!.on('message', (call: { type: 'want'; request: number; mib: number } | RecorderCall) => {
  if (call.type === 'want') pipe.write(watchdogMessage(WATCHDOG.want, call.request, call.mib))
  else if (call.type === 'take') {
    const { request, durationMsMin } = call
    void recorder.take(durationMsMin).then(profile => parentPort!.postMessage({ request, profile }))
  } else recorder[call.type]()
})

// Without the cache, each watchdog would load the type stripper, which takes five times as much memory as the rest.
flushCompileCache()

let reportedMib = 0
let reportedLines = 0
let reportedMs = 0
let isMonitored = false
let intervalMs = STATE_EVERY_MS
let timer = setTimeout(sample, intervalMs)

function sampleAfter(ms: number): void {
  clearTimeout(timer)
  intervalMs = ms
  timer = setTimeout(sample, ms)
}

function sample(): void {
  sampleAfter(isMonitored ? STATE_EVERY_MS : Math.min(2 * intervalMs, IDLE_STATE_EVERY_MS))
  const { user, system } = process.cpuUsage()
  const ms = Math.round((user + system) / 1_000)
  if (ms - reportedMs >= CPU_REPORT_STEP_MS) {
    reportedMs = ms
    pipe.write(watchdogMessage(WATCHDOG.processor, ms, 0))
  }
  const mib = Math.round(residentBytes() / MIB)
  const lines = unreportedLines(cells)
  if (mib === reportedMib && lines === reportedLines) return
  reportedMib = mib
  reportedLines = lines
  pipe.write(watchdogMessage(WATCHDOG.state, mib, lines))
}
