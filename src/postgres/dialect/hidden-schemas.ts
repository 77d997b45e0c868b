import { randomUUID } from 'node:crypto'
import type { PGlite } from '@electric-sql/pglite'
import { identifier, literal } from '../../sql/duckdb/sql-text.ts'
import { runScript } from '../pglite/backend.ts'
import { declaredName } from '../values/types.ts'
import type { DeclaredTable } from './printer/scope.ts'

/** The least recently used one makes room for another. */
const SCHEMAS_MAX = 200
/** PGlite has no background processes, so its dead rows and its write-ahead log would grow for ever. */
const USES_PER_CLEANUP = 1_000

interface HiddenSchema {
  /** Quoted. */
  name: string
  /** Of its tables, in their order. */
  oids: number[]
}

/**
 * Declares each set of tables once, in a schema whose name no query can guess. An analysis renames its own to `public` until its
 * rollback, which takes far less time than declaring them again.
 */
export class HiddenSchemas {
  readonly #database: PGlite
  /** By their definitions, the least recently used first. */
  readonly #schemas = new Map<string, HiddenSchema>()
  #uses = 0

  constructor(database: PGlite) {
    this.#database = database
  }

  /** Call it outside a transaction. @throws PostgresError for a table that PostgreSQL could not have */
  async of(tables: readonly DeclaredTable[]): Promise<HiddenSchema> {
    if (++this.#uses % USES_PER_CLEANUP === 0)
      for (const sql of ['VACUUM', 'CHECKPOINT']) await runScript(this.#database, sql)
    const key = tables.map(definitionOf).join(';')
    const schema = this.#schemas.get(key) ?? (await this.#create(tables))
    this.#schemas.delete(key)
    this.#schemas.set(key, schema)
    for (const [oldest, { name }] of this.#schemas) {
      if (this.#schemas.size <= SCHEMAS_MAX) break
      await runScript(this.#database, `DROP SCHEMA ${name} CASCADE`)
      this.#schemas.delete(oldest)
    }
    return schema
  }

  async #create(tables: readonly DeclaredTable[]): Promise<HiddenSchema> {
    const name = identifier(randomUUID())
    const views = tables.map(table => `CREATE VIEW ${name}.${definitionOf(table)}`)
    await runScript(this.#database, [`CREATE SCHEMA ${name}`, ...views].join(';'))
    const oids = tables.map(table => `${literal(`${name}.${identifier(table.name)}`)}::regclass::oid`)
    const { rows } = await this.#database.query<number[]>(`SELECT ${oids.join()}`, [], { rowMode: 'array' })
    return { name, oids: rows[0] ?? [] }
  }
}

/** Unlike a table, a view needs no files and has no system columns. */
function definitionOf({ name, columns }: DeclaredTable): string {
  const items = columns.map(each => `NULL::${declaredName(each.type)} AS ${identifier(each.name)}`)
  return `${identifier(name)} AS SELECT ${items.join()}`
}
