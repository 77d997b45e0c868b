import { decodeClosure } from './closure-codec.ts'
import type { FunctionNode, Node } from './closure-graph.ts'
import { functionNode, functionSource } from './function-source.ts'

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

/**
 * Whether the text of a stateless function does nothing with its functions but to call them. Else it may keep something in a property
 * of one, as `lookup.cache ??= …` does.
 */
export function onlyCallsFunctions(closure: Uint8Array): boolean {
  const functions = decodeClosure(closure).nodes.filter(isStateless)
  return functions.every(({ source, captures }) => {
    const names = captures.filter(({ value }) => value.kind === 'node').map(({ name }) => name)
    const own = functionSource(source).named ? functionNode(source)?.id?.name : undefined
    const isCalled = (name: string): boolean =>
      source
        .split(name)
        .every((part, i, parts) => i === 0 || (/^[\w(]/.test(part) && !/\bnew\s+$/.test(parts[i - 1]!)))
    return names.every(isCalled) && (own === undefined || isCalled(own)) && !/\bthis\b/.test(source)
  })
}

function isStateless(node: Node): node is FunctionNode {
  if (node.kind !== 'function' || node.properties.length > 0 || node.prototype !== undefined) return false
  // A class may have private static fields.
  return !node.source.startsWith('class') && node.captures.every(({ assigned }) => !assigned)
}
