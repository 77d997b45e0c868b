import type { DataType } from '../../rows/types/data-type.ts'
import { parseSqlType } from '../../rows/types/duckdb-types.ts'
import {
  copied,
  isExpression,
  mentionsKind,
  type BaseTable,
  type Expression,
  type ExpressionOf,
  type From,
  type FunctionCall,
  type Modifier,
  type Order,
  type Query,
  type Select,
  type WindowCall,
} from './tree.ts'

/** Constructors and accessors for syntax tree nodes, in the form that DuckDB's parser produces. */

export function column(name: string): Expression {
  return columnPath([name])
}

/** A dotted reference, such as `t.item.price`. */
export function columnPath(names: string[]): Expression {
  return { class: 'COLUMN_REF', type: 'COLUMN_REF', alias: '', column_names: names }
}

export function constant(value: number | string): Expression {
  const type = { id: typeof value === 'number' ? 'INTEGER' : 'VARCHAR', type_info: null }
  return { class: 'CONSTANT', type: 'VALUE_CONSTANT', alias: '', value: { type, is_null: false, value } }
}

/** A cast of a string literal. @param type Must have no type parameters. */
export function typed(text: string, type: string): ExpressionOf<'CAST'> {
  return {
    class: 'CAST',
    type: 'OPERATOR_CAST',
    alias: '',
    child: constant(text),
    cast_type: { id: type, type_info: null },
    try_cast: false,
  }
}

export function trueLiteral(): Expression {
  return typed('t', 'BOOLEAN')
}

export function nullLiteral(): Expression {
  const value = { type: { id: 'NULL', type_info: null }, is_null: true }
  return { class: 'CONSTANT', type: 'VALUE_CONSTANT', alias: '', value }
}

export function isNullLiteral(expression: Expression): boolean {
  return expression.class === 'CONSTANT' && expression.value.is_null
}

/** Undefined for NULL, and for anything but a literal. */
export function constantValue(expression: Expression | undefined): unknown {
  return expression?.class === 'CONSTANT' ? expression.value.value : undefined
}

export function caseWhen(condition: Expression, result: Expression, otherwise: Expression): Expression {
  const checks = [{ when_expr: condition, then_expr: result }]
  return { class: 'CASE', type: 'CASE_EXPR', alias: '', case_checks: checks, else_expr: otherwise }
}

export function equality(left: Expression, right: Expression): Expression {
  return { class: 'COMPARISON', type: 'COMPARE_EQUAL', alias: '', left, right }
}

export function operation(
  type: ExpressionOf<'CONJUNCTION' | 'OPERATOR'>['type'],
  children: Expression[],
): Expression {
  return type === 'CONJUNCTION_AND' || type === 'CONJUNCTION_OR'
    ? { class: 'CONJUNCTION', type, alias: '', children }
    : { class: 'OPERATOR', type, alias: '', children }
}

export function functionCall(name: string, children: Expression[]): FunctionCall {
  return {
    class: 'FUNCTION',
    type: 'FUNCTION',
    alias: '',
    function_name: name,
    schema: '',
    catalog: '',
    children,
    filter: null,
    order_bys: { type: 'ORDER_MODIFIER', orders: [] },
    distinct: false,
    is_operator: false,
    export_state: false,
  }
}

export function isCall(expression: Expression | undefined): expression is FunctionCall | WindowCall {
  return expression?.class === 'FUNCTION' || expression?.class === 'WINDOW'
}

/** The function that an expression calls, with or without OVER, or else the empty string. */
export function calledName(expression: Expression | undefined): string {
  return isCall(expression) ? expression.function_name : ''
}

/** The function of a call, or else the node's type, such as OPERATOR_COALESCE. */
export function operationName(expression: Expression): string {
  return isCall(expression) ? expression.function_name : expression.type
}

/** `['t', 'x']` for `t.x.lower()`. Empty for anything but a qualified call. */
export function callQualifiers(expression: Expression): string[] {
  return isCall(expression) ? [expression.catalog, expression.schema].filter(Boolean) : []
}

/** `['t', 'x']` for `t.x`. Empty for anything but a column reference. */
export function nameParts(expression: Expression | null | undefined): string[] {
  return expression?.class === 'COLUMN_REF' ? expression.column_names : []
}

/** The alias of an item, or the column that it selects, or else the empty string. */
export function itemName(item: Expression): string {
  return item.alias || (nameParts(item).at(-1) ?? '')
}

/** The arguments of a call, or the operands of an operator, AND or OR. */
export function argumentsOf(expression: Expression | undefined): Expression[] {
  return expression !== undefined && 'children' in expression ? expression.children : []
}

/** The type of a literal, or the target of a cast. Undefined for other expressions, and for types with parameters. */
export function statedType(expression: Expression): DataType | undefined {
  if (isNullLiteral(expression)) return { kind: 'null' }
  if (expression.class !== 'CONSTANT' && expression.class !== 'CAST') return undefined
  const { id, type_info: parameters } =
    expression.class === 'CAST' ? expression.cast_type : expression.value.type
  return parameters ? undefined : parseSqlType(id)
}

/** The kind of a cast's target, also of one with parameters. That of a list or struct says nothing of its contents. */
export function castKind(cast: ExpressionOf<'CAST'>): DataType['kind'] {
  return parseSqlType(cast.cast_type.id).kind
}

/** Whether the type of a literal, or the target of a cast, has a scalar of this kind at any depth. */
export function statesKind(expression: Expression, kind: DataType['kind']): boolean {
  if (expression.class === 'CAST') return mentionsKind(expression.cast_type, kind)
  return expression.class === 'CONSTANT' && mentionsKind(expression.value.type, kind)
}

export function isCastToText(expression: Expression): boolean {
  return expression.class === 'CAST' && expression.cast_type.id === 'VARCHAR'
}

export function withArguments<Parent extends Expression>(expression: Parent, children: Expression[]): Parent {
  return { ...expression, children }
}

export function star(): ExpressionOf<'STAR'> {
  return {
    class: 'STAR',
    type: 'STAR',
    alias: '',
    relation_name: '',
    columns: false,
    expr: null,
    exclude_list: [],
    qualified_exclude_list: [],
    replace_list: [],
    rename_list: [],
  }
}

export function table(name: string): BaseTable {
  return {
    type: 'BASE_TABLE',
    alias: '',
    sample: null,
    table_name: name,
    schema_name: '',
    catalog_name: '',
    column_name_alias: [],
  }
}

export function derivedTable(node: Query, alias = '', names: string[] = []): From {
  return { type: 'SUBQUERY', alias, sample: null, subquery: { node }, column_name_alias: names }
}

export function select(items: Expression[], from: From = { type: 'EMPTY', alias: '', sample: null }): Select {
  return {
    type: 'SELECT_NODE',
    modifiers: [],
    cte_map: { map: [] },
    select_list: items,
    from_table: from,
    where_clause: null,
    group_expressions: [],
    group_sets: [],
    aggregate_handling: 'STANDARD_HANDLING',
    having: null,
    qualify: null,
    sample: null,
  }
}

/** The GROUP BY clause of a SELECT, without grouping sets. */
export function groupedBy(keys: Expression[]): Pick<Select, 'group_expressions' | 'group_sets'> {
  return { group_expressions: keys, group_sets: keys.length === 0 ? [] : [[...keys.keys()]] }
}

/** The leaves of a join tree. */
export function leavesOf(from: From): From[] {
  if (from.type === 'JOIN') return [...leavesOf(from.left), ...leavesOf(from.right)]
  return from.type === 'EMPTY' ? [] : [from]
}

export function limit(rows: number): Modifier {
  return { type: 'LIMIT_MODIFIER', limit: constant(rows), offset: null }
}

export function conjuncts(condition: Expression | null): Expression[] {
  if (condition === null) return []
  return condition.type === 'CONJUNCTION_AND' ? argumentsOf(condition).flatMap(conjuncts) : [condition]
}

/** The fields of a row constructor `(a, b)`, or else the expression itself. */
export function fieldsOf(expression: Expression): Expression[] {
  const isRow = expression.class === 'FUNCTION' && expression.function_name === 'row'
  return isRow ? argumentsOf(expression) : [expression]
}

/** The name of an unqualified column reference. */
export function bareName(expression: Expression): string | undefined {
  const names = nameParts(expression)
  return names.length === 1 ? names[0] : undefined
}

/** A copy of a template such as `x::DATE`, with copies of these values in place of the columns of their names. */
export function withColumns(template: Expression, values: Readonly<Record<string, Expression>>): Expression {
  return copied(template, node => {
    const value = isExpression(node) ? values[bareName(node) ?? ''] : undefined
    return value && { ...copied(value), alias: '' }
  })
}

/** The name of the parameter that an expression is, or else the empty string. */
export function parameterOf(expression: Expression): string {
  return calledName(expression) === 'getvariable' ? String(constantValue(argumentsOf(expression)[0])) : ''
}

/** The index of the item that `ORDER BY 2` or `GROUP BY 2` means. */
export function positionOf(expression: Expression): number | undefined {
  if (expression.class !== 'CONSTANT') return undefined
  const { value } = expression
  return value.type.id === 'INTEGER' && typeof value.value === 'number' ? value.value - 1 : undefined
}

/** `*`, without a table, EXCLUDE, REPLACE or the like. */
export function isPlainStar(item: Expression): boolean {
  const hasList = Object.values(item).some(value => Array.isArray(value) && value.length > 0)
  return item.class === 'STAR' && item.relation_name === '' && !item.columns && !hasList
}

/** DuckDB keeps the modifiers of `*` in hash tables, so it prints them in any order. */
const STAR_LISTS = new Set(['exclude_list', 'qualified_exclude_list', 'replace_list', 'rename_list'])

/** A key for structural equality of trees. Absent and empty fields are equivalent. */
export function signature(tree: unknown): string {
  if (typeof tree !== 'object' || tree === null) return JSON.stringify(tree)
  // Unlike join(), concatenation does not copy the text again at each level of a deep tree.
  let text = ''
  if (Array.isArray(tree)) {
    for (const item of tree) text += `${signature(item)},`
    return `[${text}]`
  }
  for (const key of Object.keys(tree).sort()) {
    const value: unknown = Reflect.get(tree, key)
    const isEmpty = value === null || value === '' || (Array.isArray(value) && value.length === 0)
    if (isEmpty) continue
    const isSet = Array.isArray(value) && STAR_LISTS.has(key)
    text += `${key}:${isSet ? `[${value.map(signature).sort().join(',')}]` : signature(value)},`
  }
  return `{${text}}`
}

export function isOrderByAll([first, second]: readonly Order[]): boolean {
  return (
    first?.expression.class === 'STAR' &&
    second === undefined &&
    !first.expression.expr &&
    isPlainStar({ ...first.expression, columns: false })
  )
}
