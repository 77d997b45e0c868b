import { posix } from 'node:path'
import { z } from 'zod'
import type { ShoalError } from '../../../base/errors.ts'
import type { Add } from '../../delta/log/actions.ts'
import { dataTypeOf } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { rowCountOf } from '../../delta/read/statistics.ts'
import { schemaOf } from '../../delta/write/table-layout.ts'
import type { Transaction } from '../../delta/write/transaction.ts'
import { sqlInvalid, sqlRefused } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { TableColumn } from '../../sources/table-source.ts'
import { generated } from '../script.ts'
import { Pins } from '../select/pins.ts'
import type { ScriptQuery, Session } from '../session.ts'
import {
  checkQuery,
  clashQuery,
  FILE,
  insertQuery,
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
import { refuseHiddenAliases } from './clause-lineage.ts'

/** How often one attempt searches the files of concurrent writes, which may commit faster than that. */
const CONFLICT_CHECKS_MAX = 20

const count = z.coerce.number()
const touchedRow = z.object({ file: z.string(), changed: count, deleted: count, matches: count })
const clashRow = z.object({ __key: z.string(), __matches: count })

export interface StagedChange {
  removes: Add[]
  counts: Record<'updated' | 'deleted' | 'inserted', number>
}

interface TouchedFile {
  add: Add
  path: string
  changed: number
  deleted: number
}

/** One attempt of a row change. It finds the files with rows to change, and rewrites only those (copy-on-write). */
export class ChangeRun {
  readonly pins = new Pins()
  readonly #session: Session
  readonly #transaction: Transaction
  readonly #position: number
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
    await this.#query(checkQuery(change), query => query.columns())
    if (change.join === undefined) return
    const target = snapshot.fields.map(({ name, type }) => ({ name, type: dataTypeOf(type) }))
    const names = target.map(({ name }) => name)
    const joined =
      source.length > 0
        ? source
        : await this.#query(joinedQuery(change, names), query => query.givenColumns())
    await refuseHiddenAliases(change, target, joined, sql =>
      this.#session.parse(generated(sql, this.#position)),
    )
  }

  async isSourceEmpty(): Promise<boolean> {
    return (await this.#query(`SELECT 1 FROM ${SOURCE} LIMIT 1`, query => query.rows())).length === 0
  }

  /** Writes the new files to the transaction. */
  async stage(change: RowChange, snapshot: Snapshot): Promise<StagedChange> {
    const [transaction, schema] = [this.#transaction, schemaOf(snapshot)]
    this.pins.bind(TARGET, snapshot, FILE)
    const touched = await this.#touchedFiles(change, snapshot)
    const counts = { updated: 0, deleted: 0, inserted: 0 }
    for (const { changed, deleted } of touched) {
      counts.updated += changed - deleted
      counts.deleted += deleted
    }
    const rewritten = touched.filter(({ add, deleted }) => deleted !== rowCountOf(add))
    if (rewritten.length > 0) {
      const { sql, updates } = rewriteQuery(change)
      const files = new Map(rewritten.map(({ path, add }) => [path, add]))
      this.pins.bind(TOUCHED, { ...snapshot, files }, FILE)
      await this.#query(sql, query => query.stage(transaction, schema, { updates }))
    }
    for (const clause of change.clauses) {
      if (clause.side !== 'source' || clause.action === 'delete') continue
      const names = clause.action.map(({ column }) => column)
      const sql = insertQuery(change, clause, clause.action)
      counts.inserted += await this.#query(sql, query => query.stage(transaction, schema, names))
    }
    return { removes: touched.map(({ add }) => add), counts }
  }

  /** Whether some files have a row that the change selects or joins. */
  async selectsAny(change: RowChange, files: Snapshot): Promise<boolean> {
    if (++this.#conflictChecks > CONFLICT_CHECKS_MAX) return true
    this.pins.bind(TARGET, files, FILE)
    return (await this.#query(readQuery(change), query => query.rows())).length > 0
  }

  async #touchedFiles(change: RowChange, snapshot: Snapshot): Promise<TouchedFile[]> {
    const { join, clauses } = change
    if (clauses.every(({ side }) => side === 'source')) return []
    const all = Array.from(snapshot.files, ([path, add]) => {
      const rows = rowCountOf(add) ?? NaN
      return { path, add, changed: rows, deleted: rows }
    })
    const isTruncation = join === undefined && clauses[0]!.guard === 'true' && clauses[0]!.action === 'delete'
    if (isTruncation && all.every(({ deleted }) => deleted >= 0)) return all
    const rows = await this.#query(touchedQuery(change), async query => {
      const { isDeterministic, reads } = await query.prepare()
      if (!isDeterministic)
        throw sqlRefused(
          'the condition is evaluated twice, and may select other rows each time, as with random(), LIMIT, row_number() or a sum of ' +
            'DOUBLE values: move that query into the source of a MERGE, which is computed once',
        )
      this.#transaction.addReads(reads)
      return await query.rows()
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

  #query<T>(sql: string, use: (query: ScriptQuery) => Promise<T>): Promise<T> {
    return this.#session.withQuery(generated(sql, this.#position), use, { pins: this.pins })
  }
}
