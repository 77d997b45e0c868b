import type { Column } from '../../rdd/plan/fragment.ts'
import { identifier } from './sql-text.ts'

/** How values cross an exchange unchanged. Parquet does not have all of DuckDB's types, and DuckDB converts without a word. */

const LOSSLESS =
  /^(?:BOOLEAN|U?(?:TINYINT|SMALLINT|INTEGER|BIGINT)|FLOAT|DOUBLE|DECIMAL\(\d+,\d+\)|VARCHAR|JSON|BLOB|UUID|DATE|TIME|TIMESTAMP(?:_NS| WITH TIME ZONE)?)$/
/** Their text has all of them. */
const AS_TEXT = /^(?:UHUGEINT|BIGNUM|BIT|TIME WITH TIME ZONE|TIME_NS|TIMESTAMP_M?S|ENUM\(.*\))$/s

export function isExchangeable(type: string): boolean {
  return type === 'HUGEINT' || type === 'INTERVAL' || AS_TEXT.test(type) || isLossless(type)
}

/** No table of DuckDB holds a struct without names of fields, as `(a, b)` and `list_zip` make it. */
export function fitsTable(type: string): boolean {
  return !/STRUCT\((?:\w+|"NULL")(?:[,()[]| WITH )/.test(type)
}

/** Nested types are kept when all types in them are. The innermost struct or map is looked at first. */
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

/** The item of a SELECT that makes a column fit for Parquet. */
export function encodedColumn({ name, type }: Column): string {
  const it = identifier(name)
  // Every sum of whole numbers has 128 bits, and nearly all of them need no more than 64.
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

/** Options of COPY that keep −0: a dictionary of DuckDB's takes it for 0. */
export function negativeZeroOptions(columns: readonly Column[]): string[] {
  return columns.some(({ type }) => /\b(?:DOUBLE|FLOAT)\b/.test(type)) ? ['dictionary_size_limit 0'] : []
}
