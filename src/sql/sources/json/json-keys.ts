import type { DuckDBType } from '@duckdb/node-api'
import type { Column } from '../../../rdd/plan/fragment.ts'
import type { Database } from '../../duckdb/database.ts'
import type { Library } from '../../duckdb/library.ts'
import { folded, literalList, noRows } from '../../duckdb/sql-text.ts'

/**
 * Finds a key, at any depth, that the schema lacks. DuckDB checks for these only if it inferred the schema itself.
 * @param used Only keys within or on the way to these values count, each given as its folded keys. @default all count
 */
export async function unknownKey(
  database: Database,
  paths: readonly string[],
  columns: readonly Column[],
  used: readonly (readonly string[])[] = [[]],
): Promise<string | undefined> {
  const row = await database.typeOf(`SELECT __row FROM (${noRows(columns)}) AS __row`)
  const open = used.filter(path => mayLackKey(database.library, row, path))
  if (open.length === 0) return undefined
  const records = `read_json_objects(${literalList(paths)}, format = 'auto', hive_partitioning = false)`
  for await (const chunk of database.chunks(`SELECT DISTINCT json_structure(json) FROM ${records}`)) {
    for (const structure of chunk.getColumnValues(0)) {
      for (const keys of unknownIn(database.library, JSON.parse(String(structure)), row)) {
        const overlaps = (path: readonly string[]): boolean =>
          keys.slice(0, path.length).every((key, at) => folded(key) === path[at])
        if (open.some(overlaps)) return keys.join('.')
      }
    }
  }
  return undefined
}

/** Whether the path leads out of the type, or to a value that has structs. */
function mayLackKey(duckdb: Library, type: DuckDBType, path: readonly string[]): boolean {
  if (type instanceof duckdb.DuckDBListType) return mayLackKey(duckdb, type.valueType, path)
  if (type instanceof duckdb.DuckDBMapType) return mayLackKey(duckdb, type.valueType, path.slice(1))
  if (!(type instanceof duckdb.DuckDBStructType)) return false
  const field = type.entryTypes[type.entryNames.findIndex(name => folded(name) === path[0])]
  return field === undefined || mayLackKey(duckdb, field, path.slice(1))
}

function* unknownIn(duckdb: Library, structure: unknown, type: DuckDBType): Generator<string[], void> {
  if (typeof structure !== 'object' || structure === null) return
  if (Array.isArray(structure)) {
    if (type instanceof duckdb.DuckDBListType) yield* unknownIn(duckdb, structure[0], type.valueType)
    return
  }
  if (!(type instanceof duckdb.DuckDBStructType || type instanceof duckdb.DuckDBMapType)) return
  for (const [key, value] of Object.entries(structure)) {
    const field =
      type instanceof duckdb.DuckDBMapType ? type.valueType : type.entryTypes[type.entryNames.indexOf(key)]
    for (const below of field === undefined ? [[]] : unknownIn(duckdb, value, field)) yield [key, ...below]
  }
}
