import type { AnyNode, CallExpression, Function as FunctionNode, ObjectExpression } from 'acorn'
import { orUndefined } from '../../../base/fallbacks.ts'
import { SqlContext } from '../../../sql/client.ts'
import { assignmentsOf, pastAssignments } from '../assignments.ts'
import { exportedName } from '../snippet-runtime.ts'
import type { CursorSyntax } from './cursor-syntax.ts'
import { ofType, ofValue, type Columns, type Inferred } from './inferred.ts'
import { literalOf, propertyName } from './literals.ts'
import { reference } from './reference.ts'
import { propertyOf, variableValue } from './runtime-members.ts'
import { columnsAfter, namesIn, united } from './step-columns.ts'
import { columnsOf } from './value-columns.ts'

/**
 * Infers the types of expressions without TypeScript, and without running them. Variables have their present values, and
 * calls have the results that the reference declares.
 */

type Scope = (name: string) => Inferred

/** The methods of an RDD or an array whose callback gets one row. */
const ROW_METHODS = new Set('filter flatMap forEach groupBy keyBy map mapAsync sortBy'.split(' '))
const FRAMES = new Set<unknown>(['DataFrame', 'GroupedFrame', 'PivotedFrame'])

/** What is known of the expression before the cursor's dot. */
export function inferAt({ member, ancestors }: CursorSyntax): Inferred {
  let scope = sessionBefore(pastAssignments.length)
  for (const [depth, node] of ancestors.entries()) {
    if (node.type === 'Program' || node.type === 'BlockStatement')
      scope = node.body.filter(({ end }) => end <= member.start).reduce(withAssignments, scope)
    else if (isFunction(node))
      scope = withParameters(scope, node, callbackArguments(ancestors[depth - 1], scope))
  }
  return infer(member.object, scope)
}

/**
 * The variables as they were before one of the past assignments. What was assigned tells what a value does not, such as
 * the columns of rows that no job has computed yet.
 */
function sessionBefore(position: number): Scope {
  return name => {
    const at = pastAssignments.findLastIndex((each, index) => index < position && each.name === name)
    const assigned = (): Inferred => (at === -1 ? {} : infer(pastAssignments[at]!.value, sessionBefore(at)))
    if (pastAssignments.slice(position).some(each => each.name === name)) return assigned()
    const present = ofValue(variableValue(name))
    // The groups of a DataFrame are an object without a class.
    if (present.type === undefined && propertyOf(present.value, 'agg') !== undefined)
      return { ...assigned(), value: present.value }
    const columns: Columns = async signal =>
      (await columnsOf(present.value, signal)) ?? (await assigned().columns?.(signal))
    return { ...present, columns }
  }
}

function withAssignments(outer: Scope, statement: AnyNode): Scope {
  const assignments = assignmentsOf(statement)
  return name => {
    const value = assignments.find(each => each.name === name)?.value
    return value === undefined ? outer(name) : infer(value, outer)
  }
}

function withParameters(outer: Scope, { params }: FunctionNode, given: readonly Inferred[]): Scope {
  const bound = new Map<string, Inferred>()
  for (const [at, parameter] of params.entries()) {
    const argument = given[at] ?? {}
    if (parameter.type === 'Identifier') bound.set(parameter.name, argument)
    for (const each of parameter.type === 'ObjectPattern' ? parameter.properties : [])
      if (each.type === 'Property' && each.value.type === 'Identifier')
        bound.set(each.value.name, memberOf(argument, propertyName(each.key, each.computed)))
  }
  return name => bound.get(name) ?? outer(name)
}

function infer(node: AnyNode, scope: Scope): Inferred {
  switch (node.type) {
    case 'Identifier':
      return scope(node.name)
    case 'ChainExpression':
      return infer(node.expression, scope)
    case 'AwaitExpression': {
      const promise = infer(node.argument, scope)
      return promise.awaited ?? promise
    }
    case 'MemberExpression':
      return memberOf(infer(node.object, scope), propertyName(node.property, node.computed))
    case 'CallExpression':
      return resultOf(node, scope)
    case 'TaggedTemplateExpression':
      return resultOfFunction(infer(node.tag, scope))
    case 'ArrayExpression': {
      const [first] = node.elements
      return { value: literalOf(node), sample: [], columns: first ? infer(first, scope).columns : undefined }
    }
    case 'ObjectExpression':
      return { type: 'Row', value: literalOf(node), columns: literalColumns(node, scope) }
    default:
      return { value: literalOf(node) }
  }
}

function memberOf(owner: Inferred, name = ''): Inferred {
  if (owner.type === 'Columns') return ofType('Expr')
  // This getter only makes an object.
  const isReader = name === 'read' && owner.value instanceof SqlContext
  const value: unknown = isReader ? Reflect.get(Object(owner.value), name) : propertyOf(owner.value, name)
  if (value !== undefined) return { ...ofValue(value), columns: signal => columnsOf(value, signal) }
  const entry = owner.members?.get(name)
  if (entry === undefined || entry.isCallable) return {}
  return { ...ofType(entry.result), columns: name === 'rdd' ? owner.columns : undefined }
}

function resultOf(call: CallExpression, scope: Scope): Inferred {
  const { callee } = call
  if (callee.type !== 'MemberExpression') return resultOfFunction(infer(callee, scope))
  const receiver = infer(callee.object, scope)
  const method = propertyName(callee.property, callee.computed) ?? ''
  const result = receiver.members?.get(method)?.result
  if (result === undefined) return resultOfFunction(memberOf(receiver, method))
  if (receiver.type === 'Expr' || receiver.type === 'Case') return resultOfExpression(result)
  const args = call.arguments.map(node =>
    isFunction(node) ? returnedBy(node, scope, callbackArguments(call, scope, receiver)) : infer(node, scope),
  )
  if (method === 'transform') return { ...ofType('DataFrame'), columns: args[0]?.columns }
  const columns =
    sourceColumns(receiver, method, call, scope) ?? columnsAfter({ method, result, receiver, args })
  const type = result === 'this' ? { type: receiver.type, members: receiver.members } : ofType(result)
  if (type.awaited === undefined)
    return {
      ...type,
      columns,
      keys: method === 'groupBy' ? namesIn(args) : method === 'pivot' ? receiver.keys : [],
    }
  return { ...type, awaited: { ...(method === 'first' ? { type: 'Row' } : type.awaited), columns } }
}

/** Most results of `Expr` are aliases of it that the reference leaves out. */
function resultOfExpression(result: string): Inferred {
  const type = ofType(result)
  return type.members !== undefined || result === 'SortOrder' ? type : ofType('Expr')
}

/** Shoal's functions are known by their values, so a user's function of the same name is not taken for one. */
function resultOfFunction({ value, type }: Inferred): Inferred {
  if (type === 'Builder') return ofType('Expr')
  const name = exportedName(value) ?? ''
  // These two return a function, which builds an expression.
  if (name === 'sql' || name === 'udf') return { type: 'Builder' }
  return ofType(reference().get(name)?.result ?? '')
}

/** What a callback among the arguments of a call gets. */
function callbackArguments(call: AnyNode | undefined, scope: Scope, known?: Inferred): Inferred[] {
  if (call?.type !== 'CallExpression' || call.callee.type !== 'MemberExpression') return []
  const receiver = known ?? infer(call.callee.object, scope)
  const method = propertyName(call.callee.property, call.callee.computed) ?? ''
  const { type, columns } = receiver
  if (type === 'Expr') return [ofType('Expr')]
  if (!FRAMES.has(type)) return ROW_METHODS.has(method) ? [{ type: 'Row', columns }] : []
  const receiverColumns = { type: 'Columns', columns }
  if (method === 'transform') return [receiver]
  if (method === 'mapColumns') return [ofType('Expr'), ofType('string'), receiverColumns]
  return method === 'join'
    ? [receiverColumns, { ...receiverColumns, columns: infer(call.arguments[0]!, scope).columns }]
    : [receiverColumns]
}

function returnedBy(callback: FunctionNode, outer: Scope, given: readonly Inferred[]): Inferred {
  const scope = withParameters(outer, callback, given)
  const { body } = callback
  if (body.type !== 'BlockStatement') return infer(body, scope)
  const returned = body.body.findLast(statement => statement.type === 'ReturnStatement')?.argument
  return returned ? infer(returned, body.body.reduce(withAssignments, scope)) : {}
}

function literalColumns({ properties }: ObjectExpression, scope: Scope): Columns {
  return async signal => {
    const lists = properties.map(async each => {
      if (each.type === 'SpreadElement') return await infer(each.argument, scope).columns?.(signal)
      const key = propertyName(each.key, each.computed)
      return key === undefined ? [] : [key]
    })
    return united(await Promise.all(lists))
  }
}

/** A lazy source whose arguments are constants, such as `mesh.read.csv('/sales.csv')`, is made and asked for its columns. */
function sourceColumns(
  { value, type }: Inferred,
  method: string,
  call: CallExpression,
  scope: Scope,
): Columns | undefined {
  const isSource =
    type === 'FrameReader' || (value instanceof SqlContext && ['sql', 'table'].includes(method))
  const make = propertyOf(value, method)
  if (!isSource || typeof make !== 'function') return undefined
  return async signal => {
    const args = call.arguments.map(node => {
      const variable = node.type === 'Identifier' ? scope(node.name).value : undefined
      return typeof variable === 'string' ? variable : literalOf(node)
    })
    if (args.includes(undefined)) return undefined
    const source = orUndefined((): unknown => Reflect.apply(make, value, args))
    return await columnsOf(source, signal)
  }
}

function isFunction(node: AnyNode): node is AnyNode & FunctionNode {
  return node.type.includes('Function')
}
