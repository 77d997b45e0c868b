import type { AnyNode } from 'acorn'
import { orUndefined } from '../../base/fallbacks.ts'
import { decodeClosure } from '../closure-codec.ts'
import type { FunctionNode } from '../closure-graph.ts'
import { functionSource } from './function-source.ts'
import { changedAfterYield } from './late-changes.ts'
import { reusesObjects } from './object-reuse.ts'
import { parseProgram } from './simple-syntax.ts'

/** What the engine learns from the source of a closure and of the functions that it captures, without calling it. */

/** How a closure treats the objects that it hands on. */
interface ObjectUse {
  mayReuse: boolean
  completedLate: string | undefined
}

/** Each stage of a job may ask about the same closure again. */
const objectUses = new WeakMap<Uint8Array, ObjectUse>()

/** Whether it may change an object that it has yielded or returned. The code of packages is not examined. */
export function mayReuseObjects(closure: Uint8Array): boolean {
  return objectUseOf(closure).mayReuse
}

/** The variable of an object that it yields only once, and changes afterwards. */
export function completedAfterYield(closure: Uint8Array): string | undefined {
  return objectUseOf(closure).completedLate
}

function objectUseOf(closure: Uint8Array): ObjectUse {
  return objectUses.getOrInsertComputed(closure, () => {
    const program = programOf(closure)
    const mayReuse = program === undefined || reusesObjects(program)
    return { mayReuse, completedLate: program && mayReuse ? changedAfterYield(program) : undefined }
  })
}

function programOf(closure: Uint8Array): AnyNode | undefined {
  const sources = functionsOf(closure).map(({ source, form }) => (form === 'method' ? `{${source}}` : source))
  return parseProgram(`[${sources.join(',')}]`)
}

/** Whether it assigns a captured variable, or a property of one, or clears a captured map or set. */
export function assignsCaptured(closure: Uint8Array): boolean {
  const uses = functionsOf(closure).flatMap(({ source }) => [...functionSource(source).free.uses.values()])
  return uses.some(
    ({ assigned, mutations }) =>
      assigned || mutations.some(({ method }) => method === undefined || method === 'clear'),
  )
}

/** Whether it has other objects than functions and packages, or a variable in which it could keep one. */
export function capturesObjects(closure: Uint8Array): boolean {
  return decodeClosure(closure).nodes.some(node =>
    node.kind === 'function'
      ? node.captures.some(({ assigned }) => assigned)
      : node.kind !== 'package' && node.kind !== 'declared',
  )
}

function functionsOf(closure: Uint8Array): FunctionNode[] {
  // Deserialization reports a damaged closure.
  const nodes = orUndefined(() => decodeClosure(closure).nodes) ?? []
  return nodes.filter(node => node.kind === 'function')
}
