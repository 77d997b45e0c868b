import { hash } from 'node:crypto'
import { posix } from 'node:path'
import { COST_TABLE, costOf, isSlow, type CostTable } from './cost-table.ts'
import { UNMIRRORED } from './unmirrored.ts'

/** The groups of files that CI runs, in the order in which they are filled. */
export const GROUPS = ['core', 'commit', 'changed', 'rotated'] as const
export type Group = (typeof GROUPS)[number]

export interface SelectionInput {
  commit: string
  /** The files that this commit changes. */
  commitPaths: readonly string[]
  /** The commit's source folders, test files and `UNMIRRORED` paths, with their object ids. */
  ids: ReadonlyMap<string, string>
  table: CostTable
  /** Files that always run. */
  core: readonly string[]
  /** Each group's share of the budget. A group also gets what those before it have left, but never what is meant for later ones. */
  shareSeconds: Readonly<Record<Group, number>>
}

export type Selection = Record<Group | 'deferred', string[]>

type Cost = (file: string) => number

/** Decides which slow files CI runs for a commit, and why. */
export function selectFiles(input: SelectionInput): Selection {
  const { ids, table, shareSeconds } = input
  const cost: Cost = file => costOf(table, file)
  const cheapestFirst = [...ids.keys()].filter(isSlow).toSorted((a, b) => cost(a) - cost(b))
  const remaining = new Set(cheapestFirst)
  let leftSeconds = 0

  function fill(group: Group, candidates: readonly string[], neededSeconds = cost): string[] {
    leftSeconds += shareSeconds[group]
    const taken: string[] = []
    for (const file of candidates) {
      if (neededSeconds(file) > leftSeconds || !remaining.delete(file)) continue
      leftSeconds -= cost(file)
      taken.push(file)
    }
    return taken
  }

  checkCore(input)
  const core = fill('core', input.core)

  const commitChanges = input.commitPaths.map(changeOf)
  const commit = fill('commit', testsOfChanges(commitChanges, cheapestFirst, cost))

  const changesSinceTable = [...ids.keys()].filter(path => ids.get(path) !== table.get(path)?.id)
  const changed = fill('changed', testsOfChanges(changesSinceTable, cheapestFirst, cost))

  const lot = (file: string): number => Number.parseInt(hash('sha256', input.commit + file).slice(0, 8), 16)
  const shuffled = [...remaining].toSorted((a, b) => lot(a) - lot(b))
  // One costly file may overdraw the budget. If it had to fit, its turn would seldom or never come.
  const rotated = fill('rotated', shuffled, file => Math.min(cost(file), shareSeconds.rotated / 4))

  return { core, commit, changed, rotated, deferred: [...remaining].toSorted() }
}

/** What a changed file counts as: a slow test, one of the `UNMIRRORED` paths, or else its folder. */
function changeOf(file: string): string {
  if (isSlow(file)) return file
  return UNMIRRORED.keys().find(path => `${file}/`.startsWith(`${path}/`)) ?? posix.dirname(file)
}

function checkCore({ core, ids, table, shareSeconds }: SelectionInput): void {
  const missing = core.find(file => !ids.has(file))
  if (missing !== undefined) throw new Error(`the core names ${missing}, which is not a committed slow file`)
  const seconds = core.reduce((sum, file) => sum + costOf(table, file), 0)
  if (seconds > shareSeconds.core)
    throw new Error(
      `the core takes ${seconds} s by ${COST_TABLE}, but its share is ${shareSeconds.core} s. ` +
        'Move tests out of its files, or record the table again if the machine was busy.',
    )
}

/**
 * Orders the tests for some changed slow files and source folders. The changed tests come first. Then the folders share the time
 * evenly, so that one with many tests does not crowd out another: a test's rank is the time that some folder needs to reach it.
 */
function testsOfChanges(changes: readonly string[], cheapestFirst: readonly string[], cost: Cost): string[] {
  const changed = new Set(changes)
  const ranks = new Map(cheapestFirst.filter(file => changed.has(file)).map(file => [file, 0]))
  for (const folder of changed) {
    let seconds = 0
    for (const file of UNMIRRORED.get(folder) ?? nearestFirst(folder, cheapestFirst)) {
      seconds += cost(file)
      ranks.set(file, Math.min(seconds, ranks.get(file) ?? Infinity))
    }
  }
  return [...ranks].toSorted(([, a], [, b]) => a - b).map(([file]) => file)
}

/**
 * For `src/sql/delta/write`, the tests below `test/unit/sql/delta/write`, then the others below `test/unit/sql/delta`, and then the
 * rest of `test/unit/sql`. Those in `test/e2e` count alike, and so do the helpers in `test/support/sql`. Other folders have none.
 */
function nearestFirst(folder: string, files: readonly string[]): string[] {
  const mirrored = /^(?:src|test\/support)\/(.+)/.exec(folder)?.[1]
  if (mirrored === undefined) return []
  const prefix = `${mirrored}/`
  const below = files.filter(file => file.startsWith(prefix, file.indexOf('/', 'test/'.length) + 1))
  return [...new Set([...below, ...nearestFirst(posix.dirname(folder), files)])]
}
