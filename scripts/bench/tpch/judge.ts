import { join } from 'node:path'
import type { DuckDBConnection, DuckDBInstance } from '@duckdb/node-api'
import { parseSqlType, sqlName } from '../../../src/rows/types/duckdb-types.ts'
import { literal } from '../../../src/sql/duckdb/sql-text.ts'
import { DIALECT_SETTINGS } from '../../../src/sql/duckdb/version/settings.ts'
import { edited } from '../../../src/sql/parser/text/source-text.ts'

/** What a query gives, with each value as DuckDB writes it. */
export interface Answer {
  columns: readonly { name: string; type: string }[]
  rows: Cell[][]
}

type Cell = string | null

/** Sums of DOUBLE depend on the order of their terms, in one DuckDB too. */
const DOUBLE_TOLERANCE = 1e-11

/** One DuckDB that sees all rows: its answers are the right ones. */
export class Judge implements Disposable {
  readonly #instance: DuckDBInstance
  readonly #connection: DuckDBConnection

  private constructor(instance: DuckDBInstance, connection: DuckDBConnection) {
    this.#instance = instance
    this.#connection = connection
  }

  static async open(threads = 1): Promise<Judge> {
    // The client of a release imports this file for `answerOf`, and has its own DuckDB.
    const duckdb = await import('@duckdb/node-api')
    const instance = await duckdb.DuckDBInstance.create(':memory:', {
      ...DIALECT_SETTINGS,
      threads: String(threads),
      autoinstall_known_extensions: 'false',
    })
    const judge = new Judge(instance, await instance.connect())
    await judge.run(`set timezone = 'UTC'`)
    return judge
  }

  async run(sql: string, values?: string[]): Promise<void> {
    await this.#connection.run(sql, values)
  }

  /** Makes the file `NAME.parquet` of a folder known by its name. */
  async view(folder: string, name: string): Promise<void> {
    await this.run(`create view ${name} as from ${literal(join(folder, `${name}.parquet`))}`)
  }

  async rows(sql: string): Promise<Cell[][]> {
    const read = await this.#connection.runAndReadAll(`select columns(*)::varchar from (${sql})`)
    return read.getRows().map(row => row.map(cellOf))
  }

  /** Shoal spells types, and the names of columns without an alias, in its own way. Its recorded results test that. */
  async columns(sql: string): Promise<Answer['columns']> {
    const { Database } = await import('../../../src/sql/duckdb/database.ts')
    const { withAliasesInText } = await import('../../../src/sql/parser/rewrites/aliases-in-text.ts')
    const { Binder } = await import('../../../src/sql/parser/binding/binder.ts')
    await using parser = await Database.open({})
    const named = await withAliasesInText(edited(sql, []), new Binder(parser))
    const described = await this.rows(`describe from (${named.sql})`)
    return described.map(([name, type]) => ({ name: name!, type: sqlName(parseSqlType(type!)) }))
  }

  async answer(sql: string): Promise<Answer> {
    return { columns: await this.columns(sql), rows: await this.rows(sql) }
  }

  [Symbol.dispose](): void {
    this.#connection.closeSync()
    this.#instance.closeSync()
  }
}

/** The answer of a table of Shoal that was made with `asText`. */
export async function answerOf(table: {
  columns(): Promise<Answer['columns']>
  collect(): Promise<Record<string, unknown>[]>
}): Promise<Answer> {
  const rows = await table.collect()
  const columns = await table.columns()
  return { columns, rows: rows.map(row => columns.map(({ name }) => cellOf(row[name]))) }
}

function cellOf(value: unknown): Cell {
  if (value === null || typeof value === 'string') return value
  throw new TypeError(`a value came as ${typeof value}, not as text`)
}

/** The first difference between two answers; undefined when there is none. */
export function difference(given: Answer, wanted: Answer, { isOrdered = true } = {}): string | undefined {
  const heading = ({ columns }: Answer): string =>
    columns.map(({ name, type }) => `${name} ${type}`).join(', ')
  if (heading(given) !== heading(wanted)) return `columns ${heading(given)} instead of ${heading(wanted)}`
  if (given.rows.length !== wanted.rows.length)
    return `${given.rows.length} rows instead of ${wanted.rows.length}`
  const isDouble = wanted.columns.map(({ type }) => type === 'DOUBLE')
  const ours = isOrdered ? given.rows : sorted(given.rows, isDouble)
  const theirs = isOrdered ? wanted.rows : sorted(wanted.rows, isDouble)
  const isSame = (a: Cell[], b: Cell[]): boolean =>
    a.every((cell, at) => cell === b[at] || (isDouble[at]! && isNear(cell, b[at]!)))
  const wrong = ours.findIndex((row, at) => !isSame(row, theirs[at]!))
  return wrong === -1
    ? undefined
    : `row ${wrong + 1} is ${JSON.stringify(ours[wrong])} instead of ${JSON.stringify(theirs[wrong])}`
}

/** Like `difference`, for rows of JavaScript values. Their decimals are numbers, and so only near the exact ones. */
export function rowsDifference(rows: readonly object[], wanted: Answer): string | undefined {
  const columns = wanted.columns.map(({ name, type }) => ({
    name,
    type: type.startsWith('DECIMAL') ? 'DOUBLE' : type,
  }))
  const names = rows[0] === undefined ? columns.map(({ name }) => name) : Object.keys(rows[0])
  const given = {
    columns: names.map((name, at) => ({ name, type: columns[at]?.type ?? '' })),
    rows: rows.map(row => Object.values(row).map(textOf)),
  }
  return difference(given, { ...wanted, columns })
}

function textOf(value: null | string | number | bigint | Date): Cell {
  if (value instanceof Date) return value.toISOString().replace('T00:00:00.000Z', '')
  return value === null ? null : String(value)
}

/** SQL takes 0 and −0 for one value, and so it does all NaNs: any of them may stand for its group. */
function isNear(a: Cell, b: Cell): boolean {
  if (a === null || b === null) return false
  if (a.endsWith('nan')) return b.endsWith('nan')
  return Math.abs(Number(a) - Number(b)) <= DOUBLE_TOLERANCE * Math.max(1, Math.abs(Number(b)))
}

function sorted(rows: Cell[][], isDouble: readonly boolean[]): Cell[][] {
  const keyed = rows.map(row => ({
    row,
    key: JSON.stringify(row.map((cell, at) => (isDouble[at]! ? roughly(cell) : cell))),
  }))
  return keyed.sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key)).map(({ row }) => row)
}

/** Adding π takes round numbers away from the places where rounding tips over, and tiny ones to zero. */
function roughly(cell: Cell): Cell {
  return cell === null || cell.endsWith('inf') ? cell : (Number(cell) + Math.PI).toPrecision(9)
}
