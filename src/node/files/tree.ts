import { ignoring, ShoalError } from '../../base/index.ts'
import { pathNames, type FileClient, type FileEntry, type ReadOptions } from '../../dht/client.ts'
import { escapeGlob, isPattern, nameMatcher, expandBraces, unescapeGlob } from '../../base/glob.ts'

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
  for (const expansion of expandBraces(pattern)) {
    for await (const entry of matches(files, expansion, options)) found.set(entry.path, entry)
  }
  if (found.size === 0) throw new ShoalError('NOT_FOUND', { path: pattern }, `nothing matches ${pattern}`)
  return [...found.values()].sort((a, b) => (a.path < b.path ? -1 : 1))
}

async function* matches(files: Reader, pattern: string, options: ReadOptions): AsyncGenerator<FileEntry> {
  const names = pathNames(pattern)
  const first = names.findIndex(isPattern)
  if (first === -1) {
    const entry = await unlessMissing(files.stat(unescapeGlob(pattern), options))
    if (entry !== undefined) yield entry
    return
  }
  const directory = unescapeGlob(`/${names.slice(0, first).join('/')}`)
  if (names[first] === '**') {
    yield* matchesBelow(files, directory, names.slice(first + 1), options)
    return
  }
  const fits = nameMatcher(names[first]!)
  const rest = names.slice(first + 1)
  const status = await unlessMissing(files.stat(directory, options))
  if (status?.type !== 'directory') return
  for (const entry of (await unlessMissing(files.ls(directory, options))) ?? []) {
    if (!fits(entry.name)) continue
    if (rest.length === 0) yield entry
    else if (entry.type === 'directory')
      yield* matches(files, `${escapeGlob(entry.path)}/${rest.join('/')}`, options)
  }
}

/** `**` matches zero or more directories. At the end of a pattern it matches all descendants. */
async function* matchesBelow(
  files: Reader,
  directory: string,
  rest: readonly string[],
  options: ReadOptions,
): AsyncGenerator<FileEntry> {
  const status = await unlessMissing(files.stat(directory, options))
  if (status?.type !== 'directory') return
  const below = (path: string): AsyncGenerator<FileEntry> =>
    matches(files, `${escapeGlob(path)}/${rest.join('/')}`, options)
  if (rest.length > 0) yield* below(directory)
  for await (const entry of walkTree(files, directory, options)) {
    if (rest.length === 0) yield entry
    else if (entry.type === 'directory') yield* below(entry.path)
  }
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
