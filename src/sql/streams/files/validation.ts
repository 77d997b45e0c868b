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
/** A broken program or too little memory causes these for every file, so they count only once another has passed. */
const ERRORS_OF_WORKERS: readonly ErrorCode[] = ['TASK_OOM', 'TASK_POISON', 'TASK_TIMEOUT']
/** How many files may fail alone before the program is presumed broken. */
const OTHER_FILES_MAX = 5
const REASON_CHARS_MAX = 1_000

type Candidate = Pick<FileEntry, 'path' | 'sizeBytes'>

/**
 * Applies the option `validate`, and warns of each bad file.
 * @param waiting These files and those of later batches.
 */
export async function validated(
  inbox: Inbox,
  files: FileEntry[],
  waiting: readonly Candidate[] = files,
): Promise<Record<'good' | 'bad', FileEntry[]>> {
  const bad = files.length === 0 ? [] : await badAmong(inbox, files, waiting)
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
async function badAmong(
  inbox: Inbox,
  files: FileEntry[],
  waiting: readonly Candidate[],
  isSubset = false,
): Promise<FileEntry[]> {
  try {
    await inbox.retry(() => readAll(inbox, files))
    return []
  } catch (error) {
    // A query may name a column that only other files of the batch have.
    if (isSubset && hasCode(error, 'SQL_INVALID')) return []
    if (!mayBeOfFile(error)) throw error
    if (isAmong(ERRORS_OF_WORKERS, error) && !inbox.hasFilePassed)
      await tryOthers(inbox, files, waiting, error)
    const reason = toWire(error).message.slice(0, REASON_CHARS_MAX)
    if (files.length === 1) return files.map(file => ({ ...file, status: 'bad', reason }))
  }
  const middle = Math.ceil(files.length / 2)
  const inFirstHalf = await badAmong(inbox, files.slice(0, middle), waiting, true)
  const inSecondHalf = await badAmong(inbox, files.slice(middle), waiting, true)
  return [...inFirstHalf, ...inSecondHalf]
}

/**
 * Looks for one file that passes. A few are tried, spread over all that wait, because bisecting with a broken program
 * would crash workers for every file.
 * @throws the error if none passes
 */
async function tryOthers(
  inbox: Inbox,
  failed: readonly Candidate[],
  waiting: readonly Candidate[],
  error: unknown,
): Promise<void> {
  const failedAlone = failed.length === 1 ? failed[0]?.path : undefined
  const others = waiting.filter(({ path, sizeBytes }) => path !== failedAlone && sizeBytes > 0)
  const tries = Math.min(others.length, OTHER_FILES_MAX)
  for (let i = 0; i < tries; i++) {
    // From the newest, so that a file which is added after a failure counts.
    const other = others[others.length - 1 - Math.floor((i * others.length) / tries)]!
    try {
      return await inbox.retry(() => readAll(inbox, [other]))
    } catch (otherError) {
      // A file of a later batch may be gone or unfinished.
      if (isOutage(otherError) || inbox.options.signal?.aborted === true) throw otherError
    }
  }
  const { checkpoint } = inbox.options
  inbox.warn(
    `the checkpoint ${checkpoint} sets no file aside for this failure, because validate has passed for ` +
      `no other file in this run. If the program is sound, leave the file out with \`shoal streams skip ${checkpoint} PATH\``,
  )
  throw error
}

function mayBeOfFile(error: unknown): boolean {
  if (hasCode(error, 'BAD_CONTENT') && error.details.needsOption === true) return false
  return !isOutage(error) && (isAmong(ERRORS_OF_CONTENT, error) || isAmong(ERRORS_OF_WORKERS, error))
}

function isAmong(codes: readonly ErrorCode[], error: unknown): boolean {
  return codes.some(code => hasCode(error, code))
}

async function readAll(inbox: Inbox, files: readonly Candidate[]): Promise<void> {
  const { validate, validateTimeoutMs: taskTimeoutMs, signal } = inbox.options
  if (validate === undefined) return
  const paths = files.map(({ path }) => path)
  const dataset = validate(paths.map(path => patternOf(path)))
  if (typeof dataset !== 'object' || dataset === null || !('saveAsTable' in dataset))
    throw invalid(VALIDATE_USAGE)
  const rows = 'rdd' in dataset ? dataset.rdd : dataset
  // The optimizer would leave out all columns, since none is used.
  // The function is a built-in one, because tasks cannot receive a private function of an installed package.
  await withoutWarningsAbout(paths, () =>
    rows.forEach(Boolean, {
      name: 'validate',
      optimize: false,
      signal,
      ...(taskTimeoutMs !== undefined && { taskTimeoutMs }),
    }),
  )
  if (files.some(({ sizeBytes }) => sizeBytes > 0)) inbox.hasFilePassed = true
}
