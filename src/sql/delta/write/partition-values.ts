import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { literal } from '../../duckdb/sql-text.ts'
import type { Add } from '../log/actions.ts'
import { decimalOf, duckTypeOf, type DeltaType, type Field } from '../log/schema.ts'
import { canonicalValue, localTimeOf, partitionTextOf } from '../read/partition-values.ts'
import { castFailure } from './checked-cast.ts'

/** The values of partition columns, which a log holds as text. */

const TIME_FORMATS: Record<string, string> = {
  date: '%Y-%m-%d',
  timestamp: '%Y-%m-%dT%H:%M:%S.%fZ',
  timestamp_ntz: '%Y-%m-%d %H:%M:%S.%f',
}

/** SQL that serializes a partition value. @throws SQL_INVALID for an unsupported type */
export function partitionText(value: string, { name, type, nullable }: Field): string {
  if (typeof type !== 'string' || type === 'binary')
    throw sqlInvalid(
      `column "${name}" is ${duckTypeOf(type)}, so it cannot be a partition column: cast it to VARCHAR`,
    )
  const format = TIME_FORMATS[type]
  if (format !== undefined) {
    const time = type === 'timestamp' ? `timezone('UTC', ${value})` : value
    const failure = castFailure(
      name,
      type,
      value,
      'is outside the years 1 to 9999, so it cannot name a partition',
    )
    return `CASE WHEN year(${time}) NOT BETWEEN 1 AND 9999 THEN ${failure} ELSE strftime(${time}, '${format}') END`
  }
  if (type === 'float' || type === 'double')
    return `CASE WHEN isnan(${value}) THEN 'NaN' ELSE replace(${value}::VARCHAR, 'inf', 'Infinity') END`
  if (decimalOf(type) !== undefined) return String.raw`regexp_replace(${value}::VARCHAR, '^(-?)\.', '\10.')`
  if (type !== 'string') return `${value}::VARCHAR`
  const failure = (reason: string): string => `error(${literal(`partition column "${name}" ${reason}`)})`
  // The protocol reads an empty text as NULL.
  const empty = nullable ? 'NULL' : failure('is NOT NULL, and an empty text would be stored as NULL')
  return (
    `CASE WHEN strlen(${value}) = 0 THEN ${empty} ` +
    `WHEN contains(${value}, chr(0)) THEN ${failure('has a value with a NUL character')} ELSE ${value} END`
  )
}

/** A key that is equal for all files of a partition, regardless of how their writers formatted the values. */
export function partitionKey(values: Record<string, string | null>, columns: readonly Field[]): string {
  return JSON.stringify(
    columns.map(column => {
      const text = partitionTextOf(values, column)
      return text ? canonical(text, column.type) : null
    }),
  )
}

/**
 * The local times that some files have in a partition column, by `partitionKey`. One that another of the files has
 * with an offset is null, because their rows cannot be told apart once they are rewritten.
 */
export function localTimesIn(files: readonly Add[], column: Field): Map<string, string | null> {
  if (column.type !== 'timestamp') return new Map()
  const times = new Map<string, string | null>()
  for (const [key, same] of Map.groupBy(files, file => partitionKey(file.partitionValues, [column]))) {
    const local = same.flatMap(file => localTimeOf(file.partitionValues, column) ?? [])
    if (local.length > 0) times.set(key, local.length === same.length ? local[0]! : null)
  }
  return times
}

function canonical(text: string, type: DeltaType): string {
  const value = canonicalValue(type, text)
  if (value === undefined) return text
  if (type === 'float') return String(Math.fround(Number(value)))
  if (type !== 'timestamp' && type !== 'timestamp_ntz') return value
  const [, time = value, fraction = '', zone = ''] = /^(.{19})(?:\.(\d*?)0*)?(Z|[+-].*)?$/.exec(value) ?? []
  return `${Date.parse(time + (zone || 'Z'))} ${fraction}`
}
