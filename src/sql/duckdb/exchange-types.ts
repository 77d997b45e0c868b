import { containsKind, isUnnamedStruct, type DataType, type TypedColumn } from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { identifier } from './sql-text.ts'

/** Lossless encoding of values for exchanges. Parquet lacks some DuckDB types, which DuckDB would silently convert. */

/** `native`: Parquet has the type. `text`: it survives a cast to VARCHAR and back. The others are structs of integers. */
type Encoding = 'native' | 'text' | 'hugeint' | 'interval'

/** Undefined if the type has none. */
function encodingOf(type: DataType): Encoding | undefined {
  const ifNative = (parts: readonly DataType[]): Encoding | undefined =>
    parts.every(part => encodingOf(part) === 'native') ? 'native' : undefined
  switch (type.kind) {
    case 'boolean':
    case 'float':
    case 'decimal':
    case 'text':
    case 'json':
    case 'blob':
    case 'uuid':
    case 'date':
    case 'timestamptz':
      return 'native'
    case 'integer':
      if (type.bits < 128) return 'native'
      return type.isSigned ? 'hugeint' : 'text'
    case 'time':
      return type.unit === 'us' ? 'native' : 'text'
    case 'timestamp':
      return type.unit === 'us' || type.unit === 'ns' ? 'native' : 'text'
    case 'bignum':
    case 'bit':
    case 'timetz':
    case 'enum':
      return 'text'
    case 'interval':
      return 'interval'
    case 'list':
      return type.size === undefined ? ifNative([type.item]) : undefined
    case 'map':
      return ifNative([type.key, type.value])
    case 'struct':
      return isUnnamedStruct(type) ? undefined : ifNative(type.fields.map(field => field.type))
    case 'union':
    case 'variant':
    case 'null':
    case 'opaque':
      return undefined
  }
}

export function isExchangeable(type: DataType): boolean {
  return encodingOf(type) !== undefined
}

/** Whether the values of a column can be arbitrarily large. */
export function hasVariableSize({ type }: TypedColumn): boolean {
  return containsKind(type, 'text', 'json', 'blob', 'bit', 'bignum', 'list', 'map')
}

/** The select item that encodes a column for Parquet. */
export function encodedColumn({ name, type }: TypedColumn): string {
  const it = identifier(name)
  const encoding = encodingOf(type)
  // Every integer sum is a HUGEINT, but nearly all fit in 64 bits.
  if (encoding === 'hugeint')
    return `{small: TRY_CAST(${it} AS BIGINT), large: CASE WHEN TRY_CAST(${it} AS BIGINT) IS NULL THEN ${it}::VARCHAR END} AS ${it}`
  if (encoding === 'interval') {
    const micros = `hour(${it}) * 3600000000 + minute(${it}) * 60000000 + microsecond(${it})`
    return `{m: (year(${it}) * 12 + month(${it}))::INTEGER, d: day(${it})::INTEGER, us: ${micros}} AS ${it}`
  }
  return encoding === 'text' ? `${it}::VARCHAR AS ${it}` : it
}

export function decodedColumn({ name, type }: TypedColumn): string {
  const it = identifier(name)
  const encoding = encodingOf(type)
  if (encoding === 'hugeint') return `coalesce(${it}['small']::HUGEINT, ${it}['large']::HUGEINT) AS ${it}`
  if (encoding === 'interval')
    return `to_months(${it}['m']) + to_days(${it}['d']) + to_microseconds(${it}['us']) AS ${it}`
  return `${it}::${sqlName(type)} AS ${it}`
}
