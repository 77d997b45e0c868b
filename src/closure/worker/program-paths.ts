import { existsSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { portablePath } from '../../base/machine-paths.ts'
import { PATH_READERS, redirectPaths } from '../../base/process/redirect-paths.ts'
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
    if (copies.size === 0) redirectPaths(PATH_READERS, copyOf)
    copies.set(resolve(path), join(bundleRoot, portablePath(source)))
  }
}

function copyOf(given: string): string {
  const path = resolve(given)
  for (const [original, copy] of copies) {
    if (path === original) return copy
    // The peer's own data may be in a folder of the same name.
    const inside = path.startsWith(original + sep) && copy + path.slice(original.length)
    if (inside !== false && existsSync(inside)) return inside
  }
  return given
}
