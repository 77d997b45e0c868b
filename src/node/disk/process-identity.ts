import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { orUndefined, ShoalError } from '../../base/index.ts'
import { processExists } from '../../base/process/process-exists.ts'

/** Identifies a process. The pid alone does not, because pids are reused. */
export interface ProcessRun {
  pid: number
  startTime: string
}

/** The start time of a process that exists, where the system does not say when it started. */
export const UNKNOWN_START = 'unknown'
const PS_TIMEOUT_MS = 10_000

/** True while the process runs, or may be running; false also for a zombie. */
export function isRunning({ pid, startTime }: ProcessRun): boolean {
  const now = startTimeOf(pid)
  return now === startTime || (now !== undefined && [now, startTime].includes(UNKNOWN_START))
}

/** Signals the process, but never another that has reused its pid. @throws DATA_DIR_LOCKED if it cannot tell */
export function signalProcess(
  { pid, startTime }: ProcessRun,
  signal: NodeJS.Signals,
  directory: string,
): void {
  const now = startTimeOf(pid)
  if (now !== undefined && [now, startTime].includes(UNKNOWN_START)) {
    const text = `cannot tell whether process ${pid} is a peer of ${directory}, because \`ps\` does not work here: check it, and stop it yourself`
    throw new ShoalError('DATA_DIR_LOCKED', { directory, pid }, text)
  }
  if (now === startTime) orUndefined(() => process.kill(pid, signal))
}

/** False on macOS. */
export const hasProc = startTimeFromProc(process.pid) !== undefined

/** In clock ticks since boot, or without /proc in seconds since 1970. Undefined if the process is gone or a zombie. */
export const startTimeOf = hasProc ? startTimeFromProc : startTimeFromPs

function startTimeFromProc(pid: number): string | undefined {
  const stat = orUndefined(() => readFileSync(`/proc/${pid}/stat`, 'utf8'))
  if (stat === undefined) return undefined
  // The second field is the command in parentheses, which may hold anything.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return fields[0] === 'Z' || fields[0] === 'X' ? undefined : fields[19]
}

function startTimeFromPs(pid: number): string | undefined {
  if (!processExists(pid)) return undefined
  // The output depends on time zone and locale, in which a peer and a later command may differ.
  const env = { PATH: '/bin:/usr/bin', TZ: 'UTC', LC_ALL: 'C' }
  const args = ['-o', 'state=', '-o', 'lstart=', '-p', String(pid)]
  const line = orUndefined(
    () => spawnSync('ps', args, { env, encoding: 'utf8', timeout: PS_TIMEOUT_MS }).stdout,
  )
  const [state, ...date] = (line ?? '').trim().split(/\s+/)
  if (state?.startsWith('Z') === true || !processExists(pid)) return undefined
  const startMs = Date.parse(`${date.join(' ')} UTC`)
  return Number.isNaN(startMs) ? UNKNOWN_START : String(startMs / 1_000)
}
