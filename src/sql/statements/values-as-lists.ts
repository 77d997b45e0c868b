import { types as nodeTypes } from 'node:util'
import { DECIMAL_DIGITS_MAX, type DataType } from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import type { SqlValue } from '../duckdb/parameters.ts'
import type { EditedText } from '../parser/text/source-text.ts'
import { isWord } from '../parser/text/tokens.ts'
import { generated, replacing, type Script, type Tokens } from './script.ts'

/**
 * Each item of VALUES is several nodes of the syntax tree, which every pass of the planner visits, and each parameter is a
 * statement on every connection. So the columns of an INSERT with many constants are passed as lists, with the types that VALUES
 * would give them:
 *
 *   VALUES (1, 'a'), (2, ?), …  →  SELECT unnest($c0) AS col0, unnest($c1) AS col1
 */

/** Fewer items cost less than a write does anyway. */
const ITEMS_MIN = 32

type Constant =
  | { kind: 'null'; value: null }
  | { kind: 'text' | 'boolean' | 'double' | 'instant' | 'bytes'; value: SqlValue }
  /** `wholeDigits` are those of its type, or of a decimal as it is written. */
  | { kind: 'integer'; value: number | bigint; wholeDigits: number }
  | { kind: 'decimal'; value: string; wholeDigits: number; scale: number }

/** The values of each column, if there are many and all are plain literals or parameters. */
export function constantColumns(script: Script, rows: readonly Tokens[][]): Constant[][] | undefined {
  const width = rows[0]?.length ?? 0
  if (rows.length < 2 || rows.length * width < ITEMS_MIN || rows.some(({ length }) => length !== width))
    return undefined
  const columns = Array.from({ length: width }, (): Constant[] => [])
  for (const row of rows) {
    for (const [at, item] of row.entries()) {
      const constant = constantOf(script, item)
      if (constant === undefined) return undefined
      columns[at]!.push(constant)
    }
  }
  return columns
}

/**
 * Undefined if a column has values of several kinds, whose common type is left to DuckDB.
 * @param targets The types for columns of NULLs.
 * @param position Where errors are reported.
 */
export function queryOfLists(
  columns: readonly Constant[][],
  targets: readonly (DataType | undefined)[],
  position: number,
): { query: EditedText; values: Record<string, SqlValue> } | undefined {
  const items: string[] = []
  const values: Record<string, SqlValue> = {}
  for (const [at, constants] of columns.entries()) {
    const target = targets[at]
    if (constants.every(({ kind }) => kind === 'null')) {
      if (target === undefined) return undefined
      items.push(`CAST(NULL AS ${sqlName(target)}) AS col${at}`)
      continue
    }
    const list = listOf(constants)
    if (list === undefined) return undefined
    values[`c${at}`] = list.values
    items.push(`unnest($c${at})${list.cast} AS col${at}`)
  }
  // Without a list, the query would have one row.
  if (Object.keys(values).length === 0) return undefined
  return { query: generated(`SELECT ${items.join(', ')}`, position), values }
}

function listOf(constants: readonly Constant[]): { values: SqlValue[]; cast: string } | undefined {
  const kinds = new Set(constants.map(({ kind }) => kind))
  kinds.delete('null')
  const values = constants.map(({ value }) => value)
  if (kinds.has('decimal')) return decimalsOf(constants)
  const areNumbers = values.every(value => value === null || typeof value === 'number')
  return kinds.size === 1 || areNumbers ? { values, cast: '' } : undefined
}

/** Decimals and integers, in a type that has the most digits of each on either side of the point. */
function decimalsOf(constants: readonly Constant[]): ReturnType<typeof listOf> {
  const values: (string | null)[] = []
  let wholeDigits = 0
  let scale = 0
  for (const constant of constants) {
    if (constant.kind === 'integer' || constant.kind === 'decimal') {
      wholeDigits = Math.max(wholeDigits, constant.wholeDigits)
      if (constant.kind === 'decimal') scale = Math.max(scale, constant.scale)
      values.push(String(constant.value))
    } else if (constant.kind === 'null') values.push(null)
    else return undefined
  }
  const precision = wholeDigits + scale
  return precision > DECIMAL_DIGITS_MAX ? undefined : { values, cast: `::DECIMAL(${precision}, ${scale})` }
}

function constantOf(script: Script, item: Tokens): Constant | undefined {
  const token = item.length === 1 ? item[0] : undefined
  if (token?.kind === 'parameter') return boundConstant(script.boundTo(token))
  if (isWord(token, 'null', 'default')) return { kind: 'null', value: null }
  if (isWord(token, 'true', 'false')) return { kind: 'boolean', value: isWord(token, 'true') }
  const { start, end } = replacing(item, '')
  const text = script.text.slice(start, end)
  if (token?.kind === 'text') return text.startsWith("'") ? { kind: 'text', value: token.value } : undefined
  const [, whole, fraction] = /^-?(\d+)(?:\.(\d+))?$/.exec(text) ?? []
  if (whole === undefined) return undefined
  if (fraction !== undefined)
    return { kind: 'decimal', value: text, wholeDigits: whole.length, scale: fraction.length }
  const integer = BigInt(text)
  // The least integers have no positive literal of their type.
  if (integer === -(2n ** 31n) || integer === -(2n ** 63n)) return undefined
  return boundConstant(Number.isSafeInteger(Number(integer)) ? Number(integer) : integer)
}

function boundConstant(value: SqlValue | undefined): Constant | undefined {
  if (value === null) return { kind: 'null', value }
  if (typeof value === 'string') return { kind: 'text', value }
  if (typeof value === 'boolean') return { kind: 'boolean', value }
  if (typeof value === 'bigint')
    return BigInt.asIntN(64, value) === value ? { kind: 'integer', value, wholeDigits: 19 } : undefined
  if (typeof value === 'number') {
    if (!Number.isSafeInteger(value) || Object.is(value, -0)) return { kind: 'double', value }
    return { kind: 'integer', value, wholeDigits: (value | 0) === value ? 10 : 19 }
  }
  if (nodeTypes.isDate(value)) return { kind: 'instant', value }
  return nodeTypes.isUint8Array(value) ? { kind: 'bytes', value } : undefined
}
