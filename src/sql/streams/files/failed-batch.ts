import { isLoaded, type FileEntry } from '../checkpoint-record.ts'
import type { BatchEnd } from '../source.ts'
import type { Archive } from './archive.ts'
import type { Inbox } from './inbox.ts'
import { namesOf } from './paths.ts'

const FAILED_WRITE = 'a write of its batch failed'
/** Every file of the batch stores the reason. */
const REASON_CHARS_MAX = 400

/** The entries that set aside the files of a batch whose body has caught the error of a write. */
export async function setBatchAside(
  inbox: Inbox,
  archive: Archive | undefined,
  files: readonly FileEntry[],
  end: BatchEnd,
): Promise<FileEntry[]> {
  const { progress, writes } = end
  const reason = `${FAILED_WRITE}: ${writes.failure}`.slice(0, REASON_CHARS_MAX)
  const isTaken = writes.hasWritten || (await end.tablesWithBatch()).length > 0
  // After a restore, the batch may have come from the archive.
  const copies = (await archive?.copiesOf(progress.head, files)) ?? []
  const entries = files.map((file, index): FileEntry => {
    if (copies[index] !== undefined) return file
    const earlier = progress.files.get(file.path)
    const hasRows = isTaken || (earlier !== undefined && isLoaded(earlier))
    return { ...file, status: hasRows ? 'partial' : 'bad', reason }
  })
  warnOfFailedWrite(
    inbox,
    entries.filter(file => file.status !== undefined),
  )
  const archived = copies.filter(copy => copy !== undefined)
  if (archived.length > 0)
    inbox.warn(
      `the checkpoint ${inbox.options.checkpoint} has not replayed ${namesOf(archived)}. To load a file, delete any rows of it, and copy it into the pattern. Cause: ${reason}`,
    )
  return entries
}

/** Names the files that are set aside, if there are any, and how to load them. */
export function warnOfFailedWrite(
  { options: { checkpoint }, warn }: Inbox,
  files: readonly FileEntry[],
): void {
  if (files[0] === undefined) return
  const remedy = files.some(isLoaded)
    ? `delete any rows of it, and run \`shoal streams retry --force ${checkpoint} PATH\``
    : `repair it, or run \`shoal streams retry ${checkpoint} PATH\``
  warn(
    `the checkpoint ${checkpoint} sets aside ${namesOf(files)}, which stay in place. To load a file, ${remedy}. Cause: ${files[0].reason}`,
  )
}
