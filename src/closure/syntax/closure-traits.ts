import type { AnyNode } from 'acorn'
import { orUndefined } from '../../base/fallbacks.ts'
import { decodeClosure } from '../closure-codec.ts'
import type { FunctionNode } from '../closure-graph.ts'
import { changedAfterYield } from './late-changes.ts'
import { reusesObjects } from './object-reuse.ts'
import { parseProgram } from './simple-syntax.ts'

/** What the engine learns from the source of a closure and of the functions that it captures, without calling it. */

/** How a closure treats the objects that it hands on. */
interface ObjectUse {
  mayReuse: boolean
  completesLate: boolean
}

/** Each stage of a job may ask about the same closure again. */
const objectUses = new WeakMap<Uint8Array, ObjectUse>()

/** Whether it may change an object that it has yielded or returned. The code of packages is not examined. */
export function mayReuseObjects(closure: Uint8Array): boolean {
  return objectUseOf(closure).mayReuse
}

/** Whether it yields an object only once, and changes it afterwards. */
export function completesAfterYield(closure: Uint8Array): boolean {
  return objectUseOf(closure).completesLate
}

function objectUseOf(closure: Uint8Array): ObjectUse {
  return objectUses.getOrInsertComputed(closure, () => {
    const program = programOf(closure)
    const mayReuse = program === undefined || reusesObjects(program)
    const completesLate = program !== undefined && mayReuse && changedAfterYield(program) !== undefined
    return { mayReuse, completesLate }
  })
}

function programOf(closure: Uint8Array): AnyNode | undefined {
  const sources = functionsOf(closure).map(({ source, form }) => (form === 'method' ? `{${source}}` : source))
  return parseProgram(`[${sources.join(',')}]`)
}

/** Whether it has other objects than functions and packages, or a variable in which it could keep one. */
export function capturesObjects(closure: Uint8Array): boolean {
  return decodeClosure(closure).nodes.some(node =>
    node.kind === 'function'
      ? node.captures.some(({ assigned }) => assigned)
      : node.kind !== 'package' && node.kind !== 'declared',
  )
}

export function functionsOf(closure: Uint8Array): FunctionNode[] {
  // Deserialization reports a damaged closure.
  const nodes = orUndefined(() => decodeClosure(closure).nodes) ?? []
  return nodes.filter(node => node.kind === 'function')
}
