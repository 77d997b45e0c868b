import { existsSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { portablePath } from '../../base/paths/machine-paths.ts'
import { PATH_READERS, PATH_WRITERS, redirectPaths } from '../../base/process/redirect-paths.ts'
import { jobRefusal } from '../job-refusal.ts'
import { threadPackages } from '../packages/packages.ts'
import { fileIdentity } from '../program/named-files.ts'
import type { ProgramPath } from '../worker-modules.ts'

/** Where the bundle has the program's files and folders, by the paths that tasks use. It only grows, like the bundle. */
const copies = new Map<string, string>()

/**
 * Makes tasks read the bundle's copies of the program's files, unless this worker sees the originals.
 * @throws CLOSURE_REFUSED if it has neither
 */
export function useProgramPaths(paths: readonly ProgramPath[]): void {
  const { bundleRoot = '' } = threadPackages()
  for (const { path, source, identity, reason } of paths) {
    if (fileIdentity(path) === identity) continue
    if (reason !== undefined) throw jobRefusal(reason)
    if (copies.size === 0) redirectPaths([...PATH_READERS, ...PATH_WRITERS], redirected)
    copies.set(resolve(path), join(bundleRoot, portablePath(source)))
  }
}

/** Later jobs and other programs share a copy, and a file that was written beside it would not be the one that is read. */
function redirected(given: string, isChanged: boolean): string {
  const copy = copyOf(given)
  if (copy === undefined || !isChanged) return copy ?? given
  throw jobRefusal(
    `a task changes ${given}, of which this worker has only a copy of the program's file; ` +
      'write to another path, such as one in os.tmpdir(), or return the data to the program',
  )
}

function copyOf(given: string): string | undefined {
  const path = resolve(given)
  for (const [original, copy] of copies) {
    if (path === original) return copy
    // The peer's own data may be in a folder of the same name.
    const inside = path.startsWith(original + sep) && copy + path.slice(original.length)
    if (inside !== false && existsSync(inside)) return inside
  }
  return undefined
}
