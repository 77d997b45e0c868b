import { posix } from 'node:path'
import { ShoalError } from '../../../base/errors.ts'
import { sleep, type AbortOptions } from '../../../base/time/deadline.ts'
import { recordReads } from '../../../rdd/dataset/job-subjects.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import type { ListedFile } from '../../../rdd/plan/ports/job-runner.ts'
import { shownPath } from '../../../rdd/plan/remote-access.ts'
import { limitsOf, type BatchLimits } from '../batch-loop.ts'
import {
  CHECKPOINTS,
  forgotten,
  isLoaded,
  type CheckpointHead,
  type FileEntry,
  type Step,
} from '../checkpoint-record.ts'
import type { BatchEnd, OpenedBatch, Progress, Recovery, StreamSource } from '../source.ts'
import { Archive } from './archive.ts'
import { cleanSource, forgetReplaced } from './clean-source.ts'
import { setBatchAside } from './failed-batch.ts'
import { checkNoTableFiles } from './files-of-tables.ts'
import { Inbox, type FileEnvironment } from './inbox.ts'
import { useCopies } from './input-copies.ts'
import { checkOptions, type FileBatch, type NewFilesOptions } from './options.ts'
import { absolutePattern, namesOf, overlaps, patternOf, storageOf } from './paths.ts'
import { renamedEntries } from './renamed-files.ts'
import { applyRequests, pendingRequests, removeRequests, type StoredRequest } from './requests.ts'
import { lostFilesMessage, reviseBatch } from './unfinished-batch.ts'
import {
  batchesOf,
  entriesStep,
  isSame,
  removedAmongExcluded,
  unprocessed,
  type Listing,
} from './unprocessed.ts'
import { validated } from './validation.ts'
import { Watcher } from './watcher.ts'

/** The holder keeps all known files in memory. */
const KNOWN_FILES_MAX = 1_000_000
/** A `file:` file counts as complete when it has not changed for this long. */
const SETTLE_MS = 1_000
const TABLES = posix.dirname(CHECKPOINTS)

type Content = Omit<FileBatch, 'txn'>

/** The source of `mesh.newFiles`. Its generators resume only when the step that they have yielded is recorded as done. */
export class NewFiles implements StreamSource<Content> {
  readonly origin: CheckpointHead['source']
  readonly #inbox: Inbox
  readonly #limits: BatchLimits
  readonly #watcher: Watcher
  readonly #isCleaned: boolean
  readonly #archive: Archive | undefined
  /** Why the next scan happens. */
  #trigger: 'start' | 'files' | 'requests' = 'start'
  /** The names in the last warning about postponed files. */
  #postponed = ''

  private constructor(inbox: Inbox) {
    const { pattern, options } = inbox
    this.origin = { kind: 'files', name: pattern }
    this.#inbox = inbox
    this.#limits = limitsOf(options)
    this.#watcher = new Watcher(inbox)
    this.#isCleaned = (options.cleanSource ?? 'off') !== 'off'
    if (options.archiveDirectory !== undefined) this.#archive = new Archive(inbox, options.archiveDirectory)
    if (this.#isCleaned && overlaps(pattern, TABLES))
      throw invalid(
        `cleanSource could remove the files of tables, since ${pattern} overlaps ${TABLES}: narrow the pattern`,
      )
  }

  /** @throws PLAN_INVALID */
  static async create(
    environment: FileEnvironment,
    given: string,
    options: NewFilesOptions,
  ): Promise<NewFiles> {
    checkOptions(options)
    const pattern = absolutePattern(given)
    const versions = await environment.files.versionsOf(pattern)
    const source = new NewFiles(new Inbox(environment, versions, pattern, options))
    if (options.follow === true) await source.#watcher.start()
    return source
  }

  async recover(unfinished: Step, recovery: Recovery): Promise<void> {
    for await (const { files = [] } of this.#apply(await this.#requests(), recovery.progress))
      await recovery.record({ unfinished }, files)
    using _copies = useCopies(this.#inbox, unfinished.files ?? [])
    await reviseBatch(this.#inbox, this.#archive, unfinished, recovery)
  }

  async scan(progress: Progress): Promise<AsyncIterable<Step>> {
    const listing = await this.#watcher.list('changed')
    // In S3, a directory ends with its last file.
    const mayBeEmptied = this.#isCleaned && progress.head.batch > 0
    if (listing.files.length === 0 && !this.#inbox.options.follow && !mayBeEmptied)
      await this.#watcher.warnIfMissing()
    return this.#steps(listing, progress)
  }

  async open(
    step: Step,
    { head }: Progress,
    { isReplay }: { isReplay: boolean },
  ): Promise<OpenedBatch<Content> | undefined> {
    const { files: recorded = [], archivedBatch } = step
    if (recorded.length === 0) return undefined
    const mayBeArchived = isReplay || archivedBatch !== undefined
    const archived = mayBeArchived ? await this.#archive?.copiesOf(head, recorded) : undefined
    const files = recorded.map((file, index) => archived?.[index] ?? file)

    const resolver = this.#inbox.files
    const guard = (paths: ReadonlySet<string>, options: AbortOptions): Promise<void> => {
      const read = files.filter(({ path }) => paths.has(path) || paths.has(patternOf(path)))
      recordReads(read.map(({ path }) => path))
      return this.#checkUnchanged(read, options)
    }
    resolver.guards.add(guard)
    const copies = useCopies(this.#inbox, files)
    return {
      content: {
        paths: files.map(({ path }) => patternOf(path)),
        files: files.map(({ path, sizeBytes }) => ({ path, sizeBytes })),
      },
      inputs: files.map(({ path }) => [path, patternOf(path)].map(shownPath)),
      [Symbol.dispose]() {
        resolver.guards.delete(guard)
        copies[Symbol.dispose]()
      },
    }
  }

  async conclude(step: Step, end: BatchEnd): Promise<Step> {
    if (this.#isCleaned) await end.writes.settle(this.#inbox.options)
    if (end.writes.failure === undefined) return step
    const { files = [] } = step
    return { ...step, files: await setBatchAside(this.#inbox, this.#archive, files, end) }
  }

  adviceOn({ files = [] }: Step): string {
    const { checkpoint } = this.#inbox.options
    return (
      `The batch has ${namesOf(files)} (see \`shoal streams files ${checkpoint}\`). If a file is at fault, ` +
      `leave it out with \`shoal streams skip ${checkpoint} PATH\`, and run again. ` +
      `The option validate sets aside each file that cannot be read with the types that it declares`
    )
  }

  async changed(): Promise<void> {
    this.#trigger = await this.#watcher.wait()
  }

  async *#steps(scanned: Listing, progress: Progress): AsyncGenerator<Step> {
    const { head } = progress
    if (this.#trigger !== 'files') yield* this.#apply(await this.#requests(), progress)
    if (this.#trigger === 'start') yield* this.#catchUp(progress)
    // Those steps forget files, which the scan has either left out or seen before they were removed.
    let listing = progress.head === head ? scanned : await this.#watcher.list('all')
    if (this.#trigger === 'start') this.#warnOfExcluded(listing, progress)
    for (;;) {
      const fresh = yield* this.#compare(listing, progress)
      await checkNoTableFiles(this.#inbox, fresh)
      const isComplete = yield* this.#batches(fresh, progress)
      if (isComplete) return
      listing = await this.#watcher.list('all')
    }
  }

  /** Cleans what earlier loops have left, and replays the archive after a restore. */
  async *#catchUp(progress: Progress): AsyncGenerator<Step> {
    if (this.#inbox.options.cleanSource === 'delete') yield* forgetReplaced(this.#inbox, progress)
    yield* this.#clean(progress.files.values(), progress)
    for await (const step of this.#archive?.laterBatches(progress.head) ?? []) {
      yield step
      yield* this.#clean(step.files ?? [], progress)
    }
  }

  /** Updates the entries of known files. @returns the files to process @throws SOURCE_CHANGED */
  async *#compare(listing: Listing, progress: Progress): AsyncGenerator<Step, ListedFile[]> {
    const { onChange = 'fail' } = this.#inbox.options
    const renamed = await renamedEntries(this.#inbox, listing.files, progress)
    if (renamed.length > 0) yield entriesStep(renamed, progress.head.remaining)
    const { fresh, touched } = unprocessed(listing.files, progress)
    this.#archive?.checkOutside(progress.head, fresh)

    const entries = removedAmongExcluded(listing, progress).map(forgotten)
    const compared = onChange === 'ignore' ? touched.filter(({ known }) => !isLoaded(known)) : touched
    const versions = await this.#inbox.identify(compared.map(({ known }) => known))
    for (const [index, { listed, known }] of compared.entries()) {
      const current = versions[index]
      if (current === undefined) continue
      if (current.digest === known.digest) entries.push({ ...known, ...current })
      else if (onChange === 'fail' && isLoaded(known)) throw this.#changedSinceProcessed(current, known)
      else if (current.sizeBytes > 0) fresh.push(listed)
    }
    if (entries.length > 0) yield entriesStep(entries, fresh.length)
    return fresh
  }

  /** Processes files until a request arrives, which may concern one of them. @returns false in that case */
  async *#batches(fresh: ListedFile[], progress: Progress): AsyncGenerator<Step, boolean> {
    const awaitsDeletion = this.#inbox.options.cleanSource === 'delete'
    let remaining = fresh.length
    for (const batch of batchesOf(fresh, this.#limits)) {
      const requests = await this.#requests()
      yield* this.#apply(requests, progress)
      if (requests.length > 0) return false
      this.#checkCapacity(progress.files.size + batch.length)
      remaining -= batch.length
      using _copies = useCopies(this.#inbox, batch)
      const { good, bad } = await validated(this.#inbox, await this.#completeAmong(batch), fresh)
      if (bad.length > 0) yield entriesStep(bad, remaining + good.length)
      if (good.length === 0) continue
      const files = awaitsDeletion ? good.map(file => ({ ...file, awaitsDeletion })) : good
      yield { isBatch: true, files, size: files.length, remaining }
      // Once the files are forgotten, nothing shows that a request to skip one came too late.
      const late = this.#isCleaned ? await this.#requests() : []
      yield* this.#apply(late, progress)
      yield* this.#clean(files, progress)
      if (late.length > 0) return false
    }
    return true
  }

  /** The files that are still as they were listed, with their digests. */
  async #completeAmong(batch: ListedFile[]): Promise<FileEntry[]> {
    const { pattern, options, warn } = this.#inbox
    const newestMs = batch.at(-1)?.modifiedMs ?? 0
    const settleMs = Math.min(SETTLE_MS, newestMs + SETTLE_MS - Date.now())
    if (settleMs > 0 && storageOf(pattern) === 'local') await sleep(settleMs, { signal: options.signal })
    const versions = await this.#inbox.identify(batch)
    const postponed = namesOf(batch.filter((file, index) => !isSame(file, versions[index])))
    if (postponed !== '' && postponed !== this.#postponed) {
      this.#postponed = postponed
      const remedy =
        storageOf(pattern) === 's3'
          ? '. If it is a copy of a saved part, put an empty _SUCCESS beside it'
          : ''
      warn(
        `newFiles() postpones each file that is gone, is being written or awaits _SUCCESS: ${postponed}${remedy}`,
      )
    }
    return batch.flatMap((file, index) => (isSame(file, versions[index]) ? (versions[index] ?? []) : []))
  }

  async *#clean(files: Iterable<FileEntry>, progress: Progress): AsyncGenerator<Step> {
    if (!this.#isCleaned) return
    const paths = Array.from(files, ({ path }) => path)
    yield* cleanSource(this.#inbox, this.#archive, progress, paths)
  }

  #requests(): Promise<StoredRequest[]> {
    const { files, options } = this.#inbox
    return pendingRequests(files, options.checkpoint, options)
  }

  async *#apply(requests: StoredRequest[], progress: Progress): AsyncGenerator<Step> {
    const { files, options, warn } = this.#inbox
    const { entries, tooLate } = applyRequests(requests, progress)
    if (tooLate.length > 0)
      warn(
        `the checkpoint ${options.checkpoint} has processed files before it could skip them: ${namesOf(tooLate)}`,
      )
    if (requests.length > 0) yield entriesStep(entries, progress.head.remaining)
    await removeRequests(files, options.checkpoint, requests, options)
  }

  /** Runs whenever a reader has resolved files of the open batch. @throws SOURCE_CHANGED */
  async #checkUnchanged(files: FileEntry[], options: AbortOptions): Promise<void> {
    const inbox = this.#inbox
    const versions = await inbox.versions.identify(files, options)
    const lost = files.filter(({ digest }, index) => versions[index]?.digest !== digest)
    if (lost[0] !== undefined)
      throw inbox.sourceChanged(lost[0], lostFilesMessage(inbox.options.checkpoint, lost))
  }

  #checkCapacity(fileCount: number): void {
    if (fileCount <= KNOWN_FILES_MAX) return
    const { checkpoint } = this.#inbox.options
    const message = `the checkpoint ${checkpoint} cannot hold more than ${KNOWN_FILES_MAX} files: pass cleanSource: 'archive' or 'delete', so that it forgets the processed ones`
    throw new ShoalError('CHECKPOINT_INVALID', { checkpoint }, message)
  }

  #warnOfExcluded({ files }: Listing, { excluded }: Progress): void {
    const { checkpoint } = this.#inbox.options
    const present = files.filter(file => isSame(file, excluded.get(file.path)))
    if (present.length > 0)
      this.#inbox.warn(
        `the checkpoint ${checkpoint} has set aside ${namesOf(present)}: \`shoal streams files ${checkpoint}\` says why`,
      )
  }

  #changedSinceProcessed(current: FileEntry, known: FileEntry): ShoalError {
    const { pattern, options } = this.#inbox
    const mayBeSame = storageOf(pattern) === 's3' && current.sizeBytes === known.sizeBytes
    return this.#inbox.sourceChanged(
      current,
      `${current.path} has changed since it was processed or skipped: pass onChange: 'reload' to process all of it again, beside its earlier rows. ` +
        `\`shoal streams retry --force ${options.checkpoint} PATH\` does that once. ` +
        `To leave out the change, pass onChange: 'ignore', or run \`shoal streams skip ${options.checkpoint} PATH\`` +
        (mayBeSame
          ? '. Do that if the same bytes were uploaded again: with SSE-KMS or another part size, they get a new ETag'
          : ''),
    )
  }
}
