import type { AnyNode } from 'acorn'
import { childrenOf } from '../syntax/simple-syntax.ts'
import { analysisOf } from './closure-analysis.ts'

/** The functions that read a clock or draw random numbers, with their owner where the name alone says too little. */
const VOLATILE = new Set([
  'Math.random',
  'Date.now',
  'performance.now',
  'Temporal.Now',
  'hrtime',
  'randomUUID',
  'randomBytes',
  'randomInt',
  'getRandomValues',
])

/** Whether a serialized closure names or captures such a function. The code of packages is not examined. */
export function seemsVolatile(closure: Uint8Array): boolean {
  const analysis = analysisOf(closure)
  if (capturesVolatile([analysis.root, analysis.nodes])) return true
  const program = analysis.program()
  return program === undefined || namesVolatile(program)
}

/** Whether a serialized closure uses a package, or a value that workers get by running a module. */
export function usesUnseenCode(closure: Uint8Array): boolean {
  return analysisOf(closure).nodes.some(({ kind }) => kind === 'package' || kind === 'imported')
}

/** In a closure's graph, each global, built-in or imported value has a `path`. */
function capturesVolatile(part: unknown): boolean {
  if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return false
  if ('path' in part && Array.isArray(part.path)) return isVolatilePath(part.path)
  return Object.values(part).some(capturesVolatile)
}

function namesVolatile(node: AnyNode): boolean {
  const isCurrentDate =
    node.type === 'NewExpression' && node.arguments.length === 0 && pathOf(node.callee).at(-1) === 'Date'
  return isCurrentDate || isVolatilePath(pathOf(node)) || childrenOf(node).some(namesVolatile)
}

/** The names of `a.b['c']`. */
function pathOf(node: AnyNode): string[] {
  if (node.type === 'Identifier') return [node.name]
  if (node.type !== 'MemberExpression') return []
  const { object, property } = node
  return [...pathOf(object), ...(property.type === 'Literal' ? [String(property.value)] : pathOf(property))]
}

function isVolatilePath(path: readonly string[]): boolean {
  return path.some((name, at) => VOLATILE.has(name) || VOLATILE.has(path.slice(at, at + 2).join('.')))
}
