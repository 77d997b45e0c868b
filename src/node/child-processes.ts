import { writeFileSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { moduleBeside } from '../base/process/module-url.ts'

/** Set-up shared by a peer's child processes: workers, query planners and submitted programs. */

/** A Node flag that halves a child's module loading time in a checkout. */
export const QUICK_IMPORTS_FLAG = `--import=${new URL('../../bin/quick-imports.js', import.meta.url).href}`

/** The watch thread's pipe. The peer holds it open, and the thread writes to it when the memory limit is exceeded. */
export const WATCH_DESCRIPTOR = 4

const OOM_SCORE = '800'

/** The peer's environment, without options that would reuse its debugger port or override the child's heap size. */
export function childEnvironment(): NodeJS.ProcessEnv {
  const { NODE_OPTIONS, ...others } = process.env
  return NODE_OPTIONS === undefined
    ? others
    : {
        ...others,
        NODE_OPTIONS: NODE_OPTIONS.replaceAll(/(^|\s)--(inspect|max-old-space-size-percentage)\S*/g, ''),
      }
}

/** Makes the Linux OOM killer choose this process before its peer. */
export function raiseOomScore(): void {
  try {
    if (process.platform === 'linux') writeFileSync('/proc/self/oom_score_adj', OOM_SCORE)
  } catch {
    // Some containers forbid this. The kernel then chooses by size.
  }
}

/** Starts a thread that kills this process group when its peer is gone, or its resident memory exceeds the limit. */
export function watchThisProcess(limitBytes: number): void {
  raiseOomScore()
  new Worker(moduleBeside(import.meta.url, 'watch-thread'), { workerData: limitBytes, execArgv: [] }).unref()
}

/** Kills a process that was spawned as detached, with its subprocesses. */
export function killGroup(pid: number | undefined): void {
  if (pid === undefined) return
  try {
    process.kill(process.platform === 'win32' ? pid : -pid, 'SIGKILL')
  } catch {
    // It is gone already.
  }
}
