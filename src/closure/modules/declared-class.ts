import { tryCapture, type CaptureOptions, type NameOf, type TracedClosure } from '../capture/capture.ts'
import { linkClosures } from '../capture/link-closures.ts'
import type { CapturedClosure } from '../closure-graph.ts'
import { resultClassName } from './everywhere-results.ts'

/** By the classes of a context. */
const sentClosures = new WeakMap<object, Map<Function, TracedClosure>>()

interface DeclaredCapture {
  /** Has the text of the class and its captured values, from which its id is computed. */
  copy: CapturedClosure
  /** What plans carry. It names the registered classes that `everywhere` has made. */
  sent: CapturedClosure
}

/**
 * Captures a class for `registerClass()`.
 * @param options Its `classes` are those that were declared before.
 * @throws CLOSURE_REFUSED
 */
export function captureDeclared(
  type: Function,
  options: CaptureOptions & Required<Pick<CaptureOptions, 'classes'>>,
): DeclaredCapture {
  const captured = (nameOf: NameOf): TracedClosure => {
    const result = tryCapture(type, options, nameOf)
    if ('error' in result) throw result.error
    return { ...result, links: linkClosures([result.trace])[0] }
  }
  const copy = captured(() => undefined)
  const sent = copy.trace.functions.some(resultClassName) ? captured(resultClassName) : copy
  sentClosures.getOrInsertComputed(options.classes, () => new Map()).set(type, sent)
  return { copy, sent }
}

/** A copy of a context's classes, to which one job can add others. */
export function copyOfDeclared(classes: ReadonlyMap<Function, string>): Map<Function, string> {
  const copy = new Map(classes)
  sentClosures.set(copy, sentClosures.get(classes) ?? new Map())
  return copy
}

/** What plans carry for each declared class. */
export function declaredClosures({ classes }: CaptureOptions): ReadonlyMap<Function, TracedClosure> {
  return (classes && sentClosures.get(classes)) ?? new Map()
}
