import { z } from 'zod'
import { textKey, type ColumnStatistics, type Key } from '../../../rdd/plan/inputs/may-match.ts'
import {
  FLOAT,
  isInstant,
  isNumeric,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { columnOfField, type Field } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { dataFilesOf, partitionFields, type DataFile } from '../../delta/read/data-files.ts'
import { dateMs } from '../../delta/read/partition-values.ts'
import { statisticsOf } from '../../delta/read/statistics.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import type { TableColumn } from '../../sources/table-source.ts'
import { SOURCE } from './change-queries.ts'

/** Dynamic file pruning: a MERGE reads only the files whose statistics admit one of its source's keys. */

/** With more keys, only the least and the greatest count. */
const KEYS_MAX = 10_000
/** Statistics have 32 characters. */
const TEXT_CHARACTERS = 40
/** Keys pass through doubles. */
const RELATIVE_ERROR = 1e-14
/** Reading the keys of a smaller table costs less than the query of the source's. */
const SMALL_TABLE = { bytes: 16 * 2 ** 20, files: 16 } as const

/** Two columns that must be equal for their rows to match. */
export interface JoinKey {
  field: Field
  source: TableColumn
}

interface KeyRange {
  low: Key
  high: Key
}

const keyRows = z.array(z.record(z.string(), z.union([z.string(), z.number(), z.null()])))

export function isWorthSkipping({ files }: Snapshot): boolean {
  return (
    files.size > SMALL_TABLE.files ||
    files.values().reduce((sum, { size }) => sum + size, 0) > SMALL_TABLE.bytes
  )
}

/** The table with only the files that may match. @param rowsOf Runs a query of the source. */
export async function withMatchingFiles(
  table: Snapshot,
  all: readonly JoinKey[],
  rowsOf: (sql: string) => Promise<object[]>,
): Promise<Snapshot> {
  // Statistics order texts by their bytes.
  const keys = all.filter(
    ({ field, source }) =>
      source.collation === undefined && areOrderedAlike(columnOfField(field).type, source.type),
  )
  if (keys.length === 0) return table
  const ranges = await rangesOf(keys, rowsOf)
  const tests = keys.map(({ field }, at) => {
    const boundsOf = boundsIn(table, field)
    return (file: DataFile): boolean => overlaps(ranges[at]!, boundsOf(file))
  })
  const files = dataFilesOf(table).filter(file => tests.every(test => test(file)))
  return files.length === table.files.size
    ? table
    : { ...table, files: new Map(files.map(({ path, add }) => [path, add])) }
}

/** The bounds of floats omit NaN, and a comparison with a FLOAT rounds the column. Other pairs of times depend on the zone. */
function areOrderedAlike(stored: DataType, given: DataType): boolean {
  if (isNumeric(stored))
    return (
      stored.kind !== 'float' && isNumeric(given) && !isSameType(given, FLOAT) && !mayRound(stored, given)
    )
  const isOrdered = ['text', 'date', 'timestamp', 'timestamptz'].includes(stored.kind)
  return isOrdered && isSameType(stored, given) && isInstant(stored) === isInstant(given)
}

/** DuckDB may compare decimals at the smaller of their scales. */
function mayRound(stored: DataType, given: DataType): boolean {
  return stored.kind === 'decimal' && given.kind === 'decimal' && stored.scale !== given.scale
}

/** For each key, ranges that cover its values in the source, by ascending `high`. */
async function rangesOf(
  keys: readonly JoinKey[],
  rowsOf: (sql: string) => Promise<object[]>,
): Promise<KeyRange[][]> {
  const items = keys.map(({ source }, at) => `${keySql(source)} AS key${at}`)
  const rows = keyRows.parse(await rowsOf(`SELECT ${items.join(', ')} FROM ${SOURCE} LIMIT ${KEYS_MAX + 1}`))
  if (rows.length <= KEYS_MAX)
    return keys.map((_, at) =>
      rows
        .flatMap(row => rangeOf(row[`key${at}`], row[`key${at}`]))
        .sort((a, b) => (a.high < b.high ? -1 : 1)),
    )
  const extremes = keys.map(
    ({ source }, at) => `min(${keySql(source)}) AS low${at}, max(${keySql(source)}) AS high${at}`,
  )
  const [row = {}] = keyRows.parse(await rowsOf(`SELECT ${extremes.join(', ')} FROM ${SOURCE}`))
  return keys.map((_, at) => rangeOf(row[`low${at}`], row[`high${at}`]))
}

/** NULL for the values that no column of a table can equal, such as NaN. */
function keySql({ name, type }: TypedColumn): string {
  const value = identifier(name)
  if (type.kind === 'text') return `left(${value}, ${TEXT_CHARACTERS})`
  const number = isNumeric(type) ? `${value}::DOUBLE` : `epoch(${value}) * 1000`
  return `CASE WHEN isfinite(${number}) THEN ${number} END`
}

function rangeOf(least: Key | null | undefined, greatest: Key | null | undefined): KeyRange[] {
  if (typeof least === 'number' && typeof greatest === 'number')
    return [
      { low: least - Math.abs(least) * RELATIVE_ERROR, high: greatest + Math.abs(greatest) * RELATIVE_ERROR },
    ]
  if (typeof least !== 'string' || typeof greatest !== 'string') return []
  // The byte FF sorts above all that `left` may have cut off.
  const isCut = Array.from(greatest).length === TEXT_CHARACTERS
  return [{ low: textKey(least), high: textKey(greatest) + (isCut ? '\u00FF' : '') }]
}

type Bounds = Omit<ColumnStatistics, 'hasNoNulls'>

function boundsIn(table: Snapshot, field: Field): (file: DataFile) => Bounds {
  const partition = partitionFields(table).indexOf(field)
  const statistics = statisticsOf(field)
  if (partition < 0) return ({ add }) => statistics(add)
  const { type } = columnOfField(field)
  return ({ values }) => {
    const text = values[partition] ?? null
    const key = text === null ? undefined : partitionKeyOf(text, type)
    return { min: key, max: key, hasOnlyNulls: text === null }
  }
}

function partitionKeyOf(text: string, type: DataType): Key | undefined {
  if (type.kind === 'text') return textKey(text)
  if (type.kind === 'date') return dateMs(text)
  return isNumeric(type) ? Number(text) : undefined
}

/** A binary search for the first range that reaches `min`. */
function overlaps(ranges: readonly KeyRange[], { min, max, hasOnlyNulls }: Bounds): boolean {
  let first = 0
  for (let end = min === undefined ? 0 : ranges.length; first < end;) {
    const middle = (first + end) >>> 1
    if (ranges[middle]!.high < min!) first = middle + 1
    else end = middle
  }
  return !hasOnlyNulls && first < ranges.length && (max === undefined || ranges[first]!.low <= max)
}
