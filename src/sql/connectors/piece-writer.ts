import { open, readFile, rm, type FileHandle } from 'node:fs/promises'
import { ShoalError } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import { humanBytes } from '../../base/units.ts'
import { VARCHAR } from '../../rows/types/data-type.ts'
import type { Database } from '../duckdb/database.ts'
import { DuckError } from '../duckdb/sql-errors.ts'
import { columnsOption, identifier, literal, reader } from '../duckdb/sql-text.ts'
import { CONNECTOR } from './config.ts'
import { CsvRows } from './csv-rows.ts'
import { postgresFailed } from './connection/failures.ts'
import { parsedValue, sentValue, type ReadColumn } from './read-columns.ts'

const WRITTEN_AT_ONCE_BYTES = 2 ** 20
/** Control characters are rare in values, so that JSON and prose need no quoting and unquoting. */
const DELIMITER = '\x1f'
const QUOTE = '\x1e'
const DIALECT = [
  'auto_detect = false',
  'header = false',
  `delim = '${DELIMITER}'`,
  `quote = '${QUOTE}'`,
  `escape = '${QUOTE}'`,
  String.raw`new_line = '\n'`,
  'allow_quoted_nulls = false',
  'parallel = false',
]

/** Without the constant column, DuckDB would drop a leading byte order mark, and a row of one NULL. */
export function copyStatement(columns: readonly ReadColumn[], rows: string): string {
  const format = `FORMAT csv, DELIMITER '${DELIMITER}', QUOTE '${QUOTE}'`
  return `COPY (SELECT 0, ${columns.map(sentValue).join(', ')} FROM ${rows}) TO STDOUT (${format})`
}

/** Cuts the output of `copyStatement`s into pieces of whole rows, and converts each to a Parquet file. */
export class PieceWriter implements AsyncDisposable {
  readonly rows = new CsvRows(QUOTE)
  readonly #database: Database
  readonly #target: string
  readonly #columns: readonly ReadColumn[]
  readonly #onFile: (content: Uint8Array) => Promise<void>
  readonly #textPath: string
  /** Each piece overwrites the last one, which saves the system from allocating its pages again. */
  #textFile: FileHandle | undefined
  readonly #buffer = Buffer.allocUnsafeSlow(WRITTEN_AT_ONCE_BYTES)
  #bufferedBytes = 0
  #pieceBytes = 0
  #convertedRows = 0

  constructor(
    database: Database,
    target: string,
    columns: readonly ReadColumn[],
    onFile: (content: Uint8Array) => Promise<void>,
  ) {
    this.#database = database
    this.#target = target
    this.#columns = columns
    this.#onFile = onFile
    this.#textPath = database.newPath()
  }

  /** @throws POSTGRES_FAILED, TOO_LARGE */
  async write(chunk: Uint8Array): Promise<void> {
    const end = this.rows.scan(chunk)
    if (this.rows.openBytes > CONNECTOR.rowBytesMax) throw this.#tooLarge()
    if (end === 0 || this.#pieceBytes + end < CONNECTOR.pieceBytes) return await this.#append(chunk)
    await this.#append(chunk.subarray(0, end))
    await this.flush()
    await this.#append(chunk.subarray(end))
  }

  /** Converts the rows that are left, if any. */
  async flush(): Promise<void> {
    if (this.#pieceBytes === 0) return
    await this.#writeOut()
    await this.#textFile?.truncate(this.#pieceBytes)
    const texts = this.#columns.map((_, at) => ({ name: `c${at}`, type: VARCHAR }))
    const values = this.#columns.map(
      (column, at) => `${parsedValue(`piece.c${at}`, column)} AS ${identifier(column.name)}`,
    )
    const rowBytes = this.rows.rowBytesMax + 1_024
    const piece = reader(
      'csv',
      [this.#textPath],
      [
        ...DIALECT,
        columnsOption([{ name: 'constant', type: VARCHAR }, ...texts]),
        `max_line_size = ${rowBytes}`,
        `buffer_size = ${Math.max(rowBytes, WRITTEN_AT_ONCE_BYTES)}`,
      ],
    )
    const { rowCount, content } = await parquetOf(
      this.#database,
      `SELECT ${values.join(', ')} FROM ${piece} AS piece`,
    ).catch((error: unknown) => {
      throw error instanceof DuckError ? postgresFailed(this.#target, printable(error.reason)) : error
    })
    this.#convertedRows += rowCount
    this.#pieceBytes = 0
    await this.#onFile(content)
  }

  /** @param sentRows The server's count. @throws POSTGRES_FAILED */
  async finish(sentRows: number): Promise<void> {
    await this.flush()
    if (this.#convertedRows !== sentRows)
      throw postgresFailed(this.#target, `it sent ${sentRows} rows, but ${this.#convertedRows} were parsed`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#textFile?.close()
  }

  async #append(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      const part = bytes.subarray(at, at + this.#buffer.length - this.#bufferedBytes)
      this.#buffer.set(part, this.#bufferedBytes)
      this.#bufferedBytes += part.length
      this.#pieceBytes += part.length
      at += part.length
      if (this.#bufferedBytes === this.#buffer.length) await this.#writeOut()
    }
  }

  async #writeOut(): Promise<void> {
    this.#textFile ??= await open(this.#textPath, 'wx')
    for (let at = 0; at < this.#bufferedBytes;) {
      const left = this.#bufferedBytes - at
      at += (await this.#textFile.write(this.#buffer, at, left, this.#pieceBytes - left)).bytesWritten
    }
    this.#bufferedBytes = 0
  }

  #tooLarge(): ShoalError {
    const limitBytes = CONNECTOR.rowBytesMax
    return new ShoalError(
      'TOO_LARGE',
      { what: 'a row', bytes: this.rows.openBytes, limitBytes },
      `${this.#target}: a row has more than ${humanBytes(limitBytes)} as text: leave out its largest column with the option columns`,
    )
  }
}

/** The rows of a query as a Parquet file. It is encoded like those of tables, so that a save can copy its row groups. */
export async function parquetOf(
  database: Database,
  query: string,
): Promise<{ rowCount: number; content: Uint8Array }> {
  const path = database.newPath()
  const rowCount = await database.run(`COPY (${query}) TO ${literal(path)} (format parquet)`)
  const content = await readFile(path)
  await rm(path)
  return { rowCount, content }
}
