import type { ListedFile } from '../../../rdd/plan/ports/job-runner.ts'
import { forgotten, isLoaded, type FileEntry } from '../checkpoint-record.ts'
import type { Progress } from '../source.ts'
import type { Inbox } from './inbox.ts'
import { storageOf } from './paths.ts'

/**
 * The entries that move the records of processed files to their new names. A file's stamp changes with its content, but
 * not with its name. The old name is forgotten, so a file that takes it is new, as when a log is rotated.
 */
export async function renamedEntries(
  inbox: Inbox,
  listed: readonly ListedFile[],
  { files }: Progress,
): Promise<FileEntry[]> {
  const storage = storageOf(inbox.pattern)
  // In S3, all objects with the same content have the same stamp.
  if (storage === 's3') return []
  const unknown = listed.filter(({ path, stamp }) => files.get(path)?.stamp !== stamp)
  if (unknown.length === 0) return []
  const byStamp = new Map(unknown.map(file => [file.stamp, file]))
  let renames = files
    .values()
    .flatMap(from => {
      const to = isLoaded(from) ? byStamp.get(from.stamp) : undefined
      return to === undefined ? [] : [{ from, to }]
    })
    .toArray()
  if (renames.length === 0) return []
  // A new local file may get the inode of a deleted one, and the same size and time from an archive.
  if (storage === 'local') {
    const versions = await inbox.identify(renames.map(({ to }) => to))
    renames = renames.filter(({ from }, index) => versions[index]?.digest === from.digest)
  }
  // A link leaves the file its old name too.
  const stamps = new Map(listed.map(({ path, stamp }) => [path, stamp]))
  return [
    ...renames.flatMap(({ from }) => (stamps.get(from.path) === from.stamp ? [] : forgotten(from))),
    ...renames.map(({ from, to }) => ({ ...from, path: to.path })),
  ]
}
