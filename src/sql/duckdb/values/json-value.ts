import { isUnnamedStruct, type DataType, type ScalarType } from '../../../rows/types/data-type.ts'
import { atUtc } from './instants.ts'
import { literal } from '../sql-text.ts'

/**
 * SQL for a value as JSON text, spelled as the arrays and objects of an RDD are, so that equal values have equal text.
 * For example, the struct `{n: 1.50, day: DATE '2026-01-22'}` gives `{"n":1.5,"day":"2026-01-22T00:00:00.000Z"}`.
 * The parts are concatenated, because `to_json` would parse them again and round their numbers to doubles.
 * @param value An SQL expression.
 * @param depth The number of enclosing lambdas, used to make parameter names unique.
 * @param respell Gives the JSON of the scalars that the caller spells otherwise.
 */
export function jsonText(
  value: string,
  type: DataType,
  depth: number,
  respell?: (value: string, type: ScalarType) => string | undefined,
): string {
  const item = `__v${depth}`
  const member = (part: string, partType: DataType): string =>
    `coalesce(${jsonText(part, partType, depth + 1, respell)}, 'null')`
  const enclosed = ([open, close]: '[]' | '{}', texts: string): string =>
    `CASE WHEN ${value} IS NOT NULL THEN concat('${open}', list_aggr(${texts}, 'string_agg', ','), '${close}') END`
  if (type.kind === 'list')
    return enclosed('[]', `list_transform(${value}, lambda ${item}: ${member(item, type.item)})`)
  if (type.kind === 'map') {
    const key = `to_json(struct_extract_at(${item}, 1)::VARCHAR)::VARCHAR`
    const entry = `${key} || ':' || ${member(`struct_extract_at(${item}, 2)`, type.value)}`
    return enclosed('{}', `list_transform(map_entries(${value}), lambda ${item}: ${entry})`)
  }
  if (type.kind === 'union') return `to_json(${value})::VARCHAR`
  if (type.kind !== 'struct') return `${respell?.(value, type) ?? jsonScalar(value, type)}::VARCHAR`
  const members = type.fields.map((field, at) => {
    const text = member(`struct_extract_at(${value}, ${at + 1})`, field.type)
    return field.name === '' ? text : `${literal(`${JSON.stringify(field.name)}:`)} || ${text}`
  })
  return enclosed(isUnnamedStruct(type) ? '[]' : '{}', `list_value(${members.join(', ')})`)
}

function jsonScalar(value: string, type: ScalarType): string {
  switch (type.kind) {
    case 'float':
      // DuckDB writes 1.0 where JavaScript writes 1.
      return `regexp_replace(to_json(${value})::VARCHAR, '[.]0$', '')`
    case 'decimal': {
      // DuckDB omits the leading zero of a decimal without integer digits.
      const withZero = String.raw`regexp_replace(${value}::VARCHAR, '^(-?)[.]', '\10.')`
      // It also pads to the scale: 1.50 becomes 1.5 here, and 2.00 becomes 2.
      return String.raw`regexp_replace(${withZero}, '[.]0+$|([.]\d*[1-9])0+$', '\1')`
    }
    case 'blob':
      return `to_json(to_base64(${value}))`
    case 'date':
      return jsonTime(value)
    case 'timestamp':
      // Nanoseconds keep DuckDB's spelling, which has all digits.
      return type.unit === 'ns' ? `to_json(${value})` : jsonTime(value)
    case 'timestamptz':
      return jsonTime(atUtc(value))
    case 'boolean':
    case 'integer':
    case 'bignum':
    case 'text':
    case 'json':
    case 'uuid':
    case 'enum':
    case 'bit':
    case 'time':
    case 'timetz':
    case 'interval':
    case 'variant':
    case 'null':
    case 'opaque':
      return `to_json(${value})`
  }
}

/** As `Date.toISOString` writes it, but with six fractional digits if three would lose microseconds. */
function jsonTime(time: string): string {
  return `to_json(regexp_replace(strftime(${time}, '%Y-%m-%dT%H:%M:%S.%fZ'), '000Z$', 'Z'))`
}
