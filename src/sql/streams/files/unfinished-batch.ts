import type { FileEntry, Step } from '../checkpoint-record.ts'
import type { Recovery } from '../source.ts'
import type { Archive } from './archive.ts'
import type { Inbox } from './inbox.ts'
import { namesOf } from './paths.ts'
import { validated } from './validation.ts'

/** What has become of a file since its batch was recorded. */
type Fate = 'archived' | 'intact' | 'skipped' | 'repaired' | 'lost'

interface Evidence {
  recorded: FileEntry
  current: FileEntry | undefined
  /** Its entry, if it is set aside. */
  excluded: FileEntry | undefined
  isArchived: boolean
}

/**
 * Revises the files of an unfinished batch before it is replayed. A table that has committed the batch will skip it.
 * So a file can be exchanged only while no table has, and one that is left out after that is `partial`.
 * @throws SOURCE_CHANGED
 */
export async function reviseBatch(
  inbox: Inbox,
  archive: Archive | undefined,
  step: Step,
  recovery: Recovery,
): Promise<void> {
  const { checkpoint, skipChanged = false } = inbox.options
  const { head, excluded } = recovery.progress
  const { files = [] } = step
  const tables = await recovery.tablesWithBatch()
  const isTaken = tables.length > 0
  const versions = await inbox.identify(files)
  const copies = await archive?.copiesOf(head, files)

  const byFate: Record<Fate, FileEntry[]> = { archived: [], intact: [], skipped: [], repaired: [], lost: [] }
  for (const [index, recorded] of files.entries()) {
    const current = versions[index]
    const isArchived = copies?.[index] !== undefined
    const fate = fateOf(
      { recorded, current, isArchived, excluded: excluded.get(recorded.path) },
      !isTaken && !skipChanged,
    )
    byFate[fate].push(fate === 'repaired' || fate === 'skipped' ? (current ?? recorded) : recorded)
  }
  const { archived, intact, skipped, repaired, lost } = byFate
  if (lost[0] !== undefined && !skipChanged)
    throw inbox.sourceChanged(lost[0], lostFilesMessage(checkpoint, lost))
  const { good, bad } = await validated(inbox, [...intact, ...repaired])
  const leftOut = [...skipped, ...lost, ...bad]
  // A record counts as progress of a submitted program, which would then be restarted without end.
  if (leftOut.length === 0 && repaired.length === 0) return

  const remaining = new Map([...archived, ...good].map(file => [file.path, file]))
  const revised = files.flatMap(({ path }) => remaining.get(path) ?? [])
  const reason = `loaded only into ${tables.join(', ')}`
  const entries = isTaken
    ? leftOut.map((file): FileEntry => ({ ...file, batch: head.batch, status: 'partial', reason }))
    : bad
  await recovery.record({ unfinished: { ...step, files: revised, size: revised.length } }, entries)

  const subject = `batch ${head.batch} of the checkpoint ${checkpoint}`
  if (repaired.length > 0)
    inbox.warn(`no table has taken ${subject}, so it reads the new content of ${namesOf(repaired)}`)
  if (isTaken) inbox.warn(`${subject} skips ${namesOf(leftOut)}. They count as processed, but were ${reason}`)
  else if (lost.length > 0)
    inbox.warn(
      `${subject} skips files that are gone or have changed: ${namesOf(lost)}. No table has them, so they count as new`,
    )
}

export function lostFilesMessage(checkpoint: string, lost: readonly FileEntry[]): string {
  return (
    `cannot read files of the unfinished batch that are gone or have changed: ${namesOf(lost)}. ` +
    `Put them back, or leave them out with \`shoal streams skip ${checkpoint} PATH\` or { skipChanged: true, onChange: 'ignore' }, and run again`
  )
}

function fateOf({ recorded, current, excluded, isArchived }: Evidence, mayExchange: boolean): Fate {
  if (isArchived) return 'archived'
  if (excluded?.digest === (current ?? recorded).digest) return 'skipped'
  if (current === undefined || current.sizeBytes === 0) return 'lost'
  if (current.digest === recorded.digest) return 'intact'
  return mayExchange ? 'repaired' : 'lost'
}
