import type { DecodedArray } from 'hyparquet'
import { copyDate, dateWithRemainder } from '../../../../../base/values/date-remainder.ts'
import { selectionAt, type FieldSelection, type Selection } from '../../../../../rows/selection.ts'
import { BIGINT, type TypedColumn } from '../../../../../rows/types/data-type.ts'
import { parseDeltaScalar, type DeltaScalar } from '../../../../../rows/types/delta-types.ts'
import { isSameType } from '../../../../../rows/types/duckdb-types.ts'
import type { ColumnMapping, DeletionVector } from '../../../../plan/fragment.ts'
import {
  decimalOf,
  safeNumber,
  type Convert,
  type ParquetValueOptions,
  type PlannedValueOptions,
} from '../parquet-values.ts'
import type { StoredName } from '../stored-names.ts'

/**
 * Projects the rows of a Delta table's files onto the table's schema. Older files lack columns, and none stores the
 * partition columns.
 */

/** A primitive type by its name in Delta Lake, a list, a map or a struct. */
export type ValueShape = string | { items: ValueShape } | { values: ValueShape } | { fields: TableColumn[] }

export interface TableColumn {
  name: string
  shape: ValueShape
  /** For a partition column, its index in a file's partition values. */
  partition?: number
}

export interface TableRows {
  columns: TableColumn[]
  /** By path, in the spelling of `canonicalValue`. Text, because the arguments in a plan would lose digits. */
  partitions: Record<string, (string | null)[]>
  /** By path. This and the following fields are absent in plans that 0.3.0 stored. */
  vectors?: Record<string, DeletionVector>
  mapping?: ColumnMapping
  /** Older files may have narrower types. */
  isWidened?: boolean
}

type Row = Record<string, unknown>
type Columns = Map<string, DecodedArray>

export interface FileRows {
  /** The columns to read from the file. */
  columns: string[]
  /** Those of them whose values are not converted, by their names in the table. */
  unconverted: ReadonlyMap<string, string>
  /** The table's columns for `count` rows. */
  fit: (stored: Columns, count: number) => Columns
}

interface Fitting {
  storedName: StoredName
  isWidened: boolean
  options: ParquetValueOptions
}

/** The part of a table's schema that a job reads. */
export function selectedColumns(
  columns: TableColumn[],
  selection: FieldSelection | undefined,
): TableColumn[] {
  if (selection === undefined) return columns
  return columns
    .filter(({ name }) => selection.fields.includes(name))
    .map(column => ({ ...column, shape: selectedShape(column.shape, selectionAt(selection, column.name)) }))
}

function selectedShape(shape: ValueShape, selection: Selection | undefined): ValueShape {
  if (selection === undefined || typeof shape === 'string') return shape
  if ('items' in shape && 'items' in selection) return { items: selectedShape(shape.items, selection.items) }
  return 'fields' in shape && 'fields' in selection
    ? { fields: selectedColumns(shape.fields, selection) }
    : shape
}

/** `names` are the columns of the file. @throws ParquetValueError */
export function fileRows(
  { columns, partitions, isWidened = false }: TableRows,
  { path, names, storedName }: { path: string; names: readonly string[]; storedName: StoredName },
  options: ParquetValueOptions,
): FileRows {
  const read: string[] = []
  const unconverted = new Map<string, string>()
  const makers = columns.map((column): ((stored: Columns, length: number) => DecodedArray) => {
    const { name, shape, partition } = column
    const own = partition === undefined ? storedName([name], names) : undefined
    if (own === undefined) {
      const value = partitionValue(
        column,
        partition === undefined ? null : partitions[path]![partition]!,
        options,
      )
      return (_, length) => Array.from({ length }, value)
    }
    read.push(own)
    const fit = fitterOf(shape, [name], { storedName, isWidened, options })
    if (fit === undefined) unconverted.set(name, own)
    return stored => (fit === undefined ? stored.get(own)! : Array.from(stored.get(own)!, fit))
  })
  return {
    columns: read,
    unconverted,
    fit: (stored, count) => new Map(columns.map(({ name }, index) => [name, makers[index]!(stored, count)])),
  }
}

/** Undefined for values that stay as they are. @param path As in `ColumnMapping`. */
function fitterOf(shape: ValueShape, path: string[], fitting: Fitting): Convert | undefined {
  if (typeof shape === 'string') {
    const type = parseDeltaScalar(shape)
    if (!fitting.isWidened || type === undefined) return undefined
    if (type.kind !== 'decimal' && !isSameType(type, BIGINT)) return undefined
    const { options } = fitting
    const column = { name: path.join('.'), type }
    const wanted = type.kind === 'decimal' ? (options.decimals ?? 'number') : (options.integers ?? 'bigint')
    // The text of a narrower decimal lacks trailing zeros.
    const isNarrow = (value: unknown): boolean =>
      value !== null && (typeof value !== wanted || wanted === 'string')
    return value => (isNarrow(value) ? parseValue(column, String(value), options) : value)
  }
  if ('items' in shape) {
    const fit = fitterOf(shape.items, [...path, 'element'], fitting)
    return fit && (list => (Array.isArray(list) ? list.map(fit) : list))
  }
  if ('values' in shape) {
    const fit = fitterOf(shape.values, [...path, 'value'], fitting)
    return (
      fit &&
      (map =>
        isRow(map) ? Object.fromEntries(Object.entries(map).map(([key, value]) => [key, fit(value)])) : map)
    )
  }
  const fields = shape.fields.map(field => ({
    name: field.name,
    fit: fitterOf(field.shape, [...path, field.name], fitting),
  }))
  // All structs of one column of a file have the same keys.
  let names: (string | undefined)[] | undefined
  return struct => {
    if (!isRow(struct)) return struct
    if (names === undefined) {
      const keys = Object.keys(struct)
      names = fields.map(({ name }) => fitting.storedName([...path, name], keys))
    }
    const values = names.map(own => (own === undefined ? null : struct[own]))
    return Object.fromEntries(
      fields.map(({ name, fit }, at) => [name, fit === undefined ? values[at] : fit(values[at])]),
    )
  }
}

function isRow(value: unknown): value is Row {
  return typeof value === 'object' && value !== null
}

/** Each row gets a Date or bytes of its own. @throws ParquetValueError */
export function partitionValue(
  column: TableColumn,
  text: string | null,
  options: ParquetValueOptions,
): () => unknown {
  const { name, shape } = column
  const type = typeof shape === 'string' ? parseDeltaScalar(shape) : undefined
  if (text === null || type === undefined) return () => null
  const value = parseValue({ name, type }, text, options)
  if (value instanceof Date) return () => copyDate(value)
  return value instanceof Uint8Array ? () => new Uint8Array(value) : () => value
}

function parseValue(
  { name, type }: TypedColumn<DeltaScalar>,
  text: string,
  options: PlannedValueOptions,
): unknown {
  switch (type.kind) {
    case 'text':
    case 'json':
      return text
    case 'boolean':
      return text === 'true'
    case 'float':
      return type.bits === 32 ? Math.fround(Number(text)) : Number(text)
    case 'integer':
      if (type.bits < 64) return Number(text)
      return options.integers === 'number' ? safeNumber(BigInt(text), name) : BigInt(text)
    case 'decimal': {
      const [whole, fraction = ''] = text.split('.')
      const digits = BigInt(whole + fraction.padEnd(type.scale, '0'))
      return decimalOf(type.scale, options.decimals ?? 'number', name)(digits)
    }
    case 'date':
      return new Date(text)
    case 'timestamp':
    case 'timestamptz': {
      const digits = (options.keepsRemainders && /\.\d{3}(\d{1,6})/.exec(text)?.[1]) || ''
      const ms = Date.parse(type.kind === 'timestamp' ? `${text}Z` : text)
      return dateWithRemainder(ms, Number(digits.padEnd(6, '0')))
    }
    case 'blob': {
      const bytes = Buffer.from(text.replaceAll('\\x', ''), 'hex')
      return options.binary === 'string' ? bytes.toString() : bytes
    }
  }
}
