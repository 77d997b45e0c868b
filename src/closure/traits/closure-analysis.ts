import type { Program } from 'acorn'
import { orUndefined } from '../../base/fallbacks.ts'
import { decodeClosure } from '../closure-codec.ts'
import type { CapturedClosure, ClosureLinks, FunctionNode, Node, Value } from '../closure-graph.ts'
import { functionSyntax, type FunctionSyntax } from '../syntax/function-syntax.ts'
import { parseProgram } from '../syntax/simple-syntax.ts'

/**
 * A decoded closure with the syntax trees of its functions, each parsed on first use. The other files of this folder
 * derive its *traits* from it: what the engine can know of a closure without calling it. They share it, so none may change it.
 */
export class ClosureAnalysis {
  readonly root: Value
  readonly nodes: readonly Node[]
  readonly links: ClosureLinks | undefined
  /** The root, if it is a function with a source, and all that it captures. */
  readonly functions: readonly FunctionNode[]
  #parsed: { program: Program | undefined } | undefined

  constructor({ root, nodes, links }: Pick<CapturedClosure, 'root' | 'nodes' | 'links'>) {
    this.root = root
    this.nodes = nodes
    this.links = links
    this.functions = nodes.filter(node => node.kind === 'function')
  }

  /** Undefined unless the value is a function with a source. */
  functionAt(value: Value): FunctionNode | undefined {
    const node = value.kind === 'node' ? this.nodes[value.id] : undefined
    return node?.kind === 'function' ? node : undefined
  }

  /** Undefined unless the value is a function or method with a source. */
  syntaxAt(value: Value): FunctionSyntax | undefined {
    const fn = this.functionAt(value)
    return fn && functionSyntax(fn.source)
  }

  /** All functions as one array literal. Undefined if one does not parse by itself. */
  program(): Program | undefined {
    if (this.#parsed === undefined) {
      const sources = this.functions.map(({ source, form }) => (form === 'method' ? `{${source}}` : source))
      this.#parsed = { program: parseProgram(`[${sources.join(',')}]`) }
    }
    return this.#parsed.program
  }
}

/** An analysis is many times the size of its bytes, which a dataset or a job keeps long after the questions about them. */
const analyses = new WeakMap<Uint8Array, WeakRef<ClosureAnalysis>>()

/** Decodes a closure once for all questions until the next garbage collection. @throws BAD_MESSAGE */
export function analysisOf(closure: Uint8Array): ClosureAnalysis {
  const known = analyses.get(closure)?.deref()
  if (known !== undefined) return known
  const analysis = new ClosureAnalysis(decodeClosure(closure))
  analyses.set(closure, new WeakRef(analysis))
  return analysis
}

/** Takes a damaged closure for an empty one, and leaves the error to deserialization. */
export function analysisOrEmpty(closure: Uint8Array): ClosureAnalysis {
  return (
    orUndefined(() => analysisOf(closure)) ??
    new ClosureAnalysis({ root: { kind: 'primitive', value: undefined }, nodes: [] })
  )
}
