import { argumentsOf, calledName, fieldsOf, leavesOf, operationName, typed } from './nodes.ts'
import { isExpression, mentionsKind, type Expression } from './tree.ts'
import type { QueryPart } from './binding/type-probe.ts'

/** An expression, or a column of a table or inner query by its name or position. */
export interface Operand {
  part: QueryPart
  column?: string | number
}

const COMBINING =
  /^(?:OPERATOR_COALESCE|greatest|least|nullif|if|list_value|(?:list_|array_)?contains|(?:list|array)_has|date_?(?:diff|sub)|age|-|range|generate_series)$/

/**
 * The groups of values that a part compares or combines, and that DuckDB therefore converts to one type.
 * @param namesOf The columns of a table or inner query.
 */
export async function operandGroups(
  part: QueryPart,
  namesOf: (part: QueryPart) => Promise<string[]>,
): Promise<Operand[][]> {
  if (isExpression(part)) {
    if (part.class !== 'SUBQUERY' || !part.child)
      return groupsIn(part).map(group => group.flatMap(operandsIn))
    const { child, subquery } = part
    return fieldsOf(child).map((field, column) => [...operandsIn(field), { part: subquery.node, column }])
  }
  if (part.type === 'SET_OPERATION_NODE') {
    const names = await namesOf(part.left)
    const columns = part.setop_type === 'UNION_BY_NAME' ? names : [...names.keys()]
    return columns.map(column => [part.left, part.right].map(side => ({ part: side, column })))
  }
  if (part.type !== 'JOIN') return []
  const names = part.ref_type === 'NATURAL' ? await namesOf(part.right) : part.using_columns
  return names.map(column => leavesOf(part).map(leaf => ({ part: leaf, column })))
}

/** The groups among an expression's direct operands that DuckDB converts to one type. */
export function groupsIn(expression: Expression): Expression[][] {
  const rows =
    expression.class === 'COMPARISON'
      ? [expression.left, expression.right]
      : /^COMPARE_(?:NOT_)?IN$/.test(expression.type)
        ? argumentsOf(expression)
        : []
  if (rows[0]) return fieldsOf(rows[0]).map((_, at) => rows.flatMap(row => fieldsOf(row)[at] ?? []))
  if (expression.class === 'BETWEEN')
    return [expression.lower, expression.upper].map(bound => [expression.input, bound])
  if (expression.class === 'CASE')
    return [[...expression.case_checks.map(check => check.then_expr), expression.else_expr]]
  if (expression.class === 'CAST' && mentionsKind(expression.cast_type, 'date'))
    return [[expression.child, typed('epoch', 'DATE')]]
  if (calledName(expression) === 'date') return [[...argumentsOf(expression), typed('epoch', 'DATE')]]
  return COMBINING.test(operationName(expression)) ? [argumentsOf(expression)] : []
}

/** Looks through lists, truncation and the addition of intervals, so that these apply to the converted value. */
function operandsIn(part: Expression): Operand[] {
  const name = calledName(part)
  const children = argumentsOf(part)
  const isInterval = (each: Expression): boolean =>
    (each.class === 'CAST' && each.cast_type.id === 'INTERVAL') || /^to_\w+s$/.test(calledName(each))
  const isTransparent =
    /^(?:list_value|date_?trunc)$/.test(name) ||
    (/^(?:[+-]|date_add)$/.test(name) && children.some(isInterval))
  return isTransparent ? children.filter(each => !isInterval(each)).flatMap(operandsIn) : [{ part }]
}
