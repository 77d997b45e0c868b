import { posix } from 'node:path'
import { z } from 'zod'
import type { ShoalError } from '../../../base/errors.ts'
import { fieldNamed } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { checkedCast } from '../../delta/write/checked-cast.ts'
import type { TouchedFile, Transaction } from '../../delta/write/transaction.ts'
import { isExchangeable } from '../../duckdb/exchange-types.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { TableColumn } from '../../sources/table-source.ts'
import type { Binding, Pins } from '../../query/pins.ts'
import type { StoredRows } from '../../query/stored-rows.ts'
import type { ScriptQuery } from '../session.ts'
import { assignmentsOf, namesIn, type RowChange } from './change-queries.ts'
import {
  clashQuery,
  clausesOf,
  MATCHES,
  matchesQuery,
  needsMatches,
  SELECTED,
  selectedQuery,
  totalsQuery,
  UNMATCHED,
  unmatchedQuery,
  updatesMatches,
  updatesQuery,
  valueColumn,
  withStoredValues,
} from './decision-queries.ts'
import { decisionsOf } from './write-queries.ts'

const count = z.coerce.number()
const totalRows = z.array(z.tuple([z.string(), count, count, count]))
const clashRow = z.object({ __key: z.string(), __matches: count })

type QueryRunner = <T>(sql: string, use: (query: ScriptQuery) => Promise<T>, binding?: Binding) => Promise<T>

/** Decides once what a change does to each row, and pins the stored answers as tables for its later queries. */
export class Decisions implements Disposable {
  readonly #transaction: Transaction
  readonly #pins: Pins
  readonly #query: QueryRunner
  readonly #stored = new Map<string, StoredRows>()

  constructor(transaction: Transaction, pins: Pins, query: QueryRunner) {
    this.#transaction = transaction
    this.#pins = pins
    this.#query = query
  }

  /**
   * @param source The columns of a MERGE's source.
   * @returns the files with rows to change, and the change as the later queries must see it
   * @throws SQL_INVALID if several rows of the source would update one row
   */
  async make(
    change: RowChange,
    table: Snapshot,
    source: readonly TableColumn[],
  ): Promise<{ change: RowChange; touched: TouchedFile[] }> {
    const storesValues = needsMatches(change) && change.join!.sourceAlias === undefined
    if (storesValues) await this.#storeUpdates(change, table)
    else if (needsMatches(change)) await this.#store(MATCHES, matchesQuery(change, source))
    if (decisionsOf(change).includes(SELECTED)) await this.#store(SELECTED, selectedQuery(change))
    const touched = await this.#touchedFiles(change, table)
    if (clausesOf(change, 'source').length > 1) await this.#store(UNMATCHED, unmatchedQuery(change, source))
    return { change: storesValues ? withStoredValues(change) : change, touched }
  }

  [Symbol.dispose](): void {
    for (const { discard } of this.#stored.values()) discard?.()
  }

  #store(name: string, sql: string, binding?: Binding): Promise<void> {
    return this.#query(sql, query => this.#pin(name, query), binding)
  }

  async #pin(name: string, query: ScriptQuery): Promise<void> {
    const { reads, ...rows } = await query.store()
    this.#transaction.addReads(reads)
    this.#stored.set(name, rows)
    this.#pins.tables.set(name, async () => rows.source)
  }

  /** Like a write, it reads the values of CSV and JSON files as text if their columns are text. */
  #storeUpdates(change: RowChange, { fields }: Snapshot): Promise<void> {
    const assignments = assignmentsOf(change.clauses[0]!)
    const targets = new Map(
      assignments.map(({ column }, at) => [valueColumn(at), fieldNamed(fields, column)!]),
    )
    return this.#query(updatesQuery(change), async query => {
      const columns = await query.givenColumns()
      const texts = await this.#transaction.chooseTexts(
        await query.origins(),
        columns.map(({ name }) => targets.get(name)),
      )
      // A value of a type that cannot be stored, such as a fixed array, takes the type of its column early.
      const conversions = columns
        .filter(({ type }) => !isExchangeable(type))
        .map(({ name, type }) => `${checkedCast(name, type, targets.get(name)!, {})} AS ${name}`)
      if (texts.length + conversions.length === 0) return await this.#pin(MATCHES, query)
      await this.#store(MATCHES, updatesQuery(change, conversions), { texts })
    })
  }

  async #touchedFiles(change: RowChange, table: Snapshot): Promise<TouchedFile[]> {
    const totals = new Map<string, { changed: number; deleted: number }>()
    for (const name of decisionsOf(change)) {
      for (const [file, changed, deleted, repeated] of await this.#totalsOf(
        name,
        totalsQuery(change, name),
      )) {
        if (name === MATCHES && repeated > 0 && updatesMatches(change))
          throw await this.#ambiguity(change, table)
        const earlier = totals.get(file) ?? { changed: 0, deleted: 0 }
        totals.set(file, { changed: earlier.changed + changed, deleted: earlier.deleted + deleted })
      }
    }
    return Array.from(table.files).flatMap(([path, add]) => {
      const total = totals.get(posix.join(table.path, path))
      return total === undefined ? [] : { path, add, ...total }
    })
  }

  async #totalsOf(name: string, sql: string): Promise<z.output<typeof totalRows>> {
    const { queryLocally } = this.#stored.get(name)!
    if (queryLocally !== undefined) return totalRows.parse(await queryLocally(name, sql))
    const rows = await this.#query(sql, query => query.rows())
    return totalRows.parse(rows.map(row => Object.values(row)))
  }

  /** The error for a row with several matches, which it identifies by the columns of the join's condition. */
  async #ambiguity({ join }: RowChange, { path, fields }: Snapshot): Promise<ShoalError> {
    const names = fields.map(({ name }) => name)
    const joined = namesIn([join!.on])
    const keys = names.filter(name => joined.has(folded(name)))
    const sql = clashQuery(keys.length > 0 ? keys : names.slice(0, 1))
    const [row] = await this.#query(sql, query => query.rows())
    const { __key: key, __matches: matches } = clashRow.parse(row)
    return sqlInvalid(
      `the row of ${path} with ${key} matches ${matches} rows of the source, so its new values are ambiguous: keep one source row for each key`,
    )
  }
}
