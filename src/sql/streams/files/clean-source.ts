import { inParallel } from '../../../base/parallel.ts'
import type { MoveOutcome } from '../../../rdd/plan/ports/job-runner.ts'
import { forgotten, type FileEntry, type Step } from '../checkpoint-record.ts'
import type { Progress } from '../source.ts'
import type { Archive } from './archive.ts'
import { warnOfFailedWrite } from './failed-batch.ts'
import { filesOfTables } from './files-of-tables.ts'
import type { Inbox } from './inbox.ts'
import { namesOf, storageOf } from './paths.ts'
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
    const files = processed.slice(start, start + FILES_PER_RECORD)
    const failed = files
      .filter(file => file.reason !== undefined)
      .map((file): FileEntry => ({ ...file, status: 'partial' }))
    warnOfFailedWrite(inbox, failed)
    const loaded = files.filter(file => file.reason === undefined)
    const ofTables = await filesOfTables(inbox, loaded)
    if (ofTables.size > 0)
      warn(
        `cleanSource of the checkpoint ${options.checkpoint} leaves files that are in the directory of a table: ${namesOf([...ofTables])}. Keep tables outside the pattern`,
      )
    const outcomes: Record<'done' | 'changed' | 'taken', FileEntry[]> = { done: [], changed: [], taken: [] }
    const moves = loaded
      .filter(file => !ofTables.has(file))
      .map(file => ({ file, target: archive?.pathOf(progress.head, file) }))
    const moved =
      moves.length > 1
        ? await retry(async () => await versions.moveAllUnchanged?.(moves, { signal: options.signal }))
        : undefined
    await inParallel(moves, CONCURRENCY, options.signal, async ({ file, target }, signal) => {
      const moveAlone = (): Promise<MoveOutcome> =>
        target === undefined
          ? versions.removeUnchanged(file, { signal })
          : versions.moveUnchanged(file, target, { signal })
      outcomes[moved?.has(file.path) === true ? 'done' : await retry(moveAlone)].push(file)
    })
    const { done, changed, taken } = outcomes
    const prefix = `the checkpoint ${options.checkpoint} will try again at its next start to remove files`
    if (changed.length > 0) warn(`${prefix} that have changed or are being written: ${namesOf(changed)}`)
    if (taken.length > 0) warn(`${prefix} whose names in the archive are taken: ${namesOf(taken)}`)
    const kept = [...changed, ...ofTables]
      .filter(file => file.awaitsDeletion)
      .map(file => ({ ...file, awaitsDeletion: false }))
    const entries = [...done.map(forgotten), ...kept, ...failed]
    if (entries.length > 0) yield entriesStep(entries, progress.head.remaining)
  }
}

/** A loop may have been killed after it deleted a file, and before it forgot it. Another file of that name is new. */
export async function* forgetReplaced(inbox: Inbox, progress: Progress): AsyncGenerator<Step> {
  // A local file also gets a new stamp when it grows, and must not be loaded again then.
  if (storageOf(inbox.pattern) === 'local') return
  const pending = [...progress.files.values()].filter(
    file => file.awaitsDeletion && file.status === undefined,
  )
  const versions = await inbox.identify(pending)
  const replaced = pending.filter((file, index) => {
    const current = versions[index] ?? file
    return current.stamp !== file.stamp && current.digest !== file.digest
  })
  if (replaced.length > 0) yield entriesStep(replaced.map(forgotten), progress.head.remaining)
}
