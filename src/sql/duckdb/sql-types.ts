import { parseColumnType, sqlName, structType } from '../../rdd/io/formats/schema/column-types.ts'
import type { RowOptions } from '../../rdd/plan/fragment.ts'
import { fitsTable } from './exchange-types.ts'
import { literal } from './sql-text.ts'

/** A parsed type from DESCRIBE. `text` is always the full type name. */
export type SqlType = { text: string } & (
  | { kind: 'scalar' }
  | { kind: 'list'; item: SqlType }
  | { kind: 'map'; key: SqlType; value: SqlType }
  /** The fields of `(1, 2)` have empty names. */
  | { kind: 'struct'; fields: { name: string; type: SqlType }[] }
)

/** The only column of a table without rows whose columns are unknown. SQL has no tables without columns. */
export const NO_COLUMNS = '(no columns)'

const QUOTED = /"(?:[^"]|"")*"|'(?:[^']|'')*'/.source

export function parseSqlType(text: string): SqlType {
  const [, item] = /^(.*)\[\d*\]$/s.exec(text) ?? []
  if (item !== undefined) return { text, kind: 'list', item: parseSqlType(item) }
  const [, kind, inner = ''] = /^(MAP|STRUCT)\((.*)\)$/s.exec(text) ?? []
  if (kind === undefined) return { text, kind: 'scalar' }
  const parts = commaSeparated(inner)
  if (kind === 'MAP')
    return { text, kind: 'map', key: parseSqlType(parts[0]!), value: parseSqlType(parts[1]!) }
  const fields = parts.map(part => {
    const [, name = '', type = part] = /^("(?:[^"]|"")*"|[^\s("]+) (?!WITH TIME ZONE)(.*)$/s.exec(part) ?? []
    return {
      name: name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name,
      type: parseSqlType(type),
    }
  })
  return { text, kind: 'struct', fields }
}

function commaSeparated(text: string): string[] {
  const parts: string[] = []
  let depth = 0
  let start = 0
  for (const { 0: token, index } of text.matchAll(new RegExp(`${QUOTED}|[(),]`, 'g'))) {
    if (token === '(') depth++
    else if (token === ')') depth--
    else if (token === ',' && depth === 0) {
      parts.push(text.slice(start, index).trim())
      start = index + 1
    }
  }
  return [...parts, text.slice(start).trim()]
}

/** Casts fixed-size arrays to lists, because CASE cannot return arrays. Parquet stores both the same way. */
export function withLists(value: string, type: string): { value: string; type: SqlType } {
  const text = type.replaceAll(new RegExp(`${QUOTED}|\\[\\d+\\]`, 'g'), token =>
    token.startsWith('[') ? '[]' : token,
  )
  return { value: text === type ? value : `${value}::${text}`, type: parseSqlType(text) }
}

/** An expression of a type, for a query without rows. No cast can name an unnamed struct, so that is constructed. */
export function placeholderOf(text: string): string {
  const type = fitsTable(text) ? undefined : parseSqlType(text)
  if (type === undefined || type.kind === 'scalar') return `NULL::${text}`
  if (type.kind === 'map')
    return `map([${placeholderOf(type.key.text)}], [${placeholderOf(type.value.text)}])`
  if (type.kind === 'list') {
    const [item, size] = [placeholderOf(type.item.text), /(\d*)\]$/.exec(text)![1]]
    return size ? `array_value(${Array(Number(size)).fill(item).join(', ')})` : `[${item}]`
  }
  const values = type.fields.map(field => placeholderOf(field.type.text))
  if (type.fields[0]!.name === '') return `row(${values.join(', ')})`
  return `{${type.fields.map(({ name }, at) => `${literal(name)}: ${values[at]}`).join(', ')}}`
}

/** The type as DuckDB names it. @throws PLAN_INVALID */
export function sqlTypeOf(column: string, text: string): string {
  return sqlName(parseColumnType(column, text))
}

/** The types whose JavaScript values depend on options. What follows the word tells a type from a field of that name. */
const CONVERTED = new RegExp(
  `${QUOTED}|\\b(?:(U?(?:BIGINT|HUGEINT))|(DECIMAL\\(\\d+, ?\\d+\\))|(DATE|TIMESTAMP\\w*(?: WITH TIME ZONE)?))(?=[,)[]|$)`,
  'g',
)

/** The type that gives, without options, the JavaScript values that `type` gives with these. */
export function valueTypeOf(type: string, { integers, decimals, dates, asText }: RowOptions): string {
  if (asText === true) return 'VARCHAR'
  return type.replaceAll(CONVERTED, (found, integer?: string, decimal?: string, date?: string) => {
    if (integer && integers === 'number') return 'DOUBLE'
    return (decimal && decimals === 'string') || (date && dates === 'string') ? 'VARCHAR' : found
  })
}

/** The type under which the JavaScript values of an SQL type are written again. The writer may lack it. */
export function rowTypeOf(text: string): string {
  const type = parseSqlType(text)
  if (type.kind === 'list') return `${rowTypeOf(type.item.text)}[]`
  // Rows have maps as objects, whose keys are text.
  if (type.kind === 'map')
    return `MAP(${rowTypeOf(type.key.text.replace(/^BLOB$/, 'VARCHAR'))}, ${rowTypeOf(type.value.text)})`
  if (type.kind === 'struct')
    return structType(type.fields.map(field => [field.name, rowTypeOf(field.type.text)]))
  if (/^TIMESTAMP(?:_M?S)?$/.test(text)) return 'TIMESTAMP_NTZ'
  // Rows have these as strings.
  return /^(?:JSON$|ENUM\()/.test(text) ? 'VARCHAR' : text
}
