import { hash } from 'node:crypto'
import { ShoalError } from '../../../base/errors.ts'
import { sleep, type AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { commitName, LOG_FOLDER } from '../../delta/log/log-files.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { contentsOf, filesBelow, isMissing } from '../../delta/log/table-files.ts'
import { loadSnapshot } from '../../delta/log/table-log.ts'
import { commitsAfter, type Commit } from '../../delta/read/commits.ts'
import { noTable } from '../../delta/write/table-write.ts'
import { isExternal } from '../../sources/catalog/catalog.ts'
import { changeDataNote, takenChangeName } from '../../sources/changes-source.ts'
import type { TablePosition } from '../checkpoint-record.ts'
import type { Retry } from '../outages.ts'
import { awaitsTable, BEFORE_CREATION } from '../waiting-versions.ts'
import type { TableChangesOptions } from './options.ts'
import { contentOf, fileCountOf, type Unit } from './units.ts'

/** Only the mesh reports changes, so a log elsewhere is read again after this pause. */
const POLL_MS = 1_000

/** Reads the log of a loop's table from a position on, and says what to do when that is impossible. */
export class FollowedTable {
  readonly path: string
  /** Outlasts an outage of S3, if the loop follows the table. */
  readonly retry: Retry
  readonly #files: FileResolver
  readonly #options: TableChangesOptions
  readonly #abort: AbortOptions
  /** The version that was read last, from which the next scan goes on. */
  #lastRead: Snapshot | undefined
  /** The state of the log's directory when `changed` last returned. */
  #revision: Awaited<ReturnType<FileResolver['store']['watch']>> | undefined
  #hasPolled = false

  constructor(files: FileResolver, path: string, options: TableChangesOptions, retry: Retry) {
    this.path = path
    this.retry = retry
    this.#files = files
    this.#options = options
    this.#abort = { signal: options.signal }
  }

  /** @param version By default, the latest. */
  load(version?: number): Promise<Snapshot | undefined> {
    return this.retry(() => loadSnapshot(this.#files, this.path, { ...this.#abort, version }))
  }

  /** Resolves when the log may have changed since the previous call. The first call does not wait. */
  async changed(): Promise<void> {
    if (isExternal(this.path)) {
      if (this.#hasPolled) await sleep(POLL_MS, this.#abort)
      this.#hasPolled = true
      return
    }
    this.#revision = await this.#files.store.watch(`${this.path}/${LOG_FOLDER}`, this.#revision, this.#abort)
  }

  async positionAt(version: number, doneFiles?: number): Promise<TablePosition> {
    const commit = await this.retry(() => this.#readCommit(version))
    return { version, doneFiles, digest: commit && hash('sha256', commit) }
  }

  /** Undefined if the log lacks it. */
  async #readCommit(version: number): Promise<Uint8Array | undefined> {
    const name = `${LOG_FOLDER}/${commitName(version)}`
    if (!isExternal(this.path)) return await this.#files.store.read(`${this.path}/${name}`, this.#abort)
    try {
      const found = await filesBelow(this.#files, this.path, [name], this.#abort)
      const [commit] = await Array.fromAsync(contentsOf(this.#files, found, this.#abort))
      return commit?.content
    } catch (error) {
      if (isMissing(error)) return undefined
      throw error
    }
  }

  /** The position at which a `startingVersion` comes next. @throws NOT_FOUND */
  async positionBefore(start: number | 'latest', latest: Snapshot | undefined): Promise<TablePosition> {
    const { path } = this
    const next = (latest?.version ?? -1) + 1
    const first = start === 'latest' ? next : start
    if (latest === undefined && first > 0) throw noTable(path)
    if (latest === undefined) return BEFORE_CREATION
    const refused = (reason: string): ShoalError =>
      new ShoalError(
        'NOT_FOUND',
        { path },
        `startingVersion ${first} ${reason}, or omit it to begin with the table's content`,
      )
    if (first > next)
      throw refused(`is too high, since ${path} is at version ${latest.version}: pass at most ${next}`)
    const base = Math.max(first - 1, 0)
    this.#lastRead = await this.load(base).catch((error: unknown) => {
      if (!(error instanceof Error) || !isMissing(error)) throw error
      throw refused(`is too low, since ${error.message}. Pass a version after the first of those`)
    })
    // The changes of version 0 are its content.
    return await this.positionAt(base, first === 0 ? 0 : undefined)
  }

  /** @throws SOURCE_CHANGED unless the log still has the commit of the position */
  async check(position: TablePosition | undefined): Promise<void> {
    if (position === undefined || awaitsTable(position)) return
    const { digest } = await this.positionAt(position.version)
    if (digest !== position.digest)
      throw this.#stopped('it was dropped, replaced or restored from a backup, or VACUUM has cleaned its log')
  }

  /** What follows a position, up to the version `last`. */
  async *unitsFrom({ version, doneFiles }: TablePosition, last: number): AsyncGenerator<Unit> {
    const { overtaken } = this
    if (this.#lastRead?.version !== version) this.#lastRead = await this.load(version).catch(overtaken)
    const base = this.#lastRead
    if (base === undefined) throw this.#stopped('it was dropped')
    if (doneFiles !== undefined) yield* contentOf(base, doneFiles)
    yield* this.#commitsAfter(base, last)
  }

  async *#commitsAfter(base: Snapshot, last: number): AsyncGenerator<Commit> {
    const { path, overtaken } = this
    const commitsFrom = (table: Snapshot): AsyncGenerator<Commit, void> =>
      commitsAfter(this.#files, table, { path, version: last }, { ...this.#abort, overtaken })
    let table = base
    let commits = commitsFrom(table)
    // An error ends a generator, so the next try needs a new one.
    const restart = (error: unknown): never => {
      commits = commitsFrom(table)
      throw error
    }
    for (;;) {
      const { done, value: commit } = await this.retry(() => commits.next().catch(restart))
      if (done) return
      table = commit.table
      this.#lastRead = table
      yield commit
    }
  }

  /** @param unit If it has a fault, all earlier units must be done. @throws SOURCE_CHANGED */
  checkReadable(unit: Unit): void {
    const { fault, table } = unit
    const taken = takenChangeName(table)
    if (taken !== undefined) throw this.#stopped(`version ${table.version} has a column ${taken} of its own`)
    if (fault === undefined) return
    const adapt = '. Adapt those tables and the program to the new columns'
    const resume = `. That version changed no rows, so you can also keep the tables' rows: remove the checkpoint, and pass startingVersion: ${table.version + 1}`
    throw this.#stopped(fault, { advice: fileCountOf(unit) === 0 ? adapt + resume : adapt })
  }

  /** Rethrows an error, with the remedy if a file is gone. */
  readonly overtaken = (cause: unknown): never => {
    const reason = `unread files are gone, as after an early VACUUM${changeDataNote(this.#lastRead)}`
    throw isMissing(cause) ? this.#stopped(reason, { cause }) : cause
  }

  #stopped(reason: string, { advice = '', cause }: { advice?: string; cause?: unknown } = {}): ShoalError {
    const { path } = this
    const { checkpoint, startingVersion } = this.#options
    const omit = startingVersion === undefined ? '' : 'omit startingVersion, '
    const message = `the checkpoint ${checkpoint} cannot follow ${path}: ${reason}. To start again with its content, ${omit}run \`shoal streams remove ${checkpoint}\` and empty the tables that the loop writes${advice}`
    return new ShoalError('SOURCE_CHANGED', { checkpoint, path }, message, { cause })
  }
}
