import {
  containsKind,
  containsType,
  DECIMAL_DIGITS_MAX,
  decimalType,
  FLOAT,
  isDateOrTimestamp,
  isScalar,
  type DataType,
  type DecimalType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { isSameType } from '../../rows/types/duckdb-types.ts'
import { LOSSES } from '../conversions/losses.ts'
import { sqlInvalid, sqlRefused } from '../duckdb/sql-errors.ts'
import { folded } from '../duckdb/sql-text.ts'
import { partTypes } from '../lineage/flows.ts'
import { itemsOfOn } from '../parser/rewrites/pivot-values.ts'
import { argumentsAt, isSign, isWord, tokensOf, type Token } from '../parser/text/tokens.ts'
import { HOUR } from './times/repeated-hours.ts'

/** A query that runs as its text gets none of the rewrites that correct DuckDB. Its words and types show whether it may need one. */

interface WrittenQuery {
  tokens: readonly Token[]
  /** Those of all its tables. */
  columns: readonly TypedColumn[]
  isZoned: boolean
}

/** These combine columns that the query need not name. */
const COMBINING_COLUMNS = ['union', 'intersect', 'except', 'unpivot', 'pivot_longer', 'full', 'columns']
const COMBINING_VALUES = 'case if ifnull coalesce greatest least values list_value array_value in'.split(' ')

const FAULTS: Readonly<Record<string, (query: WrittenQuery) => boolean>> = {
  'round decimals to a common type': mayRoundDecimals,
  'round numbers to the FLOAT of a UNION': query =>
    has(query, 'union') &&
    (has(query, 'float', 'float4', 'real') ||
      query.columns.some(({ type }) => containsType(type, part => isSameType(part, FLOAT)))),
  'merge two hours in date_trunc when clocks go back': ({ tokens, isZoned }) =>
    isZoned &&
    callsOf(tokens, 'date_trunc', 'datetrunc').some(
      ([unit]) => unit?.[0]?.kind !== 'text' || HOUR.test(folded(unit[0].value)),
    ),
  'lose a carry in a sum of BIGNUMs': query =>
    has(query, 'sum') && (hasKind(query, 'bignum') || has(query, 'bignum', 'varint')),
  'order intervals by their parts': query =>
    (hasKind(query, 'interval') || has(query, 'interval')) &&
    callsOf(query.tokens, 'greatest', 'least', 'max', 'min').some(operands => operands.length > 1),
  'take a day for the year of a date': query =>
    query.tokens.some(({ kind, value }) => kind === 'text' && LOSSES.century.pattern.test(value)) &&
    (has(query, 'date', 'timestamp', 'timestamptz') ||
      namedColumns(query).some(({ type }) => isDateOrTimestamp(type))),
}

/** @param reason Why the query runs as its text. @throws SQL_REFUSED, SQL_INVALID */
export function refuseUncorrectedFaults(
  sql: string,
  columns: readonly TypedColumn[],
  { isZoned }: { isZoned: boolean },
  reason: string,
): void {
  const query = { tokens: tokensOf(sql), columns, isZoned }
  if (isWord(query.tokens[0], 'describe', 'desc', 'show')) return
  for (const { type } of namedColumns(query))
    if (type.kind === 'text' && type.ambiguous !== undefined) throw sqlInvalid(type.ambiguous)
  const fault = Object.keys(FAULTS).find(name => FAULTS[name]!(query))
  if (fault !== undefined)
    throw sqlRefused(
      `DuckDB may ${fault}, which cannot be corrected in this query, because ${reason}: compute that in a query ` +
        `of its own, and pass it in { tables } or store it as a view. A PIVOT can also list its values, as in ON kind IN ('a', 'b')`,
    )
}

function mayRoundDecimals(query: WrittenQuery): boolean {
  const { tokens } = query
  const ofPivots = new Set(itemsOfOn(tokens).flat())
  const combinesColumns = has(query, ...COMBINING_COLUMNS)
  const combinesValues = tokens.some(
    token => !ofPivots.has(token) && (isWord(token, ...COMBINING_VALUES) || isSign(token, '[')),
  )
  if (!combinesColumns && !combinesValues) return false
  const columns = combinesColumns ? query.columns : namedColumns(query)
  const decimals = [...columns.flatMap(({ type }) => decimalsIn(type)), ...writtenDecimals(tokens)]
  // A product has further places, and so may a rounded value.
  const multiplies = tokens.some(
    (token, at) =>
      isSign(token, '*') && !isWord(tokens[at - 1], 'select') && !isSign(tokens[at - 1], '(', ',', '.'),
  )
  const scales = new Set(decimals.map(({ scale }) => scale))
  if (scales.size < (multiplies || has(query, 'round', 'trunc') ? 1 : 2)) return false
  const wholeDigits = Math.max(...new Set(decimals.map(({ precision, scale }) => precision - scale)))
  return multiplies || has(query, 'sum') || wholeDigits + Math.max(...scales) > DECIMAL_DIGITS_MAX
}

function decimalsIn(type: DataType): DecimalType[] {
  if (isScalar(type)) return type.kind === 'decimal' ? [type] : []
  return [...partTypes(type).values()].flatMap(decimalsIn)
}

/** The types of literals such as `0.25`, and those that casts name. */
function writtenDecimals(tokens: readonly Token[]): DecimalType[] {
  return tokens.flatMap((token, at) => {
    const next = tokens[at + 1]
    if (isSign(token, '.') && next?.kind === 'word' && /^\d+$/.test(next.value))
      return decimalType(next.value.length + (tokens[at - 1]?.value.length ?? 0), next.value.length)
    if (!isWord(token, 'decimal', 'numeric', 'dec')) return []
    if (!isSign(next, '(')) return decimalType(18, 3)
    const [precision = 0, scale = 0] = argumentsAt(tokens, at + 1).items.map(([first]) =>
      Number(first?.value),
    )
    return decimalType(precision, scale)
  })
}

function has({ tokens }: WrittenQuery, ...words: string[]): boolean {
  return tokens.some(token => isWord(token, ...words))
}

function hasKind({ columns }: WrittenQuery, kind: DataType['kind']): boolean {
  return columns.some(({ type }) => containsKind(type, kind))
}

function namedColumns({ tokens, columns }: WrittenQuery): TypedColumn[] {
  const names = new Set(tokens.filter(({ kind }) => kind !== 'text').map(({ value }) => folded(value)))
  return columns.filter(({ name }) => names.has(folded(name)))
}

/** The arguments of each call of these functions. */
function callsOf(tokens: readonly Token[], ...names: string[]): Token[][][] {
  return tokens.flatMap((token, at) =>
    isWord(token, ...names) && isSign(tokens[at + 1], '(') ? [argumentsAt(tokens, at + 1).items] : [],
  )
}
