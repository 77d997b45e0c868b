import { hasCode, toWire, type ErrorCode } from '../../../base/errors.ts'
import { withoutWarningsAbout } from '../../../rdd/dataset/muted-warnings.ts'
import { isOutage } from '../../../rdd/io/remote/outage.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import type { FileEntry } from '../checkpoint-record.ts'
import type { Inbox } from './inbox.ts'
import { VALIDATE_USAGE } from './options.ts'
import { patternOf } from './paths.ts'

/** Errors of a reader, or of a function applied to its rows. Others, such as a lost peer, say nothing about a file. */
const ERRORS_OF_CONTENT: readonly ErrorCode[] = ['BAD_CONTENT', 'SQL_FAILED', 'TASK_FAILED']
const REASON_CHARS_MAX = 1_000

/** Applies the option `validate`, and warns of each bad file. */
export async function validated(
  inbox: Inbox,
  files: FileEntry[],
): Promise<Record<'good' | 'bad', FileEntry[]>> {
  const bad = files.length === 0 ? [] : await badAmong(inbox, files)
  for (const { path, reason } of bad)
    inbox.warn(
      `the checkpoint ${inbox.options.checkpoint} sets aside ${path} until it is repaired: ${reason}`,
    )
  const badPaths = new Set(bad.map(({ path }) => path))
  return { good: files.filter(({ path }) => !badPaths.has(path)), bad }
}

/**
 * Bisects, so a file is bad only if it fails alone. The file that an error names may be sound, as when the types were
 * inferred from a damaged one.
 */
async function badAmong(inbox: Inbox, files: FileEntry[], isSubset = false): Promise<FileEntry[]> {
  try {
    await inbox.retry(() => readAll(inbox, files))
    return []
  } catch (error) {
    // A query may name a column that only other files of the batch have.
    if (isSubset && hasCode(error, 'SQL_INVALID')) return []
    if (isOutage(error) || !ERRORS_OF_CONTENT.some(code => hasCode(error, code))) throw error
    const reason = toWire(error).message.slice(0, REASON_CHARS_MAX)
    if (files.length === 1) return files.map(file => ({ ...file, status: 'bad', reason }))
  }
  const middle = Math.ceil(files.length / 2)
  const inFirstHalf = await badAmong(inbox, files.slice(0, middle), true)
  const inSecondHalf = await badAmong(inbox, files.slice(middle), true)
  return [...inFirstHalf, ...inSecondHalf]
}

async function readAll({ options: { validate, signal } }: Inbox, files: FileEntry[]): Promise<void> {
  if (validate === undefined) return
  const paths = files.map(({ path }) => path)
  const dataset = validate(paths.map(path => patternOf(path)))
  if (typeof dataset !== 'object' || dataset === null || !('saveAsTable' in dataset))
    throw invalid(VALIDATE_USAGE)
  const rows = 'rdd' in dataset ? dataset.rdd : dataset
  // The optimizer would leave out all columns, since none is used.
  // The function is a built-in one, because tasks cannot receive a private function of an installed package.
  await withoutWarningsAbout(paths, () =>
    rows.forEach(Boolean, { name: 'validate', optimize: false, signal }),
  )
}
