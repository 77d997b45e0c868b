import { isMainThread } from 'node:worker_threads'
import type { WorkerEnvironment } from './worker-protocol.ts'

/** The variables, time zone and working directory of this worker. A thread shares the last two with its peer. */

let home = workingDirectory()
let unavailable: string[] = []

export function enterEnvironment({ variables, cwd }: WorkerEnvironment): void {
  Object.assign(process.env, variables)
  home = cwd ?? home
  returnHome()
  if (isMainThread) return
  if ('TZ' in variables) unavailable.push("the program's time zone")
  if (cwd !== undefined) unavailable.push('the relative paths of runtimeEnv.files')
}

/** Prints once, as output of the running task, what this worker could not take on. */
export function warnOfEnvironment(): void {
  for (const what of unavailable)
    console.warn(`this peer runs tasks in threads, which cannot use ${what}; start it with --tasks processes`)
  unavailable = []
}

/** A task may have changed the directory. */
export function returnHome(): void {
  if (!isMainThread || home === undefined || workingDirectory() === home) return
  try {
    process.chdir(home)
  } catch {
    // It has been removed. Tasks that need no directory run all the same.
  }
}

/** Undefined when it has been removed. */
function workingDirectory(): string | undefined {
  try {
    return process.cwd()
  } catch {
    return undefined
  }
}
