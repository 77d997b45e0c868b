import { parse, type AnyNode, type Function as FunctionLike, type Program } from 'acorn'
import { orUndefined } from '../../base/fallbacks.ts'

/** The returned expression, if it is the function's whole body. */
export function resultOf({ body }: FunctionLike): AnyNode | undefined {
  if (body.type !== 'BlockStatement') return body
  const [only, ...others] = body.body
  return only?.type === 'ReturnStatement' && others.length === 0 ? (only.argument ?? undefined) : undefined
}

/** `object.method(argument)` */
export function callOf(node: AnyNode, method: string): { object: AnyNode; argument: AnyNode } | undefined {
  if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return undefined
  if (memberName(node.callee) !== method || node.arguments.length !== 1) return undefined
  return { object: node.callee.object, argument: node.arguments[0]! }
}

export function memberName(node: AnyNode): string {
  return node.type === 'MemberExpression' && !node.computed && node.property.type === 'Identifier'
    ? node.property.name
    : ''
}

/** The variables of `line`, `{ text }` or `[, text]`. Undefined for a parameter that computes anything. */
export function namesOf(node: AnyNode): string[] | undefined {
  if (node.type === 'Identifier') return [node.name]
  if (node.type === 'Property') return node.computed ? undefined : namesOf(node.value)
  if (node.type !== 'ArrayPattern' && node.type !== 'ObjectPattern') return undefined
  const parts = node.type === 'ArrayPattern' ? node.elements : node.properties
  const names = parts.map(part => (part === null ? [] : namesOf(part)))
  return names.every(each => each !== undefined) ? names.flat() : undefined
}

/** An arrow function with one parameter, which only returns an expression. */
export function simpleArrow(
  node: AnyNode | undefined,
): { parameter: AnyNode; names: string[]; result: AnyNode } | undefined {
  if (node?.type !== 'ArrowFunctionExpression' || node.async || node.params.length !== 1) return undefined
  const parameter = node.params[0]!
  const [names, result] = [namesOf(parameter), resultOf(node)]
  return names && result && { parameter, names, result }
}

/** `null`, `undefined`, or the `void 0` of compilers. */
export function isNullish(node: AnyNode): boolean {
  if (node.type === 'UnaryExpression') return node.operator === 'void'
  return node.type === 'Identifier'
    ? node.name === 'undefined'
    : node.type === 'Literal' && node.raw === 'null'
}

export function childrenOf(node: AnyNode): AnyNode[] {
  return Object.values(node).flat().filter(isNode)
}

function isNode(value: unknown): value is AnyNode {
  return typeof value === 'object' && value !== null && 'type' in value && typeof value.type === 'string'
}

/** Parses a file as a module, or else as a script, since it may be valid only in sloppy mode. Undefined if both fail. */
export function parseProgram(text: string): Program | undefined {
  const options = { ecmaVersion: 'latest', allowReturnOutsideFunction: true, ranges: true } as const
  const parseAs = (sourceType: 'module' | 'script'): Program | undefined =>
    orUndefined(() => parse(text, { ...options, sourceType }))
  return parseAs('module') ?? parseAs('script')
}
