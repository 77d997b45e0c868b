import { isAbsolute, resolve } from 'node:path'
import { isMainThread } from 'node:worker_threads'
import { orUndefined } from '../../../base/fallbacks.ts'
import { ShoalError } from '../../../base/index.ts'
import { PATH_READERS, PATH_WRITERS, redirectPaths } from '../../../base/process/redirect-paths.ts'
import type { WorkerEnvironment } from './worker-protocol.ts'

/** The variables, time zone and working directory of this worker. A thread shares the last two with its peer. */

let home = workingDirectory()
/** Set in a thread whose program has another time zone than the peer. */
let zones: { wanted: string; own: string } | undefined

export function enterEnvironment({ variables, absent = [], cwd }: WorkerEnvironment): void {
  Object.assign(process.env, variables)
  for (const name of absent) delete process.env[name]
  home = cwd ?? home
  restoreWorkingDirectory()
  if (isMainThread) return
  const { TZ: wanted } = variables
  if (wanted !== undefined && canonicalZone(wanted) !== canonicalZone())
    zones = { wanted, own: canonicalZone() }
  if (cwd === undefined) return
  // A thread cannot change its directory.
  process.cwd = () => cwd
  redirectPaths([...PATH_READERS, ...PATH_WRITERS], path =>
    path === '' || isAbsolute(path) ? path : resolve(cwd, path),
  )
}

/** @throws CLOSURE_REFUSED if the program's functions would run in another time zone than its own */
export function checkTimeZone(): void {
  if (zones === undefined) return
  const reason =
    `the program's time zone is ${zones.wanted}, but this peer runs tasks in threads, which have its zone ${zones.own}; ` +
    `start it with --tasks processes, or pass runtimeEnv: { envVars: { TZ: '${zones.own}' } } if the zone does not matter`
  throw new ShoalError('CLOSURE_REFUSED', { variable: '', reason }, reason)
}

/** A zone has several names, such as UTC and Etc/UTC. @param timeZone By default that of this process. */
function canonicalZone(timeZone?: string): string {
  return (
    orUndefined(() => new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone) ??
    timeZone ??
    'UTC'
  )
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
