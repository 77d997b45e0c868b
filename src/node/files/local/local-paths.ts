import { existsSync, type Stats } from 'node:fs'
import { glob, readdir, stat } from 'node:fs/promises'
import { dirname, isAbsolute, join, posix, relative, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { hasCode, ShoalError } from '../../../base/index.ts'
import { isPattern, refuseAmbiguous, splitPattern, unescapeGlob } from '../../../base/paths/glob.ts'
import { skips, wildcardNames, type SkipOptions } from '../../../base/paths/hidden-files.ts'
import {
  pathAfterSlashes,
  slashed,
  slashedPattern,
  withoutSlashBeforeDrive,
} from '../../../base/paths/machine-paths.ts'
import { folderId, localFailure } from './local-file.ts'
import { secretsBelow } from '../mesh-secrets.ts'

/** One version of a local file. */
export interface LocalVersion {
  /** Absolute. */
  path: string
  sizeBytes: number
  modifiedMs: number
  /** When its inode last changed. Unlike `modifiedMs`, a copy that preserves times cannot set it back. */
  changedMs: number
  /** Its inode, size and `modifiedMs`. A rename keeps it. */
  version: string
}

interface ListingOptions extends SkipOptions {
  mayBeMissing?: boolean
}

interface WalkOptions extends ListingOptions {
  isLeftOut?: (path: string) => boolean
}

/** Whether a source path is local: `file:///abs`, `file:/abs` or `file:relative`. */
export function isLocalPath(path: string): boolean {
  return /^file:/i.test(path)
}

/**
 * Expands a `file:` path, which may be a file, a directory or a pattern, to distinct files sorted by name. Hidden files
 * (`_…`, `.…`) in directories are skipped, and so are keys and the data of peers, unless the path names them.
 * @throws LOCAL_FILE, INVALID_PATH for a pattern that is also a name
 */
export async function localFiles(
  path: string,
  { mayBeMissing = false, onSkipped }: ListingOptions = {},
): Promise<LocalVersion[]> {
  const pattern = slashedPattern(onThisMachine(path))
  const { source, rest } = sourceOf(pattern)
  const options: WalkOptions = {
    mayBeMissing,
    onSkipped: each => onSkipped?.(pathToFileURL(each).href),
    isLeftOut: leavingOutSecrets(source, each => onSkipped?.(pathToFileURL(each).href, 'secret')),
  }
  const named = rest === undefined ? [source] : await matching(source, rest, options)
  // A stream must not stop because of the name of a file that arrives.
  if (!mayBeMissing) await refuseAmbiguous(pattern, named, existing, each => `file:${each}`)
  if (named.length === 0 && !mayBeMissing) throw refused(path, 'nothing here matches it')
  const files = await Promise.all(named.map(each => filesAt(each, options)))
  return [...new Map(files.flat().map(file => [file.path, file])).values()]
}

/** Node's patterns have no escapes, so the literal directory is passed apart. */
function sourceOf(pattern: string): { source: string; rest?: string } {
  if (!isPattern(pattern)) return { source: resolve(unescapeGlob(pattern)) }
  const { directory, rest } = splitPattern(isAbsolute(pattern) ? pattern : `./${pattern}`)
  return { source: resolve(directory), rest }
}

async function existing(pattern: string): Promise<string[]> {
  const { source, rest } = sourceOf(pattern)
  return rest === undefined ? [source].filter(existsSync) : await matching(source, rest, {})
}

/** The first names in the directory of a `file:` path, sorted. None if it cannot be listed. */
export async function localNames(path: string, limit: number, startAfter = ''): Promise<string[]> {
  try {
    return (await readdir(onThisMachine(path)))
      .filter(name => name > startAfter)
      .sort()
      .slice(0, limit)
  } catch {
    return []
  }
}

/** Adds advice to NOT_FOUND if the path exists on this machine, where Spark in local mode would have read it. */
export async function withLocalAdvice<T>(path: string, search: Promise<T>): Promise<T> {
  return await search.catch((cause: unknown) => {
    if (!hasCode(cause, 'NOT_FOUND') || !existsSync(unescapeGlob(slashedPattern(path)))) throw cause
    const local = path.startsWith('/') ? `file://${path}` : `file:${path}`
    const message = `there is no ${path} in the mesh; there is one on this machine: read it as '${local}', or put it into the mesh (shoal fs put)`
    throw new ShoalError('NOT_FOUND', { path }, message, { cause })
  })
}

/** Returns the current version. @throws LOCAL_FILE if the path is no longer a file */
export async function localVersion(path: string): Promise<LocalVersion> {
  const [file] = await filesAt(path)
  if (file === undefined || file.path !== path) throw refused(path, 'it is a directory now')
  return file
}

/** As `LocalVersion.version`. The hard links of a file have the same. */
export function versionOf({ dev, ino, size, mtimeMs }: Stats): string {
  return `${dev}.${ino} ${size} ${mtimeMs}`
}

/** Strips the `file:` scheme, and percent-decodes a `file://` URL. */
export function onThisMachine(path: string): string {
  const rest = path.slice('file:'.length)
  if (!rest.startsWith('//')) return withoutSlashBeforeDrive(rest)
  const local = pathAfterSlashes(rest.slice(2))
  if (local === undefined) {
    throw refused(
      path,
      'it names another machine; three slashes stand before a path of this one: file:///a.txt',
    )
  }
  try {
    return decodeURIComponent(local)
  } catch (error) {
    throw localFailure(
      path,
      'read',
      new Error('a % in a file:// URL begins an escape such as %20', { cause: error }),
    )
  }
}

/** Tests whether a path is a secret below `source`, or inside one. Each secret is reported once. */
function leavingOutSecrets(source: string, onSecret: (path: string) => void): (path: string) => boolean {
  const isSecret = secretsBelow(source)
  const known = new Map([[source, false]])
  const isLeftOut = (path: string): boolean =>
    known.getOrInsertComputed(path, () => {
      if (dirname(path) === path) return false
      if (isLeftOut(dirname(path))) return true
      if (!isSecret(path)) return false
      onSecret(path)
      return true
    })
  return isLeftOut
}

async function matching(directory: string, rest: string, options: WalkOptions): Promise<string[]> {
  const found: string[] = []
  for await (const path of glob(rest, { cwd: directory })) found.push(resolve(directory, path))
  const namesOf = wildcardNames(posix.normalize(rest))
  const isVisible = (path: string): boolean =>
    !skips(path, namesOf(slashed(relative(directory, path))), options)
  return found.filter(path => isVisible(path) && !options.isLeftOut?.(path)).sort()
}

/** @param above The ancestor directories, to detect symlink cycles. */
async function filesAt(
  path: string,
  options: WalkOptions = {},
  above: string[] = [],
): Promise<LocalVersion[]> {
  try {
    const found = await stat(path)
    if (found.isFile())
      return [
        {
          path,
          sizeBytes: found.size,
          modifiedMs: found.mtimeMs,
          changedMs: found.ctimeMs,
          version: versionOf(found),
        },
      ]
    if (!found.isDirectory()) throw new Error('it is neither a file nor a directory')
    const directory = folderId(path)
    if (above.includes(directory)) return []
    const names = (await readdir(path))
      .filter(name => !skips(join(path, name), [name], options) && !options.isLeftOut?.(join(path, name)))
      .sort()
    const below = names.map(name => filesAt(join(path, name), options, [...above, directory]))
    return (await Promise.all(below)).flat()
  } catch (error) {
    if (options.mayBeMissing && error instanceof Error && 'code' in error && error.code === 'ENOENT')
      return []
    throw localFailure(path, 'read', error)
  }
}

function refused(path: string, reason: string): ShoalError {
  return new ShoalError('LOCAL_FILE', { path, reason }, `cannot read ${path}: ${reason}`)
}
