import type { Node } from '../closure-graph.ts'
import { changedAfterYield, type LateChange } from '../syntax/late-changes.ts'
import { reusesObjects } from '../syntax/object-reuse.ts'
import { sitesOf } from '../syntax/sites.ts'
import { analysisOrEmpty } from './closure-analysis.ts'

/** How a closure treats the objects that it hands on. */
interface ObjectUse {
  mayReuse: boolean
  lateChange: LateChange | undefined
  classes: string[]
}

/** Each stage of a job may ask about the same closure again. */
const objectUses = new WeakMap<Uint8Array, ObjectUse>()

/** Whether it may change an object that it has yielded or returned. The code of packages is not examined. */
export function mayReuseObjects(closure: Uint8Array): boolean {
  return objectUseOf(closure).mayReuse
}

/** How it changes an object after the only `yield` of that object, if it does. */
export function lateChangeOf(closure: Uint8Array): LateChange | undefined {
  return objectUseOf(closure).lateChange
}

/** The ids of the registered classes that it uses, whose code is not part of it. */
export function registeredClassesOf(closure: Uint8Array): readonly string[] {
  return objectUseOf(closure).classes
}

/** Like `registeredClassesOf`, for a decoded closure. */
export function declaredIn(nodes: readonly Node[]): string[] {
  return nodes.flatMap(node => (node.kind === 'declared' ? node.id : []))
}

function objectUseOf(closure: Uint8Array): ObjectUse {
  return objectUses.getOrInsertComputed(closure, () => {
    const analysis = analysisOrEmpty(closure)
    const classes = declaredIn(analysis.nodes)
    const program = analysis.program()
    const mayReuse =
      program === undefined ||
      reusesObjects(program) ||
      // A method may change an instance after its `yield`.
      (classes.length > 0 && sitesOf(program).some(({ node }) => node.type === 'YieldExpression'))
    return { mayReuse, lateChange: program && mayReuse ? changedAfterYield(program) : undefined, classes }
  })
}
