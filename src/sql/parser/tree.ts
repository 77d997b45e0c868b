import type { DataType } from '../../rows/types/data-type.ts'
import { parseSqlType } from '../../rows/types/duckdb-types.ts'

/** The subset of DuckDB's syntax tree that the planner uses. Copies preserve the undeclared fields. */

interface TypeNode {
  id: string
  type_info: unknown
}

export type ComparisonType =
  | `COMPARE_${'EQUAL' | 'NOTEQUAL' | 'DISTINCT_FROM' | 'NOT_DISTINCT_FROM'}`
  | `COMPARE_${'LESSTHAN' | 'GREATERTHAN'}${'' | 'OREQUALTO'}`

type OperatorType =
  | `OPERATOR_${'NOT' | 'IS_NULL' | 'IS_NOT_NULL' | 'COALESCE' | 'TRY' | 'UNPACK'}`
  | `COMPARE_${'IN' | 'NOT_IN'}`
  | `ARRAY_${'EXTRACT' | 'SLICE' | 'CONSTRUCTOR'}`
  | 'STRUCT_EXTRACT'
  | 'GROUPING_FUNCTION'

interface CallFields {
  function_name: string
  /** Of `x.lower()`, the schema is `x`. */
  schema: string
  catalog: string
  children: Expression[]
  distinct: boolean
}

interface QualifiedColumn {
  table: string
  column: string
}

/** The fields of each class of expression that the parser produces. */
interface ExpressionFields {
  BETWEEN: { type: 'COMPARE_BETWEEN'; input: Expression; lower: Expression; upper: Expression }
  CASE: {
    type: 'CASE_EXPR'
    case_checks: { when_expr: Expression; then_expr: Expression }[]
    else_expr: Expression
  }
  CAST: { type: 'OPERATOR_CAST'; child: Expression; cast_type: TypeNode; try_cast: boolean }
  COLLATE: { type: 'COLLATE'; child: Expression; collation: string }
  COLUMN_REF: { type: 'COLUMN_REF'; column_names: string[] }
  COMPARISON: { type: ComparisonType; left: Expression; right: Expression }
  CONJUNCTION: { type: 'CONJUNCTION_AND' | 'CONJUNCTION_OR'; children: Expression[] }
  CONSTANT: { type: 'VALUE_CONSTANT'; value: { type: TypeNode; is_null: boolean; value?: unknown } }
  DEFAULT: { type: 'VALUE_DEFAULT' }
  FUNCTION: CallFields & {
    type: 'FUNCTION'
    is_operator: boolean
    export_state: boolean
    filter: Expression | null
    order_bys: { type: 'ORDER_MODIFIER'; orders: Order[] }
  }
  /** `lhs` holds the parameters. JSON's `->` also parses as a lambda. */
  LAMBDA: { type: 'LAMBDA'; lhs: Expression; expr: Expression; syntax_type?: string }
  OPERATOR: { type: OperatorType; children: Expression[] }
  PARAMETER: { type: 'VALUE_PARAMETER'; identifier: string }
  /** `#1` has the index 1. */
  POSITIONAL_REFERENCE: { type: 'POSITIONAL_REFERENCE'; index: number }
  STAR: {
    type: 'STAR'
    relation_name: string
    /** Whether this is `COLUMNS(…)`, whose pattern, list or lambda is `expr`. */
    columns: boolean
    expr: Expression | null
    exclude_list: string[]
    qualified_exclude_list: QualifiedColumn[]
    replace_list: { key: string; value: Expression }[]
    rename_list: { key: QualifiedColumn; value: string }[]
  }
  SUBQUERY: {
    type: 'SUBQUERY'
    subquery: { node: Query }
    subquery_type: 'SCALAR' | 'EXISTS' | 'ANY'
    /** The left side of IN or ANY. */
    child: Expression | null
    comparison_type: ComparisonType | 'INVALID'
  }
  WINDOW: CallFields & {
    type: `WINDOW_${string}`
    partitions: Expression[]
    orders: Order[]
    arg_orders: Order[]
    filter_expr: Expression | null
    /** The ends of the frame are names such as UNBOUNDED_PRECEDING. */
    start: string
    end: string
    start_expr: Expression | null
    end_expr: Expression | null
    exclude_clause: string
    /** The second and third arguments of lag and lead. */
    offset_expr: Expression | null
    default_expr: Expression | null
    ignore_nulls: boolean
  }
}

type ExpressionClass = keyof ExpressionFields

interface ExpressionBase<Class> {
  class: Class
  alias: string
  /** The offset in the text, in bytes. Only `Binder.parseAsWritten` keeps it. */
  query_location?: number
}

/** The expressions of some classes, such as `ExpressionOf<'FUNCTION' | 'WINDOW'>`. */
export type ExpressionOf<Class extends ExpressionClass> = {
  [Each in Class]: ExpressionBase<Each> & ExpressionFields[Each]
}[Class]

/** A union that `class` discriminates. */
export type Expression = ExpressionOf<ExpressionClass>

export type FunctionCall = ExpressionOf<'FUNCTION'>
export type WindowCall = ExpressionOf<'WINDOW'>

export interface Order {
  type: string
  null_order: string
  expression: Expression
}

export type Modifier =
  | { type: 'DISTINCT_MODIFIER'; distinct_on_targets: Expression[] }
  | { type: 'ORDER_MODIFIER'; orders: Order[] }
  | {
      type: 'LIMIT_MODIFIER' | 'LEGACY_LIMIT_PERCENT_MODIFIER'
      limit: Expression | null
      offset: Expression | null
    }

export interface Sample {
  sample_size: { value: unknown }
  is_percentage: boolean
  method: 'System' | 'Bernoulli' | 'Reservoir'
  /** −1 for none. */
  seed: unknown
}

interface FromBase {
  alias: string
  sample: Sample | null
}

export interface BaseTable extends FromBase {
  type: 'BASE_TABLE'
  table_name: string
  schema_name: string
  catalog_name: string
  column_name_alias: string[]
}

export interface Join extends FromBase {
  type: 'JOIN'
  left: From
  right: From
  condition: Expression | null
  join_type: string
  ref_type: string
  using_columns: string[]
  /** False for CROSS JOIN, and else absent. Only `Binder.parseAsWritten` keeps it. */
  is_implicit?: boolean
}

export interface DerivedTable extends FromBase {
  type: 'SUBQUERY'
  subquery: { node: Query }
  column_name_alias: string[]
}

/** An UNPIVOT has no aggregates. */
export interface Pivot extends FromBase {
  type: 'PIVOT'
  source: From
  aggregates: Expression[]
  /** The value columns of an UNPIVOT. */
  unpivot_names: string[]
  pivots: {
    pivot_expressions: Expression[]
    /** The name column of an UNPIVOT. */
    unpivot_names: string[]
    entries: { values: { value?: unknown }[]; star_expr: Expression | null; alias: string }[]
  }[]
  groups: string[]
  column_name_alias: string[]
}

export type From =
  | BaseTable
  | Join
  | DerivedTable
  | Pivot
  | (FromBase & {
      type: 'TABLE_FUNCTION'
      function: FunctionCall
      with_ordinality?: string
      column_name_alias?: string[]
    })
  | (FromBase & { type: 'SHOW_REF'; show_type: string; query: Query | null })
  | (FromBase & { type: 'EXPRESSION_LIST'; values: Expression[][] })
  | (FromBase & { type: 'EMPTY' })

interface QueryBase {
  modifiers: Modifier[]
  cte_map: {
    map: { key: string; value: { aliases: string[]; query: { node: Query }; materialized?: string } }[]
  }
}

export interface Select extends QueryBase {
  type: 'SELECT_NODE'
  select_list: Expression[]
  from_table: From
  where_clause: Expression | null
  group_expressions: Expression[]
  group_sets: number[][]
  /** FORCE_AGGREGATES: GROUP BY ALL. */
  aggregate_handling: 'STANDARD_HANDLING' | 'FORCE_AGGREGATES'
  having: Expression | null
  qualify: Expression | null
  sample: Sample | null
}

export interface SetOperation extends QueryBase {
  type: 'SET_OPERATION_NODE'
  setop_type: 'UNION' | 'UNION_BY_NAME' | 'EXCEPT' | 'INTERSECT'
  setop_all: boolean
  left: Query
  right: Query
}

interface RecursiveCte extends QueryBase {
  type: 'RECURSIVE_CTE_NODE'
  cte_name: string
  aliases: string[]
  union_all: boolean
  left: Query
  right: Query
  key_targets: Expression[]
}

export type Query = Select | SetOperation | RecursiveCte

export function isExpression(node: object): node is Expression {
  return 'class' in node
}

export function isQuery(node: object): node is Query {
  return 'cte_map' in node
}

export function isFrom(node: object): node is From {
  return 'sample' in node && 'alias' in node
}

/** Excludes the `JSON.rawJSON` objects that hold exact numbers. */
function isNode(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !('rawJSON' in value)
}

/** Visits each node in pre-order. Returning false skips the node's children. */
export function walk(tree: unknown, visit: (node: object) => boolean | void): void {
  if (Array.isArray(tree)) for (const item of tree) walk(item, visit)
  else if (isNode(tree) && visit(tree) !== false) {
    // This takes less than half the time of Object.values.
    for (const key in tree) if (typeof tree[key] === 'object') walk(tree[key], visit)
  }
}

function nodesIn<Node extends object>(tree: unknown, is: (node: object) => node is Node): Node[] {
  const found: Node[] = []
  walk(tree, node => {
    if (is(node)) found.push(node)
    // The value and the type of a constant are two thirds of a long list's tree.
    return !isExpression(node) || node.class !== 'CONSTANT'
  })
  return found
}

/** All expressions and their parts, including those of subqueries. */
export function expressionsIn(tree: unknown): Expression[] {
  return nodesIn(tree, isExpression)
}

export function queriesIn(tree: unknown): Query[] {
  return nodesIn(tree, isQuery)
}

/** All tables, joins, derived tables and table functions. */
export function fromsIn(tree: unknown): From[] {
  return nodesIn(tree, isFrom)
}

export function tablesIn(tree: unknown): BaseTable[] {
  return fromsIn(tree).filter(from => from.type === 'BASE_TABLE')
}

/** All expressions and their parts, but not those of subqueries. */
export function ownExpressions(tree: unknown): Expression[] {
  const found: Expression[] = []
  walk(tree, node => {
    if (isExpression(node)) found.push(node)
    return !isQuery(node)
  })
  return found
}

/** The subqueries among `ownExpressions`. */
export function subqueriesIn(tree: unknown): ExpressionOf<'SUBQUERY'>[] {
  return ownExpressions(tree).filter(each => each.class === 'SUBQUERY')
}

/** A deep copy, substituting each node for which `replace` returns a value. */
export function copied<Tree>(
  tree: Tree,
  replace: (node: object) => object | undefined = () => undefined,
): Tree {
  const copy = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(copy)
    if (!isNode(value)) return value
    const made = replace(value)
    if (made !== undefined) return made
    const fields: Record<string, unknown> = { ...value }
    for (const key in fields) fields[key] = copy(fields[key])
    return fields
  }
  return copy(tree) as Tree
}

/** A copy with expressions replaced. It does not enter subqueries, where names may resolve differently. */
export function rewritten<Tree>(
  tree: Tree,
  replace: (expression: Expression) => Expression | undefined,
): Tree {
  return copied(tree, node => {
    if (!isExpression(node)) return isQuery(node) ? node : undefined
    const made = replace(node)
    return made && { ...made, alias: node.alias }
  })
}

/** Overwrites a node in place, so that all references to it see the replacement. */
export function replaceNode(node: object, other: object): void {
  for (const key of Object.keys(node)) Reflect.deleteProperty(node, key)
  Object.assign(node, other)
}

/** Whether DuckDB's JSON for some types has a scalar of this kind, at any depth. */
export function mentionsKind(types: unknown, kind: DataType['kind']): boolean {
  let isFound = false
  walk(types, node => {
    if (!('id' in node) || typeof node.id !== 'string') return
    // The digits of a decimal are not part of its id.
    isFound ||= (node.id === 'DECIMAL' ? 'decimal' : parseSqlType(node.id).kind) === kind
  })
  return isFound
}
