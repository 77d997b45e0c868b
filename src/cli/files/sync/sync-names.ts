import { posix } from 'node:path'
import { invalidOption, ShoalError } from '../../../base/errors.ts'
import { expandBraces, nameMatcher } from '../../../base/paths/glob.ts'
import { TRASH_NAME } from '../../../dht/client.ts'
import { isInternalPath } from '../../../node/files/internal-paths.ts'
import { nameCollision, type KeyOf } from '../../../node/files/local/local-names.ts'
import { isInMeshDirectory } from '../../../node/files/mesh-secrets.ts'
import type { Listing } from './sync-plan.ts'

/** The files by which the writers of a table coordinate. */
const TABLE_MARKER = /(?:^|\/)_delta_log\/_(?:reservation|vacuum|auto)-[^/]+$/

/** Whether an entry is neither copied nor deleted. */
export type IsLeftOut = (name: string, isDirectory: boolean) => boolean

/** Leaves out what `--exclude` matches, and the mesh's own directories. `.shoal` has the mesh key. */
export function leftOutBy(patterns: readonly string[], root: string): IsLeftOut {
  const isExcluded = excludedBy(patterns)
  return (name, isDirectory) => {
    const [first] = name.split('/', 1)
    return (
      isInMeshDirectory(name) ||
      TABLE_MARKER.test(name) ||
      (root === '/' && (first === TRASH_NAME || isInternalPath(`/${first}`))) ||
      isExcluded(name, isDirectory)
    )
  }
}

/** Leaves out only what `--exclude` matches. */
export function excludedBy(patterns: readonly string[]): IsLeftOut {
  const tests = patterns.flatMap(expandBraces).map(excludeMatcher)
  return (name, isDirectory) => tests.some(test => test(name.split('/'), isDirectory))
}

/** Also leaves out these entries, and what is below them. */
export function leftOutWith(isLeftOut: IsLeftOut, names: ReadonlySet<string>): IsLeftOut {
  if (names.size === 0) return isLeftOut
  return (name, isDirectory) =>
    isLeftOut(name, isDirectory) || withAncestors(name).some(each => names.has(each))
}

/** A final slash means directories only, and any other slash anchors the pattern at the root. */
function excludeMatcher(pattern: string): (parts: string[], isDirectory: boolean) => boolean {
  const names = pattern.split('/').filter(name => name !== '' && name !== '.')
  if (names.length === 0 || names.includes('..'))
    throw invalidOption('--exclude', `'${pattern}' matches no name below the source`)
  if (pattern.startsWith('!'))
    throw invalidOption('--exclude', 'a pattern cannot be negated; write \\! for the character itself')
  if (!/\/./.test(pattern)) names.unshift('**')
  const steps = names.map(name => (name === '**' ? name : nameMatcher(name)))
  return (parts, isDirectory) => {
    const matches = (step: number, at: number): boolean => {
      const fits = steps[step]
      // What is below a match is excluded with it.
      if (fits === undefined) return at < parts.length || isDirectory || !pattern.endsWith('/')
      if (at === parts.length) return false
      if (fits === '**') return matches(step + 1, at) || matches(step, at + 1)
      return fits(parts[at]!) && matches(step + 1, at + 1)
    }
    return matches(0, 0)
  }
}

type Entry = [name: string, size: number | 'directory']

/** The entries of both sides that take part in a sync. */
export interface MatchedNames {
  sources: Listing
  /** By the names that they have after `renames`. */
  targets: Listing
  /** Entries of the target that the source spells differently, parents first. */
  renames: { from: string; to: string }[]
  /** Entries whose place in the target is taken, or whose name it cannot have. `sources` lacks them and their contents. */
  refused: { name: string; error: ShoalError }[]
}

/** Pairs the entries of both sides by the names that the target can tell apart. */
export function matchNames(
  source: Listing,
  target: Listing,
  isLeftOut: IsLeftOut,
  keyOf: KeyOf = name => name,
  unfit?: (name: string) => ShoalError | undefined,
): MatchedNames {
  const matched: MatchedNames = { sources: new Map(), targets: new Map(), renames: [], refused: [] }
  const isSynced = ([name, size]: Entry): boolean => !isLeftOut(name, size === 'directory')
  const { synced = [], excluded = [] } = Object.groupBy(target, entry =>
    isSynced(entry) ? 'synced' : 'excluded',
  )
  const spellings = new Map(excluded.map(([name]) => [keyOf(name), name]))
  const irreplaceable = new Set(excluded.flatMap(([name]) => withAncestors(keyOf(name))))
  // Of two colliding names, the one that the target has keeps its place.
  const { known = [], added = [] } = Object.groupBy([...source].filter(isSynced).sort(byName), ([name]) =>
    target.has(name) ? 'known' : 'added',
  )
  for (const [name, size] of [...known, ...added]) {
    if (name.includes('/') && !matched.sources.has(posix.dirname(name))) continue
    const other = spellings.get(keyOf(name)) ?? name
    const error = unfit?.(name)
    if (error !== undefined) matched.refused.push({ name, error })
    else if (other !== name) matched.refused.push({ name, error: nameCollision(name, other) })
    else if (size !== 'directory' && irreplaceable.has(keyOf(name)))
      matched.refused.push({ name, error: excludedInTheWay(name) })
    else {
      spellings.set(keyOf(name), name)
      matched.sources.set(name, size)
    }
  }
  const respelled = new Map<string, string>()
  for (const [name, size] of synced.sort(byName)) {
    const from = posix.join(respelled.get(posix.dirname(name)) ?? '', posix.basename(name))
    const to = spellings.get(keyOf(name)) ?? from
    if (to !== from) matched.renames.push({ from, to })
    respelled.set(name, to)
    matched.targets.set(to, size)
  }
  return matched
}

/** Puts parents first. */
function byName([a]: Entry, [b]: Entry): number {
  return a < b ? -1 : 1
}

function withAncestors(name: string): string[] {
  return name === '.' ? [] : [name, ...withAncestors(posix.dirname(name))]
}

function excludedInTheWay(path: string): ShoalError {
  const message = `${path} is not copied, because it would replace a directory that is excluded or has excluded files: remove that from the target`
  return new ShoalError('ALREADY_EXISTS', { path }, message)
}
