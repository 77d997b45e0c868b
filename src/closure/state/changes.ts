import type { AnyNode } from 'acorn'
import { INSERTING_LOOKUPS, MUTATING_METHODS } from '../syntax/mutations.ts'
import { memberName } from '../syntax/simple-syntax.ts'
import type { Site } from '../syntax/sites.ts'

/** An expression that changes a variable, or something inside its value. */
export interface Change {
  site: Site
  /** 0 for the variable itself, 1 for its properties and entries, 2 for theirs. */
  depth: number
  /** `fill` stores only what is missing, as `??=` does. `update` depends on what is there, as `+=` and `push` do. */
  kind: 'set' | 'fill' | 'update' | 'remove'
  /** What it stores unchanged. */
  value?: AnyNode | undefined
}

/** The expression that begins with one mention of a variable, such as `groups.get(key).push(row)`. */
export interface Chain {
  mention: Site
  /** The whole expression. */
  end: Site
  /** From the inside out. */
  changes: Change[]
}

const READING_LOOKUPS = new Set(['get', 'at', 'has'])
const REMOVING_METHODS = new Set(['delete', 'clear'])

export function chainOf(mention: Site): Chain {
  const changes: Change[] = []
  let end = mention
  let depth = 0
  for (let site = end.parent; site !== undefined; site = end.parent) {
    const { node, parent } = site
    let change: Change | undefined
    if (node.type === 'MemberExpression' && node.object === end.node) {
      depth++
      if (parent?.node.type === 'CallExpression' && parent.node.callee === node) {
        const method = memberName(node)
        if (MUTATING_METHODS.has(method))
          change = { site: parent, depth, kind: kindOfMethod(method), value: parent.node.arguments.at(-1) }
        else if (!READING_LOOKUPS.has(method)) break
        site = parent
      }
    } else if (node.type !== 'ChainExpression') {
      change = changeOf(end.node, site, depth)
      if (change === undefined) break
    }
    end = site
    if (change === undefined) continue
    changes.push(change)
    if (change.kind !== 'fill') break
  }
  return { mention, end, changes }
}

function kindOfMethod(method: string): Change['kind'] {
  if (INSERTING_LOOKUPS.includes(method)) return 'fill'
  return method === 'set' ? 'set' : REMOVING_METHODS.has(method) ? 'remove' : 'update'
}

/** @param site The parent of `target`. */
function changeOf(target: AnyNode, site: Site, depth: number): Change | undefined {
  const { node } = site
  if (node.type === 'AssignmentExpression' && node.left === target) {
    if (node.operator === '=') return { site, depth, kind: 'set', value: node.right }
    const isFill = node.operator === '??=' || node.operator === '||='
    return isFill ? { site, depth, kind: 'fill', value: node.right } : { site, depth, kind: 'update' }
  }
  if (node.type === 'UpdateExpression') return { site, depth, kind: 'update' }
  if (node.type === 'UnaryExpression' && node.operator === 'delete') return { site, depth, kind: 'remove' }
  if (node.type === 'CallExpression' && memberName(node.callee) === 'assign' && node.arguments[0] === target)
    return { site, depth: depth + 1, kind: 'update', value: node.arguments.at(-1) }
  return undefined
}

/** What becomes of an expression's value. `result` is that of the outermost function. */
export function fateOf({ node, parent }: Site): 'dropped' | 'result' | 'used' {
  if (parent === undefined) return 'used'
  const around = parent.node
  // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- all others use their parts
  switch (around.type) {
    case 'ExpressionStatement':
      return 'dropped'
    case 'ForStatement':
      return around.test === node ? 'used' : 'dropped'
    case 'UnaryExpression':
      return around.operator === 'void' ? 'dropped' : 'used'
    case 'SequenceExpression':
      return around.expressions.at(-1) === node ? fateOf(parent) : 'dropped'
    case 'LogicalExpression':
      return around.right === node ? fateOf(parent) : 'used'
    case 'ConditionalExpression':
      return around.test === node ? 'used' : fateOf(parent)
    case 'ChainExpression':
      return fateOf(parent)
    case 'ArrowFunctionExpression':
      return around.body === node ? fateOfResult(parent) : 'used'
    case 'ReturnStatement':
      return fateOfResult(ancestorsOf(parent).find(each => each.node === parent.owner)!)
    default:
      return 'used'
  }
}

function fateOfResult({ parent, owner }: Site): ReturnType<typeof fateOf> {
  if (parent?.node.type === 'CallExpression' && memberName(parent.node.callee) === 'forEach') return 'dropped'
  return owner.type === 'Program' && parent?.node.type !== 'MethodDefinition' ? 'result' : 'used'
}

/** Innermost first. */
export function ancestorsOf(site: Site): Site[] {
  const all: Site[] = []
  for (let { parent } = site; parent !== undefined; parent = parent.parent) all.push(parent)
  return all
}

export function isWithin(inner: AnyNode, outer: AnyNode): boolean {
  return outer.start <= inner.start && inner.end <= outer.end
}
