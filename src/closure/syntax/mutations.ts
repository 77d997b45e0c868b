import type { AnyNode, Identifier } from 'acorn'
import { types } from 'node:util'
import { memberName } from './simple-syntax.ts'
import { isObject } from '../value-shape.ts'

/** A change inside the value of a variable: `seen.push(x)`, `totals[key] += 1`. */
export interface Mutation {
  /** The properties that lead from the variable to the object that changes; undefined where one is computed. */
  path: (string | undefined)[]
  /** Absent when a property is assigned or deleted. */
  method?: string
}

/** They return a map's entry, and first add it if it is missing. */
export const INSERTING_LOOKUPS = ['getOrInsert', 'getOrInsertComputed']

export const MUTATING_METHODS = new Set([
  ...'push pop shift unshift splice sort reverse fill copyWithin set add delete clear'.split(' '),
  ...INSERTING_LOOKUPS,
])

/** Returns the mutations of this node, without those of its children. */
export function mutationsBy(node: AnyNode): [variable: Identifier, mutation: Mutation][] {
  if (node.type === 'AssignmentExpression') return ofProperty(node.left)
  if (node.type === 'UpdateExpression' || (node.type === 'UnaryExpression' && node.operator === 'delete'))
    return ofProperty(node.argument)
  if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return []
  const { object } = node.callee
  const method = memberName(node.callee)
  const [first] = node.arguments
  if (object.type === 'Identifier' && object.name === 'Object' && method === 'assign' && first)
    return rooted(first, { path: [] })
  return MUTATING_METHODS.has(method) ? rooted(object, { path: [], method }) : []
}

function ofProperty(target: AnyNode): [Identifier, Mutation][] {
  return target.type === 'MemberExpression' ? rooted(target.object, { path: [] }) : []
}

function rooted(node: AnyNode, mutation: Mutation): [Identifier, Mutation][] {
  const below = (object: AnyNode, key: string): [Identifier, Mutation][] =>
    rooted(object, { ...mutation, path: [key || undefined, ...mutation.path] })
  if (node.type === 'Identifier') return [[node, mutation]]
  if (node.type === 'MemberExpression') return below(node.object, memberName(node))
  const callee = node.type === 'CallExpression' ? node.callee : undefined
  return callee?.type === 'MemberExpression' && memberName(callee) === 'get' ? below(callee.object, '') : []
}

/**
 * Whether a mutation changes data that was copied. A method of the same name on anything else, such as the `add` of an
 * accumulator, does not.
 * @param isCopied False for what every peer has itself.
 */
export function changesCopy(
  value: unknown,
  { path, method }: Mutation,
  isCopied: (value: object) => boolean,
): boolean {
  let target = value
  for (const key of path) {
    if (!isObject(target) || !isCopied(target)) return false
    // The first entry represents a computed key. An empty container is assumed to be mutated.
    const entries =
      key === undefined ? entriesOf(target) : [Object.getOwnPropertyDescriptor(target, key)?.value]
    const [entry] = entries
    if (entry === undefined) return true
    target = entry
  }
  if (!isObject(target) || !isCopied(target)) return false
  if (method === undefined) return true
  return Array.isArray(target) || types.isMap(target) || types.isSet(target) || ArrayBuffer.isView(target)
}

function entriesOf(container: object): Iterable<unknown> {
  if (types.isMap(container)) return Map.prototype.values.call(container)
  const [key] = Object.keys(container)
  return key === undefined ? [] : [Object.getOwnPropertyDescriptor(container, key)?.value]
}
