import { randomUUID } from 'node:crypto'
import type { PGlite } from '@electric-sql/pglite'
import { identifier, literal } from '../../sql/duckdb/sql-text.ts'
import type { Collation } from '../../sql/serving.ts'
import { runScript } from '../pglite/backend.ts'
import { constraintSql, createTypeSql, Declarations, type PrimaryKey } from '../values/declarations.ts'
import { declaredName } from '../values/types.ts'
import type { DeclaredTable } from './printer/scope.ts'
import { Collations } from './values/collations.ts'
import { OwnTypes, type TypeOids } from './values/own-types.ts'

/** The least recently used one makes room for another. */
const SCHEMAS_MAX = 200
/** PGlite has no background processes, so its dead rows and its write-ahead log would grow for ever. */
const USES_PER_CLEANUP = 1_000

interface HiddenSchema {
  /** Quoted. */
  name: string
  /** Of its tables, in their order. */
  oids: number[]
  /** Of its enums and stand-ins, in their order. */
  typeOids: TypeOids[]
  /** Of its collations, in their order. */
  collationOids: number[]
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
  async of(
    tables: readonly DeclaredTable[],
  ): Promise<HiddenSchema & { ownTypes: OwnTypes; collations: Map<number, Collation> }> {
    if (++this.#uses % USES_PER_CLEANUP === 0)
      for (const sql of ['VACUUM', 'CHECKPOINT']) await runScript(this.#database, sql)
    const declarations = new Declarations(tables)
    const collations = new Collations(tables)
    const keys = tables.map(table => declarations.primaryKey(table))
    const script = (name: string): string =>
      [
        `CREATE SCHEMA ${name}`,
        ...declarations.types.map(type => createTypeSql(type, name)),
        ...collations.names(name).map(each => `CREATE COLLATION ${each} FROM "C"`),
        ...tables.map((table, at) => createSql(table, keys[at], declarations, collations, name)),
      ].join(';')
    const key = script('public')
    const schema = this.#schemas.get(key) ?? (await this.#create(script, tables, declarations, collations))
    this.#schemas.delete(key)
    this.#schemas.set(key, schema)
    for (const [oldest, { name }] of this.#schemas) {
      if (this.#schemas.size <= SCHEMAS_MAX) break
      await runScript(this.#database, `DROP SCHEMA ${name} CASCADE`)
      this.#schemas.delete(oldest)
    }
    return {
      ...schema,
      ownTypes: new OwnTypes(declarations, schema.typeOids),
      collations: collations.byOid(schema.collationOids),
    }
  }

  async #create(
    script: (name: string) => string,
    tables: readonly DeclaredTable[],
    { types }: Declarations,
    collations: Collations,
  ): Promise<HiddenSchema> {
    const name = identifier(randomUUID())
    await runScript(this.#database, script(name))
    const qualified = (object: { name: string }): string => literal(`${name}.${identifier(object.name)}`)
    const oids = tables.map(table => `${qualified(table)}::regclass::oid`)
    oids.push(...collations.names(name).map(each => `${literal(each)}::regcollation::oid`))
    const { rows } = await this.#database.query<number[]>(`SELECT ${oids.join()}`, [], { rowMode: 'array' })
    const [found = []] = rows
    const { rows: typeOids } = await this.#database.query<TypeOids>(`
      SELECT oid, typarray AS "arrayOid",
        to_json(ARRAY(SELECT oid::int8 FROM pg_enum WHERE enumtypid = own ORDER BY enumsortorder)) AS "labelOids"
      FROM unnest(ARRAY[${types.map(qualified).join()}]::regtype[]) WITH ORDINALITY given(own, at) JOIN pg_type ON oid = own
      ORDER BY at`)
    return { name, oids: found.slice(0, tables.length), typeOids, collationOids: found.slice(tables.length) }
  }
}

/** Unlike a table, a view needs no files and has no system columns. But it cannot have a key. */
function createSql(
  table: DeclaredTable,
  key: PrimaryKey | undefined,
  declarations: Declarations,
  collations: Collations,
  schema: string,
): string {
  const name = `${schema}.${identifier(table.name)}`
  const columns = table.columns.map(column => {
    const type = column.source ? declarations.typeSql(column.source, schema) : declaredName(column.type)
    return { name: identifier(column.name), type: type + collations.clause(column, schema) }
  })
  if (key === undefined)
    return `CREATE VIEW ${name} AS SELECT ${columns.map(each => `NULL::${each.type} AS ${each.name}`).join()}`
  return `CREATE TABLE ${name} (${columns.map(each => `${each.name} ${each.type}`).join()}, ${constraintSql(key)})`
}
