import { types } from 'node:util'
import { orUndefined } from '../../../../base/fallbacks.ts'
import { isScalar, type DataType } from '../../../../rows/types/data-type.ts'
import { writtenText } from '../json-values.ts'
import {
  commonKind,
  holds,
  isRecord,
  isTemporalKind,
  scalarKind,
  withNested,
  type ColumnKind,
} from './column-kinds.ts'
import { hasKind, partOf } from './temporal-columns.ts'

/** Without the option `nested`, a column of arrays or objects is JSON if no list, struct or map holds all its values. */

/** The empty name, `__proto__`, and names with NUL or half of a surrogate pair. */
const UNFIT_NAME = /^(?:__proto__)?$|[\0\p{Surrogate}]/u

/** Like `withNested`, with JSON in place of a conflict or an error. */
export function withNestedOrJson(known: ColumnKind, value: unknown, column: string): ColumnKind {
  const scalar = scalarKind(value, true)
  if (scalar === null) return known
  if (typeof known === 'string' || (known === null && scalar !== 'object'))
    return commonKind(known, scalar, column)
  if (writtenText(value) !== undefined) return 'object'
  const kind = orUndefined(() => withNested(known, value, column, true))
  return kind !== undefined && holdsValue(kind, value) ? kind : 'object'
}

/** Like `commonKind`, with JSON in place of a conflict or an error. */
export function commonOrJson(known: ColumnKind, kind: ColumnKind, column: string): ColumnKind {
  if (known === null || typeof known === 'string') return commonKind(known, kind, column)
  const common = orUndefined(() => commonKind(known, kind, column))
  return common !== undefined && holdsKind(common, kind) ? common : 'object'
}

/** @param kind Has been widened for the value. */
function holdsValue(kind: ColumnKind, value: unknown): boolean {
  const scalar = scalarKind(value, true)
  if (scalar === null) return typeof value !== 'function' && typeof value !== 'symbol'
  if (typeof value === 'bigint' && BigInt.asIntN(64, value) !== value) return false
  if (scalar !== 'object') return holdsKind(kind, scalar)
  if (kind === null || typeof kind === 'string') return false
  const child = (name: string): ColumnKind => kind.children.get(name) ?? null
  if (kind.of === 'struct')
    return isRecord(value) && Object.keys(value).every(name => holdsValue(child(name), value[name]))
  if (kind.of === 'map')
    return (
      types.isMap(value) &&
      value
        .entries()
        .every(([key, entry]) => holdsValue(child('key'), key) && holdsValue(child('value'), entry))
    )
  const item = child('item')
  if (value instanceof Float32Array || value instanceof Float16Array) return holdsKind(item, 'float')
  if (!Array.isArray(value) && !types.isTypedArray(value) && !types.isSet(value)) return false
  for (const each of value) if (!holdsValue(item, each)) return false
  return true
}

function holdsKind(column: ColumnKind, kind: ColumnKind): boolean {
  if (kind === null) return true
  if (column === null || column === 'object') return false
  if (typeof kind === 'string')
    return (
      holds(column, kind) ||
      (kind === 'float' && column === 'number') ||
      (kind === 'date' && isTemporalKind(column))
    )
  if (typeof column === 'string' || column.of !== kind.of) return false
  return kind.children.entries().every(([name, child]) => holdsKind(column.children.get(name) ?? null, child))
}

/**
 * Why a column of arrays or objects is JSON, if it is: because the destination takes it so, or because of its shapes.
 * @param stored The destination's column of that name.
 * @param isStoredAsIs No query computes with it on the way there.
 */
export function reasonForJson(
  kind: ColumnKind,
  stored: DataType | undefined,
  isStoredAsIs: boolean,
): 'stored' | 'mixed' | undefined {
  if (stored?.kind === 'json' || (stored?.kind === 'text' && isStoredAsIs)) return 'stored'
  if (stored !== undefined && !isScalar(stored) && needsParsing(kind, stored)) return 'stored'
  return kind === 'object' || !hasFitNames(kind) ? 'mixed' : undefined
}

/** Whether SQL and Parquet can name and tell apart the fields of all structs in a kind. */
function hasFitNames(kind: ColumnKind): boolean {
  if (kind === null || typeof kind === 'string') return true
  const names = [...kind.children.keys()]
  return (
    !names.some(name => UNFIT_NAME.test(name)) &&
    new Set(names.map(name => name.toLowerCase())).size === names.length &&
    kind.children.values().every(hasFitNames)
  )
}

/**
 * Whether values reach a stored list, struct or map only as JSON, as objects do a MAP. JSON would turn bytes into base64,
 * so values with bytes never take that way.
 */
function needsParsing(kind: ColumnKind, stored: DataType): boolean {
  return kind === 'object' || (!hasShapeOf(kind, stored) && !hasKind(kind, each => each === 'bytes'))
}

function hasShapeOf(kind: ColumnKind, stored: DataType | undefined): boolean {
  if (kind === null || stored === undefined) return true
  // As text, a nested `Date` must be spelled as JSON spells it.
  if (typeof kind === 'string') return kind !== 'date' || stored.kind !== 'text'
  return (
    kind.of === stored.kind &&
    kind.children.entries().every(([name, child]) => hasShapeOf(child, partOf(stored, name)))
  )
}
