import type { Column } from '../../rdd/plan/fragment.ts'
import { identifier } from './sql-text.ts'

/** Lossless encoding of values for exchanges. Parquet lacks some DuckDB types, which DuckDB would silently convert. */

const LOSSLESS =
  /^(?:BOOLEAN|U?(?:TINYINT|SMALLINT|INTEGER|BIGINT)|FLOAT|DOUBLE|DECIMAL\(\d+,\d+\)|VARCHAR|JSON|BLOB|UUID|DATE|TIME|TIMESTAMP(?:_NS| WITH TIME ZONE)?)$/
/** These types round-trip through VARCHAR. */
const AS_TEXT = /^(?:UHUGEINT|BIGNUM|BIT|TIME WITH TIME ZONE|TIME_NS|TIMESTAMP_M?S|ENUM\(.*\))$/s

export function isExchangeable(type: string): boolean {
  return type === 'HUGEINT' || type === 'INTERVAL' || AS_TEXT.test(type) || isLossless(type)
}

/** A DuckDB table cannot store unnamed structs, as produced by `(a, b)` and `list_zip`. */
export function fitsTable(type: string): boolean {
  return !/STRUCT\((?:\w+|"NULL")(?:[,()[]| WITH )/.test(type)
}

/** A nested type is lossless if all its leaves are. Structs and maps are reduced from the inside out. */
function isLossless(type: string): boolean {
  let rest = type
    .replaceAll(/"(?:[^"]|"")*"/g, 'name')
    .replaceAll(/DECIMAL\(\d+,\d+\)/g, 'INTEGER')
    .replaceAll('[]', '')
  for (let before = ''; before !== rest;) {
    before = rest
    rest = rest.replace(/(STRUCT|MAP)\(([^()]*)\)/, (all, kind: string, fields: string) => {
      const types = fields.split(', ').map(field => (kind === 'MAP' ? field : field.replace(/^\S+ ?/, '')))
      return types.every(each => LOSSLESS.test(each)) ? 'INTEGER' : all
    })
  }
  return LOSSLESS.test(rest)
}

/** The select item that encodes a column for Parquet. */
export function encodedColumn({ name, type }: Column): string {
  const it = identifier(name)
  // Every integer sum is a HUGEINT, but nearly all fit in 64 bits.
  if (type === 'HUGEINT')
    return `{small: TRY_CAST(${it} AS BIGINT), large: CASE WHEN TRY_CAST(${it} AS BIGINT) IS NULL THEN ${it}::VARCHAR END} AS ${it}`
  if (type === 'INTERVAL') {
    const micros = `hour(${it}) * 3600000000 + minute(${it}) * 60000000 + microsecond(${it})`
    return `{m: (year(${it}) * 12 + month(${it}))::INTEGER, d: day(${it})::INTEGER, us: ${micros}} AS ${it}`
  }
  return AS_TEXT.test(type) ? `${it}::VARCHAR AS ${it}` : it
}

export function decodedColumn({ name, type }: Column): string {
  const it = identifier(name)
  if (type === 'HUGEINT') return `coalesce(${it}['small']::HUGEINT, ${it}['large']::HUGEINT) AS ${it}`
  if (type === 'INTERVAL')
    return `to_months(${it}['m']) + to_days(${it}['d']) + to_microseconds(${it}['us']) AS ${it}`
  return `${it}::${type} AS ${it}`
}

/** COPY options that preserve −0, which DuckDB's dictionary encoding turns into 0. */
export function negativeZeroOptions(columns: readonly Column[]): string[] {
  return columns.some(({ type }) => /\b(?:DOUBLE|FLOAT)\b/.test(type)) ? ['dictionary_size_limit 0'] : []
}
