import type { AnyNode } from 'acorn'
import { childrenOf } from '../syntax/simple-syntax.ts'
import { analysisOf } from './closure-analysis.ts'

/** A larger closure may hold a list that each call searches. */
const CLOSURE_BYTES_MAX = 16 * 1024
const DATA = new Set(['object', 'array', 'map', 'set', 'native'])
const CLASSES = [String, Number, BigInt, Boolean, Array, Date, RegExp, Map, Set, URL, Error]

/** Standard functions and methods whose time follows the size of their arguments. */
const QUICK = new Set([
  ...[...CLASSES, parseInt, parseFloat, isNaN, encodeURIComponent, decodeURIComponent].map(
    ({ name }) => name,
  ),
  ...[Math, JSON, Number, Date, ...CLASSES.map(({ prototype }) => prototype)]
    .flatMap(owner => Object.getOwnPropertyNames(owner))
    .filter(name => !name.startsWith('toLocale')),
])
/** These make a value of any size from a number. */
const ALLOCATING = new Set(['repeat', 'Array'])

/** Whether a serialized closure is evidently cheap: it only passes over its arguments, with standard functions. */
export function seemsCheap(closure: Uint8Array): boolean {
  if (closure.length > CLOSURE_BYTES_MAX) return false
  const analysis = analysisOf(closure)
  const { root, nodes } = analysis
  if (root.kind === 'global') return QUICK.has(root.path.at(-1) ?? '')
  const [only, other] = nodes.filter(({ kind }) => !DATA.has(kind))
  if (only?.kind !== 'function' || only.form === 'method' || other !== undefined) return false
  if (only.captures.some(({ value }) => value.kind === 'builtin')) return false
  const fn = analysis.syntaxAt(root)?.syntax
  const capturesData = nodes.length > 1
  return fn !== undefined && childrenOf(fn).every(node => isQuick(node, !capturesData))
}

/** @param mayIterate A callback or a for-of loop is allowed, but none inside it. */
function isQuick(node: AnyNode, mayIterate: boolean): boolean {
  if (node.type === 'ArrowFunctionExpression' || node.type === 'ForOfStatement')
    return mayIterate && childrenOf(node).every(child => isQuick(child, false))
  if (/^For|While|Function|Class|Tagged/.test(node.type)) return false
  if (node.type === 'CallExpression' || node.type === 'NewExpression') {
    const { callee } = node
    const name = callee.type === 'MemberExpression' && !callee.computed ? callee.property : callee
    if (name.type !== 'Identifier' || !QUICK.has(name.name) || ALLOCATING.has(name.name)) return false
  }
  return childrenOf(node).every(child => isQuick(child, mayIterate))
}
