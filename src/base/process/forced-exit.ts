import { isMainThread } from 'node:worker_threads'
import { succeeds } from '../fallbacks.ts'

/**
 * An exiting Node waits for libuv's threads, and terminates its worker threads. The first hangs if DuckDB waits there
 * for a JavaScript function, and the second aborts if a worker is using DuckDB. So in those cases, the process replaces
 * itself with one that only exits with the same code.
 */

const conditions = new Set<() => boolean>()
let isListening = false
/** The uncaught error that ends the process. Node prints it only after the `exit` listeners. */
let fatal: { error: unknown } | undefined

/** Until disposal, an exit skips Node's own shutdown if `isBlocked` then returns true. */
export function forceExitIf(isBlocked: () => boolean): Disposable {
  if (isMainThread && !isListening)
    process.prependListener('exit', onExit).on('uncaughtExceptionMonitor', onUncaught)
  isListening = true
  conditions.add(isBlocked)
  return { [Symbol.dispose]: () => void conditions.delete(isBlocked) }
}

function onUncaught(error: unknown): void {
  const isHandled =
    process.listenerCount('uncaughtException') > 0 || process.hasUncaughtExceptionCaptureCallback()
  if (!isHandled) fatal = { error }
}

function onExit(code: number): void {
  if (process.execve === undefined || !conditions.values().some(isBlocked => isBlocked())) return
  const listeners = process.listeners('exit')
  // A listener may call it to change the code, which would begin Node's own shutdown.
  process.exit = (given = process.exitCode ?? code) => replaceProcess(Number(given))
  try {
    if (fatal !== undefined) console.error(fatal.error)
    // Node will not get to the listeners after this one.
    for (const listener of listeners.slice(listeners.indexOf(onExit) + 1)) listener.call(process, code)
  } catch (error) {
    process.exitCode ||= 1
    console.error(error)
  } finally {
    replaceProcess(Number(process.exitCode ?? code))
  }
}

function replaceProcess(code: number): never {
  // This fails if the terminal is gone.
  succeeds(() => process.stdin.isRaw && process.stdin.setRawMode(false))
  const args = [process.execPath, '--eval', `process.exit(${code})`]
  return process.execve!(process.execPath, args, { ...process.env, NODE_OPTIONS: '' })
}
