import { posix } from 'node:path'
import { z } from 'zod'
import type { StatementStep } from '../../../rdd/plan/traces/statement-trace.ts'
import { beginStep } from '../../../rdd/plan/write-origin.ts'
import type { Add } from '../../delta/log/actions.ts'
import { dataTypeOf, fieldNamed } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { liveRowCountOf } from '../../delta/read/statistics.ts'
import { schemaOf } from '../../delta/write/table-layout.ts'
import type { TouchedFile, Transaction } from '../../delta/write/transaction.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import { queriesIn } from '../../parser/tree.ts'
import type { TableColumn } from '../../sources/table-source.ts'
import { generated } from '../script.ts'
import { Pins, type Binding } from '../../query/pins.ts'
import type { ScriptQuery, Session } from '../session.ts'
import {
  assignmentsOf,
  checkQuery,
  conditionsQuery,
  FILE,
  joinedQuery,
  readQuery,
  ROW,
  SOURCE,
  TARGET,
  type RowChange,
} from './change-queries.ts'
import { clausesOf, MATCHES, prefersJoins, UNMATCHED } from './decision-queries.ts'
import { Decisions } from './decisions.ts'
import { checkRowCounts, sumOf, type CountedFile, type RowCounts } from './row-counts.ts'
import {
  COUNTS_QUERY,
  insertedQuery,
  rewriteQuery,
  TOUCHED,
  updatedQuery,
  vectorsQuery,
  type Sides,
} from './write-queries.ts'
import { joinKeys, refuseHiddenAliases, type Parser } from './clause-lineage.ts'
import type { Assignment } from './assignments.ts'
import { isWorthSkipping, withMatchingFiles } from './key-skipping.ts'
import { adviseVectors, hasChosenVectors, takesVector } from './merge-on-read.ts'
import { TUNING } from '../../planner/steps/tuning.ts'

/** How often one attempt searches the files of concurrent writes, which may commit faster than that. */
const CONFLICT_CHECKS_MAX = 20

/** To rewrite fewer rows takes less time than to find out whether a condition is repeatable. */
const REPEATING_ROWS_MIN = 200_000

const countRows = z.array(z.object({ file: z.string(), rows: z.coerce.number() }))

type TableFile = Pick<TouchedFile, 'path' | 'add'>

export interface StagedChange {
  removes: Add[]
  counts: RowCounts
}

/**
 * One attempt of a row change. It decides which rows change. It then rewrites each of their files (copy-on-write), or marks
 * them in its deletion vector and appends their new versions (merge-on-read).
 */
export class ChangeRun {
  readonly pins = new Pins()
  readonly #session: Session
  readonly #transaction: Transaction
  readonly #position: number
  readonly #parse: Parser = sql => this.#session.parse(generated(sql, this.#position))
  /** The columns of a MERGE's source. */
  #source: readonly TableColumn[] = []
  #conflictChecks = 0

  /** @param position Of the statement, for errors. */
  constructor(session: Session, transaction: Transaction, position: number) {
    this.#session = session
    this.#transaction = transaction
    this.#position = position
    // Whether a column of `Date` values holds only days depends on the whole source, and not on the stored part of it.
    const days = new Map<string, boolean>()
    for (const name of [SOURCE, MATCHES, UNMATCHED]) this.pins.days.set(name, days)
  }

  /** Binds all expressions of the change. @param source Empty except in a MERGE. @throws SQL_INVALID, SQL_REFUSED */
  async check(change: RowChange, snapshot: Snapshot, source: readonly TableColumn[]): Promise<void> {
    this.pins.bind(TARGET, snapshot, FILE)
    this.#source = source
    await this.#query(checkQuery(change), query => query.columns())
    if (change.join === undefined) return
    const target = snapshot.fields.map(({ name, type }) => ({ name, type: dataTypeOf(type) }))
    const names = target.map(({ name }) => name)
    const joined =
      source.length > 0
        ? source
        : await this.#query(joinedQuery(change, names), query => query.givenColumns())
    await refuseHiddenAliases(change, target, joined, this.#parse)
  }

  async isSourceEmpty(): Promise<boolean> {
    return (await this.#query(`SELECT 1 FROM ${SOURCE} LIMIT 1`, query => query.rows())).length === 0
  }

  /** Writes the new files to the transaction. @throws INTERNAL if their rows do not add up */
  async stage(written: RowChange, table: Snapshot): Promise<StagedChange> {
    using _step = beginStep('find rows')
    const snapshot = await this.#withoutUnmatchedFiles(written, table)
    using decisions = new Decisions(this.#transaction, this.pins, (sql, use, binding) =>
      this.#query(sql, use, binding),
    )
    const { change, touched } = await this.#decide(decisions, written, snapshot)
    const withVectors = hasChosenVectors(table)
    const remaining = touched.filter(({ rows, deleted }) => deleted !== rows)
    const { marked = [], rewritten = [] } = Object.groupBy(remaining, file =>
      withVectors && takesVector(file) ? 'marked' : 'rewritten',
    )
    const addedBefore = this.#transaction.adds.length
    if (marked.length > 0) await this.#mark(change, snapshot, marked)
    // With a join, one query would pass all unchanged rows through an exchange, to unite them with the updated ones.
    const updatesLater =
      change.join !== undefined && sumOf(rewritten, ({ add }) => add.size) > TUNING.wholeBytes
    if (rewritten.length > 0) await this.#rewrite(change, snapshot, rewritten, !updatesLater)
    const appended = updatesLater ? remaining : marked
    await this.#appendUpdated(change, snapshot, appended, appended.length === remaining.length)
    const deleted = sumOf(touched, file => file.deleted)
    const updated = sumOf(touched, file => file.changed) - deleted
    const counts = { updated, deleted, inserted: await this.#insert(change, snapshot) }
    checkRowCounts(table.path, { touched, marked, added: this.#transaction.adds.slice(addedBefore) }, counts)
    adviseVectors(this.#session, table, rewritten)
    return { removes: touched.map(({ add }) => add), counts }
  }

  /** Whether some files have a row that the change selects or joins. */
  async selectsAny(
    change: RowChange,
    files: Snapshot,
    step: StatementStep = 'check conflicts',
  ): Promise<boolean> {
    using _step = beginStep(step)
    if (++this.#conflictChecks > CONFLICT_CHECKS_MAX) return true
    this.pins.bind(TARGET, files, FILE)
    return (await this.#query(readQuery(change), query => query.rows())).length > 0
  }

  async #withoutUnmatchedFiles(change: RowChange, table: Snapshot): Promise<Snapshot> {
    const changesUnmatched = change.clauses.some(({ side }) => side === 'target')
    if (this.#source.length === 0 || changesUnmatched || !isWorthSkipping(table)) return table
    const keys = await joinKeys(change, this.#source, table.fields, this.#parse)
    return await withMatchingFiles(table, keys, sql => this.#query(sql, query => query.rows()))
  }

  /** @returns the files with rows to change, and the change as the later queries must see it */
  async #decide(
    decisions: Decisions,
    written: RowChange,
    snapshot: Snapshot,
  ): Promise<{ change: RowChange; touched: CountedFile[] }> {
    const { join, clauses } = written
    if (join === undefined && clauses[0]!.guard === 'true') {
      const all = Array.from(snapshot.files, ([path, add]) => ({ path, add }))
      const counted = await this.#withRowCounts(snapshot, all)
      const deletes = clauses[0]!.action === 'delete'
      const touched = counted.map(file => ({ ...file, changed: file.rows, deleted: deletes ? file.rows : 0 }))
      return { change: { ...written, isRepeatable: true }, touched }
    }
    this.pins.bind(TARGET, snapshot, FILE, ROW)
    const isRepeatable = prefersJoins(written) && (await this.#isRepeatable(written))
    const { change, touched } = await decisions.make({ ...written, isRepeatable }, snapshot, this.#source)
    return { change, touched: await this.#withRowCounts(snapshot, touched) }
  }

  /** A subquery never counts as repeatable, because it may read a view or a dataset that is computed again. */
  async #isRepeatable(change: RowChange): Promise<boolean> {
    const sql = conditionsQuery(change)
    if (queriesIn(await this.#parse(sql)).length > 1) return false
    return !(await this.#query(sql, query => query.isWorthStoring({ trustsUdfs: false })))
  }

  /** Adds the number of live rows. A job counts those of the files without statistics. */
  async #withRowCounts<File extends TableFile>(
    snapshot: Snapshot,
    files: readonly File[],
  ): Promise<(File & { rows: number })[]> {
    const unknown = files.filter(({ add }) => liveRowCountOf(add) === undefined)
    this.#bindTouched(snapshot, unknown)
    const found = unknown.length === 0 ? [] : await this.#query(COUNTS_QUERY, query => query.rows())
    const counts = new Map(countRows.parse(found).map(({ file, rows }) => [file, rows]))
    return files.map(file => ({
      ...file,
      rows: liveRowCountOf(file.add) ?? counts.get(posix.join(snapshot.path, file.path)) ?? 0,
    }))
  }

  async #rewrite(
    change: RowChange,
    snapshot: Snapshot,
    files: readonly CountedFile[],
    withUpdated: boolean,
  ): Promise<void> {
    using _step = beginStep('write changed files')
    // To evaluate a condition again is faster than to look each row up in the decision.
    const mayRepeat = change.join === undefined && sumOf(files, ({ rows }) => rows) >= REPEATING_ROWS_MIN
    const isRepeatable = change.isRepeatable || (mayRepeat && (await this.#isRepeatable(change)))
    const hasVectors = files.some(({ add }) => add.deletionVector !== undefined)
    const { sql, updates } = rewriteQuery({ ...change, isRepeatable }, this.#sidesOf(snapshot), {
      withUpdated,
      hasVectors,
    })
    this.#bindTouched(snapshot, files)
    await this.#query(sql, query => query.stage(this.#transaction, schemaOf(snapshot), { updates }))
  }

  async #mark(change: RowChange, snapshot: Snapshot, files: readonly TouchedFile[]): Promise<void> {
    using _step = beginStep('write deletion vectors')
    const values = { files: JSON.stringify(pathsOf(snapshot, files)) }
    await this.#query(vectorsQuery(change), query => query.markDeleted(this.#transaction, files), { values })
  }

  /** Writes the new versions of the updated rows of these files. @param hasAllFiles No other file has such rows. */
  async #appendUpdated(
    change: RowChange,
    snapshot: Snapshot,
    files: readonly TouchedFile[],
    hasAllFiles: boolean,
  ): Promise<void> {
    using _step = beginStep('write updated rows')
    const updated = files.filter(({ changed, deleted }) => changed > deleted)
    if (updated.length === 0) return
    this.#bindTouched(snapshot, updated)
    for (const clause of change.clauses) {
      if (clause.side === 'source' || clause.action === 'delete') continue
      const assigned = new Set(clause.action.map(({ column }) => fieldNamed(snapshot.fields, column)))
      const kept = snapshot.fields
        .filter(field => !assigned.has(field))
        .map(({ name }) => ({ column: name, value: `${change.alias}.${identifier(name)}` }))
      const values = [...clause.action, ...kept]
      await this.#append(
        updatedQuery(change, this.#sidesOf(snapshot), clause, values, hasAllFiles),
        values,
        snapshot,
      )
    }
  }

  /** @returns the number of rows */
  async #insert(change: RowChange, snapshot: Snapshot): Promise<number> {
    using _step = beginStep('write new rows')
    let inserted = 0
    for (const clause of clausesOf(change, 'source')) {
      const sql = insertedQuery(change, clause, this.#source)
      inserted += await this.#append(sql, assignmentsOf(clause), snapshot)
    }
    return inserted
  }

  /** @returns the number of rows */
  #append(sql: string, values: readonly Assignment[], snapshot: Snapshot): Promise<number> {
    const names = values.map(({ column }) => column)
    return this.#query(sql, query => query.stage(this.#transaction, schemaOf(snapshot), names))
  }

  #sidesOf({ fields }: Snapshot): Sides {
    return { source: this.#source, target: fields }
  }

  #bindTouched(snapshot: Snapshot, files: readonly TableFile[]): void {
    const some = { ...snapshot, files: new Map(files.map(({ path, add }) => [path, add])) }
    this.pins.bind(TOUCHED, some, FILE, ROW)
  }

  #query<T>(sql: string, use: (query: ScriptQuery) => Promise<T>, binding?: Binding): Promise<T> {
    return this.#session.withQuery(generated(sql, this.#position), use, { pins: this.pins, ...binding })
  }
}

function pathsOf(snapshot: Snapshot, files: readonly TableFile[]): string[] {
  return files.map(({ path }) => posix.join(snapshot.path, path))
}
