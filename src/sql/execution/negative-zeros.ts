import { containsKind, isScalar, type DataType, type TypedColumn } from '../../rows/types/data-type.ts'
import { fitsTable, negativeZeroOptions } from '../duckdb/exchange-types.ts'
import { DuckError } from '../duckdb/sql-errors.ts'
import { identifier, literal } from '../duckdb/sql-text.ts'
import { withLists } from '../duckdb/sql-types.ts'

const FOUND = 'a negative zero needs a file without dictionaries'

/**
 * Writes Parquet that preserves −0. DuckDB's dictionary encoding turns it into 0, and can only be disabled for all
 * columns, which inflates text. So the first attempt uses dictionaries and aborts at a −0, and the retry disables them.
 * @param write Copies a query to a file, with these extra options.
 */
export async function withNegativeZeros<T>(
  sql: string,
  columns: readonly TypedColumn[],
  write: (sql: string, options: readonly string[]) => Promise<T>,
): Promise<T> {
  const options = negativeZeroOptions(columns)
  if (options.length === 0) return await write(sql, [])
  if (columns.some(({ type }) => !fitsTable(type) || containsKind(type, 'union')))
    return await write(sql, options)
  const items = columns.map(column => {
    const name = identifier(column.name)
    const { value, type } = withLists(name, column.type)
    const found = hasNegativeZero(value, type, 0)
    return found === undefined
      ? name
      : `CASE WHEN ${found} THEN error(${literal(FOUND)}) ELSE ${value} END AS ${name}`
  })
  try {
    return await write(`SELECT ${items.join(', ')} FROM (${sql})`, [])
  } catch (error) {
    if (!(error instanceof DuckError) || !error.reason.includes(FOUND)) throw error
    return await write(sql, options)
  }
}

/** A condition; undefined for types without floats. */
function hasNegativeZero(value: string, type: DataType, depth: number): string | undefined {
  const inList = (list: string, item: DataType): string | undefined => {
    const found = hasNegativeZero(`__z${depth}`, item, depth + 1)
    return found && `list_contains(list_transform(${list}, lambda __z${depth}: ${found}), true)`
  }
  if (isScalar(type)) return type.kind === 'float' ? `(${value} = 0 AND signbit(${value}))` : undefined
  if (type.kind === 'list') return inList(value, type.item)
  const parts =
    type.kind === 'map'
      ? [inList(`map_keys(${value})`, type.key), inList(`map_values(${value})`, type.value)]
      : type.fields.map((field, at) =>
          hasNegativeZero(`struct_extract_at(${value}, ${at + 1})`, field.type, depth),
        )
  return parts.filter(part => part !== undefined).join(' OR ') || undefined
}
