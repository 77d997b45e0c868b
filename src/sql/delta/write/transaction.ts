import { randomUUID } from 'node:crypto'
import { posix } from 'node:path'
import { pushAll } from '../../../base/arrays.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode, ignoring, invariant } from '../../../base/errors.ts'
import type { TableVersion } from '../../../rdd/plan/fragment.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import type { Add } from '../log/actions.ts'
import { LogReplay, type Snapshot } from '../log/snapshot.ts'
import { loadSnapshot } from '../log/table-log.ts'
import { checkpointIfDue } from './checkpoint.ts'
import { actionLines, addsOf, commitActions, commitWarnings, type Change } from './commit-actions.ts'
import { implicitTxn } from './implicit-txn.ts'
import { commit } from '../commit/commit.ts'
import { checkConflicts, conflict } from '../commit/conflicts.ts'
import { StagedWrite } from '../commit/staged-write.ts'
import {
  tableFiles,
  withFields,
  type ColumnMatch,
  type GivenRows,
  type TableFiles,
  type TableSchema,
  type VectorFiles,
} from './table-layout.ts'
import { booleansWarning, numbersWarning } from './text-warnings.ts'
import type { FileValue, RowOrigins } from '../../duckdb/values/file-values.ts'
import type { Field } from '../log/schema.ts'
import { rowCountOf, statisticsOf } from '../read/statistics.ts'
import { checkRespelled, storedTexts, unusedFormatWarning } from './file-text.ts'
import { isUntyped } from './kept-types.ts'
import { withStatsColumns } from './stats-columns.ts'
import { hasPath, withNewTypes, type NewType } from './type-paths.ts'
import { checkTyped, hasUntypedColumns, mayBeNull, NarrowTable, UNTYPED_MARK } from './wider-types.ts'
import { recordCommit } from '../read/stale-reads.ts'
import type { WrittenFile } from '../../../rdd/plan/inputs/sink-chunks.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { hasWrittenValue } from './written-values.ts'
import { locateFiles } from '../read/data-files.ts'
import type { Fences, WriteState } from './write-txn.ts'
import { descriptorsOf, withVector } from './written-vectors.ts'

export interface TableRows extends GivenRows, Disposable {
  origins: RowOrigins
  /** The same rows, with these values of their origins read as text. */
  withText(texts: readonly FileValue[]): Promise<TableRows>
  /** Runs a job that saves the files below `prefix` in a new directory. @returns the tables that it has read */
  save(files: TableFiles | VectorFiles, directory: string, prefix: string): Promise<TableVersion[]>
}

/** A data file with rows to update or delete. */
export interface TouchedFile {
  add: Add
  /** Relative to the table. */
  path: string
  changed: number
  /** Those of the changed rows that get no new version. */
  deleted: number
}

/** The connection in which a write or a loop over batches runs. */
export interface ConnectionContext extends AbortOptions {
  files: FileResolver
  connection: WriteState
  warn: (message: string) => void
}

export interface WriteContext extends ConnectionContext {
  /** The connection's fences at the time when the write began. */
  fences: Fences
  /** The versions in which this write has widened its table. Each has the same rows as the one before it. */
  widenedVersions?: readonly number[]
}

/** One atomic change to a version of a table: it writes data files, and then commits them in place of others. */
export class Transaction implements Disposable {
  /** The files written so far. */
  readonly adds: Add[] = []
  /** The versions of this table that the written rows were computed from. */
  readonly reads: TableVersion[] = []
  /** The files that have got a new deletion vector. */
  readonly #marked: Add[] = []
  /** The files with those vectors, by their staged paths relative to the table. */
  readonly #vectorFiles: string[] = []
  readonly #id = randomUUID()
  readonly #context: WriteContext
  readonly #path: string
  readonly #base: Snapshot | undefined
  readonly #staged: StagedWrite
  readonly #mayWiden: boolean
  readonly #warnings = new Set<string>()
  /** The first warning about the values of each text column, by its name. */
  readonly #textWarnings = new Map<string, string>()
  #jobCount = 0

  /**
   * @param base Undefined for a new table. The caller checks it with `checkWritable`.
   * @param mayWiden `write` throws `NarrowTable` if its rows need wider columns.
   */
  constructor(context: WriteContext, path: string, base: Snapshot | undefined, mayWiden = false) {
    this.#mayWiden = mayWiden
    this.#context = context
    this.#path = path
    this.#base = base
    this.#staged = new StagedWrite(context.files, this.#id, { signal: context.signal })
  }

  /** That of the table. */
  get path(): string {
    return this.#path
  }

  /** Runs a job that writes data files. @returns the number of rows */
  async write(rows: TableRows, schema: TableSchema, match: ColumnMatch): Promise<number> {
    const layout = tableFiles(this.#path, schema, rows, match)
    const texts = await this.chooseTexts(rows.origins, layout.targets)
    using reread = texts.length === 0 ? undefined : await rows.withText(texts)
    try {
      return await this.#save(
        reread ?? rows,
        schema,
        reread ? tableFiles(this.#path, schema, reread, match) : layout,
      )
    } catch (error) {
      if (!this.#mayWiden || this.#base === undefined) throw error
      const wider = await this.#widerTypes(error, reread ?? rows, schema, match)
      throw new NarrowTable({ table: this.#base, wider, first: [] })
    }
  }

  /**
   * Follows the advice of a failed job in trial runs, until the rows fit. So the table is rewritten once for all
   * columns, and not at all for rows that fail anyway. Each run widens a type, which bounds their number.
   */
  async #widerTypes(
    error: unknown,
    rows: TableRows,
    failed: TableSchema,
    match: ColumnMatch,
  ): Promise<NewType[]> {
    const { files, signal } = this.#context
    const reason = hasCode(error, 'SQL_FAILED') ? error.details.reason : ''
    const { widenings } = tableFiles(this.#path, failed, rows, match)
    const wider = widenings.entries().find(([advice]) => reason.endsWith(advice))?.[1]
    if (wider === undefined || !hasPath(this.#base!.fields, wider.path)) throw error
    const schema = withFields(failed, field => withNewTypes(field, [wider]))
    try {
      using trial = new StagedWrite(files, this.#id, { signal })
      await rows.save(tableFiles(this.#path, schema, rows, match), trial.directory, trial.prefix)
      return [wider]
    } catch (next) {
      return [wider, ...(await this.#widerTypes(next, rows, schema, match))]
    }
  }

  /**
   * Chooses the values of CSV and JSON files to read as text.
   * @param targets The table's column for each column of the rows, if it is stored.
   * @throws SQL_INVALID if one cannot keep its spelling
   */
  async chooseTexts(origins: RowOrigins, targets: TableFiles['targets']): Promise<FileValue[]> {
    const texts = await storedTexts(origins, targets)
    for (const text of texts) {
      const { field, column, givenType, isReadable } = text
      this.#warnOfText(field, (isReadable ? unusedFormatWarning : checkRespelled)(this.#path, text))
      if (!isReadable) continue
      // JSON tells numbers from text. Digits in CSV suggest a wrong type only for a column that has had no value yet.
      if (column.reader === 'json' || (this.#base !== undefined && isUntyped(field, this.#base)))
        this.#warnOfText(field, numbersWarning(this.#path, field, givenType))
    }
    return texts.filter(({ isReadable }) => isReadable)
  }

  #warnOfText({ name }: Field, warning: string | undefined): void {
    if (warning !== undefined && !this.#textWarnings.has(name)) this.#textWarnings.set(name, warning)
  }

  /**
   * Runs a job that writes new deletion vectors. The commit must remove these files, and adds them again with their vectors.
   * @param rows The rows to delete, as `savedVectors` takes them.
   */
  async markDeleted(rows: TableRows, touched: readonly TouchedFile[]): Promise<void> {
    const { files: resolver, signal } = this.#context
    const located = await locateFiles(resolver, this.#base!, touched, { signal, isLatest: true })
    const files = located.map(({ path, deletionVector }, at) => ({
      path,
      rows: rowCountOf(touched[at]!.add)!,
      ...(deletionVector && { deletionVector }),
    }))
    const { folder, written } = await this.#runJob(rows, { format: 'vectors', files })
    for (const { path } of written) this.#vectorFiles.push(`${folder}/${path}`)
    const descriptors = descriptorsOf(written)
    for (const [at, { add, changed }] of touched.entries()) {
      const vector = descriptors.get(files[at]!.path)
      const expected = (add.deletionVector?.cardinality ?? 0) + changed
      invariant(
        vector?.cardinality === expected,
        'a new deletion vector has the earlier rows and the changed ones',
      )
      this.#marked.push(withVector(add, vector))
    }
  }

  /** @returns the written files, and their folder relative to the table */
  async #runJob(
    rows: TableRows,
    layout: TableFiles | VectorFiles,
  ): Promise<{ folder: string; written: WrittenFile[] }> {
    const { files, signal } = this.#context
    // Each job needs an output directory of its own.
    using later = this.#jobCount++ === 0 ? undefined : new StagedWrite(files, this.#id, { signal })
    const staged = later ?? this.#staged
    const subfolder = `job-${this.#jobCount}`
    this.addReads(await rows.save(layout, staged.directory, staged.prefix))
    const written = await staged.writtenFiles()
    if (later !== undefined && written.length > 0) await this.#staged.adopt(later, subfolder)
    return { folder: later ? `${staged.folder}/${subfolder}` : staged.folder, written }
  }

  async #save(rows: TableRows, schema: TableSchema, layout: TableFiles): Promise<number> {
    const { folder, written } = await this.#runJob(rows, layout)
    const adds = addsOf(folder, written, schema)
    for (const add of adds) this.adds.push(add)
    const isFilled = (field: Field): Promise<boolean> =>
      hasWrittenValue(this.written(schema), adds, field, this.#context)
    if (hasUntypedColumns(this.#base)) {
      const typed: TypedColumn[] = []
      for (const [at, { type }] of rows.columns.entries()) {
        const field = layout.targets[at]
        if (field === undefined || !(UNTYPED_MARK in field.metadata)) continue
        if (!mayBeNull(type) || (await isFilled(field))) typed.push({ name: field.name, type })
      }
      checkTyped(this.#base!, typed)
    }
    for (const { field, type } of layout.given) {
      const warning = numbersWarning(this.#path, field, type) ?? booleansWarning(this.#path, field, type)
      if (warning === undefined) continue
      if (mayBeNull(type) ? await isFilled(field) : adds.some(add => hasValues(add, field)))
        this.#warnOfText(field, warning)
    }
    for (const name of adds.length === 0 ? [] : layout.localized)
      this.#warnings.add(
        `column "${name}" of ${this.#path} is a wall-clock TIMESTAMP, so instants were stored in it as local times in the ` +
          `query's timeZone: pass timeZone: 'UTC' to store them as a save does, or cast them to TIMESTAMP to keep local times`,
      )
    return written.reduce((sum, { statistics }) => sum + statistics.rows, 0)
  }

  /** Records the tables that a query of this transaction has read. */
  addReads(tables: readonly TableVersion[]): void {
    const own = `${this.#path}/`
    pushAll(
      this.reads,
      tables.filter(({ isLatest, path }) => isLatest && posix.normalize(`${path}/`) === own),
    )
  }

  /** The files written so far, as a table that queries can read before the commit. */
  written(schema: TableSchema): Snapshot {
    const replay = new LogReplay(this.#staged.table)
    const staged = { id: this.#id, base: undefined, adds: this.adds, readsTable: false }
    replay.apply(commitActions({ operation: 'WRITE', schema }, staged))
    return replay.finish(0, undefined)
  }

  /**
   * Commits the written files, if any, with the change.
   * @returns the new version; undefined only if the table is new, and another writer has created it first
   * @throws WRITE_CONFLICT, UNKNOWN_OUTCOME
   */
  async commit(given: Change): Promise<number | undefined> {
    const { files, signal, warn } = this.#context
    const id = this.#id
    const path = this.#path
    const base = this.#base
    const staged = this.#staged
    const options = { signal }
    const txn = given.txn ?? (await implicitTxn({ path, base, operation: given.operation }, options))
    const change = { ...given, txn }
    if (base !== undefined && change.dependsOn !== undefined) await this.#checkReads(base)
    const fence =
      this.adds.length > 0 && change.dataChange !== false ? this.#context.fences.get(path) : undefined
    if (base === undefined) await fence?.check(base, options)
    await change.stamp?.check(base)
    const actions = commitActions(this.#withVectors(change), {
      id,
      base,
      adds: this.adds,
      readsTable: this.reads.length > 0,
      fenceTxn: fence?.txn,
    })
    const lines = actionLines(actions.map(action => withStatsColumns(action, change)))
    await staged.putCommit(lines, base === undefined)
    const checkLatest = async (latest: Snapshot): Promise<void> => {
      await fence?.check(latest, options)
      await change.stamp?.check(latest)
    }
    const readSet = base && { ...change, snapshot: base, checkLatest }
    const version = await commit(
      files,
      { path, id, staged, vectorFiles: this.#vectorFiles, readSet },
      options,
    )
    if (version === undefined) return undefined

    const ofText = this.adds.length > 0 ? this.#textWarnings.values() : []
    for (const warning of [...ofText, ...this.#warnings, ...commitWarnings(change, base)]) warn(warning)
    if (base === undefined) return version
    if (change.dataChange !== false) recordCommit(this.#context.connection.committed, base, version)
    // The write is committed, so later errors must not fail it.
    await checkpointIfDue(files, base, version, staged.folder, options).catch((error: unknown) =>
      warn(`version ${version} of ${path} was written, but its checkpoint was not: ${String(error)}`),
    )
    if (this.adds.length === 0)
      await files.store.remove(`${path}/${staged.folder}`, { signal, skipTrash: true }).catch(() => undefined)
    return version
  }

  #withVectors(change: Change): Change {
    const restores = this.#marked
    if (restores.length === 0) return change
    return { ...change, restores, metrics: { ...change.metrics, numDeletionVectorsAdded: restores.length } }
  }

  [Symbol.dispose](): void {
    this.#staged[Symbol.dispose]()
  }

  /** Prevents lost updates: a query may have been bound to a version much older than the base. */
  async #checkReads(base: Snapshot): Promise<void> {
    const { files, signal, widenedVersions = [] } = this.#context
    const { path } = base
    if (this.reads.some(({ id }) => id !== base.metadata.id))
      throw conflict(path, 'it was dropped and created again after the query had read it')
    for (let version of new Set(this.reads.map(read => read.version))) {
      while (widenedVersions.includes(version + 1)) version++
      if (version === base.version) continue
      const snapshot = await loadSnapshot(files, path, { signal, version }).catch(ignoring('NOT_FOUND'))
      if (snapshot === undefined)
        throw conflict(path, `version ${version}, which the query has read, is gone`)
      await checkConflicts({ snapshot, dependsOn: () => true }, base)
    }
  }
}

function hasValues(add: Add, field: Field): boolean {
  return add.partitionValues[field.name] !== null && !statisticsOf(field)(add).hasOnlyNulls
}
