import { folded } from '../../duckdb/sql-text.ts'
import { argumentsOf, bareName, calledName, nameParts } from '../nodes.ts'
import { ownExpressions, type Expression, type Query } from '../tree.ts'

/** The expressions of one query without those of its subqueries, as DuckDB's expression rewriter sees them. */
export class QueryBlock {
  readonly expressions: readonly Expression[]
  readonly #aliased: ReadonlyMap<string, Expression>

  constructor(query: Query) {
    const isSelect = query.type === 'SELECT_NODE'
    this.expressions = ownExpressions(Object.values(query))
    this.#aliased = new Map(isSelect ? query.select_list.map(item => [folded(item.alias), item]) : [])
  }

  /** The item that a name may stand for, which DuckDB inlines. Otherwise the expression itself. */
  resolved(expression: Expression): Expression {
    const name = folded(bareName(expression) ?? '')
    const item = name === '' ? undefined : this.#aliased.get(name)
    // In `f(x) AS x`, the name is also a column, which takes precedence.
    const isColumn = ownExpressions(item).some(each => folded(nameParts(each).at(-1) ?? '') === name)
    return item === undefined || isColumn ? expression : item
  }

  /** The operands that an expression compares with a constant, if they match once DuckDB has simplified them. */
  comparedWithConstant(expression: Expression, matches: (value: Expression) => boolean): Expression[] {
    const operands = comparedIn(expression)
    const found = operands.filter(each => simplifiedForms(this.resolved(each)).some(matches))
    if (found.length === 0 || !operands.some(each => isConstant(this.resolved(each)))) return []
    return found.filter(each => !isConstant(each))
  }
}

export function isConstant(expression: Expression): boolean {
  const inputs = ['COLUMN_REF', 'POSITIONAL_REFERENCE', 'STAR', 'SUBQUERY']
  return !ownExpressions(expression).some(each => inputs.includes(each.class))
}

function comparedIn(expression: Expression): Expression[] {
  if (expression.class === 'COMPARISON') return [expression.left, expression.right]
  if (expression.class === 'BETWEEN') return [expression.input, expression.lower, expression.upper]
  const isIn = expression.type === 'COMPARE_IN' || expression.type === 'COMPARE_NOT_IN'
  return isIn || calledName(expression) === 'nullif' ? argumentsOf(expression) : []
}

/** DuckDB moves casts and integer arithmetic to the constant's side of a comparison. */
function simplifiedForms(operand: Expression): Expression[] {
  if (operand.class === 'CAST') return [operand, ...simplifiedForms(operand.child)]
  const isArithmetic = ['+', '-', '*'].includes(calledName(operand))
  return [operand, ...(isArithmetic ? argumentsOf(operand).flatMap(simplifiedForms) : [])]
}
