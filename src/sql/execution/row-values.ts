import type { DuckDBType } from '@duckdb/node-api'
import type { RowOptions } from '../../rdd/plan/fragment.ts'
import { objectBuilder } from '../../rows/codec/row-builder.ts'
import { selectionAt, type Selection } from '../../rows/selection.ts'
import {
  containsType,
  isUnnamedStruct,
  transformType,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../rows/types/duckdb-types.ts'
import type { Database } from '../duckdb/database.ts'
import type { FragmentHost } from '../duckdb/fragment-host.ts'
import { loadBindings } from '../duckdb/library.ts'
import { identifier, renamed } from '../duckdb/sql-text.ts'
import { valueConverter } from '../duckdb/values/value-converter.ts'
import { batchesOf } from '../duckdb/values/vector-batches.ts'
import { vectorValues } from '../duckdb/values/vector-values.ts'

/** The JavaScript type of a column's non-null values. */
export type ValueKind = 'string' | 'number' | 'bigint' | 'boolean' | 'date' | 'bytes' | 'array' | 'object'

/** Undefined for UNION and VARIANT, whose values are of several kinds. */
export function kindOf(
  type: DataType,
  { integers, decimals, dates, asText }: RowOptions,
): ValueKind | undefined {
  // For an unnamed struct such as (1, 2), the library would return only the last field.
  if (asText === true || containsType(type, isUnnamedStruct)) return 'string'
  switch (type.kind) {
    case 'boolean':
      return 'boolean'
    case 'integer':
      return type.bits <= 32 ? 'number' : (integers ?? 'bigint')
    case 'bignum':
      return integers ?? 'bigint'
    case 'float':
      return 'number'
    case 'decimal':
      return decimals ?? 'number'
    case 'date':
    case 'timestamp':
    case 'timestamptz':
      return dates ?? 'date'
    case 'blob':
      return 'bytes'
    case 'list':
      return 'array'
    case 'map':
    case 'struct':
      return 'object'
    case 'union':
    case 'variant':
      return undefined
    case 'text':
    case 'json':
    case 'uuid':
    case 'enum':
    case 'time':
    case 'timetz':
    case 'interval':
    case 'bit':
    case 'null':
    case 'opaque':
      return 'string'
  }
}

/** Streams a query's rows as objects, a DuckDB chunk or a few MiB at a time. Only the host's `selection` is converted. */
export async function* rowsOf(
  database: Database,
  sql: string,
  columns: readonly TypedColumn[],
  options: RowOptions,
  host: Pick<FragmentHost, 'selection'>,
): AsyncGenerator<unknown[], void> {
  const items = columns.map(({ name, type }) => {
    const fetched = selectedType(fetchedType(type, options), selectionAt(host.selection, name))
    return identifier(name) + (isSameType(fetched, type) ? '' : `::${sqlName(fetched)}`)
  })
  const indexes = [...columns.keys()].filter(
    at => host.selection?.fields.includes(columns[at]!.name) !== false,
  )
  const names = indexes.map(at => columns[at]!.name)
  const api = loadBindings()
  const duckdb = database.library
  const readers = names.map(name => ({
    duckdb,
    api,
    options,
    convert: valueConverter(duckdb, name, options),
  }))
  const build = objectBuilder(names, 'sql')
  let types: DuckDBType[] | undefined
  let rows: number[] = []
  // Columns are read by position, and an outer SELECT costs a small query a millisecond.
  const hasCasts = items.some((item, at) => item !== identifier(columns[at]!.name))
  const query = hasCasts ? `SELECT ${items.join(', ')} FROM ${renamed(sql, columns)}` : sql
  yield* database.chunks(query, function* (chunk) {
    if (rows.length !== chunk.rowCount) rows = Array.from({ length: chunk.rowCount }, (_, row) => row)
    types ??= indexes.map(at => chunk.getColumnVector(at).type)
    const vectors = types.map((type, index) => ({
      handle: api.data_chunk_get_vector(chunk.chunk, indexes[index]!),
      type,
      size: rows.length,
    }))
    for (const batch of batchesOf({ duckdb, api }, vectors, rows)) {
      const values = vectors.map((vector, index) => vectorValues(readers[index]!, vector, batch))
      yield build(values, batch.length)
    }
  })
}

/** A cast to this type drops the other fields of structs, and preserves nulls and the lengths of lists. */
function selectedType(type: DataType, selection: Selection | undefined): DataType {
  if (selection === undefined) return type
  if (type.kind === 'list' && 'items' in selection)
    return { ...type, item: selectedType(type.item, selection.items) }
  if (type.kind !== 'struct' || !('fields' in selection)) return type
  const fields = type.fields
    .filter(({ name }) => selection.fields.includes(name))
    .map(field => ({ ...field, type: selectedType(field.type, selectionAt(selection, field.name)) }))
  // DuckDB has no struct without fields.
  return { ...type, fields: fields.length > 0 ? fields : type.fields.slice(0, 1) }
}

/** DuckDB formats all times that become text, map keys included: only it knows the query's time zone. */
function fetchedType(type: DataType, options: RowOptions): DataType {
  if (kindOf(type, options) === 'string') return VARCHAR
  return transformType(type, part => {
    if (part.kind === 'map' && part.key.kind === 'timestamptz') return { ...part, key: VARCHAR }
    return part.kind === 'timestamptz' && options.dates === 'string' ? VARCHAR : part
  })
}
