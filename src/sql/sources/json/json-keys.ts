import type { DuckDBType } from '@duckdb/node-api'
import type { Column } from '../../../rdd/plan/fragment.ts'
import type { Database } from '../../duckdb/database.ts'
import type { Library } from '../../duckdb/library.ts'
import { literalList, noRows } from '../../duckdb/sql-text.ts'

/**
 * Finds a key, at any depth, that the schema lacks. DuckDB checks for these only if it inferred the schema itself.
 * @param areAll If false, only keys nested in these columns count.
 */
export async function unknownKey(
  database: Database,
  paths: readonly string[],
  columns: readonly Column[],
  areAll = true,
): Promise<string | undefined> {
  const row = await database.typeOf(`SELECT __row FROM (${noRows(columns)}) AS __row`)
  const records = `read_json_objects(${literalList(paths)}, format = 'auto', hive_partitioning = false)`
  for await (const chunk of database.chunks(`SELECT DISTINCT json_structure(json) FROM ${records}`)) {
    for (const structure of chunk.getColumnValues(0)) {
      const record: unknown = JSON.parse(String(structure))
      const wanted = Object.entries(record ?? {}).filter(([key]) => columns.some(({ name }) => name === key))
      const path = unknownIn(database.library, areAll ? record : Object.fromEntries(wanted), row)
      if (path !== undefined) return path.join('.')
    }
  }
  return undefined
}

function unknownIn(duckdb: Library, structure: unknown, type: DuckDBType): string[] | undefined {
  if (typeof structure !== 'object' || structure === null) return undefined
  if (Array.isArray(structure))
    return type instanceof duckdb.DuckDBListType ? unknownIn(duckdb, structure[0], type.valueType) : undefined
  if (!(type instanceof duckdb.DuckDBStructType || type instanceof duckdb.DuckDBMapType)) return undefined
  for (const [key, value] of Object.entries(structure)) {
    const field =
      type instanceof duckdb.DuckDBMapType ? type.valueType : type.entryTypes[type.entryNames.indexOf(key)]
    const below = field === undefined ? [] : unknownIn(duckdb, value, field)
    if (below !== undefined) return [key, ...below]
  }
  return undefined
}
