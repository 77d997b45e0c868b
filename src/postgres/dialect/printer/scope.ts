import type { Collation, MirrorColumn } from '../../../sql/serving.ts'
import { refuse } from '../refusal.ts'
import type { Node, NodeOf } from '../tree/nodes.ts'
import type { OwnTypes } from '../values/own-types.ts'
import type { Value } from '../values/value.ts'

/** A stored table or view. */
export interface DeclaredTable {
  name: string
  columns: readonly MirrorColumn[]
}

/** PostgreSQL's own objects, by OID. */
export interface BuiltIns {
  types: ReadonlyMap<number, string>
  operators: ReadonlyMap<number, string>
  functions: ReadonlyMap<number, string>
  /** The functions that return NULL if an argument is. */
  strict: ReadonlySet<number>
}

/** What all levels of a statement share. */
export interface Statement extends BuiltIns {
  tables: ReadonlyMap<number, DeclaredTable>
  /** `types` has their names too. */
  ownTypes: OwnTypes
  /** Those that do not sort by bytes, by OID. */
  collations: ReadonlyMap<number, Collation>
  /** The constants for $1, $2 and so on. */
  parameters: readonly Node[]
  aliasCount: number
  volatileCount: number
}

export interface SortKey {
  sql: string
  /** Such as `DESC NULLS FIRST`. */
  direction: string
}

/** A translated query. Its columns are named c1, c2 and so on. */
export interface Relation {
  sql: string
  columns: readonly Value[]
  /** The columns by which PostgreSQL's rows would be sorted. They may be additional ones. */
  order: readonly SortKey[]
}

/** An item of FROM. */
export interface Range {
  alias: string
  columns: readonly Value[]
  order: readonly SortKey[]
  /** Its whole row is used after an outer join, so it needs a column that is never NULL. */
  needsMarker: boolean
}

/** One level of a query. */
export interface Scope {
  statement: Statement
  query: NodeOf<'QUERY'>
  parent: Scope | undefined
  /** By their position in the query's range table, from 1. */
  ranges: Map<number, Range>
  ctes: Map<string, Relation>
  /** The references to its columns that have been printed. The copies of a scope share it. */
  references: { count: number }
  /** A grouped expression must have the same text in each place. */
  groupKeys: Map<Node, Value>
  /** The operand of a simple CASE, or the item of an array that is being cast. */
  placeholder?: Value | undefined
  /** The columns of the subquery with which an expression compares. */
  subqueryColumns?: readonly Value[]
  /** Expressions and queries contain each other, so their modules call each other through these. */
  printValue: (node: Node, scope: Scope) => Value
  printQuery: (query: NodeOf<'QUERY'>, parent: Scope, use: QueryUse) => Relation
}

/** A `result` has only its own columns, and is sorted. A `table` leaves that to its reader, and adds the columns for it. */
export type QueryUse = 'result' | 'table'

export function print(node: Node, scope: Scope): Value {
  return scope.printValue(node, scope)
}

export function outerScope(scope: Scope, levels: number): Scope {
  return levels === 0 ? scope : outerScope(scope.parent!, levels - 1)
}

/**
 * Prints a subquery or an item of FROM. If that uses the scope's columns, DuckDB runs it once for each of their distinct
 * values, so equal rows would share the result of a volatile call.
 */
export function nested(scope: Scope, printRelation: () => Relation): Relation {
  const { volatileCount } = scope.statement
  const { count } = scope.references
  const relation = printRelation()
  if (scope.statement.volatileCount > volatileCount && scope.references.count > count)
    refuse(
      'a volatile function such as random() in a correlated subquery or LATERAL',
      'call it in the outer query. To pick a random match, join and use DISTINCT ON (key) with ORDER BY key, random()',
    )
  return relation
}

export function newAlias({ statement }: Scope): string {
  return `__r${++statement.aliasCount}`
}

/** The only types without a name are the rows of tables. */
export function typeName(oid: number, { statement }: Scope): string {
  return statement.types.get(oid) ?? 'record'
}

/** Empty if there are no items. */
export function clause(keywords: string, items: readonly (Value | string | undefined)[]): string {
  const present = items.filter(each => each !== undefined)
  return present.length === 0 ? '' : ` ${keywords} ${present.join(', ')}`
}
