import { posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ShoalError } from '../../base/errors.ts'
import { escapeGlob, splitPattern } from '../../base/glob.ts'
import { sleep, type AbortOptions } from '../../base/time/deadline.ts'
import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import { invalid } from '../../rdd/lineage/arguments.ts'
import { pathList } from '../../rdd/lineage/sources.ts'
import type { FileResolver, FileVersion, ListedFile } from '../../rdd/plan/job-runner.ts'
import { isS3Path, shownPath } from '../../rdd/plan/remote-access.ts'
import { limitsOf, type BatchLimits } from './batch-loop.ts'
import type { Batch, StreamOptions } from './batch.ts'
import { CHECKPOINTS, type ProcessedFile, type Step } from './checkpoint-record.ts'
import type { Progress, StreamSource } from './source.ts'

/** The options of `newFiles`. */
export interface NewFilesOptions extends StreamOptions {
  /** For a processed file that has grown or was replaced. `reload` yields all of it again. @default 'fail' */
  onChange?: 'fail' | 'reload' | 'ignore'
  /** A repeated batch leaves out its files that are gone or have changed, with a warning. @default false */
  skipChanged?: boolean
}

/** A batch of `newFiles`. */
export interface FileBatch extends Batch {
  /** For any reader. They are escaped, so each matches only its file. */
  readonly paths: string[]
  /** The same files with their literal paths, oldest first. */
  readonly files: { path: string; sizeBytes: number }[]
}

/** The holder keeps all processed files in memory. */
const PROCESSED_MAX = 1_000_000
/** A `file:` file counts as complete when it has not changed for this long. */
const SETTLE_MS = 1_000
/** The least pause between two polls, also as a multiple of the listing's duration. */
const POLL = { minMs: 1_000, factor: 20 }
const ON_CHANGE_REMEDY = `pass onChange: 'reload' to process all of it again, or 'ignore'`
const SKIP_REMEDY = 'Put them back, or run again with skipChanged: true'
const RENAME_REMEDY = 'Rename files only to names outside the pattern, or from hidden ones'

/** The files of a pattern that a checkpoint has not processed. @throws PLAN_INVALID */
export async function newFiles(
  { files: resolver, onWarning: warn }: Pick<DatasetEnvironment, 'files' | 'onWarning'>,
  given: string,
  settings: NewFilesOptions,
): Promise<StreamSource<Omit<FileBatch, 'txn'>>> {
  const { checkpoint, follow, signal, onChange = 'fail', skipChanged = false } = settings
  if (!['fail', 'reload', 'ignore'].includes(onChange)) throw invalid('onChange is fail, reload or ignore')
  if (typeof skipChanged !== 'boolean') throw invalid('skipChanged is true or false')
  const [pattern, limits] = [absolutePattern(given), limitsOf(settings)]
  const [versions, { directory }] = [await resolver.versionsOf(pattern), splitPattern(pattern)]
  // The revision comes first, so that a file that arrives during a listing ends the next wait.
  const isWatched = follow === true && directory.startsWith('/')
  let revision = isWatched ? await resolver.store.watch(directory, undefined, { signal }) : undefined
  let [listingMs, lastLeft] = [0, '']

  async function* steps(listed: ListedFile[], progress: Progress): AsyncGenerator<Step> {
    const { fresh, touched } = unprocessed(listed, progress)
    // In S3, all objects with the same content have the same stamp.
    const renamed = isS3Path(pattern) ? '' : namesOf(renamedAmong(fresh, progress))
    if (renamed) warn(`the checkpoint ${checkpoint} takes renamed files again: ${renamed}. ${RENAME_REMEDY}`)
    const known = onChange === 'ignore' ? [] : touched.map(({ path }) => progress.files.get(path)!)
    const restored: ProcessedFile[] = []
    for (const [index, now] of (await versions.identify(known, { signal })).entries()) {
      if (now === undefined) continue
      if (now.digest === known[index]!.digest) restored.push(now)
      else if (onChange === 'fail')
        throw changed(now, `${now.path} has changed since it was processed or skipped: ${ON_CHANGE_REMEDY}`)
      else if (now.sizeBytes > 0) fresh.push(touched[index]!)
    }
    let remaining = fresh.length
    if (restored.length > 0) yield { isBatch: false, files: restored, size: 0, remaining }
    for (const batch of batchesOf(fresh, limits)) {
      remaining -= batch.length
      if (progress.files.size + batch.length > PROCESSED_MAX) {
        const message = `the checkpoint ${checkpoint} cannot hold more than ${PROCESSED_MAX} files: move the processed ones out of ${pattern}, and go on with a new checkpoint`
        throw new ShoalError('CHECKPOINT_INVALID', { checkpoint }, message)
      }
      const settleMs = Math.min(SETTLE_MS, batch.at(-1)!.modifiedMs + SETTLE_MS - Date.now())
      if (settleMs > 0 && pattern.startsWith('file:')) await sleep(settleMs, { signal })
      const found = await versions.identify(batch, { signal })
      const files = batch.flatMap((file, index) => (isSame(file, found[index]) ? found[index]! : []))
      const left = namesOf(batch.filter((file, index) => !isSame(file, found[index])))
      if (left !== '' && left !== lastLeft)
        warn(`newFiles() postpones each file that is gone, is being written or awaits _SUCCESS: ${left}`)
      lastLeft = left || lastLeft
      if (files.length > 0) yield { isBatch: true, files, size: files.length, remaining }
    }
  }

  /** The files that still have the recorded content. @throws SOURCE_CHANGED unless the others may be skipped */
  async function intact(files: ProcessedFile[], options: AbortOptions, maySkip = false) {
    const found = await versions.identify(files, options)
    const lost = files.filter(({ digest }, index) => found[index]?.digest !== digest)
    const what = `files of the unfinished batch that are gone or have changed: ${namesOf(lost)}`
    if (lost[0] && !maySkip) throw changed(lost[0], `cannot read ${what}. ${SKIP_REMEDY}`)
    if (lost[0]) warn(`the checkpoint ${checkpoint} skips ${what}. They count as processed`)
    return files.filter(({ digest }, index) => found[index]?.digest === digest)
  }

  function changed({ path }: FileVersion, reason: string): ShoalError {
    return new ShoalError('SOURCE_CHANGED', { checkpoint, path }, `checkpoint ${checkpoint}: ${reason}`)
  }

  return {
    origin: { kind: 'files', name: pattern },
    async scan(progress, options) {
      const startMs = performance.now()
      const listed = await versions.list(pattern, { ...options, changed: revision?.changed })
      listingMs = performance.now() - startMs
      const [, parent, name = ''] = /^(\/|.*[^/]\/)([^/]+)$/s.exec(directory) ?? []
      const mayBeTypo = parent !== undefined && !follow && listed.length === 0
      if (mayBeTypo && !(await resolver.namesIn(parent, Infinity, options)).includes(name))
        warn(`newFiles() finds no ${directory}, so it has no files`)
      return steps(listed, progress)
    },
    async open({ files: recorded = [] }, _progress, { isReplay }) {
      const files = isReplay ? await intact(recorded, { signal }, skipChanged) : recorded
      if (files.length === 0) return undefined
      const guard = (paths: ReadonlySet<string>, options: AbortOptions) => {
        const read = files.filter(({ path }) => paths.has(path) || paths.has(patternOf(path)))
        return intact(read, options)
      }
      resolver.guards.add(guard)
      const content = {
        paths: files.map(({ path }) => patternOf(path)),
        files: files.map(({ path, sizeBytes }) => ({ path, sizeBytes })),
      }
      return { content, [Symbol.dispose]: () => resolver.guards.delete(guard) }
    },
    async changed(options) {
      if (revision === undefined) await sleep(Math.max(POLL.minMs, POLL.factor * listingMs), options)
      else revision = await resolver.store.watch(directory, revision, options)
    },
  }
}

/** Counts the files that a checkpoint has not processed, those of an unfinished batch included. */
export async function waitingFiles(files: FileResolver, done: Progress, how: AbortOptions): Promise<number> {
  const { name } = done.head.source
  return unprocessed(await (await files.versionsOf(name)).list(name, how), done).fresh.length
}

/** The new files, and the processed ones that may have changed. An empty file is not new until it has content. */
function unprocessed(listed: ListedFile[], { files }: Progress): Record<'fresh' | 'touched', ListedFile[]> {
  const others = listed.filter(file => !isSame(file, files.get(file.path)))
  const isData = ({ path, sizeBytes }: ListedFile) => sizeBytes > 0 && !path.startsWith(`${CHECKPOINTS}/`)
  const fresh = others.filter(file => !files.has(file.path) && isData(file))
  return { fresh, touched: others.filter(({ path }) => files.has(path)) }
}

/** The new files that were processed under another name. A rename keeps the stamp. */
function renamedAmong(fresh: ListedFile[], { files }: Progress): ListedFile[] {
  if (fresh.length === 0) return []
  const byStamp = new Map(fresh.map(file => [file.stamp, file]))
  const found = files.values().map(({ stamp }) => byStamp.get(stamp))
  return [...new Set(found)].filter(file => file !== undefined)
}

function isSame(a: FileVersion, b: FileVersion | undefined): boolean {
  return a.stamp === b?.stamp && a.sizeBytes === b.sizeBytes
}

/** Oldest first, and then by name. */
function* batchesOf(all: ListedFile[], { maxFiles, maxBytes }: BatchLimits): Generator<ListedFile[]> {
  const files = all.toSorted((a, b) => a.modifiedMs - b.modifiedMs || (a.path < b.path ? -1 : 1))
  for (let start = 0, end = 1; start < files.length; start = end++) {
    let bytes = files[start]!.sizeBytes
    while (end < files.length && end - start < maxFiles && (bytes += files[end]!.sizeBytes) <= maxBytes) end++
    yield files.slice(start, end)
  }
}

/** A `file:` pattern is made absolute, so that in another working directory it is another source. */
function absolutePattern(pattern: string): string {
  if (typeof pattern !== 'string' || pathList('newFiles', pattern).length > 1)
    throw invalid('newFiles() takes one pattern: write alternatives as {a,b}, and a comma in a name as \\,')
  if (/^[/{]/.test(pattern) || (isS3Path(pattern) && shownPath(pattern) === pattern)) return pattern
  if (!/^file:/i.test(pattern))
    throw invalid(`newFiles() cannot list ${shownPath(pattern)}: it takes /PATH, s3:// or file:`)
  if (/^file:\/\/(?!(localhost)?\/)/i.test(pattern))
    throw invalid(`${pattern} names another machine: write file:///ABSOLUTE or file:RELATIVE`)
  if (process.env['SHOAL_RUN_ID'] !== undefined)
    throw invalid(`a submitted program may move to a machine without ${pattern}: use the mesh or S3`)
  const url = pattern.replaceAll(/[?#\\]/g, encodeURIComponent)
  const path = /^file:\/\//i.test(pattern) ? fileURLToPath(url) : pattern.slice('file:'.length)
  return `file:${posix.join(path.startsWith('/') ? '/' : escapeGlob(process.cwd()), path)}`
}

/** The pattern that matches only this file, also where commas separate paths. */
function patternOf(path: string): string {
  return escapeGlob(path.startsWith('file:') ? `file:${fileURLToPath(path)}` : path).replaceAll(',', '\\,')
}

function namesOf(files: readonly FileVersion[]): string {
  const names = files.slice(0, 10).map(({ path }) => path)
  return names.join(', ') + (files.length > names.length ? ` and ${files.length - names.length} more` : '')
}
