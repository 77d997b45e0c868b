import { posix } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { escapeGlob, expandBraces, nameMatcher } from '../../../base/paths/glob.ts'
import {
  portablePath,
  rootedPath,
  slashed,
  slashedPattern,
  withoutSlashBeforeDrive,
} from '../../../base/paths/machine-paths.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import { pathList } from '../../../rdd/lineage/sources.ts'
import { isS3Path, shownPath } from '../../../rdd/plan/remote-access.ts'

/**
 * A local file has two spellings here. Patterns and directories use the plain one, `file:/a b`. Listings and
 * checkpoints use its URL, `file:///a%20b`. On Windows, both begin with the drive: `file:/C:/a b`. In the mesh and in
 * S3, both are the same.
 */

const LOCAL = 'file:'
const SHOWN_NAMES_MAX = 10

export function storageOf(path: string): 'mesh' | 's3' | 'local' {
  if (isS3Path(path)) return 's3'
  return /^file:/i.test(path) ? 'local' : 'mesh'
}

/** A `file:` pattern is made absolute, so that in another working directory it is another source. @throws PLAN_INVALID */
export function absolutePattern(pattern: string): string {
  if (typeof pattern !== 'string' || pathList('newFiles', pattern).length > 1)
    throw invalid('newFiles() takes one pattern: write alternatives as {a,b}, and a comma in a name as \\,')
  if (/^[/{]/.test(pattern) || (isS3Path(pattern) && shownPath(pattern) === pattern)) return pattern
  if (storageOf(pattern) !== 'local')
    throw invalid(`newFiles() cannot list ${shownPath(pattern)}: it takes /PATH, s3:// or file:`)
  const absolute = absoluteLocal(pattern, true)
  if (process.env['SHOAL_RUN_ID'] !== undefined)
    throw invalid(`a submitted program may move to a machine without ${pattern}: use the mesh or S3`)
  return absolute
}

/** The plain, absolute spelling of a literal path that a user has given. @throws PLAN_INVALID */
export function plainPath(path: string): string {
  if (storageOf(path) === 'local') return absoluteLocal(path, false)
  if (path.startsWith('/')) return posix.normalize(path)
  if (isS3Path(path) && shownPath(path) === path) return path
  throw invalid(`${shownPath(path)} is not a path: write /PATH, s3:// or file:`)
}

function absoluteLocal(given: string, isPattern: boolean): string {
  if (/^file:\/\/(?!(localhost)?\/)/i.test(given))
    throw invalid(`${given} names another machine: write file:///ABSOLUTE or file:RELATIVE`)
  const url = given.replaceAll(/[?#\\]/g, encodeURIComponent)
  const written = /^file:\/\//i.test(given)
    ? fileURLToPath(url, { windows: false })
    : given.slice(LOCAL.length)
  const cwd = slashed(process.cwd())
  const path = isPattern
    ? rootedPath(escapeGlob(cwd), slashedPattern(written))
    : rootedPath(cwd, slashed(written))
  if (path === undefined)
    throw invalid(`${given} is on a network share: give the share a drive letter, and use that`)
  return LOCAL + path
}

export function toListed(plain: string): string {
  return plain.startsWith(LOCAL)
    ? pathToFileURL(withoutSlashBeforeDrive(plain.slice(LOCAL.length))).href
    : plain
}

export function fromListed(listed: string): string {
  return listed.startsWith(LOCAL) ? LOCAL + portablePath(fileURLToPath(listed)) : listed
}

/** The pattern that matches only this listed file, also where commas separate paths. */
export function patternOf(listed: string): string {
  return escapeGlob(fromListed(listed)).replaceAll(',', '\\,')
}

/** Whether a pattern can match a file at or below a plain path. A matched directory stands for all files below it. */
export function overlaps(pattern: string, path: string): boolean {
  if (storageOf(pattern) !== storageOf(path)) return false
  const names = segmentsOf(path)
  return expandBraces(pattern).some(alternative => {
    for (const [index, segment] of segmentsOf(alternative).entries()) {
      const name = names[index]
      if (name === undefined || segment === '**') return true
      if (!nameMatcher(segment)(name)) return false
    }
    return true
  })
}

/** The names of a plain path, after its scheme. */
export function segmentsOf(path: string): string[] {
  const normal = isS3Path(path) ? path : posix.normalize(path)
  const [, ...names] = normal.split('/')
  return names.filter(name => name !== '')
}

/** The first paths, for a message. */
export function namesOf(files: readonly { path: string }[]): string {
  const names = files.slice(0, SHOWN_NAMES_MAX).map(({ path }) => path)
  return names.join(', ') + (files.length > names.length ? ` and ${files.length - names.length} more` : '')
}
