import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { moduleBeside } from '../../../base/index.ts'
import { humanBytes, humanMs } from '../../../base/units.ts'
import { childEnvironment, killGroup, WATCH_DESCRIPTOR } from '../../child-processes.ts'
import type { AttemptEnd } from '../../messages/run-messages.ts'
import { SHOAL_ROOT } from '../../packages/installed-packages.ts'
import { RUNS } from '../../run-config.ts'

export interface ProgramProcessOptions {
  file: string
  args: readonly string[]
  cwd: string
  variables: Record<string, string>
  memoryBytes: number
  timeoutMs: number | undefined
  onOutput(stream: 'stdout' | 'stderr', text: string): void
  /** Asks the program to exit, and kills it after `RUNS.exitMs`. */
  cancelled: AbortSignal
  /** Kills it at once. */
  stopped: AbortSignal
}

/** Characters of the last error output that may explain a failure. */
const STDERR_TAIL = 8_192
/** The exit code of `shoal run` after SIGINT or SIGTERM. */
const EXIT_INTERRUPTED = 130
/** The signals with which an operator, or a machine that shuts down, ends a process. */
const OUTSIDE_SIGNALS = new Set(['SIGKILL', 'SIGTERM', 'SIGINT', 'SIGHUP'])

/**
 * Runs `shoal run FILE` in a process group of its own, which ends with the program and with this peer.
 * @throws if the process cannot be started
 */
export async function runProgramProcess(options: ProgramProcessOptions): Promise<AttemptEnd> {
  const { file, args, cwd, variables, memoryBytes, timeoutMs, stopped } = options
  const preload = `${moduleBeside(import.meta.url, 'program-preload').href}?memoryBytes=${memoryBytes}`
  const heapMb = Math.floor((memoryBytes * RUNS.heapShare) / 2 ** 20)
  const flags = [`--max-old-space-size=${heapMb}`, `--import=${preload}`]
  const command = [join(SHOAL_ROOT, 'bin', 'shoal.js'), 'run', '--print', file, ...args]
  const child = spawn(process.execPath, [...flags, ...command], {
    cwd,
    env: { ...childEnvironment(), ...variables },
    stdio: ['ignore', 'pipe', 'pipe', 'ignore', 'pipe'],
    detached: process.platform !== 'win32',
    windowsHide: true,
  })
  // Without free file descriptors there are no pipes, and only an event tells why.
  if (child.pid === undefined) await once(child, 'spawn')
  const closed = Promise.withResolvers<void>()
  child.once('close', () => closed.resolve())
  const exited = once(child, 'exit')
  let stderr = ''
  let isOverLimit = false
  for (const stream of child.stdio) stream?.on('error', () => {})
  child.stdout?.setEncoding('utf8').on('data', (text: string) => options.onOutput('stdout', text))
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-STDERR_TAIL)
    options.onOutput('stderr', text)
  })
  child.stdio[WATCH_DESCRIPTOR]?.on('data', () => (isOverLimit = true))

  const timeout = timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs)
  const cancelled = timeout === undefined ? options.cancelled : AbortSignal.any([options.cancelled, timeout])
  let isTerminated = false
  let timer: NodeJS.Timeout | undefined
  const kill = (): void => killGroup(child.pid)
  const terminate = (): void => {
    isTerminated = true
    child.kill('SIGTERM')
    timer = setTimeout(kill, RUNS.exitMs)
  }
  cancelled.addEventListener('abort', terminate)
  stopped.addEventListener('abort', kill)
  try {
    await exited
  } finally {
    cancelled.removeEventListener('abort', terminate)
    stopped.removeEventListener('abort', kill)
    clearTimeout(timer)
    kill()
  }
  // A subprocess that has left the group may hold the pipes open.
  timer = setTimeout(() => child.stdio.forEach(stream => stream?.destroy()), RUNS.exitMs)
  await closed.promise
  clearTimeout(timer)

  const { exitCode, signalCode } = child
  if (isOverLimit || (signalCode === 'SIGABRT' && stderr.includes('heap out of memory'))) {
    const reason = `it exceeded its ${humanBytes(memoryBytes)} of memory: collect less, or submit it with a larger --memory`
    return { outcome: 'failed', reason }
  }
  if (isTerminated && timeout?.aborted === true)
    return { outcome: 'failed', reason: `it exceeded its --timeout of ${humanMs(timeoutMs ?? 0)}` }
  if (exitCode === 0) return { outcome: 'done', exitCode }
  if (exitCode === EXIT_INTERRUPTED) return { outcome: 'lost', reason: 'its process was interrupted' }
  if (exitCode !== null) return { outcome: 'failed', exitCode, reason: failureIn(stderr, exitCode) }
  const reason = `its process was ended by ${signalCode}`
  return { outcome: OUTSIDE_SIGNALS.has(String(signalCode)) ? 'lost' : 'failed', reason }
}

/** The last error that `shoal run` has reported. */
function failureIn(stderr: string, exitCode: number): string {
  const reported = [...stripVTControlCharacters(stderr).matchAll(/^error:? (.+)/gm)].at(-1)?.[1]
  return reported ?? `it exited with code ${exitCode}`
}
