import { folded } from '../duckdb/sql-text.ts'
import type { Expression } from '../parser/tree.ts'
import { derived, nested, stepToField, subscript, type ValueLineage } from './flows.ts'

/** A column of a query, or of an item of FROM. */
export interface Column {
  /** It is folded, and empty if only DuckDB knows it, as for `max(x)`. */
  name: string
  value: ValueLineage
  /** It may be absent or stand for several, as with `COLUMNS('a.*')`, so the later columns have unknown positions. */
  isUncertain?: boolean
  /** The table that it comes from through `*` alone. */
  expandedTable?: string | undefined
}

/** What a FROM clause offers. */
export interface Inputs {
  /** Those of `*`. */
  columns: readonly Column[]
  /** By their folded aliases. */
  tables: ReadonlyMap<string, readonly Column[]>
}

/** The names that an expression sees. */
export interface Scope extends Inputs {
  /** The items of the SELECT list. Columns of FROM hide them. */
  aliases?: readonly Column[]
  /** The column that `COLUMNS(…)` stands for, in one copy of the expression around it. */
  starColumn?: { stars: readonly Expression[]; value: ValueLineage }
  outer: Scope | undefined
}

/** A scope in which these names hide all others. */
export function scopeWith(columns: readonly Column[], outer: Scope): Scope {
  return { columns, tables: new Map(), outer, ...(outer.starColumn && { starColumn: outer.starColumn }) }
}

/** Resolves `column`, `table.column` or `table`, which fields may follow. */
export function resolveName(written: readonly string[], innermost: Scope): ValueLineage {
  const [first = '', ...rest] = written.map(folded)
  const fieldsOf = (value: ValueLineage, names: string[]): ValueLineage => names.reduce(subscript, value)
  const searched: (readonly Column[])[] = []
  for (let scope: Scope | undefined = innermost; scope !== undefined; scope = scope.outer) {
    const table = scope.tables.get(first)
    const qualified = table && findColumn(table, rest[0])
    if (qualified !== undefined) return fieldsOf(qualified.value, rest.slice(1))
    const column = findColumn(scope.columns, first)
    if (column !== undefined) return fieldsOf(column.value, rest)
    if (table !== undefined && rest.length === 0) return rowOf(table)
    const item = findColumn(scope.aliases ?? [], first)
    if (item !== undefined) return fieldsOf(item.value, rest)
    // DuckDB's `alias.x` names an item whatever hides it.
    const hidden = first === 'alias' ? findColumn(scope.aliases ?? [], rest[0]) : undefined
    if (hidden !== undefined) return fieldsOf(hidden.value, rest.slice(1))
    searched.push(...scope.tables.values())
  }
  // DuckDB has made up the name of the column, or that of its table.
  return unknownOf(searched.flat().filter(({ name }) => name === '' || rest.includes(name)))
}

function rowOf(columns: readonly Column[]): ValueLineage {
  return columns.flatMap(({ name, value }, at) => nested(stepToField(name, at), value))
}

export function findColumn(columns: readonly Column[], name: string | undefined): Column | undefined {
  return name ? columns.find(column => column.name === name) : undefined
}

/** A name that no column is known to have may be that of any column without one. */
export function valueNamed(columns: readonly Column[], name: string): ValueLineage {
  return findColumn(columns, folded(name))?.value ?? unknownOf(columns.filter(each => each.name === ''))
}

export function valueAt(columns: readonly Column[], position: number): ValueLineage {
  const known = certainCount(columns)
  return position < known ? (columns[position]?.value ?? []) : unknownOf(columns.slice(known))
}

/** The number of columns whose positions are known. */
export function certainCount(columns: readonly Column[]): number {
  const first = columns.findIndex(({ isUncertain }) => isUncertain)
  return first < 0 ? columns.length : first
}

/** Stands for any number of columns, of which each may be any of these. */
export function unknownColumns(columns: readonly Pick<Column, 'value'>[]): Column {
  return { name: '', value: unknownOf(columns), isUncertain: true }
}

function unknownOf(columns: readonly Pick<Column, 'value'>[]): ValueLineage {
  return derived('unknown', valuesOf(columns))
}

export function valuesOf(columns: readonly Pick<Column, 'value'>[]): ValueLineage[] {
  return columns.map(({ value }) => value)
}

/** Applies a list of names, as in `t(a, b)`. */
export function renamed(columns: readonly Column[], names: readonly string[]): readonly Column[] {
  if (names.length === 0) return columns
  const known = certainCount(columns)
  const others = columns.slice(Math.min(names.length, known))
  return [
    ...names.map((name, at) => ({ name: folded(name), value: valueAt(columns, at) })),
    ...others.map(column => ({ ...column, expandedTable: undefined })),
  ]
}

/** Finds the columns that DuckDB has described: by their positions from either end where those are known, or else by name. */
export function matched(columns: readonly Column[], names: readonly string[]): Column[] {
  const leading = certainCount(columns)
  const trailing = certainCount(columns.toReversed())
  // An `unnest` of an unknown type was taken for that of a list.
  const isMiscounted = leading === columns.length && columns.length !== names.length
  const others = isMiscounted ? columns : columns.slice(leading, columns.length - trailing)
  return names.map((name, at) => {
    if (!isMiscounted && at < leading) return columns[at]!
    if (!isMiscounted && names.length - at <= trailing) return columns.at(at - names.length)!
    const unnamed = others.filter(each => each.name === '')
    return findColumn(others, folded(name)) ?? unknownColumns(unnamed.length > 0 ? unnamed : others)
  })
}
