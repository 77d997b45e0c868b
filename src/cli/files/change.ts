import { posix } from 'node:path'
import { pushAll } from '../../base/arrays.ts'
import { fallingBackTo, ignoring, ShoalError, type ErrorCode } from '../../base/errors.ts'
import { isPattern } from '../../base/paths/glob.ts'
import {
  FileClient,
  namespaceMkdir,
  namespaceMv,
  namespaceRename,
  namespaceRm,
  normalisePath,
} from '../../dht/client.ts'
import type { Settings } from '../settings.ts'
import { print, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes } from '../../base/units.ts'
import { eachWithAdvice } from './advice.ts'
import { refuseCollisions } from './collisions.ts'
import { groupPlainPaths, oneOrAll, splitTarget, withFiles, type FileContext } from './file-context.ts'

/** `shoal fs mkdir`. */
export async function makeDirectories(
  paths: readonly string[],
  { parents = false }: { parents?: boolean },
  { fs, json, signal }: FileContext,
): Promise<void> {
  const all = []
  const requests = paths.map(path => ({ path, parents }))
  const making = FileClient.changeEach(fs, namespaceMkdir, requests, { signal })
  const advice = parents ? {} : { NOT_FOUND: 'make missing directories with --parents' }
  for await (const [{ path }, { created }] of eachWithAdvice(making, advice)) all.push({ path, created })
  if (json) printJson(oneOrAll(all))
}

/** `shoal fs mv`. */
export async function move(
  args: readonly string[],
  { overwrite = false }: { overwrite?: boolean },
  settings: Settings,
): Promise<void> {
  const [from, to] = splitTarget(args, '<to>')
  await withFiles(settings, async ({ fs, signal, expandPaths }) => {
    const sources = await outermostPaths(from, expandPaths)
    if (sources.length > 1) {
      const { type } = await fs.stat(to, { signal })
      if (type !== 'directory')
        throw new ShoalError(
          'NOT_A_DIRECTORY',
          { path: to },
          `${to} is a file, and ${sources.length} entries go into a directory`,
        )
      refuseCollisions(
        sources
          .map(normalisePath)
          .map(source => ({ source, target: posix.join(to, posix.basename(source)) })),
      )
    }
    const there = overwrite ? await fs.stat(to, { signal }).catch(ignoring('NOT_FOUND')) : undefined
    const moves = sources.map(source => ({
      from: source,
      to: there?.type === 'directory' ? posix.join(to, posix.basename(source)) : to,
    }))
    const moving = overwrite
      ? FileClient.changeEach(
          fs,
          namespaceRename,
          moves.map(each => ({ ...each, overwrite })),
          { signal },
        )
      : eachWithAdvice(FileClient.changeEach(fs, namespaceMv, moves, { signal }), {
          ALREADY_EXISTS: 'replace it with --overwrite',
        })
    const all = []
    for await (const [{ from: source }, { path }] of moving) {
      all.push({ from: source, path })
      if (!settings.json) print(`${source} is ${path} now`)
    }
    if (settings.json) printJson(oneOrAll(all))
  })
}

/** `shoal fs rm`. */
export async function remove(
  patterns: readonly string[],
  {
    recursive = false,
    force = false,
    skipTrash = false,
  }: { recursive?: boolean; force?: boolean; skipTrash?: boolean },
  { fs, json, signal, expandPaths }: FileContext,
): Promise<void> {
  const all = []
  const ignored: ErrorCode[] = force ? ['NOT_FOUND'] : []
  const advice = { DIRECTORY_NOT_EMPTY: 'delete it and its contents with --recursive' }
  // A pattern matches what the earlier arguments have left.
  for (const group of groupPlainPaths(patterns)) {
    const paths = await outermostPaths(group, expandPaths).catch(fallingBackTo([], ...ignored))
    const requests = paths.map(path => ({ path, recursive, skipTrash }))
    const removing = FileClient.changeEach(fs, namespaceRm, requests, { signal, ignored })
    for await (const [{ path }, { files, directories, sizeBytes, trash }] of eachWithAdvice(
      removing,
      advice,
    )) {
      all.push({ path, files, directories, sizeBytes, ...(trash !== undefined && { trash }) })
      if (json) continue
      const trashNote = trash === undefined ? ' permanently' : '; `shoal fs undelete` brings it back'
      const what =
        directories > 0 ? `${counted(directories, 'directory')} with ${counted(files, 'file')}` : path
      print(`removed ${what}, ${humanBytes(sizeBytes)}${trashNote}`)
    }
  }
  if (json) printJson(oneOrAll(all))
}

/** Expands the arguments without the matches that lie inside another match of their pattern, and so go with it. */
async function outermostPaths(
  args: readonly string[],
  expandPaths: FileContext['expandPaths'],
): Promise<string[]> {
  const outermost: string[] = []
  for (const group of groupPlainPaths(args)) {
    const paths = await expandPaths(group)
    const matches = new Set(isPattern(group[0]!) ? paths : [])
    const isInside = (path: string): boolean => {
      const parent = posix.dirname(path)
      return parent !== path && (matches.has(parent) || isInside(parent))
    }
    pushAll(outermost, matches.size > 0 ? paths.filter(path => !isInside(path)) : paths)
  }
  return outermost
}
