import { writeFileSync } from 'node:fs'

/** Set-up shared by a peer's child processes: workers and query planners. */

/** A Node flag that halves a child's module loading time. */
export const QUICK_IMPORTS_FLAG = `--import=${new URL('../../bin/quick-imports.js', import.meta.url).href}`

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
