import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { raceAbort, sleep } from '../../../base/deadline.ts'
import { ShoalError } from '../../../base/errors.ts'
import { PROGRAM } from '../own-program.ts'
import type { Cell } from './cell.ts'

const IS_WINDOWS = process.platform === 'win32'
/** How long an interrupted command may take to end by itself. */
const GRACE_MS = 3_000

/** Runs one line of the shell, with its output in the cell. @throws COMMAND_FAILED, or the cell's interrupt */
export async function runShell(command: string, { output, signal }: Cell): Promise<void> {
  signal.throwIfAborted()
  // In a process group of its own, an interrupt reaches all that the shell has started.
  const child = spawn(withOwnShoal(command), {
    shell: true,
    detached: !IS_WINDOWS,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  for (const stream of ['stdout', 'stderr'] as const)
    child[stream].setEncoding('utf8').on('data', (text: string) => output.write(stream, text))
  const closed = once(child, 'close')
  const kill = (): void => signalGroup(child, 'SIGKILL')
  process.once('exit', kill)
  try {
    await raceAbort(closed, signal)
  } catch (error) {
    signalGroup(child, 'SIGINT')
    await Promise.race([closed, sleep(GRACE_MS)])
    kill()
    throw error
  } finally {
    process.off('exit', kill)
  }
  if (child.exitCode === 0) return
  const reason = `ended with ${child.signalCode ?? `exit code ${child.exitCode}`}`
  throw new ShoalError('COMMAND_FAILED', { command, reason }, `\`${command}\` ${reason}`)
}

/** Makes `shoal` mean this installation, which need not be on the PATH. */
function withOwnShoal(command: string): string {
  if (IS_WINDOWS) return command.replace(/^shoal(?=\s|$)/, () => `"${process.execPath}" "${PROGRAM}"`)
  const quoted = (word: string): string => `'${word.replaceAll("'", String.raw`'\''`)}'`
  return `shoal() { ${quoted(process.execPath)} ${quoted(PROGRAM)} "$@"; }; ${command}`
}

function signalGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(IS_WINDOWS ? pid : -pid, signal)
  } catch {
    // The group has ended.
  }
}
