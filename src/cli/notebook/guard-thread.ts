import { Session } from 'node:inspector'
import { setTimeout as wait } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { runForMainThread, type BlockingRequest } from './children/blocking-child.ts'
import { NOTEBOOK } from './config.ts'
import type { Connection } from './protocol/connection-file.ts'
import { Wire, type Message } from './protocol/wire.ts'
import type { Frames } from './protocol/zmtp-frames.ts'
import { ZmtpSocket } from './protocol/zmtp-socket.ts'
import { processExists } from '../../base/process/process-exists.ts'

/**
 * A watchdog and I/O thread that stays responsive while a cell blocks the main thread. It owns all sockets, so output
 * and heartbeats continue, and a cell terminated while printing leaves no partial message. If the main thread ignores
 * an interrupt, this thread terminates the running code.
 */

export interface GuardData {
  connection: Connection
  parentPid: number
}

interface Sender {
  channel: 'shell' | 'control'
  identity: string
}

export type FromGuard =
  | { type: 'listening' | 'orphaned' | 'probe' }
  | { type: 'request'; message: Message; from: Sender }

export type ToGuard =
  | { type: 'awake' }
  | { type: 'reply'; frames: Frames; to: Sender }
  | { type: 'publish'; frames: Frames }
  | { type: 'spawn'; request: BlockingRequest }

const SUBSCRIBE = 1
const PARENT_EVERY_MS = 1_000
const POLL_MS = 50
/** A main thread that uses no processor time is blocked, or the machine is starved. It gets this long. */
const BLOCKED_MS = 10_000

const { connection, parentPid }: GuardData = workerData
const wire = new Wire(connection.signing)
/** Is aborted when the main thread has answered the probe. */
let waking: AbortController | undefined
/**
 * Stops the child process that the main thread waits for. It stays aborted until the main thread acknowledges the
 * interrupt.
 */
let interrupt = new AbortController()

const heartbeat: ZmtpSocket = new ZmtpSocket('REP', (frames, from) => heartbeat.send(frames, from))
const iopub = new ZmtpSocket('PUB', welcome)
const routers = {
  shell: new ZmtpSocket('ROUTER', (frames, identity) => receive(frames, { channel: 'shell', identity })),
  control: new ZmtpSocket('ROUTER', (frames, identity) => receive(frames, { channel: 'control', identity })),
}

parentPort?.on('message', (message: ToGuard) => {
  if (message.type === 'reply') routers[message.to.channel].send(message.frames, message.to.identity)
  else if (message.type === 'publish') iopub.send(message.frames)
  else if (message.type === 'spawn') runForMainThread(message.request, interrupt.signal)
  else {
    interrupt = new AbortController()
    waking?.abort()
  }
})

await Promise.all([
  heartbeat.bind(connection.heartbeat),
  iopub.bind(connection.iopub),
  new ZmtpSocket('ROUTER').bind(connection.stdin),
  routers.control.bind(connection.control),
])
// The shell socket is bound last, so that no cell arrives before the main thread gets `listening`.
await routers.shell.bind(connection.shell)
post({ type: 'listening' })

// If Jupyter is killed, it sends no shutdown request.
while (hasParent()) await wait(PARENT_EVERY_MS)
void wake()
post({ type: 'orphaned' })
await wait(BLOCKED_MS)
process.kill(process.pid, 'SIGKILL')

function receive(frames: Frames, from: Sender): void {
  const message = wire.decode(frames)
  if (message === undefined) return
  // Only these two requests may terminate a busy cell; all others wait.
  if (message.type === 'interrupt_request' || message.type === 'shutdown_request') void wake()
  post({ type: 'request', message, from })
}

/** Greets only the new subscriber: jupyter_client fails when two of its sockets get the same greeting. */
function welcome([frame]: Frames, subscriber: string): void {
  if (frame?.[0] !== SUBSCRIBE) return
  const topic = Buffer.from(frame.subarray(1))
  iopub.send([topic, ...wire.encode('iopub_welcome', { subscription: topic.toString() })], subscriber)
}

/** Escalates until the main thread responds: a probe message, then SIGINT, then termination through the inspector. */
async function wake(): Promise<void> {
  if (waking !== undefined) return
  interrupt.abort()
  waking = new AbortController()
  const { signal } = waking
  post({ type: 'probe' })
  await waitForCpuTime(signal)
  // SIGINT breaks a cell that has not awaited anything yet. On Windows it would end the process.
  if (!signal.aborted && process.platform !== 'win32') process.kill(process.pid, 'SIGINT')
  await waitForCpuTime(signal)
  if (!signal.aborted) await terminate()
  waking = undefined
}

/** Counts processor time, so that the kernel's own work on a starved machine is not taken for an endless loop. */
async function waitForCpuTime(signal: AbortSignal): Promise<void> {
  const before = process.cpuUsage()
  for (let waitedMs = 0; waitedMs < BLOCKED_MS && !signal.aborted; waitedMs += POLL_MS) {
    const { user, system } = process.cpuUsage(before)
    if (Math.min(waitedMs, (user + system) / 1_000) >= NOTEBOOK.reactMs) return
    await wait(POLL_MS, undefined, { signal }).catch(() => {})
  }
}

/**
 * Terminates the main thread's running code. The session is closed at once, because Node waits for open ones at exit.
 */
async function terminate(): Promise<void> {
  const session = new Session()
  session.connectToMainThread()
  await new Promise(resolve => session.post('Runtime.terminateExecution', resolve))
  session.disconnect()
}

function hasParent(): boolean {
  return process.platform === 'win32' ? processExists(parentPid) : process.ppid === parentPid
}

function post(message: FromGuard): void {
  parentPort?.postMessage(message)
}
