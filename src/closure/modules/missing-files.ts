import { existsSync } from 'node:fs'
import { isEnvironmentFile, isSentUnasked, namedFiles } from '../program/named-files.ts'
import type { OwnModule } from '../program/own-modules.ts'
import { covers, describePath, pathUsesIn } from '../program/path-uses.ts'
import { MODULE_PATH } from '../syntax/data-files.ts'
import type { Reachability } from './reachability.ts'

/**
 * A module that runs on a worker finds only some files beside it: those that the running modules name in a way that
 * `dataFileIn` recognizes, and those of `runtimeEnv.files`. This finds the others that reachable code uses.
 * @returns Those to send, and why the rest cannot be.
 */
export function missingFiles(
  reaches: readonly Reachability[],
  running: ReadonlySet<OwnModule>,
  patterns: readonly string[] = [],
): { files: string[]; warnings: string[]; refusals: string[] } {
  const reached = reaches.flatMap(({ mentions }) => [...mentions.values()])
  if (!reached.some(({ mention }) => MODULE_PATH.test(mention.name)))
    return { files: [], warnings: [], refusals: [] }
  const named = new Set([...running].flatMap(module => namedFiles(module).files))
  const travels = (path: string): boolean =>
    named.has(path) || running.values().some(({ file }) => file === path)
  const files = new Set<string>()
  const warnings = new Map<string, string>()
  const refusals: string[] = []
  for (const [module, mentions] of Map.groupBy(reached, each => each.module)) {
    const isEarlyAt = new Map(mentions.map(({ mention, isEarly }) => [mention.start, isEarly]))
    for (const use of pathUsesIn(module, { start: 0, end: module.text.length })) {
      const isEarly = isEarlyAt.get(use.mentionAt)
      if (isEarly === undefined || warnings.has(use.path) || patterns.some(pattern => covers(pattern, use)))
        continue
      // Workers load no variables from files. Reading such a variable is what fails.
      if (isEarly && isEnvironmentFile(use.path)) continue
      if (!use.isComputed && (travels(use.path) || !existsSync(use.path))) continue
      if (!use.isComputed && isSentUnasked(use.path, use.from)) {
        files.add(use.path)
        continue
      }
      const reason = `${module.placeOf(use.start)}: ${describePath(use)} does not travel with the module; name it in runtimeEnv.files`
      warnings.set(use.path, reason)
      // A name that a top level computes is mostly that of an optional file, such as `.env.${mode}`.
      if (!isEarly || !use.isComputed) refusals.push(reason)
    }
  }
  return { files: [...files], warnings: [...warnings.values()], refusals }
}
