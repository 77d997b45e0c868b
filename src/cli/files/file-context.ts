import { posix } from 'node:path'
import { pushAll } from '../../base/arrays.ts'
import { fallingBackTo, ShoalError } from '../../base/errors.ts'
import { isPattern, unescapeGlob } from '../../base/paths/glob.ts'
import { FileClient, namespaceStat } from '../../dht/client.ts'
import type { FileEntry } from '../../dht/index.ts'
import type { MeshOperations } from '../../node/control.ts'
import { listingAhead } from '../../node/files/listing-ahead.ts'
import { expandPathOrPattern, walkTree } from '../../node/files/tree.ts'
import { attached } from '../attached.ts'
import type { Settings } from '../settings.ts'

/** What a `shoal fs` command works with while it is attached to the mesh. */
export interface FileContext {
  mesh: MeshOperations
  fs: MeshOperations['fs']
  json: boolean
  /** Ctrl-C aborts it. */
  signal: AbortSignal
  /** The options of a read. They allow stale answers with `--stale` and `--no-wait`. */
  reading: { signal: AbortSignal; consistency?: 'stale' }
  /** Expands paths and globs to entries, in order. @throws NOT_FOUND for one without a match, INVALID_PATH for an ambiguous one */
  expandAll: (patterns: readonly string[]) => Promise<FileEntry[]>
  /** Like `expandAll`, but returns only paths, and does not look up those without a glob. */
  expandPaths: (patterns: readonly string[]) => Promise<string[]>
  /** Like `fs.walk`, for a caller that changes nothing meanwhile. It lists small directories in batches. */
  walk: (path: string) => AsyncGenerator<FileEntry, void>
}

/** Attaches to the mesh, does the work, and detaches. */
export async function withFiles<T>(
  settings: Settings,
  work: (context: FileContext) => Promise<T>,
): Promise<T> {
  return await attached(settings, async (mesh, signal) => {
    const { fs } = mesh
    const reading: FileContext['reading'] = settings.stale ? { signal, consistency: 'stale' } : { signal }
    const expand = (given: string): Promise<FileEntry[]> =>
      expandPathOrPattern(listingAhead(fs), given, reading)
    const expandAll: FileContext['expandAll'] = async patterns => {
      const entries: FileEntry[] = []
      for (const group of groupPlainPaths(patterns)) {
        if (group.length === 1) pushAll(entries, await expand(group[0]!))
        else {
          const requests = group.map(path => ({ path: unescapeGlob(path) }))
          for await (const [, entry] of FileClient.askEach(fs, namespaceStat, requests, reading))
            entries.push(entry)
        }
      }
      return entries
    }
    const expandPaths: FileContext['expandPaths'] = async patterns => {
      const paths: string[] = []
      for (const pattern of patterns) {
        if (!isPattern(pattern)) paths.push(unescapeGlob(pattern))
        else for (const { path } of await expand(pattern)) paths.push(path)
      }
      return paths
    }
    const walk: FileContext['walk'] = path => walkTree(listingAhead(fs), path, reading)
    return await work({ mesh, fs, json: settings.json, signal, reading, expandAll, expandPaths, walk })
  })
}

/** Groups consecutive paths without a glob, which can share a request. Each pattern is a group of its own. */
export function groupPlainPaths(patterns: readonly string[]): string[][] {
  const groups: string[][] = []
  let plain: string[] | undefined
  for (const pattern of patterns) {
    if (isPattern(pattern)) {
      groups.push([pattern])
      plain = undefined
    } else if (plain === undefined) groups.push((plain = [pattern]))
    else plain.push(pattern)
  }
  return groups
}

/** Splits arguments into sources and the target that follows them. @throws CONFIG_INVALID if it is missing */
export function splitTarget(args: readonly string[], name: string): [sources: string[], target: string] {
  if (args.length >= 2) return [args.slice(0, -1), args.at(-1)!]
  const reason = `it is missing: give ${name} last, after the sources`
  throw new ShoalError(
    'CONFIG_INVALID',
    { option: name, reason },
    `${name}: ${reason} (add --help for usage)`,
  )
}

/** If `path` is a directory, the target is `name` inside it, as with `cp` and HDFS. */
export async function targetPath(
  fs: FileContext['fs'],
  path: string,
  name: string,
  signal: AbortSignal,
): Promise<string> {
  return (await isDirectoryTarget(fs, path, signal)) ? posix.join(path, name) : path
}

/** A missing path counts as a directory if it ends in a slash. */
export async function isDirectoryTarget(
  fs: FileContext['fs'],
  path: string,
  signal: AbortSignal,
): Promise<boolean> {
  return await fs
    .stat(path, { signal })
    .then(({ type }) => type === 'directory', fallingBackTo(path.endsWith('/'), 'NOT_FOUND'))
}

/** JSON output is a single value for one path, and an array for several. */
export function oneOrAll<T>(answers: readonly T[]): T | readonly T[] {
  return answers.length === 1 ? answers[0]! : answers
}
