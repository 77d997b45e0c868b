import { folded, identifier } from '../duckdb/sql-text.ts'
import type { TableColumn } from '../sources/table-source.ts'

/** Compares the columns of a source with those of a table, for statements that do not say how to match them. */

/** The names of the columns of VALUES, and of a CSV file without a header. They say nothing about the values. */
const GENERATED_NAME = /^col(?:umn)?\d+$/

/** The columns that the table lacks. */
export function surplusOf(source: readonly TableColumn[], target: readonly string[]): TableColumn[] {
  const names = new Set(target.map(folded))
  return source.filter(({ name }) => !names.has(folded(name)))
}

/** Leaves out the implicit columns that the table lacks, unless they may have a place by position. */
export function withoutImplicit(source: readonly TableColumn[], target: readonly string[]): TableColumn[] {
  const surplus = surplusOf(source, target)
  return source.filter(
    column =>
      !(column.isImplicit && surplus.includes(column) && (column.isField || source.length > target.length)),
  )
}

/** Objects go by name if a name overlaps. A computed column that the table lacks, such as `now()`, needs its position. */
export function goesByName(source: readonly TableColumn[], target: readonly string[]): boolean {
  const surplus = surplusOf(source, target)
  return (
    surplus.every(({ isField }) => isField) && source.filter(({ isField }) => isField).length > surplus.length
  )
}

/** The position of the first column that has the name of another column of the table than the one it goes to, or -1. */
export function firstMisplaced(source: readonly TableColumn[], target: readonly string[]): number {
  const positions = new Map(target.map((name, at) => [folded(name), at]))
  // In any other place, such a name was chosen or moved by the user.
  const isGenerated = (name: string, at: number): boolean =>
    GENERATED_NAME.test(name) && Number(name.replace(/\D+/, '')) === at
  return source.findIndex(
    ({ name }, at) => (positions.get(folded(name)) ?? at) !== at && !isGenerated(name, at),
  )
}

export function positionWarning(table: string, from: string, to: string, remedy: string): string {
  const stored = `${identifier(from)} was stored in the column ${identifier(to)} of ${table}`
  return `${stored}, because columns are matched by position: ${remedy}, or write BY POSITION if that is intended`
}
