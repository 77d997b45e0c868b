import { inspect } from 'node:util'
import { z } from 'zod'
import type { StoredColumnsOf } from '../../rdd/io/formats/schema/temporal-columns.ts'
import { hasCode } from '../../base/errors.ts'
import { printable, truncate } from '../../base/printable.ts'
import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import { invalid } from '../../rdd/lineage/arguments.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import type { WriteTxn } from '../delta/write/write-txn.ts'
import { identifier, literal } from '../duckdb/sql-text.ts'
import { Address } from './connection/address.ts'
import { BatchRecord } from './batch-record.ts'
import { commit } from './commit.ts'
import { Connection } from './connection/connection.ts'
import { CsvRows } from './csv-rows.ts'
import { postgresFailed } from './connection/failures.ts'
import type { PostgresSaveOptions, SavedToPostgres } from './options.ts'
import { printedValue, SHOWN_CHARS_MAX, unroundedType } from './printed-values.ts'
import { RunningCopy } from './running-copy.ts'
import { isNameList } from './selection.ts'
import { tableName, type TableName } from './table-name.ts'
import {
  checkOverwrite,
  findTarget,
  textColumns,
  matchName,
  primaryKey,
  type TargetTable,
} from './target-table.ts'

const METHOD = 'saveToPostgres'
const STAGED = 'pg_temp.shoal_rows'
const CARDINALITY_VIOLATION = '21000'
/**
 * The indexes that ON CONFLICT infers from the key columns, and in which NULL equals NULL. They are not partial, and have
 * exactly these columns, apart from those of INCLUDE. An expression has the number 0. Before PostgreSQL 15, none qualifies.
 */
const NULLS_EQUAL = `
  SELECT FROM pg_index i,
    LATERAL (SELECT (indkey::int2[])[0:indnkeyatts - 1]) own(indexed),
    (SELECT array_agg(attnum) FROM pg_attribute WHERE attrelid = $1::regclass AND attname = ANY($2::name[])) given(keys)
  WHERE indrelid = $1::regclass AND indisunique AND indisvalid AND indpred IS NULL
    AND indexed @> keys AND indexed <@ keys AND (to_json(i) ->> 'indnullsnotdistinct')::bool`

/** The result of a query, as a save needs it. */
export interface SavedRows {
  describe(
    signal: AbortSignal,
    storedColumns: StoredColumnsOf,
  ): Promise<{ columns: readonly TypedColumn[]; timeZone: string }>
  /** CSV without a header, whose first column is a constant. Without that, a row `\.` would end the COPY with success. */
  csv(textOf: (column: TypedColumn) => string, signal: AbortSignal): AsyncIterable<Uint8Array>
}

/**
 * Implements `saveToPostgres`. One transaction copies the rows into a temporary table, and then inserts them. Tasks only
 * print rows, so their retries never reach the database, and the target is locked only after the last row has come.
 */
export class PostgresSave {
  /** The database and table. */
  readonly shown: string
  readonly #environment: DatasetEnvironment
  readonly #address: Address
  readonly #name: TableName
  readonly #options: PostgresSaveOptions
  readonly #keys: readonly string[] | undefined

  /** @throws PLAN_INVALID */
  constructor(environment: DatasetEnvironment, url: string, name: string, options: PostgresSaveOptions) {
    const { mode = 'append', keys } = options
    this.#environment = environment
    this.#address = new Address(METHOD, url)
    this.#name = tableName(METHOD, this.#address, name)
    this.#options = options
    this.#keys = keys === undefined ? undefined : [keys].flat()
    this.shown = this.#name.shown
    if (!['append', 'upsert', 'overwrite'].includes(mode))
      throw invalid(`${METHOD}(): mode is 'append', 'upsert' or 'overwrite'`)
    if (keys !== undefined && (mode !== 'upsert' || !isNameList(this.#keys)))
      throw invalid(`${METHOD}(): keys names the columns by which mode: 'upsert' finds rows, as in ['id']`)
  }

  async run(rows: SavedRows, txn: WriteTxn | undefined): Promise<SavedToPostgres> {
    const { runner, onWarning } = this.#environment
    const { mode } = this.#options
    using copy = new RunningCopy(METHOD, runner, { ...this.#options, labels: runner.labels(this.#options) })
    const { columns, timeZone } = await rows.describe(copy.signal, async () => {
      await using early = await Connection.open(this.#address, this.shown, copy.signal)
      return await textColumns(early, this.#name)
    })
    await using connection = await Connection.open(this.#address, this.shown, copy.signal)
    const table = await findTarget(connection, this.#name, columns, this.#keys)
    const keys = mode === 'upsert' ? await this.#upsertKeys(connection, table) : []
    if (mode === 'overwrite') await checkOverwrite(connection, table)

    const record = txn && new BatchRecord(connection, table, txn)
    const destination = `${this.#address.shown}/${printable(`${table.schema}.${table.name}`)}`
    await record?.createTable()
    await txn?.admitExternal?.(destination, () => record!.markPartial())
    await connection.begin('ISOLATION LEVEL READ COMMITTED')
    if ((await record?.claim(onWarning)) === false) return { rowCount: 0, skipped: true }

    await stage(connection, table, columns, rows, timeZone, copy)
    await checkRounding(connection, table)
    // Defaults and triggers get the same time zone as for the table's other writers.
    await connection.run('SET LOCAL timezone TO DEFAULT')
    if (mode === 'overwrite') await deleteAll(connection, table)
    const rowCount = keys.length > 0 ? await upsert(connection, table, keys) : await insert(connection, table)
    await txn?.beforeExternalCommit?.(destination)
    await commit(connection)
    return { rowCount, skipped: false }
  }

  async #upsertKeys(connection: Connection, table: TargetTable): Promise<string[]> {
    const names = table.columns.map(({ name }) => name)
    const wanted = this.#keys ?? (await primaryKey(connection, table.sql))
    if (wanted.length === 0)
      throw invalid(`${this.shown} has no primary key: pass the columns of a unique index as keys`)
    return wanted.map(key => {
      const name = matchName(names, key)
      if (name === undefined) throw invalid(`${this.shown}: the rows lack the key column ${inspect(key)}`)
      return name
    })
  }
}

async function deleteAll(connection: Connection, table: TargetTable): Promise<void> {
  await connection.run(`LOCK TABLE ${table.sql} IN EXCLUSIVE MODE; SET CONSTRAINTS ALL DEFERRED`)
  await checkOverwrite(connection, table)
  await connection.run(`DELETE FROM ${table.sql}`)
  if ((await connection.rows(z.unknown(), `SELECT FROM ${table.sql} LIMIT 1`)).length > 0)
    throw postgresFailed(
      connection.target,
      `a trigger or rule keeps rows from being deleted: use mode: 'upsert'`,
    )
}

function insert(connection: Connection, table: TargetTable, onConflict = ''): Promise<number> {
  const names = table.columns.map(({ name }) => identifier(name)).join(', ')
  return connection.run(
    `INSERT INTO ${table.sql} (${names}) OVERRIDING SYSTEM VALUE SELECT ${names} FROM ${STAGED} ${onConflict}`,
  )
}

async function upsert(connection: Connection, table: TargetTable, keys: readonly string[]): Promise<number> {
  const keyList = keys.map(identifier).join(', ')
  const refusal = (reason: string): Error =>
    postgresFailed(connection.target, `${reason} in ${inspect(keys)}`)
  const withNull = `SELECT FROM ${STAGED} WHERE num_nulls(${keyList}) > 0 AND NOT EXISTS (${NULLS_EQUAL}) LIMIT 1`
  if ((await connection.rows(z.unknown(), withNull, [table.sql, keys])).length > 0)
    throw refusal('every upsert would add a row again that has NULL')
  const others = table.columns.filter(({ name }) => !keys.includes(name)).map(({ name }) => identifier(name))
  const action =
    others.length === 0
      ? 'NOTHING'
      : `UPDATE SET ${others.map(name => `${name} = excluded.${name}`).join(', ')}`
  try {
    return await insert(connection, table, `ON CONFLICT (${keyList}) DO ${action}`)
  } catch (error) {
    const isRepeated = hasCode(error, 'POSTGRES_FAILED') && error.details.sqlState === CARDINALITY_VIOLATION
    throw isRepeated
      ? refusal('an upsert takes one row for each key, but two rows have the same values')
      : error
  }
}

/** @param timeZone In which a wall-clock time becomes a `timestamptz`. */
async function stage(
  connection: Connection,
  { columns }: TargetTable,
  all: readonly TypedColumn[],
  rows: SavedRows,
  timeZone: string,
  copy: RunningCopy,
): Promise<void> {
  const targets = new Map(columns.map(column => [column.given.name, column]))
  // A column that the table does without is sent as NULL.
  const items = all.map((given, at) => {
    const { name, type } = targets.get(given.name) ?? { name: `shoal omitted ${at}` }
    return `${identifier(name)} ${type === undefined ? 'text' : (unroundedType(given.type, type) ?? type.sql)}`
  })
  const textOf = (column: TypedColumn): string =>
    targets.has(column.name) ? printedValue(column, targets.get(column.name)!.type) : 'NULL::VARCHAR'
  await connection.run(
    `CREATE TABLE ${STAGED} ("shoal constant" boolean, ${items.join(', ')}) ON COMMIT DROP; ` +
      `SET LOCAL timezone = ${literal(timeZone)}`,
  )
  const sent = new CsvRows()
  async function* chunks(signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of rows.csv(textOf, signal)) {
      const before = sent.count
      sent.scan(chunk)
      copy.add(sent.count - before, chunk.length)
      yield chunk
    }
  }
  const count = await connection.copyIn(`COPY ${STAGED} FROM STDIN (FORMAT csv)`, chunks)
  if (count !== sent.count)
    throw postgresFailed(connection.target, `it was sent ${sent.count} rows, but has read ${count}`)
  copy.report()
}

async function checkRounding(connection: Connection, { columns }: TargetTable): Promise<void> {
  const cases = columns.flatMap(({ name, given, type }, at) => {
    const column = identifier(name)
    const staged = unroundedType(given.type, type)
    if (staged === undefined) return []
    return `WHEN ${column}::${type.sql}::${staged} <> ${column} THEN json_build_array(${at}, ${column}::text)`
  })
  if (cases.length === 0) return
  const [row] = await connection.rows(
    z.object({ rounded: z.tuple([z.int(), z.string()]) }),
    `SELECT rounded FROM (SELECT CASE ${cases.join(' ')} END AS rounded FROM ${STAGED}) s WHERE rounded IS NOT NULL LIMIT 1`,
  )
  if (row === undefined) return
  const [at, text] = row.rounded
  const { name, type } = columns[at]!
  throw postgresFailed(
    connection.target,
    `column ${inspect(name)} is ${type.sql}, which would round ${printable(truncate(text, SHOWN_CHARS_MAX))}: ` +
      `round or cast the values before the save, or widen the column`,
  )
}
