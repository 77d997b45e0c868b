import type { DataType, TypedColumn } from '../../../../rows/types/data-type.ts'
import type { ColumnTypes } from '../../../../rows/types/declared-types.ts'
import { isTemporalKind, type ColumnKind } from './column-kinds.ts'

/** Settles the inferred columns of `Temporal` values, once all rows have been seen. */

type Seen = { columns: [name: string, kind: ColumnKind][] }

/** The columns to which a write adds rows. They are looked up only for `Temporal` values, arrays and objects. */
export type StoredColumnsOf = () => Promise<readonly TypedColumn[]>

export function hasTemporalColumns({ columns }: Seen): boolean {
  return columns.some(([, kind]) => hasKind(kind, isTemporalKind))
}

/**
 * Keeps the values as text where the destination holds text, in which they must be spelled like the rows before. Warns
 * of the other columns if they lose digits.
 */
export function withStoredText<Schema extends Seen>(
  seen: Schema,
  stored: readonly TypedColumn[],
  declared: ColumnTypes,
  warn: (text: string) => void,
): Schema {
  const columns = seen.columns.map(([name, kind]): [string, ColumnKind] => [
    name,
    fitted(kind, typeNamed(stored, name)),
  ])
  for (const [name, kind] of columns)
    if (
      !Object.hasOwn(declared, name) &&
      hasKind(kind, each => each === 'instantNs' || each === 'wallClockNs')
    )
      warn(
        `column "${name}" has Temporal values with nanoseconds, which are rounded down to microseconds. To accept that, ` +
          `call round('microsecond') on them, or declare the column's type with the option types; VARCHAR keeps all digits`,
      )
  return { ...seen, columns }
}

function fitted(kind: ColumnKind, stored: DataType | undefined): ColumnKind {
  if (kind === null || stored === undefined) return kind
  const isText = stored.kind === 'text' || stored.kind === 'json'
  if (typeof kind === 'string') return isText && isTemporalKind(kind) ? 'text' : kind
  const children = kind.children
    .entries()
    .map(([name, child]) => [name, fitted(child, isText ? stored : partOf(stored, name))] as const)
  return { of: kind.of, children: new Map(children) }
}

export function partOf(type: DataType, child: string): DataType | undefined {
  if (type.kind === 'list') return type.item
  if (type.kind === 'map') return child === 'key' ? type.key : type.value
  return type.kind === 'struct' ? typeNamed(type.fields, child) : undefined
}

export function typeNamed(columns: readonly TypedColumn[], name: string): DataType | undefined {
  return columns.find(each => each.name.toLowerCase() === name.toLowerCase())?.type
}

export function hasKind(kind: ColumnKind, test: (kind: ColumnKind) => boolean): boolean {
  if (kind === null || typeof kind === 'string') return test(kind)
  return kind.children.values().some(child => hasKind(child, test))
}
