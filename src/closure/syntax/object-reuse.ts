import type { AnyNode } from 'acorn'
import { MUTATING_METHODS } from './mutations.ts'
import { childrenOf, memberName, namesOf } from './simple-syntax.ts'

/**
 * Recognizes *object reuse*: code that changes an object after it has yielded or returned it. A false alarm costs only a
 * copy of each row, so variables are compared by name.
 */

/** A syntax node with its surroundings. */
interface Site {
  node: AnyNode
  parent: Site | undefined
  /** The innermost function around the node. */
  owner: AnyNode
}

export function reusesObjects(program: AnyNode): boolean {
  const sites = sitesBelow({ node: program, parent: undefined, owner: program })
  const hasGenerator = sites.some(({ node }) => node.type === 'YieldExpression')
  return sites.some(change => {
    const path = pathOf(changedBy(change))
    if (path === undefined) return false
    const [variable = '', ...properties] = path
    const own = sites.filter(({ owner }) => owner === change.owner)
    const declaration = own.findLast(site => site.node.start < change.node.start && declares(site, variable))
    // Without a generator, only the variables of an outer function last from one row to the next.
    if (!hasGenerator) return declaration === undefined && own.some(site => handsOn(site, path))
    // Another variable may refer to such an object.
    if (properties.length > 0 || variable === 'this') return true
    if (declaration !== undefined && !holdsNewObject(declaration)) return true
    if (declaration !== undefined && !mayYieldBetween(declaration, change, own)) return false
    return sites.some(site => handsOn(site, path))
  })
}

function sitesBelow(parent: Site): Site[] {
  const owner = 'params' in parent.node ? parent.node : parent.owner
  return childrenOf(parent.node).flatMap(node => {
    const site = { node, parent, owner }
    return [site, ...sitesBelow(site)]
  })
}

/** The object that changes at this site: `row` in `row.n++`, `row.push(1)` or `Object.assign(row, more)`. */
function changedBy(site: Site): AnyNode | undefined {
  const { node, parent } = site
  if (node.type !== 'MemberExpression') return undefined
  if (isAssigned(site)) return node.object
  if (parent?.node.type !== 'CallExpression' || parent.node.callee !== node) return undefined
  const method = memberName(node)
  if (method === 'assign') return parent.node.arguments[0]
  // Dates and buffers have dozens of methods such as `setHours` and `writeUInt8`.
  return MUTATING_METHODS.has(method) || /^(set|write)/.test(method) ? node.object : undefined
}

function isAssigned({ node, parent }: Site): boolean {
  if (parent === undefined) return false
  const around = parent.node
  if (around.type === 'AssignmentExpression') return around.left === node
  if (around.type === 'UnaryExpression') return around.operator === 'delete'
  if (around.type === 'Property') return parent.parent?.node.type === 'ObjectPattern'
  return around.type === 'UpdateExpression' || around.type === 'ArrayPattern'
}

/** `['state', 'rows', '']` for `state.rows[i]` or `state.rows.get(i)`. Undefined unless it begins with a variable. */
function pathOf(node: AnyNode | undefined): string[] | undefined {
  if (node?.type === 'Identifier') return [node.name]
  if (node?.type === 'ThisExpression') return ['this']
  const isLookup = node?.type === 'CallExpression' && ['get', 'at'].includes(memberName(node.callee))
  const member = isLookup ? node.callee : node
  if (member?.type !== 'MemberExpression') return undefined
  return pathOf(member.object)?.concat(isLookup ? '' : memberName(member))
}

/** Whether the site uses the object at this path, or one that contains it, as a value. */
function handsOn({ node, parent }: Site, path: readonly string[]): boolean {
  const around = parent?.node
  if (around?.type === 'MemberExpression') return false
  if (around?.type === 'VariableDeclarator' && around.id === node) return false
  return pathOf(node)?.every((name, index) => name === path[index]) === true
}

/** Whether the site is the declarator or parameter of the variable. */
function declares({ node, owner }: Site, variable: string): boolean {
  const pattern =
    node.type === 'VariableDeclarator' ? node.id : parametersOf(owner).find(each => each === node)
  return pattern !== undefined && namesOf(pattern)?.includes(variable) === true
}

function parametersOf(owner: AnyNode): AnyNode[] {
  return 'params' in owner ? owner.params : []
}

/** Whether the variable starts with an object that cannot have been yielded: a new one, or the next input row. */
function holdsNewObject(declaration: Site): boolean {
  const { node, parent, owner } = declaration
  if (node.type !== 'VariableDeclarator') return false
  if (node.init?.type === 'CallExpression')
    return ['parse', 'split', 'slice', 'map'].includes(memberName(node.init.callee))
  if (node.init) return ['ObjectExpression', 'ArrayExpression', 'NewExpression'].includes(node.init.type)
  const loop = parent?.parent?.node
  if (loop?.type !== 'ForOfStatement' || loop.right.type !== 'Identifier') return false
  const isOverInput = parametersOf(owner).flatMap(namesOf).includes(loop.right.name)
  // A helper that is no generator may be called again with the same objects.
  return isOverInput && 'generator' in owner && owner.generator && loopsAround(declaration).length === 1
}

function mayYieldBetween(declaration: Site, change: Site, own: readonly Site[]): boolean {
  const { start } = declaration.node
  // A loop that begins after the declaration returns to the change from anywhere in its body.
  const { end } = loopsAround(change).findLast(loop => loop.start > start) ?? change.node
  const isLoopVariable = declaration.parent?.parent?.node.type === 'ForStatement'
  return (
    isLoopVariable ||
    own.some(({ node }) => node.type === 'YieldExpression' && node.start > start && node.start < end)
  )
}

const LOOPS = new Set([
  'ForStatement',
  'ForOfStatement',
  'ForInStatement',
  'WhileStatement',
  'DoWhileStatement',
])

/** Innermost first. */
function loopsAround({ parent }: Site): AnyNode[] {
  if (parent === undefined) return []
  return LOOPS.has(parent.node.type) ? [parent.node, ...loopsAround(parent)] : loopsAround(parent)
}
