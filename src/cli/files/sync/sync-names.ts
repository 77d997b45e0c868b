import { posix } from 'node:path'
import { invalidOption } from '../../../base/errors.ts'
import { expandBraces, nameMatcher } from '../../../base/glob.ts'
import { getOrInsert } from '../../../base/maps.ts'
import { TRASH_NAME } from '../../../dht/client.ts'
import { MESH_DIRECTORY } from '../../../node/control.ts'
import { isInternalPath } from '../../../node/files/internal-paths.ts'
import type { KeyOf } from '../../../node/files/local-names.ts'
import type { Listing } from './sync-plan.ts'

/** Short-lived files by which the running statements of a table coordinate. */
const TABLE_MARKER = /(?:^|\/)_delta_log\/_(?:reservation|vacuum)-[^/]+$/

/** Whether an entry is neither copied nor deleted. */
export type IsLeftOut = (name: string, isDirectory: boolean) => boolean

/** Leaves out what `--exclude` matches, and the mesh's own directories. `.shoal` has the mesh key. */
export function leftOutBy(patterns: readonly string[], root: string): IsLeftOut {
  const tests = patterns.flatMap(expandBraces).map(excludeMatcher)
  return (name, isDirectory) => {
    const parts = name.split('/')
    return (
      parts.includes(MESH_DIRECTORY) ||
      TABLE_MARKER.test(name) ||
      (root === '/' && (parts[0] === TRASH_NAME || isInternalPath(`/${parts[0]}`))) ||
      tests.some(test => test(parts, isDirectory))
    )
  }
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

/** The entries of both sides that take part in a sync. */
export interface MatchedNames {
  sources: Listing
  /** By the names that they have after `renames`. */
  targets: Listing
  /** Entries of the target that the source spells differently, parents first. */
  renames: { from: string; to: string }[]
  /** Entries that `sources` lacks, with their contents, because the target takes them for `other`. */
  collisions: { name: string; other: string }[]
}

/** Pairs the entries of both sides by the names that the target can tell apart. */
export function matchNames(
  source: Listing,
  target: Listing,
  isLeftOut: IsLeftOut,
  keyOf: KeyOf = name => name,
): MatchedNames {
  const matched: MatchedNames = { sources: new Map(), targets: new Map(), renames: [], collisions: [] }
  const isSynced = ([name, size]: [string, number | 'directory']): boolean =>
    !isLeftOut(name, size === 'directory')
  const { synced = [], kept = [] } = Object.groupBy(target, entry => (isSynced(entry) ? 'synced' : 'kept'))
  const spellings = new Map(kept.map(([name]) => [keyOf(name), name]))
  // Parents come first. Of two colliding names, the one that the target has keeps its place.
  const rankOf = (name: string): number => 2 * name.split('/').length + Number(!target.has(name))
  const ranked = Array.from(source, entry => ({ entry, rank: rankOf(entry[0]) })).sort(
    (a, b) => a.rank - b.rank,
  )
  for (const [name, size] of ranked.map(({ entry }) => entry).filter(isSynced)) {
    if (name.includes('/') && !matched.sources.has(posix.dirname(name))) continue
    const other = getOrInsert(spellings, keyOf(name), () => name)
    if (other === name) matched.sources.set(name, size)
    else matched.collisions.push({ name, other })
  }
  const respelled = new Map<string, string>()
  for (const [name, size] of synced.sort(([a], [b]) => (a < b ? -1 : 1))) {
    const from = posix.join(respelled.get(posix.dirname(name)) ?? '', posix.basename(name))
    const to = spellings.get(keyOf(name)) ?? from
    if (to !== from) matched.renames.push({ from, to })
    respelled.set(name, to)
    matched.targets.set(to, size)
  }
  return matched
}
