import { z } from 'zod'
import { badContent } from '../../../base/content/bad-content.ts'
import { sleep, type AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode, ShoalError, type ErrorCode } from '../../../base/errors.ts'
import { SUCCESS_NAME } from '../../../base/paths/output-layout.ts'
import { exponentialBackoff } from '../../../base/time/backoff.ts'
import { MANIFESTS, type WrittenFile } from '../../../rdd/plan/inputs/sink-chunks.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { commitName, LOG_FOLDER } from '../log/log-files.ts'
import { inBatches } from '../log/table-files.ts'
import { COMMIT } from './commit.machine.ts'

export const PENDING_COMMIT = '_commit.json'
/** The folder of one write in its table. */
export const DATA_FOLDER = /^data-[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/

/** The folder of the write that a path below the table belongs to. Empty for other files. */
export function writeFolderOf(path: string): string {
  const [first = ''] = path.split('/', 1)
  return first !== path && DATA_FOLDER.test(first) ? first : ''
}

/** CANCELLED without a cancellation by the caller comes from a peer that is shutting down. */
const TRANSIENT: readonly ErrorCode[] = [
  'CONNECTION_LOST',
  'UNREACHABLE',
  'CANCELLED',
  'TIMEOUT',
  'UNKNOWN_OUTCOME',
  'BUSY',
  'UNDER_REPLICATED',
  'BLOCK_UNAVAILABLE',
  'LEASE_LOST',
]

const count = z.number().int().nonnegative()
const manifest: z.ZodType<WrittenFile[]> = z.array(
  z.object({
    path: z.string(),
    values: z.array(z.string().nullable()),
    bytes: count,
    statistics: z.object({ rows: count, json: z.string() }),
  }),
)

/** The files of a write before they enter the table. They belong to the session, so a client that dies leaves nothing. */
export class StagedWrite implements Disposable {
  /** The job's output directory. */
  readonly directory: string
  /** The directory that is renamed into place if the table is new. */
  readonly table: string
  /** The name of the write's folder, here and in the table. */
  readonly folder: string
  /** That folder, relative to `directory`. */
  readonly prefix: string
  readonly #files: FileResolver
  readonly #options: AbortOptions
  #hasFiles = false

  constructor(files: FileResolver, id: string, options: AbortOptions) {
    this.directory = files.newResultPath()
    this.table = `${this.directory}/table`
    this.folder = `data-${id}`
    this.prefix = `table/${this.folder}`
    this.#files = files
    this.#options = options
  }

  /** Reads the tasks' manifests. */
  async writtenFiles(): Promise<WrittenFile[]> {
    const { store } = this.#files
    const folder = `${this.directory}/${MANIFESTS}`
    const entries = await this.#withRetry(() => store.list(folder, this.#options))
    const lists = await inBatches(entries, async ({ name }) => {
      const path = `${folder}/${name}`
      const content = await this.#withRetry(() => store.read(path, this.#options))
      if (content === undefined) throw this.#expired()
      const { data } = manifest.safeParse(JSON.parse(new TextDecoder().decode(content)))
      if (data === undefined) throw badContent(path, 'it is not a list of written files')
      return data
    })
    await this.#checkIntact()
    this.#hasFiles = lists.length > 0
    return lists.flat()
  }

  /** Moves the files of another job of this write into a subfolder. */
  async adopt(other: StagedWrite, name: string): Promise<void> {
    const { store } = this.#files
    const [from, to] = [`${other.table}/${other.folder}`, `${this.table}/${this.folder}/${name}`]
    await this.#withRetry(async () => {
      // An earlier attempt may have succeeded.
      if ((await store.list(to, this.#options)).length === 0)
        await store.rename(from, to, { ...this.#options, parents: true })
    })
    this.#hasFiles = true
  }

  async putCommit(content: Uint8Array, isCreation: boolean): Promise<void> {
    const name = isCreation ? `${LOG_FOLDER}/${commitName(0)}` : `${this.folder}/${PENDING_COMMIT}`
    const options = { ...this.#options, overwrite: true, parents: true }
    await this.#withRetry(() => this.#files.store.put(`${this.table}/${name}`, content, options))
    if (this.#hasFiles) await this.#checkIntact()
  }

  [Symbol.dispose](): void {
    this.#files.discard(this.directory)
  }

  /** The leader removes the files of an expired session. Without this check the write would commit as an empty one. */
  async #checkIntact(): Promise<void> {
    const entries = await this.#withRetry(() => this.#files.store.list(this.directory, this.#options))
    if (!entries.some(({ name }) => name === SUCCESS_NAME)) throw this.#expired()
  }

  #expired(): ShoalError {
    const text =
      'nothing was written: the session expired while it was cut off from the mesh, and its files were removed'
    return new ShoalError('LEASE_LOST', { path: this.directory }, text)
  }

  async #withRetry<T>(request: () => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++) {
      try {
        return await request()
      } catch (error) {
        if (tries === COMMIT.triesMax || !isTransient(error)) throw error
        await sleep(exponentialBackoff(COMMIT.firstPauseMs, tries - 1), this.#options)
      }
    }
  }
}

/** The same request may succeed a moment later, through another peer. */
export function isTransient(error: unknown): boolean {
  return TRANSIENT.some(code => hasCode(error, code))
}
