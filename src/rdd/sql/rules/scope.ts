import { folded } from '../../duckdb/sql-text.ts'
import type { Column } from '../../plan/fragment.ts'
import type { Relation } from '../steps/relation.ts'
import type { View } from '../steps/step.ts'
import { column } from '../syntax/nodes.ts'
import { ownExpressions, rewritten, type BaseTable, type Expression } from '../syntax/tree.ts'

/** One place in a query that reads a table. */
export interface Occurrence extends View {
  table: BaseTable
  relation: Relation
  /** Rows that fail one of these do not matter to the query. `own` names the columns as the table does. */
  conditions: { conjunct: Expression; own: Expression }[]
}

/** A column of a table, from which values come unchanged or as NULL. */
export interface Origin {
  occurrence: Occurrence
  column: Column
}

/** An item of FROM that is no join. */
export interface Leaf {
  alias: string
  /** By folded name; undefined for those that are computed. */
  columns: ReadonlyMap<string, Origin | undefined>
  /** It may have other columns, too. */
  isOpen: boolean
}

/** What names mean in one place of a query. */
export interface Scope {
  leaves: readonly Leaf[]
  /** Columns of USING, which two leaves share. */
  merged: ReadonlyMap<string, Origin | undefined>
  /** Names that a SELECT has given, and that hide those further out. */
  aliases?: ReadonlySet<string>
  outer?: Scope | undefined
}

export function isSameOrigin(a: Origin | undefined, b: Origin | undefined): boolean {
  return a !== undefined && a.occurrence === b?.occurrence && a.column.name === b.column.name
}

/** The column that an expression is, where that is certain. The query is known to bind, so no name is ambiguous. */
export function originOf(
  expression: Expression | null | undefined,
  scope: Scope | undefined,
): Origin | undefined {
  const [first, second, third] = expression?.column_names?.map(folded) ?? []
  if (scope === undefined || first === undefined || third !== undefined) return undefined
  if (second === undefined && scope.merged.has(first)) return scope.merged.get(first)
  const name = second ?? first
  const having = scope.leaves.filter(
    leaf => leaf.columns.has(name) && (second === undefined || leaf.alias === first),
  )
  if (having.length > 0) return having.length === 1 ? having[0]!.columns.get(name) : undefined
  const mayBeHere =
    scope.aliases?.has(first) === true ||
    scope.leaves.some(leaf => leaf.isOpen || leaf.alias === first || leaf.columns.has(first))
  return mayBeHere ? undefined : originOf(expression, scope.outer)
}

const PLAIN_CLASSES = new Set([
  'COLUMN_REF',
  'CONSTANT',
  'FUNCTION',
  'CAST',
  'COMPARISON',
  'CONJUNCTION',
  'OPERATOR',
  'BETWEEN',
  'CASE',
  'TYPE',
])

/** `x.lower()` hides a column in the place of a schema. */
export function isMethodCall({ schema = '' }: Expression): boolean {
  return schema !== '' && schema !== 'main'
}

/** The same expression over the one table that all its columns come from. Undefined when there is no such table. */
export function overOneTable(
  expression: Expression,
  scope: Scope,
): { occurrence: Occurrence; own: Expression } | undefined {
  const parts = ownExpressions(expression)
  if (parts.some(each => !PLAIN_CLASSES.has(each.class) || isMethodCall(each))) return undefined
  const owners = new Set(
    parts.filter(each => each.class === 'COLUMN_REF').map(each => originOf(each, scope)?.occurrence),
  )
  const [occurrence] = owners
  if (occurrence === undefined || owners.size > 1) return undefined
  const own = rewritten(expression, each => {
    const origin = originOf(each, scope)
    return origin && column(origin.column.name)
  })
  return { occurrence, own }
}
