import { isMainThread } from 'node:worker_threads'
import { orUndefined } from '../../../base/fallbacks.ts'
import type { WorkerEnvironment } from './worker-protocol.ts'

/** The variables, time zone and working directory of this worker. A thread shares the last two with its peer. */

let home = workingDirectory()
let unavailable: string[] = []

export function enterEnvironment({ variables, cwd }: WorkerEnvironment): void {
  Object.assign(process.env, variables)
  home = cwd ?? home
  restoreWorkingDirectory()
  if (isMainThread) return
  if ('TZ' in variables) unavailable.push("the program's time zone")
  if (cwd !== undefined) unavailable.push('the relative paths of runtimeEnv.files')
}

/** Warns once, in the running task's output, of settings that this worker could not apply. */
export function warnOfEnvironment(): void {
  for (const what of unavailable)
    console.warn(`this peer runs tasks in threads, which cannot use ${what}; start it with --tasks processes`)
  unavailable = []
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
