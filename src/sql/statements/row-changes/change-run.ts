import { posix } from 'node:path'
import { z } from 'zod'
import type { ShoalError } from '../../../base/errors.ts'
import type { Add } from '../../delta/log/actions.ts'
import { dataTypeOf, fieldNamed } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { liveRowCountOf } from '../../delta/read/statistics.ts'
import { schemaOf } from '../../delta/write/table-layout.ts'
import type { TouchedFile, Transaction } from '../../delta/write/transaction.ts'
import { sqlInvalid, sqlRefused } from '../../duckdb/sql-errors.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import type { TableColumn } from '../../sources/table-source.ts'
import { generated } from '../script.ts'
import { Pins, type Binding } from '../select/pins.ts'
import type { ScriptQuery, Session } from '../session.ts'
import {
  checkQuery,
  clashQuery,
  FILE,
  newRowsQuery,
  CHANGED,
  ROW,
  TOTALS_QUERY,
  VECTORS_QUERY,
  type Clause,
  joinedQuery,
  namesIn,
  readQuery,
  rewriteQuery,
  SOURCE,
  TARGET,
  TOUCHED,
  touchedQuery,
  type RowChange,
} from './change-queries.ts'
import { joinKeys, refuseHiddenAliases, type Parser } from './clause-lineage.ts'
import type { Assignment } from './assignments.ts'
import { isWorthSkipping, withMatchingFiles } from './key-skipping.ts'
import { adviseVectors, takesVector, writesVectors } from './merge-on-read.ts'
import { TUNING } from '../../planner/steps/tuning.ts'

/** How often one attempt searches the files of concurrent writes, which may commit faster than that. */
const CONFLICT_CHECKS_MAX = 20

const count = z.coerce.number()
const touchedRow = z.object({ file: z.string(), changed: count, deleted: count, matches: count })
const clashRow = z.object({ __key: z.string(), __matches: count })

export interface StagedChange {
  removes: Add[]
  counts: Record<'updated' | 'deleted' | 'inserted', number>
}

/**
 * One attempt of a row change. It finds the files with rows to change. It then rewrites each (copy-on-write), or marks
 * those rows in its deletion vector and appends their new versions (merge-on-read).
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

  /** Writes the new files to the transaction. */
  async stage(change: RowChange, table: Snapshot): Promise<StagedChange> {
    const snapshot = await this.#withoutUnmatchedFiles(change, table)
    const withVectors = await writesVectors(this.#session, table)
    const touched = await this.#touchedFiles(change, snapshot, withVectors)
    const counts = { updated: 0, deleted: 0, inserted: 0 }
    for (const { changed, deleted } of touched) {
      counts.updated += changed - deleted
      counts.deleted += deleted
    }
    const remaining = touched.filter(({ add, deleted }) => deleted !== liveRowCountOf(add))
    const { marked, rewritten } = Object.groupBy(remaining, file =>
      withVectors && takesVector(file) ? 'marked' : 'rewritten',
    )
    if (marked !== undefined) await this.#mark(change, snapshot, marked)
    if (rewritten !== undefined) {
      await this.#rewrite(change, snapshot, rewritten)
      adviseVectors(this.#session, table, rewritten)
    }
    this.pins.bind(TARGET, snapshot, FILE)
    for (const clause of change.clauses)
      if (clause.side === 'source' && clause.action !== 'delete')
        counts.inserted += await this.#append(change, clause, clause.action, snapshot)
    return { removes: touched.map(({ add }) => add), counts }
  }

  async #withoutUnmatchedFiles(change: RowChange, table: Snapshot): Promise<Snapshot> {
    const changesUnmatched = change.clauses.some(({ side }) => side === 'target')
    if (this.#source.length === 0 || changesUnmatched || !isWorthSkipping(table)) return table
    const keys = await joinKeys(change, this.#source, table.fields, this.#parse)
    return await withMatchingFiles(table, keys, sql => this.#query(sql, query => query.rows()))
  }

  async #rewrite(change: RowChange, snapshot: Snapshot, files: readonly TouchedFile[]): Promise<void> {
    // With a join, one query would pass all unchanged rows through an exchange, to unite them with the updated ones.
    const isLarge = files.reduce((sum, { add }) => sum + add.size, 0) > TUNING.wholeBytes
    const updatesLater = change.join !== undefined && isLarge
    const deletes = change.clauses.map((clause): Clause => ({ ...clause, action: 'delete' }))
    const { sql, updates } = rewriteQuery(updatesLater ? { ...change, clauses: deletes } : change)
    this.#bindTouched(snapshot, files)
    await this.#query(sql, query => query.stage(this.#transaction, schemaOf(snapshot), { updates }))
    if (updatesLater) await this.#appendUpdated(change, snapshot, files)
  }

  async #mark(change: RowChange, snapshot: Snapshot, files: readonly TouchedFile[]): Promise<void> {
    const values = { files: JSON.stringify(files.map(({ path }) => posix.join(snapshot.path, path))) }
    await this.#query(VECTORS_QUERY, query => query.markDeleted(this.#transaction, files), values)
    await this.#appendUpdated(change, snapshot, files)
  }

  /** Writes the new versions of the updated rows of these files. */
  async #appendUpdated(change: RowChange, snapshot: Snapshot, files: readonly TouchedFile[]): Promise<void> {
    const updated = files.filter(({ changed, deleted }) => changed > deleted)
    if (updated.length === 0) return
    this.#bindTouched(snapshot, updated)
    for (const clause of change.clauses) {
      if (clause.side === 'source' || clause.action === 'delete') continue
      const assigned = new Set(clause.action.map(({ column }) => fieldNamed(snapshot.fields, column)))
      const kept = snapshot.fields
        .filter(field => !assigned.has(field))
        .map(({ name }) => ({ column: name, value: `${change.alias}.${identifier(name)}` }))
      await this.#append(change, clause, [...clause.action, ...kept], snapshot)
    }
  }

  /** @returns the number of rows */
  #append(
    change: RowChange,
    clause: Clause,
    values: readonly Assignment[],
    snapshot: Snapshot,
  ): Promise<number> {
    const names = values.map(({ column }) => column)
    return this.#query(newRowsQuery(change, clause, values), query =>
      query.stage(this.#transaction, schemaOf(snapshot), names),
    )
  }

  #bindTouched(snapshot: Snapshot, files: readonly TouchedFile[]): void {
    this.pins.bind(TOUCHED, { ...snapshot, files: new Map(files.map(({ path, add }) => [path, add])) }, FILE)
  }

  /** Whether some files have a row that the change selects or joins. */
  async selectsAny(change: RowChange, files: Snapshot): Promise<boolean> {
    if (++this.#conflictChecks > CONFLICT_CHECKS_MAX) return true
    this.pins.bind(TARGET, files, FILE)
    return (await this.#query(readQuery(change), query => query.rows())).length > 0
  }

  /** @param withRows Also keeps the numbers of the rows in the mesh, as the table `CHANGED`. */
  async #touchedFiles(change: RowChange, snapshot: Snapshot, withRows: boolean): Promise<TouchedFile[]> {
    const { join, clauses } = change
    if (clauses.every(({ side }) => side === 'source')) return []
    const all = Array.from(snapshot.files, ([path, add]) => {
      const rows = liveRowCountOf(add) ?? NaN
      return { path, add, changed: rows, deleted: rows }
    })
    const isTruncation = join === undefined && clauses[0]!.guard === 'true' && clauses[0]!.action === 'delete'
    if (isTruncation && all.every(({ deleted }) => deleted >= 0)) return all
    this.pins.bind(TARGET, snapshot, FILE, withRows ? ROW : undefined)
    const rows = await this.#query(touchedQuery(change, withRows), async query => {
      const { source, isDeterministic, reads } = await query.prepare()
      if (!isDeterministic)
        throw sqlRefused(
          'the condition is evaluated twice, and may select other rows each time, as with random(), LIMIT, row_number() or a sum of ' +
            'DOUBLE values: move that query into the source of a MERGE, which is computed once. In place of COLLATE, compare lower(a) with lower(b)',
        )
      this.#transaction.addReads(reads)
      if (!withRows) return await query.rows()
      this.pins.tables.set(CHANGED, async () => source)
      return await this.#query(TOTALS_QUERY, totals => totals.rows())
    })
    const byPath = new Map(all.map(file => [posix.join(snapshot.path, file.path), file]))
    const touched = rows.map(row => touchedRow.parse(row))
    if (touched.some(({ matches }) => matches > 1)) throw await this.#ambiguity(change, snapshot)
    return touched.map(({ file, changed, deleted }) => ({ ...byPath.get(file)!, changed, deleted }))
  }

  /** The error for a row with several matches, which it identifies by the columns of the join's condition. */
  async #ambiguity(change: RowChange, { path, fields }: Snapshot): Promise<ShoalError> {
    const [names, joined] = [fields.map(({ name }) => name), namesIn([change.join!.on])]
    const keys = names.filter(name => joined.has(folded(name)))
    const sql = clashQuery(change, keys.length > 0 ? keys : names.slice(0, 1))
    const [row] = await this.#query(sql, query => query.rows())
    const { __key: key, __matches: matches } = clashRow.parse(row)
    return sqlInvalid(
      `the row of ${path} with ${key} matches ${matches} rows of the source, so its new values are ambiguous: keep one source row for each key`,
    )
  }

  #query<T>(sql: string, use: (query: ScriptQuery) => Promise<T>, values?: Binding['values']): Promise<T> {
    return this.#session.withQuery(generated(sql, this.#position), use, { pins: this.pins, values })
  }
}
