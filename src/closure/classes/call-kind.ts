import type { AnyNode, CallExpression, NewExpression } from 'acorn'
import { memberName } from '../syntax/simple-syntax.ts'
import type { ModuleTree } from './module-tree.ts'

/** The source does not say what a package does with a class, so this file judges a call by its form and its name. */

export type Call = CallExpression | NewExpression

export type CallKind =
  /** A decorator, compiled or applied by hand: `Exclude()(User.prototype, 'password')`. */
  | 'decorator'
  /** Any other call that is made for its effect: `register('user', User)`. */
  | 'call'
  /** It probably only uses the class: `await source.getRepository(User).save(rows)`. */
  | 'lookup'

/** These match whole names, or their first word in camel case: `parse`, `isEmail`, `getRepository`, `addRule`. */
const READS =
  /^(parse|validate|assert|expect|is|has|plainTo|instanceTo|instanceOf)([A-Z]|$)|^(instanceof|inspect|log|debug|trace|info|warn|error|fatal)$/
const LOOKUPS = /^(get|find|resolve)([A-Z]|$)/
const WRITES = /^(register|add|define|set|use|bind|provide|decorate|push)([A-Z]|$)/

export function isCall(node: AnyNode): node is Call {
  return node.type === 'CallExpression' || node.type === 'NewExpression'
}

/** esbuild passes functions and classes through a helper that keeps their names. */
export function isNaming(node: AnyNode): boolean {
  return node.type === 'CallExpression' && node.callee.type === 'Identifier' && node.callee.name === '__name'
}

/**
 * A call whose result is used, such as `plainToInstance(Foo, row)`, usually only reads.
 * @param isBesideClass It is at the top level of the class's own module, where it counts anyway.
 * @returns Undefined if the call registers nothing.
 */
export function kindOfCall(tree: ModuleTree, call: Call, isBesideClass: boolean): CallKind | undefined {
  if (isCall(call.callee) || isBabelDecorator(tree, call)) return 'decorator'
  const name = calleeName(tree, call.callee)
  if (/^(defineMetadata|decorate)$/.test(name)) return 'decorator'
  const { user, isAwaited, isWritten } = useOf(tree, call)
  const isForEffect =
    user === undefined ||
    call.arguments.some(({ type }) => type === 'ClassExpression') ||
    (user.type === 'ArrowFunctionExpression' && dropsResult(tree, tree.parentOf(user)))
  if (WRITES.test(name) && (isForEffect || /^(register|decorate)/.test(name))) return 'call'
  if (!isForEffect && !isBesideClass) return undefined
  return isAwaited || (LOOKUPS.test(name) && !isWritten) ? 'lookup' : 'call'
}

/** Whether the function, if it is a package's, is known by its name to keep nothing. */
export function onlyReads(tree: ModuleTree, callee: AnyNode): boolean {
  return READS.test(calleeName(tree, callee))
}

/** Babel writes a legacy decorator of a class as `decorator(_class = class { … }) || _class`. */
export function isBabelDecorator(tree: ModuleTree, call: Call): boolean {
  const parent = tree.parentOf(call)
  return (
    parent?.type === 'LogicalExpression' &&
    parent.left === call &&
    call.arguments[0]?.type === 'AssignmentExpression'
  )
}

/** The `a` of `(0, a.b)().c`. */
export function rootOf(node: AnyNode): AnyNode {
  if (node.type === 'MemberExpression') return rootOf(node.object)
  if (node.type === 'SequenceExpression') return rootOf(node.expressions.at(-1)!)
  if (node.type === 'AwaitExpression') return rootOf(node.argument)
  if (node.type === 'LogicalExpression') return rootOf(node.left)
  if (node.type === 'ChainExpression') return rootOf(node.expression)
  return isCall(node) ? rootOf(node.callee) : node
}

/** An import may have been renamed, so its exported name counts. */
function calleeName(tree: ModuleTree, callee: AnyNode): string {
  if (callee.type === 'SequenceExpression') return calleeName(tree, callee.expressions.at(-1)!)
  if (callee.type !== 'Identifier') return memberName(callee)
  return tree.originAt(callee)?.members.at(-1) ?? callee.name
}

interface Use {
  /** What takes the result of the call, or of the chain that it begins. Undefined if nothing does. */
  user: AnyNode | undefined
  isAwaited: boolean
  /** The chain changes the result, as in `getRules(Foo).push(rule)`. */
  isWritten: boolean
}

function useOf(tree: ModuleTree, call: Call): Use {
  const use: Use = { user: undefined, isAwaited: false, isWritten: false }
  let whole: AnyNode = call
  for (const outer of tree.ancestorsOf(call)) {
    if (outer.type === 'AssignmentExpression' && outer.left === whole) return { ...use, isWritten: true }
    const isDropped =
      outer.type === 'ExpressionStatement' ||
      (outer.type === 'UnaryExpression' && outer.operator === 'void') ||
      (outer.type === 'SequenceExpression' && outer.expressions.at(-1) !== whole)
    if (isDropped) break
    if (!passesOn(outer, whole)) return { ...use, user: outer }
    use.isAwaited ||= outer.type === 'AwaitExpression' || /^(then|catch)$/.test(memberName(outer))
    use.isWritten ||= WRITES.test(memberName(outer))
    whole = outer
  }
  return use
}

function passesOn(outer: AnyNode, inner: AnyNode): boolean {
  if (isCall(outer)) return outer.callee === inner
  if (outer.type === 'LogicalExpression') return outer.right === inner
  if (outer.type === 'ConditionalExpression') return outer.test !== inner
  return /^(Member|Await|Chain|Sequence)Expression$/.test(outer.type)
}

/** Whether the call runs its callback for the effect. */
function dropsResult(tree: ModuleTree, call: AnyNode | undefined): boolean {
  if (call?.type !== 'CallExpression') return false
  return /^(everywhere|forEach|before(All|Each)?)$/.test(calleeName(tree, call.callee))
}
