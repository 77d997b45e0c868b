import { posix } from 'node:path'
import { isPattern, unescapeGlob } from '../../../base/paths/glob.ts'
import { unescapeFolder } from '../../../base/paths/output-layout.ts'
import { inParallel } from '../../../base/parallel.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import {
  describeTable,
  directoriesAbove,
  LISTED_MAX,
  mayBeDataFile,
  mayHoldRows,
  tableAt,
  type FoundTable,
  type Lister,
} from './table-formats.ts'

/** Keeps readers from taking the data files of a table for plain files, which hold deleted and outdated rows too. */

const REQUESTS_AT_ONCE = 32
/** Of the partition folders at one depth, so many are checked for being tables themselves. There may be thousands. */
const PARTITIONS_CHECKED_MAX = 16

/** Prefetches the listings that `tableAmong` is likely to need, concurrently with the lookup of these paths. */
export function listingAhead(paths: readonly string[], lister: Lister, { signal }: AbortOptions): Lister {
  const list: NonNullable<Lister['namesIn']> = async (...given) => (await lister.namesIn?.(...given)) ?? []
  const roots = paths
    .filter(path => path.startsWith('/') && (isPattern(path) || !/\.parquet$/i.test(path)))
    .flatMap(path => directoriesAbove(path.replace(/\/*$/, '/')))
    .filter(root => !isPattern(root))
  const first = [...new Set(roots)].slice(0, REQUESTS_AT_ONCE).map(root => root || '/')
  const begun = new Map(first.map(root => [root, list(root, LISTED_MAX, { signal })]))
  // An error surfaces when the listing is used.
  for (const listing of begun.values()) listing.catch(() => undefined)
  return {
    namesIn: (directory, limit, options) =>
      (limit === LISTED_MAX ? begun.get(directory) : undefined) ?? list(directory, limit, options),
  }
}

/**
 * A table whose data files are among those that a reader has found.
 * @param paths The reader's paths. A file that one of them names does not count.
 */
export async function tableAmong(
  files: readonly { path: string }[],
  paths: readonly string[],
  lister: Lister,
  { signal }: AbortOptions,
): Promise<FoundTable | undefined> {
  const data = unnamedAmong(files, paths).filter(mayBeDataFile)
  const tables: FoundTable[] = []
  await inParallel(possibleRoots(data), REQUESTS_AT_ONCE, signal, async (root, stop) => {
    const table = tables.length === 0 ? await tableAt(root, lister, { signal: stop }) : undefined
    if (table !== undefined && data.some(path => path.startsWith(`${root}/`) && mayHoldRows(table, path)))
      tables.push(table)
  })
  return tables.sort((a, b) => (a.root < b.root ? -1 : 1))[0]
}

/**
 * Why the files of this table are not read.
 * @param reading How the caller reads a Delta table.
 * @param ignoring How the caller spells `ignoreTableLog: true`.
 */
export function tableFilesReason(table: FoundTable, reading: string, ignoring: string): string {
  const { root, format, folder, isDenied } = table
  const remedy =
    format !== 'Delta'
      ? `Shoal does not read ${format} metadata: export the current rows to Parquet with the program that writes the table`
      : isDenied === true
        ? `To read its current rows, allow the listing of ${root}/${folder}/`
        : reading
  return (
    `the path has files of ${describeTable(table)}, which also hold deleted rows and old versions of updated rows. ` +
    `${remedy}. To read the files as they are, use ${ignoring}`
  )
}

function unnamedAmong(files: readonly { path: string }[], paths: readonly string[]): string[] {
  const literals = paths.filter(path => !isPattern(path)).map(unescapeGlob)
  // A found file is spelled in full, and a local one as a URL, so only its name can be compared.
  const fileName = (path: string): string => unescapeFolder(posix.basename(path.replace(/^file:/i, '')))
  const areAllNamed =
    literals.length === files.length &&
    files.every(({ path }, at) => fileName(path) === fileName(literals[at]!))
  const named = new Set(literals)
  return areAllNamed ? [] : files.map(({ path }) => path).filter(path => !named.has(path))
}

/** The directories above the files, the shallowest first. */
function possibleRoots(paths: readonly string[]): string[] {
  const folders = new Set(paths.map(path => path.slice(0, path.lastIndexOf('/') + 1)))
  const all = [...new Set(folders.values().flatMap(directoriesAbove))]
  const isPartition = (directory: string): boolean => /=[^/]*$/.test(directory)
  // Shoal and Iceberg keep the data files in folders of their own.
  const withFolders = new Set(all.filter(each => !isPartition(each)).map(each => posix.dirname(each)))
  const levels = Map.groupBy(all, directory => directory.split('/').length)
  return [...levels.values()].flatMap(level => {
    const partitions = level.filter(each => isPartition(each) && !withFolders.has(each))
    const stride = Math.ceil(partitions.length / PARTITIONS_CHECKED_MAX)
    const skipped = new Set(partitions.filter((_, index) => index % stride !== 0))
    return level.filter(each => !skipped.has(each))
  })
}
