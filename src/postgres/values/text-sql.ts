import { isInstant, isScalar, type DataType, type ScalarType } from '../../rows/types/data-type.ts'
import { jsonText, zonedText } from '../../sql/serving.ts'

/** SQL for PostgreSQL's text of a value. Tasks evaluate it, so that results need no conversion on their way out. */
export function postgresText(value: string, type: DataType): string {
  if (isScalar(type)) return scalarText(value, type)
  if (type.kind !== 'list' || !isScalar(type.item)) return jsonText(value, type, 0)
  const texts = `list_transform(${value}, lambda __item: ${scalarText('__item', type.item)})`
  const items = `list_transform(${texts}, lambda __text: ${arrayItem('__text')})`
  return `CASE WHEN ${value} IS NOT NULL THEN concat('{', array_to_string(${items}, ','), '}') END`
}

/** Quotes the text of an item where an array needs that. */
export function arrayItem(text: string): string {
  const needsQuotes = String.raw`regexp_matches(${text}, '^$|^(?i:null)$|[{},"\\\s\v]')`
  const quoted = String.raw`'"' || replace(replace(${text}, '\', '\\'), '"', '\"') || '"'`
  return `CASE WHEN ${text} IS NULL THEN 'NULL' WHEN ${needsQuotes} THEN ${quoted} ELSE ${text} END`
}

function scalarText(value: string, type: ScalarType): string {
  const plain = `${value}::VARCHAR`
  switch (type.kind) {
    case 'boolean':
      return `CASE WHEN ${value} THEN 't' WHEN NOT ${value} THEN 'f' END`
    case 'float':
      return floatText(value)
    case 'decimal':
      // DuckDB omits the zero before the point if the type has no room for it.
      return type.precision === type.scale ? String.raw`regexp_replace(${plain}, '^(-?)[.]', '\10.')` : plain
    case 'blob':
      return String.raw`'\x' || lower(hex(${value}))`
    case 'date':
      return withEra(value, plain)
    case 'timestamp':
      if (isInstant(type)) return withEra(value, `${plain} || if(isfinite(${value}), '+00', '')`)
      return type.unit === 'ns' ? plain : withEra(value, plain)
    case 'timestamptz':
      return withEra(value, zonedText(value))
    case 'interval':
      return `replace(${plain}, 'month', 'mon')`
    case 'variant':
      return `${value}::JSON::VARCHAR`
    default:
      return plain
  }
}

function floatText(value: string): string {
  return (
    `CASE WHEN ${value} <> trunc(${value}) THEN ${value}::VARCHAR WHEN isnan(${value}) THEN 'NaN' ` +
    `WHEN isinf(${value}) THEN if(${value} > 0, 'Infinity', '-Infinity') ` +
    `WHEN abs(${value}) BETWEEN 1 AND 1000000 THEN ${value}::INTEGER::VARCHAR ` +
    `ELSE regexp_replace(${value}::VARCHAR, '[.]0$', '') END`
  )
}

/** DuckDB writes "(BC)" after the day, and PostgreSQL "BC" at the end. */
function withEra(value: string, text: string): string {
  return String.raw`CASE WHEN ${value} >= '0002-01-01' THEN ${text} ELSE regexp_replace(${text}, ' [(]BC[)](.*)', '\1 BC') END`
}
