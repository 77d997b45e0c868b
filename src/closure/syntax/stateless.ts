import { decodeClosure } from '../closure-codec.ts'
import type { FunctionNode, Node } from '../closure-graph.ts'

/** A larger closure almost certainly holds data, and would be slow to decode. */
const STATELESS_BYTES_MAX = 16 * 1024

/** Returns the root function if its copies are interchangeable: it captures only constants and stateless functions. */
export function statelessFunction(closure: Uint8Array): FunctionNode | undefined {
  if (closure.length > STATELESS_BYTES_MAX) return undefined
  try {
    const { root, nodes } = decodeClosure(closure)
    return root.kind === 'node' && nodes.every(isStateless) ? nodes[root.id] : undefined
  } catch {
    // Deserialization will report the error.
    return undefined
  }
}

function isStateless(node: Node): node is FunctionNode {
  if (node.kind !== 'function' || node.properties.length > 0 || node.prototype !== undefined) return false
  // A class may have private static fields.
  return !node.source.startsWith('class') && node.captures.every(({ assigned }) => !assigned)
}
