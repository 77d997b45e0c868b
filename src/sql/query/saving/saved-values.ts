import { FORMULA_START, NEGATIVE_NUMBER } from '../../../rdd/io/formats/formulas.ts'
import { WHOLE_NUMBER, type PointZeroFolders } from '../../../rdd/io/formats/point-zero-folders.ts'
import {
  containsKind,
  isNumeric,
  isScalar,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { identifier, literal, literalList } from '../../duckdb/sql-text.ts'
import { instantText, numberText, withoutPointZero, zonedText } from '../../duckdb/values/value-text.ts'
import { jsonText } from '../../duckdb/values/json-value.ts'
import { zonedType, zonedValue } from '../../duckdb/values/instants.ts'

/** How a query spells its values where no type is stored: in JSON lines, in CSV and in folder names. */

/** An expression, and its type. DuckDB's writer spells those that are not text yet. */
export interface SavedValue {
  sql: string
  type: DataType
}

/**
 * The groups of types that are spelled alike. Each function below switches over them, so a new type or meaning does not
 * compile until it has a spelling everywhere. `exact-number` and `plain` keep DuckDB's.
 */
type Spelling =
  | 'js-number'
  | 'double'
  | 'float'
  | 'exact-number'
  | 'instant'
  | 'zoned'
  | 'bytes'
  | 'nested'
  | 'plain'

const BY_MEANING = {
  double: { 'js-number': 'js-number', sql: 'double' },
  timestamp: { instant: 'instant', 'wall-clock': 'plain' },
} as const

function spellingOf(type: DataType): Spelling {
  switch (type.kind) {
    case 'float':
      return type.bits === 32 ? 'float' : BY_MEANING.double[type.meaning]
    case 'integer':
    case 'decimal':
    case 'bignum':
      return 'exact-number'
    case 'timestamp':
      return BY_MEANING.timestamp[type.meaning]
    case 'timestamptz':
      return 'zoned'
    case 'blob':
      return 'bytes'
    case 'list':
    case 'map':
    case 'struct':
    case 'union':
      return 'nested'
    case 'boolean':
    case 'text':
    case 'json':
    case 'uuid':
    case 'enum':
    case 'bit':
    case 'date':
    case 'time':
    case 'timetz':
    case 'interval':
    case 'variant':
    case 'null':
    case 'opaque':
      return 'plain'
  }
}

export function inJson({ name, type }: TypedColumn): SavedValue {
  const value = identifier(name)
  switch (spellingOf(type)) {
    case 'instant':
      return text(instantText(value))
    case 'zoned':
      return text(zonedText(value))
    // JSON's 7.0 is the number 7 in JavaScript, and stays a DOUBLE for a query.
    case 'js-number':
    case 'double':
    case 'float':
    case 'exact-number':
    case 'bytes':
    case 'plain':
      return { sql: value, type }
    case 'nested':
      return withOffsets(value, type)
  }
}

/** Makes DuckDB write the instants in a list, map or struct with their offset. */
function withOffsets(value: string, type: DataType): SavedValue {
  return { sql: zonedValue(value, type), type: zonedType(type) }
}

/** @param isFrame A DataFrame spells all numbers, lists, maps and structs as an RDD does. */
export function inCsv({ name, type }: TypedColumn, isFrame: boolean): SavedValue {
  const value = identifier(name)
  const unchanged = { sql: value, type }
  switch (spellingOf(type)) {
    case 'instant':
      return text(instantText(value))
    case 'zoned':
      return text(zonedText(value))
    case 'js-number':
      return text(numberText(value))
    case 'double':
      return isFrame ? text(numberText(value)) : unchanged
    case 'float':
      return isFrame ? text(withoutPointZero(value)) : unchanged
    case 'nested': {
      // Bytes keep DuckDB's spelling, because a column that is declared as BLOB would read base64 as its letters.
      const isJson = isFrame && !containsKind(type, 'blob', 'union')
      return isJson ? text(jsonText(value, type, 0)) : withOffsets(value, type)
    }
    case 'exact-number':
    case 'bytes':
    case 'plain':
      return unchanged
  }
}

/** Does in SQL what `escapeFormula` does, unless the column has numbers. */
export function withFormulaEscaped(value: SavedValue, column: TypedColumn): SavedValue {
  if (isNumber(column.type)) return value
  const cell = `(${value.sql})::VARCHAR`
  const matches = ({ source }: RegExp): string => `regexp_matches(${cell}, ${literal(source)})`
  return text(
    `CASE WHEN ${matches(FORMULA_START)} AND NOT ${matches(NEGATIVE_NUMBER)} THEN '''' || ${cell} ELSE ${cell} END`,
  )
}

/** @throws SQL_INVALID for bytes and nested types */
export function checkFolderType({ name, type }: TypedColumn): void {
  if (type.kind === 'blob' || !isScalar(type))
    throw sqlInvalid(
      `partitionBy: column "${name}" is ${sqlName(type)}, which cannot name a folder: cast it to VARCHAR`,
    )
}

/** What follows `=` in the name of a value's folder. @param value An expression of the column's type. */
export function inFolder(value: string, column: TypedColumn, existing: PointZeroFolders): SavedValue {
  const plain = folderText(`(${value})`, column)
  const numbers = existing.find(each => each.column === column.name)?.numbers
  if (numbers === undefined || !isNumber(column.type)) return text(plain)
  const hasPointZero =
    numbers === 'all'
      ? `regexp_matches(${plain}, ${literal(WHOLE_NUMBER.source)})`
      : `list_contains(${literalList(numbers)}, ${plain})`
  return text(`${plain} || if(${hasPointZero}, '.0', '')`)
}

/** Agrees with `folderValue`, so that RDDs and queries give a value the same folder. */
function folderText(value: string, { type }: TypedColumn): string {
  switch (spellingOf(type)) {
    case 'js-number':
    case 'double':
      return numberText(value)
    case 'float':
      return withoutPointZero(value)
    case 'instant':
      return `regexp_replace(replace(${instantText(value)}, 'T', ' '), '(?:[.]000)?Z$', '')`
    case 'zoned':
      return zonedText(value)
    case 'exact-number':
    case 'bytes':
    case 'nested':
    case 'plain':
      return `${value}::VARCHAR`
  }
}

function isNumber(type: DataType): boolean {
  return isNumeric(type) || type.kind === 'bignum'
}

function text(sql: string): SavedValue {
  return { sql, type: VARCHAR }
}
