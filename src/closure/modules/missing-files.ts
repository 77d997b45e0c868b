import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { isEnvironmentFile, sizeOf } from '../program/named-files.ts'
import type { OwnModule } from '../program/own-modules.ts'
import { covers, describePath, pathUsesIn } from '../program/path-uses.ts'
import { MODULE_PATH } from '../syntax/data-files.ts'
import type { Reachability } from './reachability.ts'

/**
 * A module that runs on a worker finds only some files beside it: those that the running modules name in a way that
 * `dataFileIn` recognizes, and those of `runtimeEnv.files`. This warns of the others that reachable code uses.
 */
export function missingFileWarnings(
  reaches: readonly Reachability[],
  running: ReadonlySet<OwnModule>,
  patterns: readonly string[] = [],
): string[] {
  const reached = reaches.flatMap(({ mentions }) => [...mentions.values()])
  if (!reached.some(({ mention }) => MODULE_PATH.test(mention.name))) return []
  // A named file that is too large has a warning of its own.
  const named = new Set(
    [...running].flatMap(({ file, syntax }) => syntax.files.map(each => resolve(file, '..', each))),
  )
  const travels = (path: string): boolean =>
    (named.has(path) && isFile(path) && !isEnvironmentFile(path)) ||
    running.values().some(({ file }) => file === path)
  const warnings = new Map<string, string>()
  for (const [module, mentions] of Map.groupBy(reached, each => each.module)) {
    const isEarlyAt = new Map(mentions.map(({ mention, isEarly }) => [mention.start, isEarly]))
    for (const use of pathUsesIn(module, { start: 0, end: module.text.length })) {
      const isEarly = isEarlyAt.get(use.mentionAt)
      if (isEarly === undefined || warnings.has(use.path) || patterns.some(pattern => covers(pattern, use)))
        continue
      // The variables that a module loads from a file have their own warning.
      if (isEarly && isEnvironmentFile(use.path)) continue
      if (!use.isComputed && (travels(use.path) || !existsSync(use.path))) continue
      warnings.set(
        use.path,
        `${module.placeOf(use.start)}: ${describePath(use)} does not travel with the module; name it in runtimeEnv.files`,
      )
    }
  }
  return [...warnings.values()]
}

function isFile(path: string): boolean {
  return sizeOf(path) !== undefined
}
