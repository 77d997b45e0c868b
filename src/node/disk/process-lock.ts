import { readFileSync } from 'node:fs'
import { open, readdir, realpath, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { orUndefined, ShoalError } from '../../base/index.ts'

/** `lock.<pid>.<start time>`: the name alone identifies the owner. */
const LOCK_NAME = /^lock\.(\d+)\.(\w+)$/
/** Two processes that start at the same time both back off, and retry after a random delay. */
const ATTEMPTS_MAX = 5
const RETRY_MS_MAX = 60

/** The directories that this process has locked. Lock files cannot detect a second holder in the same process. */
const held = new Set<string>()

/**
 * An exclusive directory lock that ends with its process, even after a crash. A contender creates a file named after
 * its pid and start time, then scans for others. It removes those of dead processes (their names are never reused), and
 * yields to a live one. Creation precedes the scan, so two contenders can never both succeed.
 * Limitation: it does not exclude processes in different pid namespaces, such as containers that share a volume.
 */
export class ProcessLock implements AsyncDisposable {
  readonly #directory: string
  readonly #path: string

  private constructor(directory: string, path: string) {
    this.#directory = directory
    this.#path = path
  }

  /** @throws DATA_DIR_LOCKED with the holder's pid; file system errors unchanged */
  static async acquire(directory: string): Promise<ProcessLock> {
    const real = await realpath(directory)
    if (held.has(real)) throw locked(directory, process.pid)
    held.add(real)
    try {
      for (let attempt = 1; ; attempt++) {
        const path = join(real, `lock.${process.pid}.${startTimeOf(process.pid) ?? 'unknown'}`)
        // 'w', not 'wx': an existing file is left over from a crashed process with the same pid.
        await (await open(path, 'w', 0o600)).close()
        const other = await otherHolder(real)
        if (other === undefined) return new ProcessLock(real, path)
        await unlink(path)
        if (attempt === ATTEMPTS_MAX) throw locked(directory, other)
        await wait(Math.random() * RETRY_MS_MAX)
      }
    } catch (error) {
      held.delete(real)
      throw error
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!held.delete(this.#directory)) return
    await unlink(this.#path).catch(() => undefined)
  }
}

/** Identifies a process. The pid alone does not, because pids are reused. */
export interface ProcessRun {
  pid: number
  startTime: string
}

/** The live process that holds the directory's lock, if any. */
export async function lockHolder(directory: string): Promise<ProcessRun | undefined> {
  const names = await readdir(directory).catch(() => [] as string[])
  for (const name of names) {
    const [, pid, startTime] = LOCK_NAME.exec(name) ?? []
    if (pid === undefined || startTime === undefined) continue
    const run = { pid: Number(pid), startTime }
    if (isRunning(run)) return run
  }
  return undefined
}

/** Returns the pid of another live lock holder, and removes stale lock files. */
async function otherHolder(directory: string): Promise<number | undefined> {
  for (const name of await readdir(directory)) {
    const match = LOCK_NAME.exec(name)
    if (match === null) continue
    const pid = Number(match[1])
    if (pid === process.pid && match[2] === (startTimeOf(pid) ?? 'unknown')) continue
    if (isRunning({ pid, startTime: match[2]! })) return pid
    await unlink(join(directory, name)).catch(() => undefined)
  }
  return undefined
}

/** True while the process runs; false also for a zombie. */
export function isRunning({ pid, startTime }: ProcessRun): boolean {
  const now = startTimeOf(pid)
  if (now !== undefined) return now === startTime
  if (hasProc) return false
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    // EPERM means that the process exists, but belongs to another user.
    return error instanceof Error && 'code' in error && error.code === 'EPERM'
  }
}

const hasProc = startTimeOf(process.pid) !== undefined

/** The start time in clock ticks since boot; undefined if the process is gone or a zombie, or there is no /proc. */
function startTimeOf(pid: number): string | undefined {
  const stat = orUndefined(() => readFileSync(`/proc/${pid}/stat`, 'utf8'))
  if (stat === undefined) return undefined
  // The second field is the command in parentheses, which may hold anything.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return fields[0] === 'Z' || fields[0] === 'X' ? undefined : fields[19]
}

function locked(directory: string, pid: number): ShoalError {
  return new ShoalError(
    'DATA_DIR_LOCKED',
    { directory, pid },
    `data directory ${directory} is in use by process ${pid}: stop that peer or choose another directory`,
  )
}
