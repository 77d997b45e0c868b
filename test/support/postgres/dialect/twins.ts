import { setFlagsFromString } from 'node:v8'
import { PGlite, protocol } from '@electric-sql/pglite'
import { afterAll, beforeAll } from 'vitest'
import { Analyzer } from '../../../../src/postgres/dialect/analyzer.ts'
import { errorFields, type ErrorFields } from '../../../../src/postgres/errors.ts'
import { declaredName } from '../../../../src/postgres/values/types.ts'
import type { TypedColumn } from '../../../../src/rows/types/data-type.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { DuckError, sqlFailed } from '../../../../src/sql/duckdb/sql-errors.ts'
import { identifier, literal } from '../../../../src/sql/duckdb/sql-text.ts'

export type Rows = (string | null)[][]
export type Outcome = Rows | ErrorFields

/** PGlite as the judge, beside the analyzer and a DuckDB that runs its translations. */
export class Twins {
  postgres!: PGlite
  analyzer!: Analyzer
  duckdb!: Database
  readonly tables = new Map<string, TypedColumn[]>()
  timeZone = 'UTC'

  async setTimeZone(zone: string) {
    this.timeZone = zone
    await this.postgres.exec(`SET TimeZone = ${literal(zone)}`)
    await this.duckdb.set('TimeZone', zone)
  }

  /** Creates a table in both. @param columns In DuckDB's SQL. @param rows What follows VALUES, in the SQL of both. */
  async create(name: string, columns: string, rows: string) {
    const insert = `INSERT INTO ${name} VALUES ${rows}`
    await this.duckdb.run(`CREATE OR REPLACE TEMP TABLE ${name} (${columns}); ${insert}`)
    const typed = await this.duckdb.describe(name)
    const declared = typed.map(column => `${identifier(column.name)} ${declaredName(column.type)}`)
    await this.postgres.exec(
      `DROP TABLE IF EXISTS ${name}; CREATE TABLE ${name} (${declared.join()}); ${insert}`,
    )
    this.tables.set(name, typed)
  }

  async print(sql: string, texts: (string | null)[] = []) {
    const tables = Array.from(this.tables, ([name, columns]) => ({ name, columns })).filter(({ name }) =>
      sql.includes(name),
    )
    const values = texts.map(text => ({
      format: 'text' as const,
      bytes: text === null ? null : Buffer.from(text),
    }))
    const { query } = await this.analyzer.translate({
      sql,
      parameters: [],
      values,
      inputZones: { literals: this.timeZone, values: this.timeZone },
      tables,
    })
    return query!
  }

  /** Shoal's SQL for the texts of the result. */
  async translate(sql: string, texts?: (string | null)[]) {
    const query = await this.print(sql, texts)
    return `SELECT ${query.texts.map((text, at) => `${text} AS t${at}`).join()} FROM (${query.sql})`
  }

  async actual(sql: string, values?: (string | null)[]): Promise<Outcome> {
    return await this.translate(sql, values).then(printed => this.run(printed), errorFields)
  }

  async run(printed: string): Promise<Outcome> {
    return await this.duckdb
      .rows<Rows[number]>(printed)
      .catch(error => errorFields(error instanceof DuckError ? sqlFailed(error.reason) : error))
  }

  async expected(sql: string): Promise<Outcome> {
    try {
      const { messages } = await this.postgres.execProtocol(protocol.serialize.query(sql))
      return messages.flatMap(each => (each.name === 'dataRow' ? [Reflect.get(each, 'fields')] : []))
    } catch (error) {
      const { code, message } = error as { code: string; message: string }
      return { sqlstate: code, message }
    }
  }
}

export function useTwins() {
  const twins = new Twins()
  beforeAll(async () => {
    // Optimizing all of PostgreSQL takes longer than these tests.
    setFlagsFromString('--liftoff-only')
    twins.postgres = await PGlite.create()
    twins.analyzer = await Analyzer.open()
    twins.duckdb = await Database.open({})
    await twins.setTimeZone('UTC')
  }, 180_000)
  afterAll(async () => {
    await twins.postgres.close()
    await twins.analyzer[Symbol.asyncDispose]()
    await twins.duckdb[Symbol.asyncDispose]()
  })
  return twins
}

/** Equal texts, or numbers that agree in 13 digits. */
export function isClose(a: string | null, b: string | null) {
  return (
    a === b || (a !== null && b !== null && Math.abs(Number(a) - Number(b)) <= 1e-13 * Math.abs(Number(b)))
  )
}
