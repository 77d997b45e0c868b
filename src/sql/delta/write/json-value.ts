import { atUtc, TIMESTAMPTZ } from '../../duckdb/instants.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import type { SqlType } from '../../duckdb/sql-types.ts'

/**
 * SQL for a value as JSON, spelled as the arrays and objects of an RDD are, so that equal values have equal text.
 * @param depth The number of enclosing lambdas, used to make parameter names unique.
 */
export function jsonValue(value: string, type: SqlType, depth: number): string {
  const item = `__v${depth}`
  if (type.kind === 'list')
    return `to_json(list_transform(${value}, lambda ${item}: ${jsonValue(item, type.item, depth + 1)}))`
  if (type.kind === 'map') {
    const values = jsonValue(item, type.value, depth + 1)
    return `to_json(map(map_keys(${value}), list_transform(map_values(${value}), lambda ${item}: ${values})))`
  }
  if (type.kind === 'scalar') return jsonScalar(value, type.text)
  const members = type.fields.map((field, at) => {
    const member = jsonValue(`struct_extract_at(${value}, ${at + 1})`, field.type, depth)
    return field.name === '' ? member : `${identifier(field.name)} := ${member}`
  })
  const packed = `${type.fields[0]?.name === '' ? 'list_value' : 'struct_pack'}(${members.join(', ')})`
  return `CASE WHEN ${value} IS NOT NULL THEN to_json(${packed}) END`
}

function jsonScalar(value: string, type: string): string {
  if (type === 'DOUBLE' || type === 'FLOAT')
    return `regexp_replace(to_json(${value})::VARCHAR, '[.]0$', '')::JSON`
  if (type.startsWith('DECIMAL')) {
    // DuckDB omits the leading zero of a decimal without integer digits.
    const withZero = String.raw`regexp_replace(${value}::VARCHAR, '^(-?)[.]', '\10.')`
    return String.raw`regexp_replace(${withZero}, '[.]0+$|([.]\d*[1-9])0+$', '\1')::JSON`
  }
  if (type === 'BLOB') return `to_json(to_base64(${value}))`
  // Nanoseconds keep DuckDB's spelling, which has all digits.
  if (!/^(?:DATE|TIMESTAMP(?!_NS))/.test(type)) return `to_json(${value})`
  const time = type === TIMESTAMPTZ ? atUtc(value) : value
  return `to_json(regexp_replace(strftime(${time}, '%Y-%m-%dT%H:%M:%S.%fZ'), '000Z$', 'Z'))`
}
