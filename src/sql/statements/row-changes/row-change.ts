import { hasCode, type ShoalError } from '../../../base/errors.ts'
import { loadSnapshot } from '../../delta/log/table-log.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import { withShownPaths } from '../../../rdd/plan/remote-access.ts'
import { isWord } from '../../parser/tokens.ts'
import { ChangedTable } from './changed-table.ts'
import type { Cursor } from '../cursor.ts'
import { mergedRows } from './merged-rows.ts'
import { indexOfWord, type Tokens } from '../script.ts'
import type { Session } from '../session.ts'
import { Target } from '../target.ts'

const QUERIES = new Map<
  string,
  (cursor: Cursor, table: ChangedTable, session: Session) => string | Promise<string>
>([
  ['update', updatedRows],
  ['delete', remainingRows],
  ['truncate', remainingRows],
  ['merge', mergedRows],
])

/** UPDATE, DELETE, TRUNCATE or MERGE. None of them runs: each is refused with the CREATE OR REPLACE that does the same. */
export class RowChange {
  readonly #cursor: Cursor
  readonly #prefix: Tokens

  /** @param prefix The WITH clause before it, if any. */
  constructor(cursor: Cursor, prefix: Tokens) {
    this.#cursor = cursor
    this.#prefix = prefix
  }

  async refusal(session: Session): Promise<ShoalError> {
    const { script, position, next } = this.#cursor
    const word = next!.value
    const instead = await this.#replacement(word, session).catch((error: unknown) => {
      if (!hasCode(error, 'SQL_INVALID')) throw error
      return 'CREATE OR REPLACE TABLE name AS SELECT … FROM name …'
    })
    const condition =
      word === 'merge' ? ', if at most one row of the source matches each row of the table' : ''
    const reason = `${word.toUpperCase()} is not supported. This statement rewrites the table to the same effect${condition}:`
    return script.refused(position, `${reason}\n  ${withShownPaths(instead)}`)
  }

  async #replacement(word: string, session: Session): Promise<string> {
    const whole = this.#cursor.rest
    const cursor = this.#cursor.over(whole.slice(1, indexOfWord(whole, 'returning')))
    if (isWord(cursor.next, 'from', 'into', 'table')) cursor.skip()
    const written = cursor.rest.slice(0, 1)
    const { path } = new Target(cursor)
    const snapshot = await loadSnapshot(session.files, path, { signal: session.signal })
    const table = new ChangedTable(cursor, written, snapshot)
    const query = await QUERIES.get(word)!(cursor, table, session)
    const { fields = [], metadata: { partitionColumns = [] } = {} } = snapshot ?? {}
    const columns = fields.map(({ name, nullable }) => identifier(name) + (nullable ? '' : ' NOT NULL'))
    return [
      `CREATE OR REPLACE TABLE ${table.name}`,
      ...(fields.every(({ nullable }) => nullable) ? [] : [`(${columns.join(', ')})`]),
      ...(partitionColumns.length === 0
        ? []
        : [`PARTITIONED BY (${partitionColumns.map(identifier).join(', ')})`]),
      'AS',
      ...(this.#prefix.length === 0 ? [] : [table.text(this.#prefix)]),
      query,
    ].join(' ')
  }
}

/** `SET … [FROM …] [WHERE …]` */
function updatedRows(cursor: Cursor, table: ChangedTable): string {
  cursor.expect('set')
  const assignments = table.assignments(cursor.skip(indexOfWord(cursor.rest, 'from', 'where')))
  const from = cursor.accept('from') ? table.text(cursor.skip(indexOfWord(cursor.rest, 'where'))) : undefined
  const condition = conditionOf(cursor, table)
  const items = assignments.map(({ column, value }) => {
    if (from === undefined && condition === undefined) return `${value} AS ${column}`
    const matches = `FROM ${from} WHERE ${condition ?? 'true'}`
    const branch =
      from === undefined
        ? `${condition} THEN ${value}`
        : `EXISTS (${matches}) THEN (SELECT ${value} ${matches})`
    return `CASE WHEN ${branch} ELSE ${column} END AS ${column}`
  })
  return `SELECT * REPLACE (${items.join(', ')}) FROM ${table.from}`
}

/** `[USING …] [WHERE …]` */
function remainingRows(cursor: Cursor, table: ChangedTable): string {
  const using = cursor.accept('using')
    ? table.text(cursor.skip(indexOfWord(cursor.rest, 'where')))
    : undefined
  const condition = conditionOf(cursor, table)
  const all = `SELECT * FROM ${table.from} WHERE`
  if (using !== undefined) return `${all} NOT EXISTS (FROM ${using} WHERE ${condition ?? 'true'})`
  return condition === undefined ? `${all} false` : `${all} (${condition}) IS NOT TRUE`
}

function conditionOf(cursor: Cursor, table: ChangedTable): string | undefined {
  if (cursor.accept('where')) return table.text(cursor.query())
  cursor.end()
  return undefined
}
