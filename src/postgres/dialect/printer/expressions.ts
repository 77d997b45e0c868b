import { refuse } from '../refusal.ts'
import { checkKey } from '../rules/comparisons.ts'
import { extremeOf, hasOwnExtreme } from '../rules/times/comparable.ts'
import type { Node, NodeOf } from '../tree/nodes.ts'
import { arrayOf, unified } from '../values/common-shape.ts'
import { decodeConstant } from '../values/constants.ts'
import { cast, fieldsOf, itemShape, recordOf, Value } from '../values/value.ts'
import { aggregateCall, windowCall } from './aggregate-calls.ts'
import { functionCall, jsonConstructor, keywordCall, operatorCall, subscript } from './calls.ts'
import { castArray, castThroughText, castToDomain, collate, relabel } from './casts.ts'
import { pickCollated } from './collated.ts'
import { columnReference } from './columns.ts'
import { arrayComparison, isDistinct, nullIf, nullTest, rowComparison } from './conditions.ts'
import { groupKey } from './keys.ts'
import { print, typeName, type Scope } from './scope.ts'
import { subquery } from './subqueries.ts'

const BOOLEAN_TESTS = ['TRUE', 'NOT TRUE', 'FALSE', 'NOT FALSE', 'NULL', 'NOT NULL']
const CLIENT_PARAMETER = 0
const EXPRESSION_CHARS_MAX = 4 * 2 ** 20

export function printValue(node: Node, scope: Scope): Value {
  const { statement } = scope
  const volatileBefore = statement.volatileCount
  const value = expression(node, scope)
  if (value.sql.length > EXPRESSION_CHARS_MAX)
    refuse('an expression of this size', 'compute its parts in a subquery')
  if (value.facts.isVolatile) statement.volatileCount++
  return statement.volatileCount === volatileBefore
    ? value
    : new Value(value.sql, value.shape, { ...value.facts, isVolatile: true })
}

function expression(node: Node, scope: Scope): Value {
  const all = (nodes: readonly Node[]): Value[] => nodes.map(each => print(each, scope))
  switch (node.node) {
    case 'VAR':
      return columnReference(node, scope)
    case 'CONST':
      return decodeConstant(typeName(node.consttype, scope), node.constvalue, scope.statement.ownTypes)
    case 'PARAM':
      if (node.paramkind === CLIENT_PARAMETER)
        return print(scope.statement.parameters[node.paramid - 1]!, scope)
      return scope.subqueryColumns![node.paramid - 1]!
    case 'FUNCEXPR': {
      const result = functionCall(node, scope)
      return node.funcretset ? new Value(`unnest(${result})`, itemShape(result.shape)) : result
    }
    case 'OPEXPR':
      return operatorCall(node, scope)
    case 'SQLVALUEFUNCTION':
      return keywordCall(node, scope)
    case 'SUBSCRIPTINGREF':
      return subscript(node, scope)
    case 'JSONCONSTRUCTOREXPR':
      return jsonConstructor(node, scope)
    case 'JSONVALUEEXPR':
      return print(node.formatted_expr, scope)

    case 'RELABELTYPE':
      return relabel(node, scope)
    case 'COERCEVIAIO':
      return castThroughText(node, scope)
    case 'COERCETODOMAIN':
      return castToDomain(node, scope)
    case 'ARRAYCOERCEEXPR':
      return castArray(node, scope)
    case 'COLLATEEXPR':
      return collate(node, scope)

    case 'BOOLEXPR':
      return condition((node.boolop === 'not' ? 'NOT ' : '') + all(node.args).join(` ${node.boolop} `))
    case 'BOOLEANTEST':
      return condition(`${print(node.arg, scope)} IS ${BOOLEAN_TESTS[node.booltesttype]!}`)
    case 'NULLTEST':
      return condition(nullTest(node, scope))
    case 'DISTINCTEXPR':
      return condition(isDistinct(all(node.args)))
    case 'SCALARARRAYOPEXPR':
      return condition(arrayComparison(node, scope))
    case 'ROWCOMPAREEXPR':
      return condition(rowComparison(node, scope))

    case 'CASEEXPR':
      return caseExpression(node, scope)
    case 'CASETESTEXPR':
      return scope.placeholder!
    case 'NULLIFEXPR':
      return nullIf(all(node.args))
    case 'COALESCEEXPR':
      return oneOf('coalesce', all(node.args))
    case 'MINMAXEXPR': {
      const result = pickCollated(all(node.args), node.inputcollid, scope, args =>
        oneOf(node.op === 0 ? 'greatest' : 'least', args),
      )
      checkKey(result.shape, 'sorting')
      return result
    }

    case 'ARRAYEXPR':
      return node.multidims
        ? refuse('an array of arrays')
        : arrayOf(all(node.elements), typeName(node.array_typeid, scope))
    case 'ROWEXPR':
      return recordOf(node.colnames, all(node.args))
    case 'FIELDSELECT':
      return fieldsOf(print(node.arg, scope))[node.fieldnum - 1]!

    case 'AGGREF':
      return aggregateCall(node, scope)
    case 'WINDOWFUNC':
      return windowCall(node, scope)
    case 'GROUPINGFUNC':
      if (node.agglevelsup > 0) refuse('GROUPING of an outer query')
      return new Value(
        cast(`grouping(${node.refs.map(each => groupKey(each, scope)).join(', ')})`, 'int4'),
        'int4',
      )
    case 'SUBLINK':
      return subquery(node, scope)
    default:
      return refuse(`the expression ${node.node}`)
  }
}

function condition(sql: string): Value {
  return new Value(`(${sql})`, 'bool')
}

function oneOf(callee: 'coalesce' | 'greatest' | 'least', values: readonly Value[]): Value {
  if (callee !== 'coalesce' && hasOwnExtreme(values[0]!)) return extremeOf(callee, values)
  const args = unified(values)
  return new Value(`${callee}(${args.join(', ')})`, args[0]!.shape)
}

function caseExpression({ arg, args, defresult }: NodeOf<'CASEEXPR'>, scope: Scope): Value {
  const placeholder = arg && print(arg, scope)
  if (placeholder?.facts.isVolatile) refuse('a random value after CASE', 'compute it in a subquery')
  const results = unified([...args.map(({ result }) => result), defresult].map(each => print(each, scope)))
  const branches = args.map(
    ({ expr }, at) => `WHEN ${print(expr, { ...scope, placeholder })} THEN ${results[at]!}`,
  )
  return new Value(`CASE ${branches.join(' ')} ELSE ${results.at(-1)!} END`, results[0]!.shape)
}
