import { posix } from 'node:path'
import { fallingBackTo } from '../../base/errors.ts'
import type { FileEntry } from '../../dht/index.ts'
import type { MeshOperations } from '../../node/control.ts'
import { isPattern, unescapeGlob } from '../../base/glob.ts'
import type { Settings } from '../settings.ts'

/** Allows stale answers with `--stale` and `--no-wait`. */
export function consistency({ stale }: Settings): { consistency?: 'stale' } {
  return stale ? { consistency: 'stale' } : {}
}

/** Expands paths and globs to entries, in order. @throws NOT_FOUND for one without a match */
export async function expandAll(
  mesh: MeshOperations,
  patterns: readonly string[],
  signal: AbortSignal,
  settings: Settings,
): Promise<FileEntry[]> {
  const entries: FileEntry[] = []
  for (const pattern of patterns)
    entries.push(...(await mesh.fs.glob(pattern, { signal, ...consistency(settings) })))
  return entries
}

/** Like `expandAll`, but returns only paths, and does not look up those without a glob. */
export async function expandPaths(
  mesh: MeshOperations,
  patterns: readonly string[],
  signal: AbortSignal,
  settings: Settings,
): Promise<string[]> {
  const paths: string[] = []
  for (const pattern of patterns) {
    if (!isPattern(pattern)) paths.push(unescapeGlob(pattern))
    else paths.push(...(await expandAll(mesh, [pattern], signal, settings)).map(({ path }) => path))
  }
  return paths
}

/** If `path` is a directory, the target is `name` inside it, as with `cp` and HDFS. */
export async function targetPath(
  mesh: MeshOperations,
  path: string,
  name: string,
  signal: AbortSignal,
): Promise<string> {
  const isDirectory = await mesh.fs
    .stat(path, { signal })
    .then(({ type }) => type === 'directory', fallingBackTo(path.endsWith('/'), 'NOT_FOUND'))
  return isDirectory ? posix.join(path, name) : path
}
