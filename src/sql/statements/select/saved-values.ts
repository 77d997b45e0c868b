import { FORMULA_START, NEGATIVE_NUMBER } from '../../../rdd/io/formats/formulas.ts'
import { WHOLE_NUMBER, type PointZeroFolders } from '../../../rdd/io/formats/point-zero-folders.ts'
import { jsonValue } from '../../delta/write/json-value.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { identifier, literal, literalList } from '../../duckdb/sql-text.ts'
import { parseSqlType, type SqlType } from '../../duckdb/sql-types.ts'
import { instantText, numberText, withoutPointZero } from '../../duckdb/value-text.ts'
import type { TableColumn } from '../../sources/table-source.ts'

/** How a query spells its values where no type is stored: in JSON lines, in CSV and in folder names. */

/** An expression, and its type. DuckDB's writer spells those that are not text yet. */
export interface SavedValue {
  sql: string
  type: string
}

const NUMERIC = /^(?:U?(?:TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)|BIGNUM|FLOAT|DOUBLE|DECIMAL\([\d, ]+\))$/

/** An instant in a TIMESTAMP gets its zone. DuckDB writes the offset of a TIMESTAMPTZ itself. */
export function inJson({ name, type, isInstant }: TableColumn): SavedValue {
  return isInstant ? text(instantText(identifier(name))) : { sql: identifier(name), type }
}

/** @param isFrame A DataFrame spells all numbers, lists, maps and structs as an RDD does. */
export function inCsv(column: TableColumn, isFrame: boolean): SavedValue {
  const value = identifier(column.name)
  const type = parseSqlType(column.type)
  if (type.text === 'DOUBLE' && (isFrame || column.hasJsNumbers)) return text(numberText(value))
  if (type.text === 'FLOAT' && isFrame) return text(withoutPointZero(value))
  if (type.kind !== 'scalar' && isFrame && !hasBytes(type))
    return text(`${jsonValue(value, type, 0)}::VARCHAR`)
  return inJson(column)
}

/** Does in SQL what `escapeFormula` does, unless the column has numbers. */
export function withFormulaEscaped(value: SavedValue, column: TableColumn): SavedValue {
  if (NUMERIC.test(column.type)) return value
  const cell = `(${value.sql})::VARCHAR`
  const matches = ({ source }: RegExp): string => `regexp_matches(${cell}, ${literal(source)})`
  return text(
    `CASE WHEN ${matches(FORMULA_START)} AND NOT ${matches(NEGATIVE_NUMBER)} THEN '''' || ${cell} ELSE ${cell} END`,
  )
}

/** @throws SQL_INVALID for bytes and nested types */
export function checkFolderType({ name, type }: TableColumn): void {
  if (/^(?:BLOB|STRUCT|MAP|UNION)\b|\]$/.test(type))
    throw sqlInvalid(
      `partitionBy: column "${name}" is ${type}, which cannot name a folder: cast it to VARCHAR`,
    )
}

/** What follows `=` in the name of a value's folder. @param value An expression of the column's type. */
export function inFolder(value: string, column: TableColumn, existing: PointZeroFolders): SavedValue {
  const plain = folderText(`(${value})`, column)
  const numbers = existing.find(each => each.column === column.name)?.numbers
  if (numbers === undefined || !NUMERIC.test(column.type)) return text(plain)
  const hasPointZero =
    numbers === 'all'
      ? `regexp_matches(${plain}, ${literal(WHOLE_NUMBER.source)})`
      : `list_contains(${literalList(numbers)}, ${plain})`
  return text(`${plain} || if(${hasPointZero}, '.0', '')`)
}

/** Agrees with `folderValue`, so that RDDs and queries give a value the same folder. */
function folderText(value: string, { type, isInstant }: TableColumn): string {
  if (type === 'DOUBLE') return numberText(value)
  if (type === 'FLOAT') return withoutPointZero(value)
  if (isInstant) return `regexp_replace(replace(${instantText(value)}, 'T', ' '), '(?:[.]000)?Z$', '')`
  // As in Spark, an empty string is null.
  return `nullif(${value}::VARCHAR, '')`
}

/** Bytes keep DuckDB's spelling, because a column that is declared as BLOB would read base64 as its letters. */
export function hasBytes(type: SqlType): boolean {
  switch (type.kind) {
    case 'scalar':
      return type.text === 'BLOB'
    case 'list':
      return hasBytes(type.item)
    case 'map':
      return hasBytes(type.value)
    case 'struct':
      return type.fields.some(field => hasBytes(field.type))
  }
}

function text(sql: string): SavedValue {
  return { sql, type: 'VARCHAR' }
}
