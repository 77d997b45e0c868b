import { types } from 'node:util'
import {
  hasNanoseconds,
  isTemporalTime,
  temporalType,
  type TemporalTime,
} from '../../../../base/values/temporal.ts'
import { structName } from '../../../../rows/types/declared-types.ts'
import { hasToJson, textOf } from '../json-text.ts'

/** Infers the type of one column from its values. */

/** `whole` means safe integers, which also fit a bigint column, and `text` objects whose `toJSON` returns a string. */
export type ScalarKind = keyof typeof TYPES

/** Null: no value has been seen yet. A list has the child `item`, and a map `key` and `value`. */
export type ColumnKind =
  | ScalarKind
  | { of: 'list' | 'map' | 'struct'; children: Map<string, ColumnKind> }
  | null

const TYPES = {
  whole: 'DOUBLE',
  number: 'DOUBLE',
  float: 'FLOAT',
  bigint: 'INT64',
  boolean: 'BOOLEAN',
  string: 'STRING',
  text: 'STRING',
  date: 'TIMESTAMP',
  day: 'DATE',
  wallClock: 'TIMESTAMP_NTZ',
  wallClockNs: 'TIMESTAMP_NTZ',
  instant: 'TIMESTAMPTZ',
  instantNs: 'TIMESTAMPTZ',
  bytes: 'BYTE_ARRAY',
  object: 'JSON',
} as const

/** The kinds of `Temporal` values. Those that end in `Ns` have digits that their type lacks. */
const TEMPORAL_KINDS = new Set<ColumnKind>(['day', 'wallClock', 'wallClockNs', 'instant', 'instantNs'])

/** Beyond these limits, a value has a cycle or its keys are data. */
const NESTED = { depthMax: 32, fieldsMax: 1_000 } as const

/** Whether a row is a plain object or a class instance, as opposed to an array, Map, Date and so on. */
export function isRecord(row: unknown): row is Record<string, unknown> {
  if (typeof row !== 'object' || row === null || Array.isArray(row)) return false
  if (Object.getPrototypeOf(row) === Object.prototype) return true
  return Object.prototype.toString.call(row) === '[object Object]'
}

export function isNestedKind(kind: ColumnKind): boolean {
  return kind !== null && typeof kind === 'object'
}

export function isTemporalKind(kind: ColumnKind): boolean {
  return TEMPORAL_KINDS.has(kind)
}

/** @param temporal Otherwise `Temporal` values are text. */
export function scalarKind(value: unknown, temporal = false): ScalarKind | null {
  // V8 compiles these comparisons to tests of the value, but a `switch` to a call that makes the name of its type.
  if (typeof value === 'string') return 'string'
  if (typeof value === 'number') return Number.isSafeInteger(value) ? 'whole' : 'number'
  if (typeof value === 'bigint') return 'bigint'
  if (typeof value === 'boolean') return 'boolean'
  if (typeof value !== 'object' || value === null) return null
  if (value instanceof Date) return 'date'
  if (value instanceof Uint8Array) return 'bytes'
  if (temporal && isTemporalTime(value)) return temporalKind(value)
  return textOf(value) === undefined ? 'object' : 'text'
}

function temporalKind(value: TemporalTime): ScalarKind {
  const { sql } = temporalType(value)
  if (sql === 'date') return 'day'
  const kind = sql === 'timestamp' ? 'wallClock' : 'instant'
  return hasNanoseconds(value) ? `${kind}Ns` : kind
}

/** Widens a kind, in place, so that it holds a value with all that is nested in it. @throws TypeError past a limit */
export function withNested(
  known: ColumnKind,
  value: unknown,
  column: string,
  temporal: boolean,
  depth = 0,
): ColumnKind {
  const scalar = scalarKind(value, temporal)
  if (scalar !== 'object') return commonKind(known, scalar, column)
  const isList = Array.isArray(value) || types.isTypedArray(value) || types.isSet(value)
  const isStruct = isRecord(value) && !hasToJson(value)
  const of = isList ? 'list' : isStruct ? 'struct' : types.isMap(value) ? 'map' : undefined
  if (of === undefined) return commonKind(known, 'object', column)
  const kind = known ?? { of, children: new Map<string, ColumnKind>() }
  if (typeof kind === 'string' || kind.of !== of) return commonKind(kind, 'object', column)
  if (depth === NESTED.depthMax) throw tooComplex(column, `nested deeper than ${depth}, or cyclic`, 'JSON')
  const { children } = kind
  const add = (name: string, child: unknown): void => {
    const before = children.get(name)
    const after = withNested(before ?? null, child, column, temporal, depth + 1)
    if (after !== before) setChild(children, name, after, column)
  }
  if (value instanceof Float32Array || value instanceof Float16Array)
    children.set('item', commonKind(children.get('item') ?? null, 'float', column))
  else if (isList) for (const item of value) add('item', item)
  else if (isStruct) for (const name of Object.keys(value)) add(name, value[name])
  else if (types.isMap(value))
    for (const [key, entry] of value) {
      add('key', key)
      add('value', entry)
    }
  return kind
}

/** On a conflict the first kind wins, and the writer rejects the value that does not fit. It may change `known`. */
export function commonKind(known: ColumnKind, kind: ColumnKind, column: string): ColumnKind {
  if (known === null || kind === null || known === kind) return known ?? kind
  if (typeof known === 'object' && typeof kind === 'object' && known.of === kind.of)
    for (const [name, child] of kind.children)
      setChild(known.children, name, commonKind(known.children.get(name) ?? null, child, column), column)
  if (isTemporalKind(known) || isTemporalKind(kind)) return withTemporal(known, kind, column)
  if (known === 'text') return kind === 'string' ? kind : 'object'
  if (known === 'whole' && kind === 'bigint') return kind
  const isNumber = (each: ColumnKind): boolean => each === 'whole' || each === 'number' || each === 'float'
  return isNumber(known) && isNumber(kind) ? 'number' : known
}

/** A `Date` can stand for a day or an instant. Beside anything else, `Temporal` values count as text. */
function withTemporal(known: ColumnKind, kind: ColumnKind, column: string): ColumnKind {
  const has = (one: ScalarKind): boolean => known === one || kind === one
  if (has('wallClock') && has('wallClockNs')) return 'wallClockNs'
  if (has('instantNs') && (has('instant') || has('date'))) return 'instantNs'
  if (has('date') && has('instant')) return 'instant'
  // As an instant, a day would begin on the day before in the west. The writer refuses a `Date` that is no day.
  if (has('date') && has('day')) return 'day'
  return commonKind(isTemporalKind(known) ? 'text' : known, isTemporalKind(kind) ? 'text' : kind, column)
}

/** Whether a column is not nested, and stores values of this kind. */
export function holds(column: ColumnKind, kind: ScalarKind | null): boolean {
  if (column === null || kind === null) return true
  if (typeof column !== 'string') return false
  if (isTemporalKind(kind) && TYPES[column] === 'STRING') return true
  return column === 'object' || TYPES[column] === TYPES[kind] || (column === 'bigint' && kind === 'whole')
}

function setChild(children: Map<string, ColumnKind>, name: string, kind: ColumnKind, column: string): void {
  if (children.set(name, kind).size > NESTED.fieldsMax)
    throw tooComplex(column, `with more than ${NESTED.fieldsMax} different keys`, 'MAP(VARCHAR, …)')
}

function tooComplex(column: string, what: string, type: string): TypeError {
  return new TypeError(
    `column "${column}" has objects ${what}, so no struct is inferred: declare it, as in { types: { ${column}: '${type}' } }`,
  )
}

/** Whether a kind still lacks a value, at any depth. */
export function isOpen(kind: ColumnKind): boolean {
  if (kind === null || typeof kind === 'string') return kind === null
  return kind.children.size === 0 || kind.children.values().some(isOpen)
}

/** Without values, a column is text. Parquet has no struct without fields, so that is JSON. */
export function typeOfKind(kind: ColumnKind): string {
  if (kind === null || typeof kind === 'string') return TYPES[kind ?? 'string']
  // Only the `Date`s of a column that is not nested can change their type with the time zone of a query.
  const typeOf = (name: string): string => {
    const child = kind.children.get(name) ?? null
    return child === 'date' ? 'TIMESTAMPTZ' : typeOfKind(child)
  }
  if (kind.of === 'list') return `${typeOf('item')}[]`
  if (kind.of === 'map') return `MAP(${typeOf('key')}, ${typeOf('value')})`
  const names = [...kind.children.keys()]
  return names.length === 0 ? 'JSON' : structName(names.map(name => [name, typeOf(name)]))
}
