import { BOOLEAN, type DataType } from '../../rows/types/data-type.ts'
import { folded } from '../duckdb/sql-text.ts'
import {
  argumentsOf,
  bareName,
  callQualifiers,
  columnPath,
  itemName,
  constantValue,
  fieldsOf,
  isCastToText,
  statedType,
} from '../parser/nodes.ts'
import type { Expression, ExpressionOf, FunctionCall, Query, WindowCall } from '../parser/tree.ts'
import {
  anyOf,
  candidatesOf,
  derived,
  ELEMENTS,
  nested,
  ofSource,
  partOf,
  subscript,
  type ValueLineage,
} from './flows.ts'
import { ruleOf } from './functions.ts'
import { resolveName, scopeWith, unknownColumns, valueAt, type Column, type Scope } from './scope.ts'
import { Uses } from './uses.ts'

const WITH_LAMBDA = /^(?:list_|array_)?(transform|apply|filter|reduce)$/

interface QueryContext {
  subquery(query: Query, outer: Scope): readonly Column[]
  /** The type of a udf's result, or of a parameter. */
  declaredType(call: Expression): DataType | undefined
  nextSourceId(): number
}

/** Finds the lineage of expressions, and records their uses. */
export class ExpressionResolver {
  readonly uses = new Uses()
  readonly values = new Map<Expression, ValueLineage>()
  readonly #context: QueryContext
  readonly #sourceIds = new Map<Expression, number>()

  constructor(context: QueryContext) {
    this.#context = context
  }

  resolve(expression: Expression, scope: Scope): ValueLineage {
    const value = this.#lineageOf(expression, scope)
    this.uses.addValue(value)
    // `COLUMNS(…)` and recursive CTEs resolve an expression several times.
    const earlier = this.values.get(expression)
    this.values.set(expression, earlier === undefined ? value : anyOf([earlier, value]))
    return value
  }

  /** Resolves expressions that the query computes with, such as its conditions and sort keys. */
  read(expressions: readonly (Expression | null)[], scope: Scope): ValueLineage[] {
    return expressions.flatMap(each => {
      if (!each) return []
      const value = this.resolve(each, scope)
      this.uses.addOperand(each, value)
      return [value]
    })
  }

  #resolveAll(expressions: readonly (Expression | null)[], scope: Scope): ValueLineage[] {
    return expressions.flatMap(each => (each ? [this.resolve(each, scope)] : []))
  }

  #lineageOf(expression: Expression, scope: Scope): ValueLineage {
    switch (expression.class) {
      case 'COLUMN_REF':
        return resolveName(expression.column_names, scope)
      case 'POSITIONAL_REFERENCE':
        return valueAt(scope.columns, expression.index - 1)
      case 'STAR':
        return scope.starColumn?.stars.includes(expression)
          ? scope.starColumn.value
          : unknownColumns(scope.columns).value
      case 'CONSTANT':
      case 'PARAMETER':
      case 'DEFAULT':
        return this.#own(expression, statedType(expression))
      case 'CAST': {
        const from = derived(
          isCastToText(expression) ? 'printed' : 'computed',
          this.read([expression.child], scope),
        )
        return [...this.#own(expression, statedType(expression)), ...from]
      }
      case 'COLLATE':
        return anyOf(this.read([expression.child], scope))
      case 'CASE': {
        const { case_checks: cases, else_expr: otherwise } = expression
        this.read(
          cases.map(each => each.when_expr),
          scope,
        )
        return this.uses.addCombined(
          this.#resolveAll([...cases.map(each => each.then_expr), otherwise], scope),
        )
      }
      case 'COMPARISON':
        return this.#comparison(expression, [expression.left, expression.right], scope)
      case 'BETWEEN':
        return this.#comparison(expression, [expression.input, expression.lower, expression.upper], scope)
      case 'CONJUNCTION':
        return this.#computed(expression, this.read(argumentsOf(expression), scope), BOOLEAN)
      // Outside the functions that take one, this is JSON's `->`.
      case 'LAMBDA':
        return this.#computed(expression, this.read([expression.lhs, expression.expr], scope))
      case 'OPERATOR':
        return this.#operator(expression, scope)
      case 'FUNCTION':
        return this.#function(expression, scope)
      case 'WINDOW':
        return this.#window(expression, scope)
      case 'SUBQUERY':
        return this.#subquery(expression, scope)
    }
  }

  #operator(operator: ExpressionOf<'OPERATOR'>, scope: Scope): ValueLineage {
    const operands = argumentsOf(operator)
    switch (operator.type) {
      case 'OPERATOR_IS_NULL':
      case 'OPERATOR_IS_NOT_NULL':
        return this.#computed(operator, this.#resolveAll(operands, scope), BOOLEAN)
      case 'COMPARE_IN':
      case 'COMPARE_NOT_IN':
        return this.#comparison(operator, operands, scope)
      case 'OPERATOR_NOT':
      case 'GROUPING_FUNCTION':
        return this.#computed(operator, this.read(operands, scope))
      case 'OPERATOR_TRY':
      case 'OPERATOR_UNPACK':
        return anyOf(this.#resolveAll(operands, scope))
      case 'OPERATOR_COALESCE':
        return this.#call(operator, 'coalesce', operands, scope)
      case 'ARRAY_EXTRACT':
      case 'STRUCT_EXTRACT':
        return this.#call(operator, 'list_extract', operands, scope)
      case 'ARRAY_SLICE':
        return this.#call(operator, 'list_slice', operands, scope)
      case 'ARRAY_CONSTRUCTOR':
        return this.#call(operator, 'list_value', operands, scope)
    }
  }

  #function(call: FunctionCall, scope: Scope): ValueLineage {
    this.read([call.filter, ...call.order_bys.orders.map(order => order.expression)], scope)
    const name = folded(call.function_name)
    const operands = operandsOf(call)
    const [list, lambda, initial = null] = operands
    const operation = WITH_LAMBDA.exec(name)?.[1]
    if (operation === undefined || list === undefined || lambda?.class !== 'LAMBDA') {
      const result = this.#call(call, name, operands, scope)
      // The `x` of `x.round()` is no node of the tree.
      if (operands.length > argumentsOf(call).length) this.uses.addRead([this.values.get(list!)!])
      return result
    }

    const start = this.#resolveAll([initial], scope)
    this.uses.addRead(start)
    const elements = anyOf([partOf(this.resolve(list, scope), ELEMENTS), ...start])
    this.uses.addValue(elements)
    // The last parameter may be the element's index.
    const parameters = fieldsOf(lambda.lhs).map((parameter, at) => ({
      name: folded(bareName(parameter) ?? ''),
      value: at < (operation === 'reduce' ? 2 : 1) ? elements : this.#own(parameter, undefined),
    }))
    const result = this.resolve(lambda.expr, scopeWith(parameters, scope))
    if (operation === 'reduce') return this.uses.addCombined([elements, result])
    if (operation === 'filter') this.uses.addRead([result])
    return nested(ELEMENTS, operation === 'filter' ? elements : result)
  }

  #window(call: WindowCall, scope: Scope): ValueLineage {
    const keys = [...call.orders, ...call.arg_orders].map(order => order.expression)
    this.uses.addKeys(this.#resolveAll(call.partitions, scope))
    this.read([...keys, call.filter_expr, call.start_expr, call.end_expr, call.offset_expr], scope)
    const operands = [...argumentsOf(call), ...(call.default_expr ? [call.default_expr] : [])]
    return this.#call(call, folded(call.function_name), operands, scope)
  }

  #call(call: Expression, name: string, operands: readonly Expression[], scope: Scope): ValueLineage {
    const rule = ruleOf(name)
    if (rule === undefined)
      return this.#computed(call, this.read(operands, scope), this.#context.declaredType(call))
    // `[]` fits every list, as NULL does.
    if (operands.length === 0) return this.#own(call, { kind: 'null' })
    const values = this.#resolveAll(operands, scope)
    const accepts = 'distinct' in call && call.distinct ? 'none' : rule.accepts
    const [first = [], second = []] = values
    const key = constantValue(operands[1])
    const result = rule.result({ values, first, second, key, names: operands.map(nameOf) })
    const returnsValues = result.some(({ how }) => how === 'passed' || how === 'unknown')
    if ((name === 'min' || name === 'max') && operands.length === 1) {
      this.uses.addOperand(operands[0]!, first)
      this.uses.extremes.set(operands[0]!, call)
    } else if (accepts === 'combined') this.uses.addCombined(values)
    else if (accepts === 'none' && returnsValues) this.uses.addRead(values)
    else if (accepts !== 'all')
      for (let at = accepts === 'first' ? 1 : 0; at < values.length; at++)
        this.uses.addOperand(operands[at]!, values[at]!)
    const isNew = candidatesOf(result).length === 0 && !result.some(({ how }) => how === 'passed')
    return isNew ? [...this.#own(call, undefined), ...result] : result
  }

  #subquery(subquery: ExpressionOf<'SUBQUERY'>, scope: Scope): ValueLineage {
    const columns = this.#context.subquery(subquery.subquery.node, scope)
    if (subquery.subquery_type === 'SCALAR') return valueAt(columns, 0)
    if (subquery.subquery_type === 'EXISTS') return this.#own(subquery, BOOLEAN)
    const left = anyOf(this.#resolveAll([subquery.child], scope))
    // Several columns are compared with the fields of a row.
    const compared = columns.map(({ value }, at) =>
      this.uses.addCompared([columns.length === 1 ? left : subscript(left, at + 1), value]),
    )
    return this.#computed(subquery, compared, BOOLEAN)
  }

  #comparison(comparison: Expression, operands: readonly Expression[], scope: Scope): ValueLineage {
    return this.#computed(
      comparison,
      [this.uses.addCompared(this.#resolveAll(operands, scope), operands)],
      BOOLEAN,
    )
  }

  #computed(expression: Expression, inputs: readonly ValueLineage[], type?: DataType): ValueLineage {
    return [...this.#own(expression, type), ...derived('computed', inputs)]
  }

  /** The expression as a source of new values. */
  #own(expression: Expression, type: DataType | undefined): ValueLineage {
    const id = this.#sourceIds.getOrInsertComputed(expression, () => this.#context.nextSourceId())
    return ofSource({ id, kind: 'expression', expression }, type)
  }
}

/** The folded name that an item of SELECT, or a field of `struct_pack`, gets. It is empty if DuckDB makes one up. */
export function nameOf(item: Expression): string {
  return folded(itemName(item))
}

/** `x.lower()` is parsed as a function in the schema `x`. */
export function operandsOf(call: FunctionCall): Expression[] {
  const names = callQualifiers(call)
  if (names.length === 0 || ['main', 'pg_catalog'].includes(folded(call.schema))) return argumentsOf(call)
  return [columnPath(names), ...argumentsOf(call)]
}
