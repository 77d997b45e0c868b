import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process'
import { Readable, Writable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { getSystemErrorMap } from 'node:util'
import { MessageChannel, receiveMessageOnPort, type MessagePort } from 'node:worker_threads'
import { NOTEBOOK } from '../config.ts'
import { HAS_GROUPS, superviseGroup } from './process-group.ts'

/** A synchronous child runs on the guard thread, which can pass its output on and stop it while the main thread waits. */

export interface Command {
  file: string
  args: string[]
  options: SpawnOptions
  /** The slots whose pipes stand for inherited streams. The call does not wait for background processes that hold them. */
  inherited: number[]
  input: Uint8Array | undefined
  timeoutMs: number | undefined
  killSignal: number | undefined
}

export interface BlockingRequest {
  command: Command
  port: MessagePort
  /** A futex on which the main thread waits for reports. */
  reportCount: Int32Array
}

export type SendToGuard = (request: BlockingRequest) => void

export interface End {
  /** 0 if the child has not started. */
  pid: number
  status: number | null
  signal: string | null
  /** A libuv error number. */
  error: number | undefined
  wasInterrupted: boolean
}

interface Output {
  fd: number
  chunk: Uint8Array
}

type Report = Output | End

interface Waiter {
  signal: AbortSignal
  /** @returns false to stop the child, which has written too much */
  onChunk(fd: number, chunk: Uint8Array): boolean
  /** Stands in for timers, which cannot fire. */
  onIdle(): void
}

/** Blocks the main thread until the child has ended. What its background processes write later still goes to `onChunk`. */
export function waitForChild(command: Command, toGuard: SendToGuard, waiter: Waiter): End {
  const { port1, port2 } = new MessageChannel()
  const reportCount = new Int32Array(new SharedArrayBuffer(4))
  toGuard({ command, port: port2, reportCount })
  // A SIGINT for the kernel unwinds this loop without running any `finally`.
  const close = (): void => port1.close()
  waiter.signal.addEventListener('abort', close)
  const take = ({ fd, chunk }: Output): void => port1.postMessage(waiter.onChunk(fd, chunk) ? fd : 'full')
  for (;;) {
    const seen = Atomics.load(reportCount, 0)
    const report: Report | undefined = receiveMessageOnPort(port1)?.message
    if (report === undefined) {
      if (Atomics.wait(reportCount, 0, seen, NOTEBOOK.flushMs) === 'timed-out') waiter.onIdle()
    } else if ('chunk' in report) {
      take(report)
    } else {
      port1.on('message', take).once('close', () => waiter.signal.removeEventListener('abort', close))
      return report
    }
  }
}

/** The guard's side. A stream pauses until the main thread has taken its last chunk. */
export function runForMainThread(
  { command, port, reportCount }: BlockingRequest,
  interrupt: AbortSignal,
): void {
  const report = (message: Report): void => {
    port.postMessage(message)
    Atomics.add(reportCount, 0, 1)
    Atomics.notify(reportCount, 0)
  }
  const end = (how: Partial<End>): void =>
    report({
      pid: 0,
      status: null,
      signal: null,
      error: undefined,
      wasInterrupted: interrupt.aborted,
      ...how,
    })
  const refuse = (error?: unknown): void => {
    end(error === undefined ? {} : { error: errnoOf(Reflect.get(Object(error), 'code')) })
    port.close()
  }
  if (interrupt.aborted) return refuse()
  let child: ChildProcess
  try {
    child = spawn(command.file, command.args, { ...command.options, detached: HAS_GROUPS })
  } catch (error) {
    return refuse(error)
  }
  const { pid } = child
  // Later errors are signals that could not be sent.
  child.on('error', pid === undefined ? refuse : () => {})
  if (pid === undefined) return

  const stopping = new AbortController()
  const stop = (): void => stopping.abort()
  interrupt.addEventListener('abort', stop)
  superviseGroup(child, stopping.signal)
  const own = child.stdio.filter((_stream, fd) => !command.inherited.includes(fd))
  let error: number | undefined
  const fail = (code: string): void => {
    error ??= errnoOf(code)
    child.kill(command.killSignal)
    for (const stream of own) stream?.destroy()
  }
  const timer = command.timeoutMs
    ? setTimeout(fail, Math.min(command.timeoutMs, 2 ** 31 - 1), 'ETIMEDOUT')
    : undefined
  let isDraining = false
  const resume = (stream: unknown): void => {
    if (stream instanceof Readable) stream.resume()
  }
  for (const [fd, stream] of child.stdio.entries()) {
    // A child need not read its input.
    stream?.on('error', () => {})
    if (fd === 0 && stream instanceof Writable) stream.end(command.input)
    else if (stream instanceof Readable)
      stream.on('data', (chunk: Uint8Array) => {
        if (!isDraining) stream.pause()
        report({ fd, chunk })
      })
  }
  port.on('message', (taken: number | 'full') =>
    taken === 'full' ? fail('ENOBUFS') : resume(child.stdio[taken]),
  )
  port.on('close', () => {
    // Nothing consumes chunks any more, and a paused stream would never close.
    for (const stream of child.stdio) stream?.destroy()
    stop()
  })

  const closed = eventOf(child, 'close')
  const finish = async (): Promise<void> => {
    await Promise.all([
      eventOf(child, 'exit'),
      ...own.map(async stream => stream && eventOf(stream, 'close')),
    ])
    clearTimeout(timer)
    // After an interrupt the whole group gets its time to end.
    if (stopping.signal.aborted) await closed
    // All that the child has written is in the pipes now, and one whole turn of the event loop reads it.
    isDraining = true
    child.stdio.forEach(resume)
    await nextTurn()
    await nextTurn()
    isDraining = false
    // The interrupt of a later cell must leave background processes alone.
    interrupt.removeEventListener('abort', stop)
    end({ pid, status: child.exitCode, signal: child.signalCode, error })
    await closed
    port.close()
  }
  void finish()
}

/** Unlike `events.once`, it does not fail with an 'error' event. */
function eventOf(emitter: NodeJS.EventEmitter, name: string): Promise<void> {
  return new Promise(resolve => emitter.once(name, () => resolve()))
}

export function errnoOf(code: unknown): number {
  const errors = [...getSystemErrorMap()]
  const find = (wanted: unknown): number | undefined => errors.find(([, [name]]) => name === wanted)?.[0]
  return find(code) ?? find('UNKNOWN')!
}
