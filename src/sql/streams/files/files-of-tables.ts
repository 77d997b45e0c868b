import { realpath } from 'node:fs/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { inParallel } from '../../../base/parallel.ts'
import { tableFormatsOf } from '../../../rdd/plan/table-formats.ts'
import type { FileEntry } from '../checkpoint-record.ts'
import type { Inbox } from './inbox.ts'
import { storageOf } from './paths.ts'

const CONCURRENCY = 8

/** Those of the files that are below the directory of a Delta Lake, Hudi or Iceberg table, at any depth. */
export async function filesOfTables(inbox: Inbox, files: readonly FileEntry[]): Promise<Set<FileEntry>> {
  const byDirectory = Map.groupBy(files, ({ path }) => path.slice(0, path.lastIndexOf('/')))
  const lookups = new Map<string, Promise<unknown[]>>()
  const found = new Set<FileEntry>()
  await inParallel(
    [...byDirectory],
    CONCURRENCY,
    inbox.options.signal,
    async ([directory, inside], signal) => {
      const roots = [directory, await withoutLinks(directory)].flatMap(withAncestors)
      const formats = roots.map(root => {
        const lookup = lookups.get(root) ?? inbox.retry(() => tableFormatsOf(root, inbox.files, { signal }))
        lookups.set(root, lookup)
        return lookup
      })
      if ((await Promise.all(formats)).flat().length > 0) for (const file of inside) found.add(file)
    },
  )
  return found
}

/** A local link may lead to a partition of a table. */
async function withoutLinks(directory: string): Promise<string> {
  if (storageOf(directory) !== 'local') return directory
  return await realpath(fileURLToPath(directory)).then(
    path => pathToFileURL(path).href,
    () => directory,
  )
}

/** The topmost is '' in the mesh, `file://` or `s3://BUCKET`. */
function withAncestors(directory: string): string[] {
  const names = directory.split('/')
  const prefixes = names.map((_, index) => names.slice(0, index + 1).join('/'))
  return storageOf(directory) === 'mesh' ? prefixes : prefixes.slice(2)
}
