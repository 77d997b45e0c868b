import { orUndefined } from '../../base/fallbacks.ts'
import { decodeClosure } from '../closure-codec.ts'
import type { FunctionNode } from '../closure-graph.ts'
import { functionSource } from './function-source.ts'
import { reusesObjects } from './object-reuse.ts'
import { parseProgram } from './simple-syntax.ts'

/** What the engine learns from the source of a closure and of the functions that it captures, without calling it. */

/** Each stage of a job may ask about the same closure again. */
const reusing = new WeakMap<Uint8Array, boolean>()

/** Whether it may change an object that it has yielded or returned. The code of packages is not examined. */
export function mayReuseObjects(closure: Uint8Array): boolean {
  const known = reusing.get(closure)
  if (known !== undefined) return known
  const sources = functionsOf(closure).map(({ source, form }) => (form === 'method' ? `{${source}}` : source))
  const program = parseProgram(`[${sources.join(',')}]`)
  const reuses = program === undefined || reusesObjects(program)
  reusing.set(closure, reuses)
  return reuses
}

/** Whether it assigns a captured variable, or a property of one, or clears a captured map or set. */
export function assignsCaptured(closure: Uint8Array): boolean {
  const uses = functionsOf(closure).flatMap(({ source }) => [...functionSource(source).free.uses.values()])
  return uses.some(
    ({ assigned, mutations }) =>
      assigned || mutations.some(({ method }) => method === undefined || method === 'clear'),
  )
}

function functionsOf(closure: Uint8Array): FunctionNode[] {
  // Deserialization reports a damaged closure.
  const nodes = orUndefined(() => decodeClosure(closure).nodes) ?? []
  return nodes.filter(node => node.kind === 'function')
}
