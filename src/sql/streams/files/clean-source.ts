import { inParallel } from '../../../base/parallel.ts'
import { forgotten, type FileEntry, type Step } from '../checkpoint-record.ts'
import type { Progress } from '../source.ts'
import type { Archive } from './archive.ts'
import type { Inbox } from './inbox.ts'
import { namesOf } from './paths.ts'
import { entriesStep } from './unprocessed.ts'

const CONCURRENCY = 8
const FILES_PER_RECORD = 1_000

/**
 * Archives or deletes those of the files that are recorded as processed, and yields the steps that forget them. After a
 * crash in between, they are still recorded, and the next loop repeats this.
 * @param archive Undefined to delete them.
 */
export async function* cleanSource(
  inbox: Inbox,
  archive: Archive | undefined,
  progress: Progress,
  paths: readonly string[],
): AsyncGenerator<Step> {
  const { versions, options, retry, warn } = inbox
  const processed = paths
    .flatMap(path => progress.files.get(path) ?? [])
    .filter(file => file.status === undefined)
  for (let start = 0; start < processed.length; start += FILES_PER_RECORD) {
    const outcomes: Record<'done' | 'changed' | 'taken', FileEntry[]> = { done: [], changed: [], taken: [] }
    await inParallel(
      processed.slice(start, start + FILES_PER_RECORD),
      CONCURRENCY,
      options.signal,
      async (file, signal) => {
        const outcome = await retry(() =>
          archive === undefined
            ? versions.removeUnchanged(file, { signal })
            : versions.moveUnchanged(file, archive.pathOf(progress.head, file), { signal }),
        )
        outcomes[outcome].push(file)
      },
    )
    const { done, changed, taken } = outcomes
    const prefix = `the checkpoint ${options.checkpoint} will try again at its next start to remove files`
    if (changed.length > 0) warn(`${prefix} that have changed or are being written: ${namesOf(changed)}`)
    if (taken.length > 0) warn(`${prefix} whose names in the archive are taken: ${namesOf(taken)}`)
    if (done.length > 0) yield entriesStep(done.map(forgotten), progress.head.remaining)
  }
}
