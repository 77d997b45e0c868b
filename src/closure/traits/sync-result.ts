import type { AnyNode, CallExpression, Identifier } from 'acorn'
import type { FunctionNode, Value } from '../closure-graph.ts'
import type { FunctionSyntax } from '../syntax/function-syntax.ts'
import { childrenOf, memberName } from '../syntax/simple-syntax.ts'
import { analysisOf, type ClosureAnalysis } from './closure-analysis.ts'

/**
 * Proves from its syntax that a function over a partition returns a *collection*: an array, map, set or synchronous
 * iterator. Whatever is not recognized may be a promise or an async iterable.
 */

/** The methods of collections that return a collection, whatever their arguments are. */
const METHODS = new Set(
  'map filter flatMap flat take drop toArray slice concat sort toSorted reverse toReversed keys values entries'.split(
    ' ',
  ),
)
/** The global functions and constructors that do. */
const FACTORIES = new Set(
  'Array Map Set Array.from Array.of Iterator.from Map.groupBy Object.keys Object.values Object.entries'.split(
    ' ',
  ),
)
/** The proof fails after this many expressions, which also ends recursion. */
const STEPS_MAX = 200

/** The closure's arguments must be collections or numbers. */
export function returnsCollection(closure: Uint8Array): boolean {
  const analysis = analysisOf(closure)
  return new Proof(analysis).capturedReturns(analysis.root, () => true)
}

/** What is known inside one call of a function. */
interface Frame {
  captures: FunctionNode['captures']
  variables: FunctionSyntax['variables']
  /** The parameters that got a collection. */
  collections: readonly AnyNode[]
}

/** Whether the argument at this position is a collection. */
type ArgumentTest = (position: number) => boolean

class Proof {
  readonly #analysis: ClosureAnalysis
  #steps = 0

  constructor(analysis: ClosureAnalysis) {
    this.#analysis = analysis
  }

  capturedReturns(value: Value, isGiven: ArgumentTest): boolean {
    const fn = this.#analysis.functionAt(value)
    const parsed = this.#analysis.syntaxAt(value)
    if (fn === undefined || parsed === undefined) return false
    return this.#returns(parsed.syntax, isGiven, {
      captures: fn.captures,
      variables: parsed.variables,
      collections: [],
    })
  }

  #returns(fn: AnyNode | undefined, isGiven: ArgumentTest, outer: Frame): boolean {
    if (fn === undefined || !('params' in fn) || fn.async) return false
    if (fn.generator) return true
    const collections = [
      ...outer.collections.filter(known => fn.params.every(parameter => parameter !== known)),
      ...fn.params.filter((_, position) => isGiven(position)),
    ]
    const results = fn.body.type === 'BlockStatement' ? returnedIn(fn.body) : [fn.body]
    return results.every(result => this.#isCollection(result, { ...outer, collections }))
  }

  #isCollection(node: AnyNode | undefined, frame: Frame): boolean {
    this.#steps += 1
    if (node === undefined || this.#steps > STEPS_MAX) return false
    if (node.type === 'ArrayExpression' || frame.collections.includes(node)) return true
    if (node.type === 'Identifier') return this.#isCollection(definitionOf(node, frame), frame)
    if (node.type === 'SequenceExpression') return this.#isCollection(node.expressions.at(-1), frame)
    if (node.type === 'ConditionalExpression')
      return this.#isCollection(node.consequent, frame) && this.#isCollection(node.alternate, frame)
    if (node.type === 'NewExpression') return FACTORIES.has(globalName(node.callee, frame))
    return node.type === 'CallExpression' && this.#callReturns(node, frame)
  }

  #callReturns({ callee, arguments: given }: CallExpression, frame: Frame): boolean {
    if (FACTORIES.has(globalName(callee, frame))) return true
    if (callee.type === 'MemberExpression')
      return METHODS.has(memberName(callee)) && this.#isCollection(callee.object, frame)
    const isGiven: ArgumentTest = position =>
      given.every(({ type }) => type !== 'SpreadElement') && this.#isCollection(given[position], frame)
    if (callee.type !== 'Identifier') return this.#returns(callee, isGiven, frame)
    if (frame.variables.has(callee)) return this.#returns(definitionOf(callee, frame), isGiven, frame)
    const capture = frame.captures.find(({ name }) => name === callee.name)
    return capture?.assigned === false && this.capturedReturns(capture.value, isGiven)
  }
}

/** The expressions of `return` statements, without those of inner functions. */
function returnedIn(node: AnyNode): AnyNode[] {
  if (node.type === 'ReturnStatement') return node.argument ? [node.argument] : []
  return 'params' in node ? [] : childrenOf(node).flatMap(returnedIn)
}

/** The initial value, function or parameter that a local variable stands for, if it is never reassigned. */
function definitionOf(identifier: Identifier, { variables }: Frame): AnyNode | undefined {
  const variable = variables.get(identifier)
  if (variable?.defs.length !== 1) return undefined
  if (variable.references.some(reference => reference.isWrite() && reference.init !== true)) return undefined
  const { name, node } = variable.defs[0]!
  if (node.type === 'VariableDeclarator') return node.id === name ? (node.init ?? undefined) : undefined
  if (!('params' in node)) return undefined
  return node.id === name ? node : node.params.find(parameter => parameter === name)
}

/** Such as `Array.from`. The first name is empty unless it is a global's. */
function globalName(node: AnyNode, frame: Frame): string {
  if (node.type === 'MemberExpression') return `${globalName(node.object, frame)}.${memberName(node)}`
  if (node.type !== 'Identifier' || frame.variables.has(node)) return ''
  return frame.captures.some(({ name }) => name === node.name) ? '' : node.name
}
