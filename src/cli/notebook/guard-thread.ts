import { Session } from 'node:inspector'
import { setTimeout as wait } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { NOTEBOOK } from './config.ts'
import type { Connection } from './protocol/connection-file.ts'
import { Wire } from './protocol/wire.ts'
import type { Frames } from './protocol/zmtp-frames.ts'
import { ZmtpSocket } from './protocol/zmtp-socket.ts'

/**
 * The thread that stays awake while a cell keeps the main thread busy. It answers heartbeats and passes the control channel on.
 * When the main thread does not react to an interrupt, this one ends what runs there.
 */

export interface GuardData {
  connection: Connection
  parentPid: number
}

export type FromGuard =
  | { type: 'listening' | 'orphaned' | 'probe' }
  | { type: 'request'; frames: Frames; from: string }
export type ToGuard = { type: 'awake' } | { type: 'reply'; frames: Frames; to: string }

const PARENT_EVERY_MS = 1_000
const POLL_MS = 50
/** A main thread that uses no processor time is blocked, or the machine is starved. It gets this long. */
const BLOCKED_MS = 10_000

const { connection, parentPid }: GuardData = workerData
const wire = new Wire(connection.signing)
/** Is aborted when the main thread has answered the probe. */
let waking: AbortController | undefined

const heartbeat: ZmtpSocket = new ZmtpSocket('REP', (frames, from) => heartbeat.send(frames, from))
const control = new ZmtpSocket('ROUTER', (frames, from) => {
  const type = wire.decode(frames)?.type
  if (type === undefined) return
  // Frontends ask other things here, too. A cell that delays those answers must be left alone.
  if (type === 'interrupt_request' || type === 'shutdown_request') void wake()
  tell({ type: 'request', frames, from })
})

parentPort?.on('message', (message: ToGuard) => {
  if (message.type === 'reply') control.send(message.frames, message.to)
  else waking?.abort()
})

await Promise.all([heartbeat.bind(connection.heartbeat), control.bind(connection.control)])
tell({ type: 'listening' })

// A Jupyter that is killed cannot tell its kernels to end.
while (hasParent()) await wait(PARENT_EVERY_MS)
void wake()
tell({ type: 'orphaned' })
await wait(BLOCKED_MS)
process.kill(process.pid, 'SIGKILL')

/** Takes ever harder ways until the main thread reads its messages. */
async function wake(): Promise<void> {
  if (waking !== undefined) return
  waking = new AbortController()
  const { signal } = waking
  tell({ type: 'probe' })
  await untilSpent(signal)
  // SIGINT breaks a cell that has not awaited anything yet. On Windows it would end the process.
  if (!signal.aborted && process.platform !== 'win32') process.kill(process.pid, 'SIGINT')
  await untilSpent(signal)
  if (!signal.aborted) await terminate()
  waking = undefined
}

/** Counts processor time, so that the kernel's own work on a starved machine is not taken for an endless loop. */
async function untilSpent(signal: AbortSignal): Promise<void> {
  const before = process.cpuUsage()
  for (let waitedMs = 0; waitedMs < BLOCKED_MS && !signal.aborted; waitedMs += POLL_MS) {
    const { user, system } = process.cpuUsage(before)
    if (Math.min(waitedMs, (user + system) / 1_000) >= NOTEBOOK.reactMs) return
    await wait(POLL_MS, undefined, { signal }).catch(() => {})
  }
}

/** Ends whatever the main thread runs. The session is open for this moment only, as Node waits at its exit for open ones. */
async function terminate(): Promise<void> {
  const session = new Session()
  session.connectToMainThread()
  await new Promise(resolve => session.post('Runtime.terminateExecution', resolve))
  session.disconnect()
}

function hasParent(): boolean {
  if (process.platform !== 'win32') return process.ppid === parentPid
  try {
    return process.kill(parentPid, 0)
  } catch {
    return false
  }
}

function tell(message: FromGuard): void {
  parentPort?.postMessage(message)
}
