import { isUnnamedStruct, type DataType, type ScalarType } from '../../rows/types/data-type.ts'
import { atUtc } from './instants.ts'
import { identifier } from './sql-text.ts'

/**
 * SQL for a value as JSON, spelled as the arrays and objects of an RDD are, so that equal values have equal text.
 * @param depth The number of enclosing lambdas, used to make parameter names unique.
 */
export function jsonValue(value: string, type: DataType, depth: number): string {
  const item = `__v${depth}`
  if (type.kind === 'list')
    return `to_json(list_transform(${value}, lambda ${item}: ${jsonValue(item, type.item, depth + 1)}))`
  if (type.kind === 'map') {
    const values = jsonValue(item, type.value, depth + 1)
    return `to_json(map(map_keys(${value}), list_transform(map_values(${value}), lambda ${item}: ${values})))`
  }
  if (type.kind === 'union') return `to_json(${value})`
  if (type.kind !== 'struct') return jsonScalar(value, type)
  const members = type.fields.map((field, at) => {
    const member = jsonValue(`struct_extract_at(${value}, ${at + 1})`, field.type, depth)
    return field.name === '' ? member : `${identifier(field.name)} := ${member}`
  })
  const packed = `${isUnnamedStruct(type) ? 'list_value' : 'struct_pack'}(${members.join(', ')})`
  return `CASE WHEN ${value} IS NOT NULL THEN to_json(${packed}) END`
}

function jsonScalar(value: string, type: ScalarType): string {
  switch (type.kind) {
    case 'float':
      return `regexp_replace(to_json(${value})::VARCHAR, '[.]0$', '')::JSON`
    case 'decimal': {
      // DuckDB omits the leading zero of a decimal without integer digits.
      const withZero = String.raw`regexp_replace(${value}::VARCHAR, '^(-?)[.]', '\10.')`
      return String.raw`regexp_replace(${withZero}, '[.]0+$|([.]\d*[1-9])0+$', '\1')::JSON`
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

function jsonTime(time: string): string {
  return `to_json(regexp_replace(strftime(${time}, '%Y-%m-%dT%H:%M:%S.%fZ'), '000Z$', 'Z'))`
}
