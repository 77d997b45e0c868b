import { escapeGlob, splitPattern } from '../../../base/paths/glob.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import type { ListedFile } from '../../../rdd/plan/ports/job-runner.ts'
import type { CheckpointHead, FileEntry, Step } from '../checkpoint-record.ts'
import type { Inbox } from './inbox.ts'
import { fromListed, overlaps, plainPath, segmentsOf, storageOf, toListed } from './paths.ts'
import { oldestFirst } from './unprocessed.ts'

/** Folder names are padded, so that they sort by number. */
const BATCH_DIGITS = 10
/** The folder for files whose batch release 0.5.0 did not record. */
const UNNUMBERED = 'unnumbered'

/**
 * The layout of an archive: `ARCHIVE/CHECKPOINT-ID/BATCH/PATH`, with a file's path below the pattern's directory.
 * A name that arrives every day therefore never collides, and a restored checkpoint finds the batches that it lacks.
 */
export class Archive {
  readonly #inbox: Inbox
  readonly #root: string
  readonly #source: { directory: string; rest: string }
  /** The names of the pattern's directory. */
  readonly #sourceNames: string[]

  /** @throws PLAN_INVALID */
  constructor(inbox: Inbox, directory: string) {
    this.#inbox = inbox
    const root = plainPath(directory)
    this.#root = withoutFinalSlash(root)
    this.#source = splitPattern(inbox.pattern)
    this.#sourceNames = segmentsOf(this.#source.directory)
    if (storageOf(root) !== storageOf(inbox.pattern))
      throw invalid(
        `the archive ${root} and the pattern ${inbox.pattern} must both be in the mesh, in S3 or on this machine`,
      )
    if (overlaps(inbox.pattern, root)) throw this.#insidePattern()
  }

  /** Where a processed file is archived. */
  pathOf(head: CheckpointHead, { path, batch }: FileEntry): string {
    const names = segmentsOf(fromListed(path))
    // A pattern may name a single file.
    const relative = names.slice(Math.min(this.#sourceNames.length, names.length - 1))
    return toListed([this.#directoryOf(head), folderOf(batch), ...relative].join('/'))
  }

  /** A link, or a file system that ignores case, can hide that the archive is inside the pattern. @throws PLAN_INVALID */
  checkOutside(head: CheckpointHead, listed: readonly ListedFile[]): void {
    const folder = `/${this.#nameOf(head)}/`
    if (listed.some(({ path }) => path.includes(folder))) throw this.#insidePattern()
  }

  /** The archived copy of each file of the unfinished batch. They exist only if the checkpoint was restored. */
  async copiesOf(head: CheckpointHead, files: readonly FileEntry[]): Promise<(FileEntry | undefined)[]> {
    return await this.#inbox.identify(
      files.map(file => ({ ...file, path: this.pathOf(head, { ...file, batch: head.batch }) })),
    )
  }

  /** The batches that were archived after the backup from which the checkpoint was restored. */
  async *laterBatches(head: CheckpointHead): AsyncGenerator<Step> {
    const { files, options, retry, warn } = this.#inbox
    const directory = this.#directoryOf(head)
    const startAfter = head.batch === 0 ? '' : folderOf(head.batch - 1)
    const names = await retry(() =>
      files.namesIn(directory, Infinity, { signal: options.signal, startAfter }),
    )
    // A denied listing gives no names either. This one throws then.
    if (names.length === 0) await this.#inbox.list(`${escapeGlob(directory)}/${folderOf(head.batch)}/*`)
    const numbers = names.map(Number).filter(number => number >= head.batch)
    if (numbers.length > 0)
      warn(
        `the checkpoint ${options.checkpoint} is older than its archive, so it replays the batches ${numbers[0]} to ${numbers.at(-1)} from ${directory}`,
      )
    let expected = head.batch
    for (const archivedBatch of numbers) {
      const entries = await this.#entriesIn(`${directory}/${folderOf(archivedBatch)}`)
      const lastMissing = entries.length === 0 ? archivedBatch : archivedBatch - 1
      if (lastMissing >= expected)
        warn(
          `${directory} has no files of the batches ${expected} to ${lastMissing}, so they are not replayed. ` +
            'If those files were removed from it, copy them into the pattern',
        )
      expected = archivedBatch + 1
      yield { isBatch: true, archivedBatch, files: entries, size: entries.length, remaining: 0 }
    }
  }

  /** The files of a batch's folder, under their original paths. */
  async #entriesIn(folder: string): Promise<FileEntry[]> {
    const { directory, rest } = this.#source
    const listed = await this.#inbox.list(withoutFinalSlash(`${escapeGlob(folder)}/${rest}`))
    const found = await this.#inbox.identify(oldestFirst(listed))
    const depth = segmentsOf(folder).length
    return found
      .filter(file => file !== undefined)
      .map(file => {
        const relative = segmentsOf(fromListed(file.path)).slice(depth).join('/')
        const isSingleFile = rest === '' && relative === this.#sourceNames.at(-1)
        return {
          ...file,
          path: toListed(isSingleFile ? directory : `${withoutFinalSlash(directory)}/${relative}`),
        }
      })
  }

  #directoryOf(head: CheckpointHead): string {
    return `${this.#root}/${this.#nameOf(head)}`
  }

  #nameOf({ id }: CheckpointHead): string {
    return `${this.#inbox.options.checkpoint}-${id.slice(0, 8)}`
  }

  #insidePattern(): Error {
    return invalid(
      `the archive ${this.#root}/ overlaps the pattern ${this.#inbox.pattern}, so its files could be loaded again: choose a directory outside`,
    )
  }
}

function folderOf(batch: number | undefined): string {
  return batch === undefined ? UNNUMBERED : String(batch).padStart(BATCH_DIGITS, '0')
}

function withoutFinalSlash(path: string): string {
  return path.replace(/\/$/, '')
}
