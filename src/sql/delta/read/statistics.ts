import { orUndefined } from '../../../base/fallbacks.ts'
import type { RowOptions } from '../../../rdd/plan/fragment.ts'
import {
  textKey,
  type ColumnStatistics,
  type FieldStatistics,
  type Key,
} from '../../../rdd/plan/inputs/may-match.ts'
import { INSTANT, isDateOrTimestamp, isNumeric } from '../../../rows/types/data-type.ts'
import type { DeltaScalar } from '../../../rows/types/delta-types.ts'
import type { Add } from '../log/actions.ts'
import { INSTANT_MARK, scalarOf, typeChangesOf, type Field } from '../log/schema.ts'
import { dateMs } from './partition-values.ts'

/** Per-file min/max statistics for data skipping. Writers round and truncate them, so the bounds are widened. */

type Side = -1 | 1

/** Decimals and long integers may have passed through doubles. */
const RELATIVE_ERROR = 1e-14
/** Timestamps are truncated to milliseconds. */
const TIMESTAMP_ERROR_MS = 2
/** Offsets are truncated to minutes, but historic ones have seconds. */
const OFFSET_ERROR_MS = 60_000
const TIMESTAMP = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d(?:\.\d+)?)(Z|[+-]\d\d:\d\d)?$/

const known = new WeakMap<Field, WeakMap<Add, ColumnStatistics>>()

/** Returns a memoized lookup of a top-level column's statistics in each file. */
export function statisticsOf(field: Field): (add: Add) => ColumnStatistics {
  const ofField = known.getOrInsertComputed(field, () => new WeakMap<Add, ColumnStatistics>())
  return add => {
    return ofField.getOrInsertComputed(add, () => columnStatistics(field, add))
  }
}

/** What the log says about a data column in a file, in terms of the values that the Parquet reader creates. */
export function fieldStatistics(field: Field, add: Add, options: RowOptions): FieldStatistics | undefined {
  const { min, max, hasNoNulls, hasOnlyNulls } = statisticsOf(field)(add)
  if (hasOnlyNulls) return { values: [null] }
  const type = scalarOf(field.type)
  if (type === undefined || (min ?? max) === undefined) return undefined
  if (options.decimals === 'string' && type.kind === 'decimal') return undefined
  const values = [...(hasNoNulls ? [] : [null]), ...(type.kind === 'float' ? [NaN] : [])]
  const kind = type.kind === 'text' ? 'string' : isDateOrTimestamp(type) ? 'date' : 'number'
  return { values, range: { type: kind, min, max } }
}

/** Writers put `numRecords` first, so the rest need not be parsed. Undefined if it is not first. */
export function rowCountOf({ stats = '' }: Add): number | undefined {
  const digits = /^\{\s*"numRecords"\s*:\s*(\d+)/.exec(stats)?.[1]
  return digits === undefined ? undefined : Number(digits)
}

/** The rows that its deletion vector leaves. */
export function liveRowCountOf(add: Add): number | undefined {
  const rows = rowCountOf(add)
  return rows === undefined ? undefined : rows - (add.deletionVector?.cardinality ?? 0)
}

export function hasValidStatistics({ stats }: Add): boolean {
  return member(parsed(stats), 'numRecords') !== undefined
}

function columnStatistics(field: Field, { stats }: Add): ColumnStatistics {
  const { metadata, physicalName: name = field.name } = field
  const read = scalarOf(field.type)
  // Instants are stored without a zone, however they are read.
  const type = read?.kind === 'timestamptz' && metadata[INSTANT_MARK] === true ? INSTANT : read
  // The shortest digits of a float are not those of the double that it was widened to.
  const wasFloat =
    'delta.typeChanges' in metadata && typeChangesOf(field).some(({ from }) => from?.kind === 'float')
  if (type === undefined || wasFloat) return { hasNoNulls: false, hasOnlyNulls: false }
  const all = parsed(stats)
  const nulls = member(member(all, 'nullCount'), name)
  return {
    min: boundOf(type, member(member(all, 'minValues'), name), -1),
    max: boundOf(type, member(member(all, 'maxValues'), name), 1),
    hasNoNulls: nulls === 0,
    hasOnlyNulls: typeof nulls === 'number' && nulls > 0 && nulls === member(all, 'numRecords'),
  }
}

function parsed(json = 'null'): unknown {
  return orUndefined(() => JSON.parse(json))
}

function member(object: unknown, name: string): unknown {
  return typeof object === 'object' && object !== null && Object.hasOwn(object, name)
    ? Reflect.get(object, name)
    : undefined
}

function boundOf(type: DeltaScalar, value: unknown, side: Side): Key | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? numberBound(type, value, side) : undefined
  if (typeof value !== 'string') return undefined
  if (type.kind === 'date') return dateMs(value)
  if (isDateOrTimestamp(type)) return timestampBound(type.kind === 'timestamptz', value, side)
  if (type.kind !== 'text' || !value.isWellFormed()) return undefined
  // A maximum may be a truncated prefix, optionally followed by a sentinel. The byte FF sorts above all UTF-8.
  return side < 0 ? textKey(value) : `${textKey(value.replace(/[\u007F\uFFFD]$/, ''))}\u00FF`
}

function numberBound(type: DeltaScalar, value: number, side: Side): number | undefined {
  if (type.kind === 'float') return type.bits === 32 ? Math.fround(value) : value
  if (type.kind === 'integer' && Number.isSafeInteger(value)) return value
  return isNumeric(type) ? value + side * Math.abs(value) * RELATIVE_ERROR : undefined
}

function timestampBound(hasZone: boolean, value: string, side: Side): number | undefined {
  const [, day = '', time, zone = hasZone ? undefined : 'Z'] = TIMESTAMP.exec(value) ?? []
  if (dateMs(day) === undefined || zone === undefined || (!hasZone && zone !== 'Z')) return undefined
  const ms = Date.parse(`${day}T${time}${zone}`)
  return Number.isNaN(ms) ? undefined : ms + side * (zone === 'Z' ? TIMESTAMP_ERROR_MS : OFFSET_ERROR_MS)
}
