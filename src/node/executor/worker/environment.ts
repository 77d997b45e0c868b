import { isMainThread } from 'node:worker_threads'
import { orUndefined } from '../../../base/fallbacks.ts'
import { setBounded } from '../../../base/maps.ts'
import type { WorkerEnvironment } from './worker-protocol.ts'

/** The variables, time zone and working directory of this worker. A thread shares the last two with its peer. */

let home = workingDirectory()
const unavailable: string[] = []
/** The sessions of the programs that were warned. Above the limit, the oldest is forgotten and may be warned again. */
const warned = new Map<string, true>()
const WARNED_MAX = 1_000

export function enterEnvironment({ variables, cwd }: WorkerEnvironment): void {
  Object.assign(process.env, variables)
  home = cwd ?? home
  restoreWorkingDirectory()
  if (isMainThread) return
  if ('TZ' in variables) unavailable.push("the program's time zone")
  if (cwd !== undefined) unavailable.push('the relative paths of runtimeEnv.files')
}

/** Warns each program once, in the running task's output, of settings that this worker could not apply. */
export function warnOfEnvironment(session: string): void {
  if (unavailable.length === 0 || warned.has(session)) return
  setBounded(warned, session, true, WARNED_MAX)
  for (const what of unavailable)
    console.warn(`this peer runs tasks in threads, which cannot use ${what}; start it with --tasks processes`)
}

/** A task may have changed the directory. */
export function restoreWorkingDirectory(): void {
  if (!isMainThread || home === undefined || workingDirectory() === home) return
  try {
    process.chdir(home)
  } catch {
    // It has been removed. Tasks that need no directory run all the same.
  }
}

/** Undefined when it has been removed. */
function workingDirectory(): string | undefined {
  return orUndefined(() => process.cwd())
}
