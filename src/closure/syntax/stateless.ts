import { decodeClosure } from '../closure-codec.ts'
import type { FunctionNode, Node } from '../closure-graph.ts'

/** A larger closure has data with it, and decoding it to see that would take long. */
const STATELESS_BYTES_MAX = 16 * 1024

/**
 * Gives a captured function if one copy of it is as good as another: it has captured only constants, and functions of
 * the same kind.
 */
export function statelessFunction(closure: Uint8Array): FunctionNode | undefined {
  if (closure.length > STATELESS_BYTES_MAX) return undefined
  try {
    const { root, nodes } = decodeClosure(closure)
    return root.kind === 'node' && nodes.every(isStateless) ? nodes[root.id] : undefined
  } catch {
    // Whoever rebuilds the function says what is wrong with it.
    return undefined
  }
}

function isStateless(node: Node): node is FunctionNode {
  if (node.kind !== 'function' || node.properties.length > 0 || node.prototype !== undefined) return false
  // A class may have private static fields.
  return !node.source.startsWith('class') && node.captures.every(({ assigned }) => !assigned)
}
