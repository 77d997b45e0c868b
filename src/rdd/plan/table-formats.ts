import type { AbortOptions } from '../../base/time/deadline.ts'
import { isPattern } from '../../base/glob.ts'
import type { FileResolver } from './job-runner.ts'

export type Lister = Pick<FileResolver, 'namesIn'>

/** Formats that store Parquet files beside metadata which says which of their rows are current. */
const FORMATS = [
  { format: 'a Delta Lake', folder: '_delta_log', file: /^/, namesMax: 1 },
  { format: 'an Apache Hudi', folder: '.hoodie', file: /^/, namesMax: 1 },
  // Manifests may sort before the first metadata file.
  { format: 'an Apache Iceberg', folder: 'metadata', file: /\.metadata\.json(?:\.gz)?$/, namesMax: 10_000 },
] as const

/** Only the shallowest directories are checked, so thousands of folders do not slow a scan. */
const DIRECTORIES_MAX = 32
/** One listing rules out all formats in most directories. In larger ones, each folder is looked up. */
const LISTED_MAX = 32

/** Prefetches the listings that `warnOfTableFormats` is likely to need, concurrently with the lookup of these paths. */
export function listingAhead(paths: readonly string[], resolver: Lister, options: AbortOptions): Lister {
  const list = async (directory: string, limit: number): Promise<string[]> =>
    (await resolver.namesIn?.(directory, limit, options)) ?? []
  const inMesh = paths.filter(path => path.startsWith('/')).map(path => ({ path: path.replace(/\/*$/, '/') }))
  const roots = possibleRoots(inMesh).filter(root => !isPattern(root) && !/\.parquet$/i.test(root))
  const begun = new Map(roots.map(root => [root || '/', list(root || '/', LISTED_MAX)]))
  // An error surfaces when the listing is used.
  for (const listing of begun.values()) listing.catch(() => undefined)
  return {
    namesIn: (directory, limit) =>
      (limit === LISTED_MAX ? begun.get(directory) : undefined) ?? list(directory, limit),
  }
}

/** Warns of each Delta Lake, Hudi or Iceberg table that holds some of these files. */
export async function warnOfTableFormats(
  files: readonly { path: string }[],
  resolver: Lister,
  warn: (message: string) => void,
  options: AbortOptions,
): Promise<void> {
  const checks = possibleRoots(files).map(async root => {
    for (const { format, folder, isDenied } of await tableFormatsOf(root, resolver, options)) {
      const metadata = `${root}/${folder}`
      // Reading only the metadata is deliberate.
      if (files.every(({ path }) => path.startsWith(`${metadata}/`))) continue
      const advice =
        folder === '_delta_log'
          ? `${isDenied ? `Allow the listing of ${metadata}/` : `Name the table's directory alone`} to read its current rows`
          : 'Export the current rows to Parquet with the program that wrote the table'
      warn(
        `${root || '/'} is ${format} table (it has ${folder}/), but its files are read as plain Parquet: deleted rows and ` +
          `old versions of updated rows are included. ${advice}`,
      )
    }
  })
  await Promise.all(checks)
}

/** The formats whose metadata is in this directory. The mesh's root is ''. */
export async function tableFormatsOf(
  root: string,
  resolver: Lister,
  options: AbortOptions,
): Promise<{ format: string; folder: string; isDenied: boolean }[]> {
  const namesIn = async (directory: string, limit: number): Promise<string[]> =>
    (await resolver.namesIn?.(directory || '/', limit, options)) ?? []
  const entries = await namesIn(root, LISTED_MAX)
  const possible = FORMATS.filter(({ folder }) => entries.length === LISTED_MAX || entries.includes(folder))
  const checks = possible.map(async ({ format, folder, file, namesMax }) => {
    const names = await namesIn(`${root}/${folder}`, namesMax)
    // S3 shows a folder only if there are objects in it, so listing them was denied.
    const isDenied = names.length === 0 && root.startsWith('s3://') && entries.includes(folder)
    const isTable = (isDenied && folder === '_delta_log') || names.some(name => file.test(name))
    return isTable ? [{ format, folder, isDenied }] : []
  })
  return (await Promise.all(checks)).flat()
}

/** The directories above the files, without partition folders such as `year=2025`. The mesh's root is ''. */
function possibleRoots(files: readonly { path: string }[]): string[] {
  const directories = new Set<string>()
  for (const { path } of files) {
    const top = path.startsWith('file://') ? 'file://'.length : 0
    for (let end = path.lastIndexOf('/'); end >= top; end = end === 0 ? -1 : path.lastIndexOf('/', end - 1)) {
      if (directories.has(path.slice(0, end))) break
      directories.add(path.slice(0, end))
    }
  }
  return [...directories]
    .filter(directory => !/=[^/]*$/.test(directory))
    .sort((a, b) => a.split('/').length - b.split('/').length)
    .slice(0, DIRECTORIES_MAX)
}
