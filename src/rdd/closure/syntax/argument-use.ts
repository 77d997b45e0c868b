import { ArgumentWalker } from './argument-walker.ts'
import { decodeClosure } from '../closure-codec.ts'
import type { FunctionNode, Node, Value } from '../closure-graph.ts'
import { functionNode } from './function-source.ts'
import type { ArgumentUse, Captured } from './known-names.ts'

/** How a function treats its given arguments: those that other tasks go on using. */
export type Treatment =
  /** The function may change a given argument, or keep a part of it. */
  | 'unsafe'
  /** The function leaves its given arguments alone. Its result may be, or contain, a part of them. */
  | 'returned'
  /** The function leaves its given arguments alone, and its result has nothing of them. */
  | 'apart'

/**
 * Finds out how a captured function treats arguments of plain data, from its text and that of the functions that it
 * calls. In doubt the function is unsafe.
 * @param given Which arguments are given. The others are the function's own.
 */
export function treatmentOf(closure: Uint8Array, given: readonly boolean[]): Treatment {
  let use: ArgumentUse
  try {
    const { root, nodes } = decodeClosure(closure)
    use = new UseFinder(nodes).useOf(root, given)
  } catch {
    // Whoever rebuilds the function says what is wrong with it.
    return 'unsafe'
  }
  if (use.unsafe || (use.foreign && use.callsMethods)) return 'unsafe'
  return use.returnsGiven ? 'returned' : 'apart'
}

const UNSAFE: ArgumentUse = { unsafe: true, returnsGiven: true, foreign: true, callsMethods: true }

class UseFinder {
  readonly #nodes: readonly Node[]
  readonly #underWay = new Set<number>()

  constructor(nodes: readonly Node[]) {
    this.#nodes = nodes
  }

  useOf(value: Value, given: readonly boolean[]): ArgumentUse {
    const node = value.kind === 'node' ? this.#nodes[value.id] : undefined
    // Functions that call themselves are not followed.
    if (value.kind !== 'node' || node?.kind !== 'function' || this.#underWay.has(value.id)) return UNSAFE
    this.#underWay.add(value.id)
    const fn = functionNode(node.source)
    const use = fn === undefined ? UNSAFE : new ArgumentWalker(this.#captures(node)).walk(fn, given)
    this.#underWay.delete(value.id)
    return use
  }

  #captures({ captures }: FunctionNode): Map<string, Captured> {
    return new Map(captures.map(({ name, value }) => [name, this.#captured(value)]))
  }

  #captured(value: Value): Captured {
    if (value.kind === 'node' && this.#nodes[value.id]?.kind === 'function') {
      return given => this.useOf(value, given)
    }
    return this.#isData(value) ? 'data' : 'foreign'
  }

  /** Whether a captured value has no function in it, and nothing with methods of the user's. */
  #isData(root: Value): boolean {
    const seen = new Set<number>()
    const pending = [root]
    for (let value = pending.pop(); value !== undefined; value = pending.pop()) {
      if (value.kind === 'global' || value.kind === 'builtin') return false
      if (value.kind !== 'node' || seen.has(value.id)) continue
      seen.add(value.id)
      const node = this.#nodes[value.id]!
      if (node.kind === 'bytes' || (node.kind === 'view' && node.properties.length === 0)) continue
      if (node.kind !== 'array' && node.kind !== 'object' && node.kind !== 'map' && node.kind !== 'set')
        return false
      if (node.proto !== undefined) return false
      for (const { value: held, setter } of node.properties) pending.push(held, setter ?? held)
      if (node.kind === 'map') for (const entry of node.entries) pending.push(...entry)
      else if (node.kind !== 'object') for (const item of node.items) pending.push(item)
    }
    return true
  }
}
