import { ignoring, ShoalError } from '../../base/index.ts'
import { pathNames, type FileClient, type FileEntry, type ReadOptions } from '../../dht/client.ts'
import { isPattern, nameMatcher, expandBraces, refuseAmbiguous, unescapeGlob } from '../../base/paths/glob.ts'

type Reader = Pick<FileClient, 'ls' | 'stat'>

/**
 * Expands a glob (`*`, `?`, `[…]`, `{…}`, `**`) to distinct entries, sorted by path. A plain path is looked up as is.
 * @throws NOT_FOUND if nothing matches, INVALID_PATH
 */
export async function expandPattern(
  files: Reader,
  pattern: string,
  options: ReadOptions = {},
): Promise<FileEntry[]> {
  if (!isPattern(pattern)) return [await files.stat(unescapeGlob(pattern), options)]
  const found = new Map<string, FileEntry>()

  /** `**` matches zero or more directories, and at the end of a pattern all descendants. It lists each once. */
  async function match(directory: string, [name, ...rest]: string[], listed?: FileEntry[]): Promise<void> {
    if (name === undefined) {
      const entry = await unlessMissing(files.stat(directory || '/', options))
      if (entry !== undefined) found.set(entry.path, entry)
      return
    }
    if (!isPattern(name)) return await match(`${directory}/${unescapeGlob(name)}`, rest)
    const [fits, isDeep] = [nameMatcher(name), name === '**']
    const entries = listed ?? (await unlessMissing(files.ls(directory || '/', options))) ?? []
    if (isDeep && rest.length > 0) await match(directory, rest, entries)
    for (const entry of entries) {
      // `ls` of a file gives the file itself.
      if (entry.path === directory || !(isDeep || fits(entry.name))) continue
      if (rest.length === 0) found.set(entry.path, entry)
      if (entry.type === 'directory' && (isDeep || rest.length > 0))
        await match(entry.path, isDeep ? [name, ...rest] : rest)
    }
  }

  for (const expansion of expandBraces(pattern)) await match('', pathNames(expansion))
  if (found.size === 0) throw nothingMatches(pattern)
  return [...found.values()].sort((a, b) => (a.path < b.path ? -1 : 1))
}

/** As `expandPattern`, for an argument that may be meant as a path or as a glob. @throws INVALID_PATH if it is both */
export async function expandPathOrPattern(
  files: Reader,
  given: string,
  options: ReadOptions = {},
): Promise<FileEntry[]> {
  if (!isPattern(given)) return await expandPattern(files, given, options)
  const entries = (await unlessMissing(expandPattern(files, given, options))) ?? []
  // A pattern may be longer than any name.
  const isAbsent = ignoring('NOT_FOUND', 'NOT_A_DIRECTORY', 'INVALID_PATH')
  await refuseAmbiguous(given, pathsOf(entries), async other =>
    pathsOf((await expandPattern(files, other, options).catch(isAbsent)) ?? []),
  )
  if (entries.length === 0) throw nothingMatches(given)
  return entries
}

function pathsOf(entries: readonly FileEntry[]): string[] {
  return entries.map(({ path }) => path)
}

function nothingMatches(pattern: string): ShoalError {
  return new ShoalError('NOT_FOUND', { path: pattern }, `nothing matches ${pattern}`)
}

/** Resolves with undefined if the path does not exist. */
export async function unlessMissing<T>(asked: Promise<T>): Promise<T | undefined> {
  return await asked.catch(ignoring('NOT_FOUND', 'NOT_A_DIRECTORY'))
}

/** Yields a directory's descendants in pre-order, by name, and nothing for a file. Tolerates concurrent removal. */
export async function* walkTree(
  files: Reader,
  path: string,
  options: ReadOptions = {},
): AsyncGenerator<FileEntry, void> {
  const root = await files.stat(path, options)
  const pending = root.type === 'directory' ? await files.ls(path, options) : []
  pending.reverse()
  for (let entry = pending.pop(); entry !== undefined; entry = pending.pop()) {
    yield entry
    if (entry.type !== 'directory') continue
    const below = (await unlessMissing(files.ls(entry.path, options))) ?? []
    for (const each of below.reverse()) pending.push(each)
  }
}
