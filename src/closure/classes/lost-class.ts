import { jobRefusal } from '../job-refusal.ts'
import { valueUses } from '../syntax/value-uses.ts'
import { analysisOf } from '../traits/closure-analysis.ts'
import { isNativeText, isObject, ownConstructor, textOf } from '../value-shape.ts'

/**
 * Checks a function whose rows have plain objects in place of instances of a class. A call of a lost method throws by
 * itself, but a getter gives `undefined`, and `instanceof` false.
 * @throws CLOSURE_REFUSED
 */
export function checkLostClass(type: Function, closure: Uint8Array): void {
  const analysis = analysisOf(closure)
  const fn = analysis.functionAt(analysis.root)
  if (fn === undefined) return
  const { members, classes } = valueUses(fn.source)
  for (let at: unknown = type.prototype; isObject(at); at = Object.getPrototypeOf(at)) {
    const owner = ownConstructor(at)
    if (owner === undefined || isNativeText(textOf(owner))) continue
    const getter = Object.entries(Object.getOwnPropertyDescriptors(at)).find(
      ([name, descriptor]) => 'get' in descriptor && members.has(name) && !isKept(type, name),
    )
    if (getter === undefined && !classes.has(owner.name)) continue
    throw jobRefusal(
      `instances of ${type.name} lose their class where rows are stored or sent, and a function then ` +
        `${getter ? `reads their getter ${getter[0]}` : `tests instanceof ${owner.name}`}: ` +
        'declare the class with mesh.registerClass(), or map them to plain objects first',
    )
  }
}

/** Whether a plain row may have this property too. */
function isKept(type: Function, name: string): boolean {
  return /^(length|size)$/.test(name) || (type.prototype instanceof Error && /^(name|message)$/.test(name))
}
