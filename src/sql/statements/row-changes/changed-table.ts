import { duckTypeOf } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import { defaultAlias } from '../../parser/table-names.ts'
import { isSign, isWord } from '../../parser/tokens.ts'
import type { Cursor } from '../cursor.ts'
import { itemsOf, type Tokens } from '../script.ts'

/** Both fields are SQL text. */
export interface Assignment {
  column: string
  value: string
}

/** The table of an UPDATE, DELETE or MERGE, as the query that replaces the statement names it. Its methods throw SQL_INVALID. */
export class ChangedTable {
  /** As the user wrote it. */
  readonly name: string
  /** With its alias. */
  readonly from: string
  readonly alias: string
  /** Empty if the table does not exist. */
  readonly columns: readonly string[]
  readonly #cursor: Cursor
  readonly #snapshot: Snapshot | undefined

  /** @param cursor Positioned after the name. The alias is consumed. */
  constructor(cursor: Cursor, written: Tokens, snapshot: Snapshot | undefined) {
    this.#cursor = cursor
    this.#snapshot = snapshot
    this.name = this.text(written)
    const hasAlias =
      cursor.accept('as') || (cursor.next !== undefined && !isWord(cursor.next, 'set', 'using', 'where'))
    this.alias = identifier(hasAlias ? cursor.name('an alias') : defaultAlias(written[0]!.value))
    this.from = hasAlias ? `${this.name} AS ${this.alias}` : this.name
    this.columns = snapshot?.fields.map(({ name }) => name) ?? []
  }

  text(tokens: Tokens): string {
    return this.#cursor.script.excerpt(this.#cursor.over(tokens).query()).sql
  }

  /** The value is cast, so that the column keeps its type. */
  assignment(name: string, value: string): Assignment {
    const field = this.#snapshot?.fields.find(each => folded(each.name) === folded(name))
    if (field === undefined) return { column: identifier(name), value }
    return { column: identifier(field.name), value: `CAST(${value} AS ${duckTypeOf(field.type)})` }
  }

  value(tokens: Tokens): string {
    return tokens.length === 1 && isWord(tokens[0], 'default') ? 'NULL' : this.text(tokens)
  }

  /** `a = 1, (b, c) = (2, 3)` */
  assignments(tokens: Tokens): Assignment[] {
    return itemsOf(this.#cursor.over(tokens).query()).flatMap(item => {
      const cursor = this.#cursor.over(item)
      // Spark allows the table before the column.
      if (isSign(item[1], '.') && folded(identifier(item[0]!.value)) === folded(this.alias)) cursor.skip(2)
      const list = cursor.columnNames()
      const names = list ?? [cursor.name('a column')]
      if (!isSign(cursor.skip()[0], '=')) throw cursor.expected('=')
      const values = list === undefined ? [cursor.query()] : itemsOf(cursor.parenthesized() ?? [])
      cursor.end()
      return this.paired(
        names,
        values.map(each => this.value(each)),
      )
    })
  }

  paired(names: readonly string[], values: readonly string[]): Assignment[] {
    if (names.length === 0 || names.length !== values.length)
      throw this.#cursor.expected('a value for each column')
    return names.map((name, index) => this.assignment(name, values[index]!))
  }
}
