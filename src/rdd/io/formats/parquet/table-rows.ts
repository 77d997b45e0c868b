import type { DecodedArray } from 'hyparquet'
import { decimalOf, safeNumber, type ParquetValueOptions } from './parquet-values.ts'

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
}

type Row = Record<string, unknown>
type Columns = Map<string, DecodedArray>

export interface FileRows {
  /** The columns to read from the file. */
  columns: string[]
  /** The table's columns for `count` rows. */
  fit: (stored: Columns, count: number) => Columns
}

/** @param names The columns of the file. @throws ParquetValueError */
export function fileRows(
  { columns, partitions }: TableRows,
  path: string,
  names: readonly string[],
  options: ParquetValueOptions,
): FileRows {
  const read: string[] = []
  const makers = columns.map((column): ((stored: Columns, length: number) => DecodedArray) => {
    const { name, shape, partition } = column
    const own = partition === undefined ? storedName(names, name) : undefined
    if (own === undefined) {
      const value = partitionValue(
        column,
        partition === undefined ? null : partitions[path]![partition]!,
        options,
      )
      return (_, length) => Array.from({ length }, value)
    }
    read.push(own)
    const fit = fitterOf(shape)
    return stored => (fit === undefined ? stored.get(own)! : Array.from(stored.get(own)!, fit))
  })
  return {
    columns: read,
    fit: (stored, count) => new Map(columns.map(({ name }, index) => [name, makers[index]!(stored, count)])),
  }
}

function storedName(names: readonly string[], name: string): string | undefined {
  return names.includes(name) ? name : names.find(each => each.toLowerCase() === name.toLowerCase())
}

/** Undefined for values without a struct in them, which stay as they are. */
function fitterOf(shape: ValueShape): ((value: unknown) => unknown) | undefined {
  if (typeof shape === 'string') return undefined
  if ('items' in shape) {
    const fit = fitterOf(shape.items)
    return fit && (list => (Array.isArray(list) ? list.map(fit) : list))
  }
  if ('values' in shape) {
    const fit = fitterOf(shape.values)
    return (
      fit &&
      (map =>
        isRow(map) ? Object.fromEntries(Object.entries(map).map(([key, value]) => [key, fit(value)])) : map)
    )
  }
  const fields = shape.fields.map(field => ({ name: field.name, fit: fitterOf(field.shape) }))
  // All structs of one column of a file have the same keys.
  let names: (string | undefined)[] | undefined
  return struct => {
    if (!isRow(struct)) return struct
    names ??= fields.map(({ name }) => storedName(Object.keys(struct), name))
    const values = names.map(own => (own === undefined ? null : struct[own]))
    return Object.fromEntries(
      fields.map(({ name, fit }, at) => [name, fit === undefined ? values[at] : fit(values[at])]),
    )
  }
}

function isRow(value: unknown): value is Row {
  return typeof value === 'object' && value !== null
}

/** Each row gets a Date or bytes of its own. */
function partitionValue(
  column: TableColumn,
  text: string | null,
  options: ParquetValueOptions,
): () => unknown {
  const { shape } = column
  if (text === null) return () => null
  if (shape === 'date' || shape === 'timestamp' || shape === 'timestamp_ntz') {
    const ms = Date.parse(shape === 'timestamp_ntz' ? `${text}Z` : text)
    return () => new Date(ms)
  }
  if (shape === 'binary') {
    const bytes = Buffer.from(text.replaceAll('\\x', ''), 'hex')
    return () => (options.binary === 'string' ? bytes.toString() : new Uint8Array(bytes))
  }
  const value = primitiveOf(column, text, options)
  return () => value
}

function primitiveOf({ name, shape }: TableColumn, text: string, options: ParquetValueOptions): unknown {
  if (shape === 'string') return text
  if (shape === 'boolean') return text === 'true'
  if (shape === 'float') return Math.fround(Number(text))
  if (shape === 'long') return options.integers === 'number' ? safeNumber(BigInt(text), name) : BigInt(text)
  if (typeof shape !== 'string' || !shape.startsWith('decimal')) return Number(text)
  const [whole, fraction = ''] = text.split('.')
  return decimalOf(fraction.length, options.decimals ?? 'number', name)(BigInt(whole + fraction))
}
