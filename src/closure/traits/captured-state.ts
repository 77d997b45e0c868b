import type { FunctionNode, Node } from '../closure-graph.ts'
import { accessOf } from '../state/access.ts'
import type { VariableUse } from '../syntax/free-variables.ts'
import { functionSource } from '../syntax/function-source.ts'
import { analysisOf, analysisOrEmpty } from './closure-analysis.ts'

/** Whether a closure has state, and whether it changes it. */

/** A larger closure almost certainly holds data, and would be slow to decode. */
const STATELESS_BYTES_MAX = 16 * 1024

/** Returns the root function if its copies are interchangeable: it captures only constants and stateless functions. */
export function statelessFunction(closure: Uint8Array): FunctionNode | undefined {
  if (closure.length > STATELESS_BYTES_MAX) return undefined
  const analysis = analysisOrEmpty(closure)
  return analysis.nodes.every(isStateless) ? analysis.functionAt(analysis.root) : undefined
}

function isStateless(node: Node): boolean {
  if (node.kind !== 'function' || node.properties.length > 0 || node.prototype !== undefined) return false
  // A class may have private static fields.
  return !node.source.startsWith('class') && node.captures.every(({ assigned }) => !assigned)
}

/** Whether it has other objects than functions and packages, or a variable in which it could keep one. */
export function capturesObjects(closure: Uint8Array): boolean {
  return analysisOf(closure).nodes.some(node =>
    node.kind === 'function'
      ? node.captures.some(({ assigned }) => assigned)
      : node.kind !== 'package' && node.kind !== 'declared',
  )
}

/** Whether it assigns a captured variable, or a property of one, or clears a captured map or set. Caches do not count. */
export function assignsCaptured(closure: Uint8Array): boolean {
  const assigns = ({ assigned, mutations }: VariableUse): boolean =>
    assigned || mutations.some(({ method }) => method === undefined || method === 'clear')
  const { functions } = analysisOrEmpty(closure)
  return functions
    .map(({ source }) => functionSource(source))
    .some(source =>
      source.free.uses.entries().some(([name, use]) => assigns(use) && !accessOf(source, name).isCache),
    )
}
