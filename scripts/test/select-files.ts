import { hash } from 'node:crypto'
import { costOf, isSlow, type CostTable } from './cost-table.ts'

export interface SelectionInput {
  commit: string
  /** The commit's source folders and test files, with their object ids. */
  ids: ReadonlyMap<string, string>
  table: CostTable
  /** Files that always run. */
  core: readonly string[]
  budgetSeconds: number
}

export type Selection = Record<'core' | 'changed' | 'mirrored' | 'rotated' | 'deferred', string[]>

/** Decides which slow files CI runs for a commit, and why. */
export function selectFiles({ commit, ids, table, core, budgetSeconds }: SelectionInput): Selection {
  const cost = (file: string): number => costOf(table, file)
  const hasChanged = (path: string): boolean => ids.get(path) !== table.get(path)?.id
  const closeness = (file: string): number => mirroredFolders(file).filter(hasChanged).length
  const lot = (file: string): number => Number.parseInt(hash('sha256', commit + file).slice(0, 8), 16)
  const cheapestFirst = [...ids.keys()].filter(isSlow).toSorted((a, b) => cost(a) - cost(b))
  const remaining = new Set(cheapestFirst)
  const reservedSeconds = budgetSeconds / 3
  let leftSeconds = budgetSeconds - reservedSeconds

  function take(candidates: readonly string[], neededSeconds = cost): string[] {
    const taken: string[] = []
    for (const file of candidates) {
      if (neededSeconds(file) > leftSeconds || !remaining.delete(file)) continue
      leftSeconds -= cost(file)
      taken.push(file)
    }
    return taken
  }

  for (const file of core) {
    if (!remaining.delete(file)) throw new Error(`the core names ${file}, which is not a committed slow file`)
    leftSeconds -= cost(file)
  }
  const changed = take(cheapestFirst.filter(hasChanged))
  const mirrored = take(
    cheapestFirst.filter(file => closeness(file) > 0).toSorted((a, b) => closeness(b) - closeness(a)),
  )
  leftSeconds = Math.max(leftSeconds, 0) + reservedSeconds
  // One costly file may overdraw the budget. If it had to fit, its turn would seldom or never come.
  const rotated = take(
    [...remaining].toSorted((a, b) => lot(a) - lot(b)),
    file => Math.min(cost(file), reservedSeconds / 4),
  )
  return { core: [...core], changed, mirrored, rotated, deferred: [...remaining].toSorted() }
}

/** `test/unit/sql/delta/read.slow.test.ts` mirrors `src/sql` and `src/sql/delta`. */
function mirroredFolders(file: string): string[] {
  const names = file.split('/').slice(2, -1)
  return names.map((_, at) => ['src', ...names.slice(0, at + 1)].join('/'))
}
