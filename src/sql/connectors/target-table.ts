import { inspect } from 'node:util'
import { z } from 'zod'
import { printable } from '../../base/printable.ts'
import type { TableColumn } from '../sources/table-source.ts'
import { invalid } from '../../rdd/lineage/arguments.ts'
import { isInstant, isScalar, VARCHAR, type DataType, type TypedColumn } from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { folded, identifier } from '../duckdb/sql-text.ts'
import type { Connection } from './connection/connection.ts'
import { postgresFailed, UNDEFINED_TABLE, withSearchPath } from './connection/failures.ts'
import { resolveTypes, type PostgresType } from './postgres-types.ts'
import type { TableName } from './table-name.ts'

/** What a save needs to know of a table in PostgreSQL. */
export interface TargetTable {
  schema: string
  name: string
  /** Qualified and quoted. */
  sql: string
  isView: boolean
  /** One for each column of the rows. */
  columns: { name: string; given: TypedColumn; type: PostgresType }[]
}

const TABLE = `
  SELECT nspname AS schema, relname AS name, relkind = 'v' AS "isView"
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = to_regclass($1)`
const attribute = z.object({ name: z.string(), dataTypeID: z.int(), dataTypeModifier: z.int() })
const ATTRIBUTES = `
  SELECT attname AS name, atttypid::int8 AS "dataTypeID", atttypmod AS "dataTypeModifier" FROM pg_attribute
  WHERE attrelid = $1::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum`
const PRIMARY_KEY = `
  SELECT attname AS name FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY(conkey)
  WHERE conrelid = $1::regclass AND contype = 'p' ORDER BY attnum`
/** The foreign keys of other tables that a DELETE would follow. */
const CASCADES = `
  WITH RECURSIVE tree(oid) AS (SELECT $1::regclass::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = oid)
  SELECT conrelid::regclass::text AS name FROM pg_constraint
  WHERE confdeltype IN ('c', 'n', 'd') AND confrelid IN (TABLE tree) AND conrelid NOT IN (TABLE tree)`
/** Unlike partitions, the children by inheritance are tables of their own, which may have further columns. */
const CHILDREN = `
  SELECT inhrelid::regclass::text AS name FROM pg_inherits JOIN pg_class ON oid = inhrelid
  WHERE inhparent = $1::regclass AND NOT relispartition`
const TEXT_TYPES = new Set(['text', 'varchar', 'bpchar', 'name', 'citext', 'json', 'jsonb'])
const named = z.object({ name: z.string() })

/** Matches the columns by name. @param keys For the advice on a missing table. @throws POSTGRES_FAILED, PLAN_INVALID */
export async function findTarget(
  connection: Connection,
  { sql, hasSchema }: TableName,
  given: readonly TableColumn[],
  keys: readonly string[] | undefined,
): Promise<TargetTable> {
  const { target } = connection
  const [table] = await connection.rows(named.extend({ schema: z.string(), isView: z.boolean() }), TABLE, [
    sql,
  ])
  if (table === undefined) {
    const items = given.map(({ name, type }) => `${identifier(name)} ${declaration(type)}`)
    if (keys !== undefined) items.push(`PRIMARY KEY (${keys.map(identifier).join(', ')})`)
    const searchPath = hasSchema ? undefined : connection.address.searchPath
    const setPath = searchPath === undefined ? '' : `SET search_path = ${searchPath}; `
    const create = printable(`${setPath}CREATE TABLE ${sql} (${items.join(', ')})`)
    const reason = `there is no such table. Create it first:\n${create}`
    throw withSearchPath(postgresFailed(target, reason, { sqlState: UNDEFINED_TABLE }), searchPath)
  }
  const attributes = await connection.rows(attribute, ATTRIBUTES, [sql])
  const types = await resolveTypes(connection, attributes)
  const names = attributes.map(({ name }) => name)
  const columns = given.flatMap(column => {
    const name = matchName(names, column.name)
    if (name !== undefined) return { name, given: column, type: types[names.indexOf(name)]! }
    if (column.isImplicit === true) return []
    throw invalid(
      `${target}: there is no column ${inspect(column.name)} among ${inspect(names)}: drop or rename it`,
    )
  })
  return { ...table, sql: `${identifier(table.schema)}.${identifier(table.name)}`, columns }
}

/** The columns that hold text or JSON, or arrays of that. None if there is no such table. */
export async function textColumns(connection: Connection, { sql }: TableName): Promise<TypedColumn[]> {
  if ((await connection.rows(named, TABLE, [sql])).length === 0) return []
  const attributes = await connection.rows(attribute, ATTRIBUTES, [sql])
  const types = await resolveTypes(connection, attributes)
  return attributes
    .filter((_, at) => TEXT_TYPES.has(types[at]!.base))
    .map(({ name }) => ({ name, type: VARCHAR }))
}

/** Case matters only between names that differ in nothing else. */
export function matchName(names: readonly string[], wanted: string): string | undefined {
  if (names.includes(wanted)) return wanted
  const similar = names.filter(name => folded(name) === folded(wanted))
  return similar.length === 1 ? similar[0] : undefined
}

/** Empty if the table has none. */
export async function primaryKey(connection: Connection, table: string): Promise<string[]> {
  return (await connection.rows(named, PRIMARY_KEY, [table])).map(({ name }) => name)
}

/** Whether policies hide rows of the table from this role, or may. */
export async function hasRowSecurity(connection: Connection, table: string): Promise<boolean> {
  const sql = 'SELECT WHERE row_security_active($1::regclass::oid)'
  return (await connection.rows(z.unknown(), sql, [table])).length > 0
}

/** A DELETE must remove all rows of the table, and no others. @throws POSTGRES_FAILED */
export async function checkOverwrite(connection: Connection, { sql, isView }: TargetTable): Promise<void> {
  const [other] = await connection.rows(named, CASCADES, [sql])
  const refusal = (reason: string): Error =>
    postgresFailed(connection.target, `an overwrite ${reason}: use mode: 'upsert'`)
  if (isView) throw refusal('of a view could delete other rows than its own')
  if (other !== undefined)
    throw refusal(`would also change ${printable(other.name)}, through its foreign key`)
  const [child] = await connection.rows(named, CHILDREN, [sql])
  if (child !== undefined)
    throw refusal(`would also empty ${printable(child.name)}, which inherits from the table`)
  if (await hasRowSecurity(connection, sql)) throw refusal('would leave the rows that row security protects')
}

/** A type of PostgreSQL that holds all values of this one. */
function declaration(type: DataType): string {
  if (type.kind === 'list' && isScalar(type.item)) return `${declaration(type.item)}[]`
  if (!isScalar(type) || type.kind === 'json') return 'jsonb'
  if (isInstant(type)) return 'timestamptz'
  if (type.kind === 'integer') {
    const bits = type.isSigned ? type.bits : 2 * type.bits
    return bits <= 16 ? 'smallint' : bits === 32 ? 'integer' : bits === 64 ? 'bigint' : 'numeric'
  }
  if (type.kind === 'float') return type.bits === 32 ? 'real' : 'double precision'
  if (type.kind === 'decimal') return sqlName(type).toLowerCase()
  if (type.kind === 'blob') return 'bytea'
  const sameNames = ['boolean', 'uuid', 'date', 'time', 'timetz', 'timestamp', 'timestamptz', 'interval']
  return sameNames.includes(type.kind) ? type.kind : 'text'
}
