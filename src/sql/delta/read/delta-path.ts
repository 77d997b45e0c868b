import { badContent } from '../../../base/content/bad-content.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { isPattern, unescapeGlob } from '../../../base/paths/glob.ts'
import { slashedSource } from '../../../base/paths/machine-paths.ts'
import type { FoundFile } from '../../../rdd/plan/inputs/file-layout.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { shownPath } from '../../../rdd/plan/remote-access.ts'
import { historyOf, versionAt } from '../log/history.ts'
import { LOG_FOLDER } from '../log/log-files.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { loadSnapshot } from '../log/table-log.ts'
import { inBatches } from '../log/table-files.ts'

/** Whether a directory has a Delta log. @param path A literal path, not a glob. */
export async function isDeltaTable(
  files: FileResolver,
  path: string,
  options: AbortOptions = {},
): Promise<boolean> {
  const { signal } = options
  const names = await files.namesIn?.(`${path.replace(/\/+$/, '')}/${LOG_FOLDER}`, 1, { signal })
  return names !== undefined && names.length > 0
}

export interface TableChoice extends AbortOptions {
  /** @default the latest */
  version?: number | undefined
  /** Chooses the version by time instead. */
  atMs?: number | undefined
  /** Fail unless the path is a Delta table. Implied by `version`. */
  mustBeTable?: boolean
  /** Creates the error for paths that cannot be read as requested. */
  invalid: (reason: string) => Error
}

/**
 * Resolves the paths of a source to a Delta table, or else to plain files.
 * @param resolve Finds the files. It reads from each and uploads local ones, so a likely table is checked first.
 * @throws the errors of `loadSnapshot`
 */
export async function tableOrFiles(
  resolver: FileResolver,
  paths: readonly string[],
  { version, atMs, mustBeTable = version !== undefined, invalid, signal }: TableChoice,
  resolve: () => Promise<FoundFile[]>,
): Promise<Snapshot | FoundFile[]> {
  const literals = paths
    .map(path => slashedSource(path))
    .filter(path => !isPattern(path))
    .map(unescapeGlob)
  const only = paths.length === 1 ? literals[0] : undefined
  const load = async (path: string): Promise<Snapshot> => {
    const table = path.replace(/\/+$/, '')
    const wanted =
      atMs === undefined ? version : versionAt(table, await historyOf(resolver, table, { signal }), atMs)
    const snapshot = await loadSnapshot(resolver, table, { signal, version: wanted })
    if (snapshot === undefined) throw badContent(path, `its ${LOG_FOLDER} has no commit`)
    return snapshot
  }
  const isCheckedFirst = only !== undefined && (mustBeTable || !/\.(?:parquet|pq)$/i.test(only))
  if (isCheckedFirst && (await isDeltaTable(resolver, only, { signal }))) return await load(only)
  const found = await resolve()
  if (mustBeTable) {
    const needs = (version ?? atMs) === undefined ? '' : ', so it has no versions'
    throw invalid(`${paths.map(shownPath).join(', ')} is not the directory of a Delta table${needs}`)
  }
  const files = new Set(found.map(({ path }) => path))
  const directories = isCheckedFirst ? [] : literals.filter(path => !files.has(path))
  const verdicts = await inBatches(directories, path => isDeltaTable(resolver, path, { signal }))
  const table = directories[verdicts.indexOf(true)]
  if (table === undefined) return found
  if (only !== undefined) return await load(only)
  throw invalid(
    `${table} is a Delta table, which cannot be one of several paths: read it alone, and use a union`,
  )
}
