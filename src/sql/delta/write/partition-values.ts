import { FLOAT, isAnyTimestamp } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'
import { atUtc } from '../../duckdb/values/instants.ts'
import type { Add } from '../log/actions.ts'
import { dataTypeOf, duckTypeOf, scalarOf, type DeltaType, type Field } from '../log/schema.ts'
import { canonicalValue, localTimeOf, partitionTextOf } from '../read/partition-values.ts'
import { castFailure } from './checked-cast.ts'

/** The values of partition columns, which a log holds as text. */

/** SQL that serializes a partition value. @throws SQL_INVALID for an unsupported type */
export function partitionText(value: string, field: Field): string {
  switch (scalarOf(field.type)?.kind) {
    case 'boolean':
    case 'integer':
      return `${value}::VARCHAR`
    case 'float':
      return `CASE WHEN isnan(${value}) THEN 'NaN' ELSE replace(${value}::VARCHAR, 'inf', 'Infinity') END`
    case 'decimal':
      return String.raw`regexp_replace(${value}::VARCHAR, '^(-?)\.', '\10.')`
    case 'text':
    case 'json':
      return checkedText(value, field)
    case 'date':
      return timeText(value, '%Y-%m-%d', field)
    case 'timestamp':
      return timeText(value, '%Y-%m-%d %H:%M:%S.%f', field)
    case 'timestamptz':
      return timeText(atUtc(value), '%Y-%m-%dT%H:%M:%S.%fZ', field)
    case 'blob':
    case undefined:
      throw sqlInvalid(
        `column "${field.name}" is ${duckTypeOf(field.type)}, so it cannot be a partition column: cast it to VARCHAR`,
      )
  }
}

function timeText(time: string, format: string, { name, type }: Field): string {
  const failure = castFailure(
    name,
    type,
    time,
    'is outside the years 1 to 9999, so it cannot name a partition',
  )
  return `CASE WHEN year(${time}) NOT BETWEEN 1 AND 9999 THEN ${failure} ELSE strftime(${time}, '${format}') END`
}

function checkedText(value: string, { name, nullable }: Field): string {
  const failure = (reason: string): string => `error(${literal(`partition column "${name}" ${reason}`)})`
  const asNull = `, or NULL with nullif(${identifier(name)}, '') in SQL or nullValues: [''] in csv()`
  const empty = failure(
    `has an empty text, which Delta Lake would store as NULL: write another text${nullable ? asNull : ''}`,
  )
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
  if (scalarOf(column.type)?.kind !== 'timestamptz') return new Map()
  const times = new Map<string, string | null>()
  for (const [key, same] of Map.groupBy(files, file => partitionKey(file.partitionValues, [column]))) {
    const local = same.flatMap(file => localTimeOf(file.partitionValues, column) ?? [])
    if (local.length > 0) times.set(key, local.length === same.length ? local[0]! : null)
  }
  return times
}

function canonical(text: string, stored: DeltaType): string {
  const value = canonicalValue(stored, text)
  if (value === undefined) return text
  const type = dataTypeOf(stored)
  if (isSameType(type, FLOAT)) return String(Math.fround(Number(value)))
  if (!isAnyTimestamp(type)) return value
  const [, time = value, fraction = '', zone = ''] = /^(.{19})(?:\.(\d*?)0*)?(Z|[+-].*)?$/.exec(value) ?? []
  return `${Date.parse(time + (zone || 'Z'))} ${fraction}`
}
