import type { AnyNode } from 'acorn'
import { INSERTING_LOOKUPS, MUTATING_METHODS } from './mutations.ts'
import { childrenOf, memberName } from './simple-syntax.ts'

/** A syntax node with its surroundings. */
export interface Site {
  node: AnyNode
  parent: Site | undefined
  /** The innermost function around the node. */
  owner: AnyNode
}

/** All nodes of a program, parents first. */
export function sitesOf(program: AnyNode): Site[] {
  return sitesBelow({ node: program, parent: undefined, owner: program })
}

function sitesBelow(parent: Site, found: Site[] = []): Site[] {
  const owner = 'params' in parent.node ? parent.node : parent.owner
  for (const node of childrenOf(parent.node)) {
    const site = { node, parent, owner }
    found.push(site)
    sitesBelow(site, found)
  }
  return found
}

/** The object that changes at this site: `row` in `row.n++`, `row.push(1)` or `Object.assign(row, more)`. */
export function changedBy(site: Site): AnyNode | undefined {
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

const LOOKUPS = new Set(['get', 'at', ...INSERTING_LOOKUPS])

/** `['state', 'rows', '']` for `state.rows[i]` or `state.rows.get(i)`. Undefined unless it begins with a variable. */
export function pathOf(node: AnyNode | undefined): string[] | undefined {
  if (node?.type === 'Identifier') return [node.name]
  if (node?.type === 'ThisExpression') return ['this']
  const isLookup = node?.type === 'CallExpression' && LOOKUPS.has(memberName(node.callee))
  const member = isLookup ? node.callee : node
  if (member?.type !== 'MemberExpression') return undefined
  return pathOf(member.object)?.concat(isLookup ? '' : memberName(member))
}

const LOOPS = new Set([
  'ForStatement',
  'ForOfStatement',
  'ForInStatement',
  'WhileStatement',
  'DoWhileStatement',
])

/** Innermost first. */
export function loopsAround({ parent }: Site): AnyNode[] {
  if (parent === undefined) return []
  return LOOPS.has(parent.node.type) ? [parent.node, ...loopsAround(parent)] : loopsAround(parent)
}
