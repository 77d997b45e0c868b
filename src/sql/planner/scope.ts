import type { TypedColumn } from '../../rows/types/data-type.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { Relation } from './steps/relation.ts'
import type { View } from './steps/step.ts'
import { column, columnPath, nameParts } from '../parser/nodes.ts'
import { ownExpressions, rewritten, type BaseTable, type Expression } from '../parser/tree.ts'
import { isMethodCall, withoutMethodCalls } from '../parser/rewrites/method-calls.ts'

/**
 * Resolves names and expressions to the table that they come from, where that is certain.
 *
 *   SELECT … FROM (SELECT price * 2 AS p FROM t) d WHERE d.p + 1 > 9
 *
 *   `d.p + 1` is the term `price * 2 + 1` of t
 */

/** One reference to a table in a query. */
export interface TableOccurrence extends View {
  table: BaseTable
  relation: Relation
  /** Predicates that can be pushed into the scan. `overTable` uses the table's column names. */
  conditions: { conjunct: Expression; overTable: Expression }[]
}

/** The table column that a value comes from, unchanged or replaced by the NULL of an outer join. */
export interface ColumnOrigin {
  occurrence: TableOccurrence
  column: TypedColumn
}

/** Like `ColumnOrigin`, for an expression over one row. `overTable` uses the table's column names. */
interface Computed {
  occurrence: TableOccurrence
  overTable: Expression
}

export type Term = ColumnOrigin | Computed

/** A leaf of the join tree. */
export interface Leaf {
  alias: string
  /** By folded name; undefined for those that do not come from one table. */
  columns: ReadonlyMap<string, Term | undefined>
  /** `columns` may be incomplete. */
  isOpen: boolean
}

/** The name resolution scope at one point in a query. */
export interface Scope {
  leaves: readonly Leaf[]
  /** Columns of USING, which two leaves share. */
  merged: ReadonlyMap<string, Term | undefined>
  /** Tables known not to be on the null-supplying side of an outer join. */
  linear?: readonly TableOccurrence[]
  /** Select aliases, which shadow names of outer scopes. */
  aliases?: ReadonlySet<string>
  outer?: Scope | undefined
}

export function isSameOrigin(a: ColumnOrigin | undefined, b: ColumnOrigin | undefined): boolean {
  return a !== undefined && a.occurrence === b?.occurrence && a.column.name === b.column.name
}

export function isOrigin(term: Term | undefined): term is ColumnOrigin {
  return term !== undefined && 'column' in term
}

/** Resolves an expression to a table column, if that is certain. */
export function originOf(
  expression: Expression | null | undefined,
  scope: Scope | undefined,
): ColumnOrigin | undefined {
  const term = resolved(nameParts(expression), scope)
  return isOrigin(term) ? term : undefined
}

/** The query is known to bind, so no name is ambiguous. */
function resolved(names: readonly string[], scope: Scope | undefined): Term | undefined {
  const [first, second] = names.map(folded)
  if (scope === undefined || first === undefined) return undefined
  const { leaves, merged } = scope
  const isQualified = second !== undefined && leaves.some(leaf => leaf.alias === first)
  const name = isQualified ? second : first
  const fields = names.slice(isQualified ? 2 : 1)
  const owners = leaves.filter(leaf => leaf.columns.has(name) && (!isQualified || leaf.alias === first))
  const isMerged = !isQualified && merged.has(first)
  if (isMerged || owners.length > 0) {
    const term = isMerged ? merged.get(first) : owners.length === 1 ? owners[0]!.columns.get(name) : undefined
    if (fields.length === 0) return term
    if (!isOrigin(term) || term.column.type.kind !== 'struct') return undefined
    return {
      occurrence: term.occurrence,
      overTable: columnPath([term.column.name, ...fields]),
    }
  }
  // An alias, a whole row or an unknown column of this scope would shadow the outer one.
  const mayBeHere =
    scope.aliases?.has(first) === true ||
    leaves.some(leaf => leaf.isOpen || leaf.alias === first || leaf.columns.has(first))
  return mayBeHere ? undefined : resolved(names, scope.outer)
}

/** Whether the table is known not to be null-supplied by an outer join. */
export function isPreserved(occurrence: TableOccurrence, scope: Scope | undefined): boolean {
  return (
    scope !== undefined &&
    (scope.linear?.includes(occurrence) === true || isPreserved(occurrence, scope.outer))
  )
}

/** The parts that an expression may gain from derived tables. Each one that mentions a column twice doubles them. */
const SUBSTITUTED_PARTS_MAX = 5_000

/** Undefined unless the expression is a function of one table's row. It must have no aggregate, and nothing volatile. */
export function termOf(written: Expression, scope: Scope): Term | undefined {
  const expression = withoutMethodCalls(written)
  if (expression.class === 'COLUMN_REF') return resolved(expression.column_names, scope)
  const parts = ownExpressions(expression)
  if (parts.some(each => !PLAIN_CLASSES.has(each.class) || isMethodCall(each))) return undefined
  const references = parts.filter(each => each.class === 'COLUMN_REF')
  const terms = new Map<Expression, Term | undefined>(
    references.map(each => [each, resolved(each.column_names, scope)]),
  )
  const [occurrence, ...others] = new Set([...terms.values()].map(term => term?.occurrence))
  // `coalesce(b.x, 0)` is 0 in rows that have no row of b.
  if (occurrence === undefined || others.length > 0 || !isPreserved(occurrence, scope)) return undefined
  const substituted = [...terms.values()].flatMap(term => (term && !isOrigin(term) ? term.overTable : []))
  if (ownExpressions(substituted).length > SUBSTITUTED_PARTS_MAX) return undefined
  const overTable = rewritten(expression, each => {
    const term = terms.get(each)
    return term && (isOrigin(term) ? column(term.column.name) : term.overTable)
  })
  return { occurrence, overTable: { ...overTable, alias: '' } }
}

/** These depend on one row, and their names are columns. That excludes subqueries, windows, lambdas and stars. */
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

/** Restates an expression over the single table that its columns come from. Undefined if there is no such table. */
export function overOneTable(
  expression: Expression,
  scope: Scope,
): { occurrence: TableOccurrence; overTable: Expression } | undefined {
  const parts = ownExpressions(expression)
  if (parts.some(each => !PLAIN_CLASSES.has(each.class) || isMethodCall(each))) return undefined
  const owners = new Set(
    parts.filter(each => each.class === 'COLUMN_REF').map(each => originOf(each, scope)?.occurrence),
  )
  const [occurrence] = owners
  if (occurrence === undefined || owners.size > 1) return undefined
  const overTable = rewritten(expression, each => {
    const origin = originOf(each, scope)
    return origin && column(origin.column.name)
  })
  return { occurrence, overTable }
}
