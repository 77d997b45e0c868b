import { refuse } from '../refusal.ts'
import { call } from '../rules/rules.ts'
import type { Node, NodeOf } from '../tree/nodes.ts'
import { unlessNull } from '../values/checks.ts'
import { constantValue } from '../values/constants.ts'
import { nullOf, Value } from '../values/value.ts'
import { collatedOperands } from './collated.ts'
import { print, typeName, type Scope } from './scope.ts'

/** The nodes that become calls of the table's rules. */

/** By PostgreSQL's `SQLValueFunctionOp`, which has a second entry for each one that takes a precision. */
const KEYWORDS =
  `current_date current_time current_time current_timestamp current_timestamp localtime localtime localtimestamp
  localtimestamp current_role current_user user session_user current_catalog current_schema`.split(/\s+/)

/** By PostgreSQL's `JsonConstructorType`, which begins at 1. JSON_ARRAY takes values or a query. */
const JSON_CONSTRUCTORS =
  'JSON_OBJECT JSON_ARRAY JSON_ARRAY JSON_OBJECTAGG JSON_ARRAYAGG JSON() JSON_SCALAR JSON_SERIALIZE'.split(
    ' ',
  )
const JSONB_FORMAT = 2

/** The rows of a set-returning function are an array. */
export function functionCall(node: NodeOf<'FUNCEXPR'>, scope: Scope): Value {
  const { functions, strict } = scope.statement
  const type = typeName(node.funcresulttype, scope)
  const args = argumentsOf(node.args, scope)
  if (strict.has(node.funcid) && !node.funcretset && args.some(({ facts }) => facts.isNull))
    // An aggregate among the others still makes the query a grouped one.
    return args.every(each => each.isConstant)
      ? nullOf(type)
      : new Value(unlessNull(args, nullOf(type)), type)
  if (node.funcvariadic) args.push(...(args.pop()!.facts.items ?? refuse('VARIADIC with a computed array')))
  return call(functions.get(node.funcid)!, args, type)
}

/** An argument that a call with names leaves out has the type `default`. */
function argumentsOf(nodes: readonly Node[], scope: Scope): Value[] {
  const args: (Value | undefined)[] = []
  for (const [at, node] of nodes.entries()) {
    if (node.node === 'NAMEDARGEXPR') args[node.argnumber] = print(node.arg, scope)
    else args[at] = print(node, scope)
  }
  return Array.from(args, each => each ?? new Value('NULL', 'default', { constant: '' }))
}

export function operatorCall(node: NodeOf<'OPEXPR'>, scope: Scope): Value {
  const name = scope.statement.operators.get(node.opno)!
  const args = node.args.map(each => print(each, scope))
  return call(name, collatedOperands(name, args, node.inputcollid, scope), typeName(node.opresulttype, scope))
}

export function keywordCall({ op, type, typmod }: NodeOf<'SQLVALUEFUNCTION'>, scope: Scope): Value {
  const value = call(KEYWORDS[op]!, [], typeName(type, scope))
  return typmod < 0 ? value : call(value.type, [value, constantValue('int4', String(typmod))], value.type)
}

/** Django writes JSON_OBJECT instead of `jsonb_build_object` if the server is PostgreSQL 16 or later. */
export function jsonConstructor(node: NodeOf<'JSONCONSTRUCTOREXPR'>, scope: Scope): Value {
  const name = JSON_CONSTRUCTORS[node.type - 1]!
  if (name !== 'JSON_OBJECT') refuse(name)
  if (node.absent_on_null) refuse('ABSENT ON NULL')
  if (node.unique) refuse('WITH UNIQUE KEYS')
  const type = node.returning.format.format_type === JSONB_FORMAT ? 'jsonb' : 'json'
  const object = call(`${type}_build_object`, argumentsOf(node.args, scope), type)
  return node.coercion ? print(node.coercion, { ...scope, placeholder: object }) : object
}

export function subscript(node: NodeOf<'SUBSCRIPTINGREF'>, scope: Scope): Value {
  const { refupperindexpr: upper, reflowerindexpr: lower } = node
  const index = (given: Node | undefined, omitted: number): Value =>
    given ? print(given, scope) : constantValue('int4', String(omitted))
  const args = [
    print(node.refexpr, scope),
    ...lower.map(each => index(each, 1)),
    ...upper.map(each => index(each, 2 ** 31 - 1)),
  ]
  return call(lower.length === 0 ? '[]' : '[:]', args, typeName(node.refrestype, scope))
}
