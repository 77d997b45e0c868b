import { cannotAppend } from '../../base/output-layout.ts'
import { inParallel } from '../../base/parallel.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { isRemotePath, shownPath } from '../plan/remote-access.ts'
import type { DatasetEnvironment } from './environment.ts'

/** Checks a save of plain files against the Delta tables at its path, whose logs it does not update. */

/** The search for tables below an overwritten path lists at most this many directories, and this many names of each. */
const SEARCH = { directoriesMax: 64, namesMax: 1_000, requestsAtOnce: 16 } as const

/** The end of a path that lies in a table's log, or in the folder of one of its writes. */
const INNER_FOLDER = /\/(?:_delta_log|data-[\da-f-]{36})(?:\/.*)?$/

/** @throws the error of `cannotAppend` if the path belongs to a table */
export async function refuseAppendToTable(
  environment: DatasetEnvironment,
  path: string,
  options: AbortOptions,
): Promise<void> {
  const table = await owningTable(environment, path, options)
  if (table === undefined) return
  const advice = isRemotePath(table)
    ? `append with the program that writes the table, or copy it into the mesh with ` +
      `CREATE TABLE name AS FROM '${shownPath(table).replaceAll("'", "''")}', and append there with saveAsTable() or INSERT`
    : `use saveAsTable() with mode: 'append', or INSERT`
  throw cannotAppend(path, `it belongs to a Delta table, whose readers would not see these files: ${advice}`)
}

/** A refusal would break the programs of earlier releases. */
export async function warnOfOverwrittenTables(
  environment: DatasetEnvironment,
  operator: string,
  path: string,
  options: AbortOptions,
): Promise<void> {
  const directory = path.replace(/\/+$/, '')
  const [owner, below] = await Promise.all([
    owningTable(environment, directory.replace(INNER_FOLDER, ''), options),
    tablesBelow(environment, directory, options),
  ])
  const tables = owner === undefined ? below : [owner]
  if (tables.length === 0) return
  const names = `the Delta table${tables.length === 1 ? '' : 's'} ${tables.map(shownPath).join(', ')}`
  const loss =
    owner === undefined || owner === directory
      ? `${names}, with the log and all versions`
      : `any files that ${names} has there, which breaks that table. Its readers will not see the new files`
  const advice = isRemotePath(path)
    ? 'S3 has no trash. Save to another path to keep a table there'
    : `To replace only the rows of a table, use saveAsTable() with mode: 'overwrite'`
  environment.onWarning(`${operator}(): overwriting ${shownPath(path)} deletes ${loss}. ${advice}`)
}

/** The table whose directory the path is, or the folder of one of its partitions. */
async function owningTable(
  { files, tableSink }: DatasetEnvironment,
  path: string,
  options: AbortOptions,
): Promise<string | undefined> {
  const roots = [...new Set([path, path.replace(/(?:\/[^/=]*=[^/]*)+\/*$/, '')])]
  const verdicts = await Promise.all(roots.map(root => tableSink.isTable(files, root, options)))
  return roots[verdicts.indexOf(true)]
}

/** The tables in the nearest subdirectories. The usual output, of part files and partition folders, costs one listing. */
async function tablesBelow(
  { files, tableSink }: DatasetEnvironment,
  root: string,
  options: AbortOptions,
): Promise<string[]> {
  const subdirectoriesOf = async (directory: string): Promise<string[]> => {
    const names = (await files.namesIn?.(directory, SEARCH.namesMax, options)) ?? []
    return names.filter(name => !/^(?:_|part-)|[.=]/.test(name)).map(name => `${directory}/${name}`)
  }
  const tables: string[] = []
  const waiting = await subdirectoriesOf(root)
  for (let left: number = SEARCH.directoriesMax; left > 0 && waiting.length > 0;) {
    const level = waiting.splice(0, left)
    left -= level.length
    await inParallel(level, SEARCH.requestsAtOnce, undefined, async directory => {
      if (await tableSink.isTable(files, directory, options)) tables.push(directory)
      else waiting.push(...(await subdirectoriesOf(directory)))
    })
  }
  return tables.sort()
}
