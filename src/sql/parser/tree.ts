import type { DataType } from '../../rows/types/data-type.ts'
import { parseSqlType } from '../../rows/types/duckdb-types.ts'

/** The subset of DuckDB's syntax tree that the planner uses. Copies preserve the undeclared fields. */

export interface Expression {
  class: string
  type: string
  alias: string
  /** COLUMN_REF */
  column_names?: string[]
  /** FUNCTION and WINDOW. Of `x.lower()`, the schema is `x`. */
  function_name?: string
  schema?: string
  catalog?: string
  children?: Expression[]
  is_operator?: boolean
  distinct?: boolean
  export_state?: boolean
  filter?: Expression | null
  order_bys?: { orders: Order[] }
  /** WINDOW. The ends of its frame are names such as UNBOUNDED_PRECEDING. */
  partitions?: Expression[]
  orders?: Order[]
  arg_orders?: Order[]
  filter_expr?: Expression | null
  start?: string
  end?: string
  start_expr?: Expression | null
  end_expr?: Expression | null
  exclude_clause?: string
  /** Set for lag and lead. */
  offset_expr?: Expression | null
  ignore_nulls?: boolean
  /** COMPARISON */
  left?: Expression
  right?: Expression
  /** BETWEEN */
  input?: Expression
  lower?: Expression
  upper?: Expression
  /** SUBQUERY */
  subquery?: { node: Query }
  subquery_type?: 'SCALAR' | 'EXISTS' | 'ANY'
  comparison_type?: string
  child?: Expression | null
  /** CONSTANT */
  value?: { type: { id: string; type_info: unknown }; is_null: boolean; value?: unknown }
  /** CAST */
  cast_type?: { id: string; type_info: unknown }
  try_cast?: boolean
  /** CASE */
  case_checks?: { when_expr: Expression; then_expr: Expression }[]
  else_expr?: Expression
  /** STAR */
  relation_name?: string
  columns?: boolean
  exclude_list?: string[]
  qualified_exclude_list?: { table: string; column: string }[]
  replace_list?: { key: string; value: Expression }[]
  rename_list?: unknown[]
  expr?: Expression | null
  /** The parameters of a LAMBDA. */
  lhs?: Expression
}

export interface Order {
  type: string
  null_order: string
  expression: Expression
}

export type Modifier =
  | { type: 'DISTINCT_MODIFIER'; distinct_on_targets: Expression[] }
  | { type: 'ORDER_MODIFIER'; orders: Order[] }
  | { type: 'LIMIT_MODIFIER' | 'LIMIT_PERCENT_MODIFIER'; limit: Expression | null; offset: Expression | null }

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
  pivots: { pivot_expressions: Expression[]; entries: { values: { value?: unknown }[] }[] }[]
  groups: string[]
  column_name_alias: string[]
}

export type From =
  | BaseTable
  | Join
  | DerivedTable
  | Pivot
  | (FromBase & { type: 'TABLE_FUNCTION'; function: Expression; column_name_alias?: string[] })
  | (FromBase & { type: 'SHOW_REF'; show_type: string; query: Query | null })
  | (FromBase & { type: 'EMPTY' | 'EXPRESSION_LIST' })

interface QueryBase {
  modifiers: Modifier[]
  cte_map: { map: { key: string; value: { aliases: string[]; query: { node: Query } } }[] }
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

export type Query =
  | Select
  | SetOperation
  | (QueryBase & { type: 'RECURSIVE_CTE_NODE'; cte_name: string; key_targets?: Expression[] })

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
function isNode(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !('rawJSON' in value)
}

/** Visits each node in pre-order. Returning false skips the node's children. */
export function walk(tree: unknown, visit: (node: object) => boolean | void): void {
  if (!isNode(tree) || (!Array.isArray(tree) && visit(tree) === false)) return
  for (const child of Object.values(tree)) walk(child, visit)
}

function nodesIn<Node extends object>(tree: unknown, is: (node: object) => node is Node): Node[] {
  const found: Node[] = []
  walk(tree, node => void (is(node) && found.push(node)))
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
    if ('id' in node && typeof node.id === 'string') isFound ||= parseSqlType(node.id).kind === kind
  })
  return isFound
}
