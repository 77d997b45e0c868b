import type { AnyNode, Identifier, Program } from 'acorn'
import { mutationsBy } from './mutations.ts'
import { scopesOf, type Reference } from './scopes.ts'
import { childrenOf, memberName } from './simple-syntax.ts'

export interface Range {
  start: number
  end: number
}

/** One reference to a top-level variable or a global, with the property path that follows it. */
export interface Mention {
  /** `import.meta` counts as a name. */
  name: string
  members: string[]
  start: number
  /** The top-level statement around it. */
  statement: Range
  /** The functions, methods and classes around it. */
  functions: readonly Range[]
  /** How many functions must be called before it runs. Callbacks of `forEach` and functions that are called in place do not count. */
  depth: number
  /** The names of the functions that take those as callbacks, such as `then`; '' for one that is no callback. */
  takers: readonly string[]
  /** It may not run even if the code around it does. */
  isConditional: boolean
  isCalled: boolean
  isArgument: boolean
  /** The name of the function that it is an argument of, or ''. */
  passedTo: string
  isAssigned: boolean
  /** Something inside its value is assigned, deleted or changed by a method such as `push`. */
  isChanged: boolean
  /** The methods that are called on it and on their results, in order; '' for a call of a function. */
  calls: string[]
  /** It starts a call or an assignment whose result is unused (`statement`), or is only returned (`result`). */
  effect: 'statement' | 'result' | undefined
}

type Context = Pick<Mention, 'statement' | 'functions' | 'depth' | 'takers' | 'isConditional'>

const CONDITIONAL =
  /^(If|Switch|Try|For|ForIn|ForOf|While|DoWhile)Statement$|^(Conditional|Logical)Expression$/

/** Lists a program's references in source order. It must have been parsed with `ranges: true`. */
export function mentionsIn(program: Program): Mention[] {
  const references = new Map<AnyNode, Reference>()
  for (const scope of scopesOf({ ...program, sourceType: 'module' }).scopes) {
    for (const reference of scope.references) {
      const { identifier, resolved, init } = reference
      if (init !== true && (resolved === null || resolved.scope.type === 'module'))
        references.set(identifier, reference)
    }
  }
  const mentions: Mention[] = []
  const changed = new Set<Identifier>()
  const parents: AnyNode[] = []
  const walk = (node: AnyNode, context: Context): void => {
    for (const [variable] of mutationsBy(node)) changed.add(variable)
    const reference = references.get(node)
    references.delete(node)
    const name = reference?.identifier.name ?? (node.type === 'MetaProperty' ? `${node.meta.name}.meta` : '')
    if (name !== '') {
      const isAssigned = reference?.isWrite() === true
      const isChanged = node.type === 'Identifier' && changed.has(node)
      const { keys, ...use } = useOf(node, parents)
      const mention = { ...context, ...use, name, start: node.start, isAssigned, isChanged }
      mentions.push(...(keys?.map(key => ({ ...mention, members: [...use.members, key] })) ?? [mention]))
    }
    const inner = contextIn(node, parents.at(-1), context)
    parents.push(node)
    for (const child of childrenOf(node)) walk(child, inner)
    parents.pop()
  }
  for (const node of program.body) {
    const statement = { start: node.start, end: node.end }
    walk(node, { statement, functions: [], depth: 0, takers: [], isConditional: false })
  }
  return mentions
}

function contextIn(node: AnyNode, parent: AnyNode | undefined, context: Context): Context {
  const { type, start, end } = node
  if (CONDITIONAL.test(type)) return { ...context, isConditional: true }
  if (type === 'PropertyDefinition' && !node.static) return deferred(context, '')
  const isFunction = type.includes('Function')
  const isMethod =
    type === 'MethodDefinition' || (type === 'Property' && (node.method || node.kind !== 'init'))
  if (!isFunction && !isMethod && type !== 'ClassDeclaration' && type !== 'ClassExpression') return context
  const functions = [...context.functions, { start, end }]
  if (!isFunction) return { ...context, functions }
  const inner = { ...context, functions, isConditional: true }
  return runsInPlace(node, parent) ? inner : deferred(inner, calleeName(parent))
}

function deferred(context: Context, taker: string): Context {
  return { ...context, depth: context.depth + 1, takers: [...context.takers, taker] }
}

function calleeName(node: AnyNode | undefined): string {
  if (node?.type !== 'CallExpression' && node?.type !== 'NewExpression') return ''
  return node.callee.type === 'Identifier' ? node.callee.name : memberName(node.callee)
}

export function runsInPlace(fn: AnyNode, parent: AnyNode | undefined): boolean {
  return (
    parent?.type === 'CallExpression' && (parent.callee === fn || memberName(parent.callee) === 'forEach')
  )
}

/** The name of a property, unless it is computed. */
export function keyOf(key: AnyNode, isComputed: boolean): string | undefined {
  if (key.type === 'Literal') return String(key.value)
  return !isComputed && key.type === 'Identifier' ? key.name : undefined
}

type Use = Pick<Mention, 'members' | 'isCalled' | 'isArgument' | 'passedTo' | 'calls' | 'effect'>

/** @returns `keys`: the properties that a declaration destructures. */
function useOf(identifier: AnyNode, parents: readonly AnyNode[]): Use & { keys: string[] | undefined } {
  const members: string[] = []
  let node = identifier
  let at = parents.length - 1
  for (let parent = parents[at]; parent !== undefined; node = parent, parent = parents[--at]) {
    // Compilers write `(0, lib.f)(x)`.
    if (parent.type === 'ChainExpression') continue
    if (parent.type === 'SequenceExpression' && parent.expressions.at(-1) === node) continue
    if (parent.type !== 'MemberExpression' || parent.object !== node) break
    const key = keyOf(parent.property, parent.computed)
    if (key === undefined) break
    members.push(key)
  }
  const parent = parents[at]
  const isCall = parent?.type === 'CallExpression' || parent?.type === 'NewExpression'
  const isCalled = isCall && parent.callee === node
  const pattern =
    parent?.type === 'VariableDeclarator' && parent.id.type === 'ObjectPattern' ? parent.id : undefined
  const keys = pattern?.properties.map(each =>
    each.type === 'Property' ? keyOf(each.key, each.computed) : undefined,
  )
  return {
    members,
    isCalled,
    isArgument: isCall && !isCalled,
    passedTo: isCalled ? '' : calleeName(parent),
    keys: keys?.every(key => key !== undefined) ? keys : undefined,
    ...effectOf(node, parents, at),
  }
}

function effectOf(
  first: AnyNode,
  parents: readonly AnyNode[],
  from: number,
): Pick<Mention, 'calls' | 'effect'> {
  const calls: string[] = []
  let acts = false
  let node = first
  let at = from
  for (let parent = parents[at]; parent !== undefined; node = parent, parent = parents[--at]) {
    const step = stepOf(node, parent)
    if (step === undefined) break
    if (step === 'call') calls.push(memberName(node))
    acts ||= step !== 'through'
  }
  const end = parents[at]
  if (!acts || end === undefined) return { calls, effect: undefined }
  // Minifiers join statements with commas, also to the value of a `return` and into the head of a loop.
  // People write them in callbacks, which may be the functions of later jobs.
  const isCallback =
    parents[at - 1]?.type === 'ArrowFunctionExpression' &&
    parents[at - 2]?.type === 'CallExpression' &&
    !runsInPlace(parents[at - 1]!, parents[at - 2])
  if (end.type === 'SequenceExpression' && isCallback) return { calls, effect: 'result' }
  const isJoined = end.type === 'SequenceExpression' || (end.type === 'ForStatement' && end.init === node)
  if (end.type === 'ExpressionStatement' || isJoined) return { calls, effect: 'statement' }
  if (end.type === 'ReturnStatement') return { calls, effect: 'result' }
  if (end.type !== 'ArrowFunctionExpression') return { calls, effect: undefined }
  const outer = parents[at - 1]
  const isUnused = outer?.type === 'CallExpression' && memberName(outer.callee) === 'forEach'
  return { calls, effect: isUnused ? 'statement' : 'result' }
}

/** How the parent continues a call or assignment chain; undefined if it consumes the value. */
function stepOf(node: AnyNode, parent: AnyNode): 'through' | 'call' | 'assignment' | undefined {
  // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- all other kinds use the value
  switch (parent.type) {
    case 'MemberExpression':
      return parent.object === node ? 'through' : undefined
    case 'NewExpression':
    case 'CallExpression':
      if (parent.callee === node) return 'call'
      return memberName(parent.callee) === 'assign' && parent.arguments[0] === node ? 'assignment' : undefined
    case 'AssignmentExpression':
      return parent.left === node ? 'assignment' : undefined
    case 'UpdateExpression':
      return 'assignment'
    case 'UnaryExpression':
      return parent.operator === 'delete' ? 'assignment' : 'through'
    case 'LogicalExpression':
      return parent.right === node ? 'through' : undefined
    case 'ConditionalExpression':
      return parent.test === node ? undefined : 'through'
    case 'SequenceExpression':
      return parent.expressions.at(-1) === node ? 'through' : undefined
    case 'ChainExpression':
    case 'AwaitExpression':
      return 'through'
    default:
      return undefined
  }
}
