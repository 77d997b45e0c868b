import type { AnyNode } from 'acorn'
import { functionSyntax } from './function-syntax.ts'
import { keyOf } from './mentions.ts'
import type { Variable } from './scopes.ts'
import { childrenOf, memberName } from './simple-syntax.ts'
import { sitesOf } from './sites.ts'

/** What a function asks of a value and of its parts. It has only the uses that the source shows to be of that value. */
export interface ValueUses {
  /** The properties that it reads. */
  members: Set<string>
  /** The names after `instanceof`. */
  classes: Set<string>
}

/** @param captured The free variable that holds the value. By default, the parameters do. */
export function valueUses(text: string, captured?: string): ValueUses {
  const uses: ValueUses = { members: new Set(), classes: new Set() }
  const parsed = functionSyntax(text)
  if (parsed === undefined) return uses
  const { syntax, variables } = parsed
  const sites = sitesOf(syntax)
  if (sites.some(({ node }) => /^(setPrototypeOf|__proto__)$/.test(memberName(node)))) return uses
  const holders = new Set<Variable>()
  const bind = (pattern: AnyNode): void => {
    const variable = variables.get(pattern)
    if (
      variable?.references.every(each => each.init === true || !each.isWrite() || isOfLoop(each.identifier))
    )
      holders.add(variable)
    if (pattern.type === 'Property') {
      uses.members.add(keyOf(pattern.key, pattern.computed) ?? '')
      bind(pattern.value)
    } else if (pattern.type !== 'AssignmentPattern') childrenOf(pattern).forEach(bind)
  }
  const isOfLoop = (name: AnyNode): boolean => variables.get(name)?.defs[0]?.name === name
  const isPart = (node: AnyNode | null | undefined): boolean => {
    if (node?.type === 'MemberExpression') return isPart(node.object)
    if (node?.type === 'ChainExpression') return isPart(node.expression)
    if (node?.type === 'CallExpression')
      return KEEPS_PARTS.test(memberName(node.callee)) && isPart(node.callee)
    if (node?.type !== 'Identifier') return false
    const variable = variables.get(node)
    return variable === undefined ? node.name === captured : holders.has(variable)
  }
  if (captured === undefined) syntax.params.forEach(bind)
  for (const { node, parent } of sites) {
    if (node.type === 'VariableDeclarator' && isPart(node.init)) bind(node.id)
    if (node.type === 'ForOfStatement' && isPart(node.right)) bind(node.left)
    if (node.type === 'CallExpression' && isPart(node.callee)) elementParameters(node).forEach(bind)
    const isTarget = parent?.node.type === 'AssignmentExpression' && parent.node.left === node
    if (node.type === 'MemberExpression' && !isTarget && isPart(node)) uses.members.add(memberName(node))
    if (node.type === 'BinaryExpression' && node.operator === 'instanceof' && isPart(node.left))
      uses.classes.add(keyOf(node.right, false) ?? '')
  }
  return uses
}

/** The methods of collections whose result consists of their elements. */
const KEEPS_PARTS = /^(get|at|find|findLast|filter|slice|values|toSorted|toArray)$/

/** The parameters in which a method such as `map` passes elements to its callback. */
function elementParameters({
  callee,
  arguments: [callback],
}: AnyNode & { type: 'CallExpression' }): AnyNode[] {
  if (callback === undefined || !('params' in callback)) return []
  return memberName(callee) === 'reduce' ? callback.params.slice(1, 2) : callback.params.slice(0, 1)
}
