import { randomUUID } from 'node:crypto'
import { posix } from 'node:path'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode } from '../../../base/errors.ts'
import type { TableVersion } from '../../../rdd/plan/fragment.ts'
import type { FileResolver } from '../../../rdd/plan/job-runner.ts'
import type { Add } from '../log/actions.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { loadSnapshot } from '../log/table-log.ts'
import { checkpointIfDue } from './checkpoint.ts'
import { actionLines, addsOf, commitActions, type Change } from './commit-actions.ts'
import { commit } from './commit.ts'
import { checkConflicts, conflict } from './conflicts.ts'
import { StagedWrite } from './staged-write.ts'
import {
  tableFiles,
  type ColumnMatch,
  type GivenRows,
  type TableFiles,
  type TableSchema,
} from './table-layout.ts'
import { textWarnings } from './text-warnings.ts'

export interface TableRows extends GivenRows, Disposable {
  /** Runs a job that saves the files below `prefix` in a new directory. @returns the tables that it has read */
  save(files: TableFiles, directory: string, prefix: string): Promise<TableVersion[]>
}

export interface WriteContext extends AbortOptions {
  files: FileResolver
  warn: (message: string) => void
}

/** One atomic change to a version of a table: it writes data files, and then commits them in place of others. */
export class Transaction implements Disposable {
  /** The files written so far. */
  readonly adds: Add[] = []
  /** The versions of this table that the written rows were computed from. */
  readonly reads: TableVersion[] = []
  readonly #id = randomUUID()
  readonly #context: WriteContext
  readonly #path: string
  readonly #base: Snapshot | undefined
  readonly #staged: StagedWrite
  readonly #warnings: string[] = []

  /** @param base Undefined for a new table. The caller checks it with `checkWritable`. */
  constructor(context: WriteContext, path: string, base: Snapshot | undefined) {
    this.#context = context
    this.#path = path
    this.#base = base
    this.#staged = new StagedWrite(context.files, this.#id, { signal: context.signal })
  }

  /** Runs the job that writes the data files. @returns the number of rows */
  async write(rows: TableRows, schema: TableSchema, match: ColumnMatch): Promise<number> {
    const [path, staged] = [this.#path, this.#staged]
    const layout = tableFiles(path, schema, rows, match)
    const read = await rows.save(layout, staged.directory, staged.prefix)
    const written = await staged.writtenFiles()
    const adds = addsOf(staged.folder, written, schema)
    for (const add of adds) this.adds.push(add)
    this.reads.push(...read.filter(each => each.isLatest && posix.normalize(`${each.path}/`) === `${path}/`))
    this.#warnings.push(...textWarnings(path, schema, layout, adds))
    return written.reduce((sum, { statistics }) => sum + statistics.rows, 0)
  }

  /**
   * Commits the written files, if any, with the change.
   * @returns the new version; undefined only if the table is new, and another writer has created it first
   * @throws WRITE_CONFLICT, UNKNOWN_OUTCOME
   */
  async commit(change: Change): Promise<number | undefined> {
    const { files, signal, warn } = this.#context
    const [id, path, base, staged] = [this.#id, this.#path, this.#base, this.#staged]
    const options = { signal }
    if (base !== undefined && change.dependsOn !== undefined) await this.#checkReads(base)
    const actions = commitActions(change, { id, base, adds: this.adds, readsTable: this.reads.length > 0 })
    await staged.putCommit(actionLines(actions), base === undefined)
    const readSet = base && { ...change, snapshot: base }
    const version = await commit(files, { path, id, staged, readSet }, options)
    if (version === undefined) return undefined

    for (const warning of this.#warnings) warn(warning)
    if (base === undefined) return version
    // The write is committed, so later errors must not fail it.
    await checkpointIfDue(files, base, version, staged.folder, options).catch((error: unknown) =>
      warn(`version ${version} of ${path} was written, but its checkpoint was not: ${String(error)}`),
    )
    if (this.adds.length === 0)
      await files.store.remove(`${path}/${staged.folder}`, { signal, skipTrash: true }).catch(() => undefined)
    return version
  }

  [Symbol.dispose](): void {
    this.#staged[Symbol.dispose]()
  }

  /** Prevents lost updates: a query may have been bound to a version much older than the base. */
  async #checkReads(base: Snapshot): Promise<void> {
    const { files, signal } = this.#context
    const { path } = base
    if (this.reads.some(({ id }) => id !== base.metadata.id))
      throw conflict(path, 'it was dropped and created again after the query had read it')
    for (const version of new Set(this.reads.map(read => read.version))) {
      if (version === base.version) continue
      const snapshot = await loadSnapshot(files, path, { signal, version }).catch((error: unknown) => {
        if (!hasCode(error, 'NOT_FOUND')) throw error
      })
      if (snapshot === undefined)
        throw conflict(path, `version ${version}, which the query has read, is gone`)
      await checkConflicts({ snapshot, dependsOn: () => true }, base)
    }
  }
}
