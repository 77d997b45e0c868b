import { types } from 'node:util'
import type { AnyNode } from 'acorn'
import { isStandardGlobal } from '../builtin-references.ts'
import { isClass, ownClass } from '../classes/own-class.ts'
import type { CapturedJob } from './job-modules.ts'
import { ownModules } from '../program/own-modules.ts'
import { functionProgram, functionSource, type FunctionSource } from '../syntax/function-source.ts'
import { childrenOf, memberName } from '../syntax/simple-syntax.ts'
import { valueUses } from '../syntax/value-uses.ts'
import { jobRefusal } from '../job-refusal.ts'
import { SharedHandle } from '../shared-handle.ts'
import { textOf } from '../value-shape.ts'
import type { CaptureOptions } from '../capture/capture.ts'

/** A broadcast is serialized before any job, so it has its own copy of each class that was not registered by then. */

/** @throws CLOSURE_REFUSED if a function applies `instanceof` to a broadcast value, with a class of which that has a copy */
export function checkBroadcastClasses({ closures }: CapturedJob): void {
  for (const { trace } of closures)
    for (const { fn, name, value: handle } of trace.variables) {
      const copies = !types.isProxy(handle) && handle instanceof SharedHandle ? handle.functions : []
      const tested = trace.variables.find(
        each =>
          each.fn === fn &&
          copies.some(type => type === each.value && isClass(type)) &&
          valueUses(textOf(fn), name).classes.has(each.name),
      )
      if (tested !== undefined) throw jobRefusal(ownCopyMessage(tested.name))
    }
}

function ownCopyMessage(name: string): string {
  return (
    `a broadcast value has its own copy of the class ${name}, so instanceof fails for its instances in tasks; ` +
    `call mesh.registerClass(${name}) before broadcast(), or broadcast plain data`
  )
}

/** Warns of the copies that a job might tell from the class in other ways. */
export function broadcastClassWarnings(
  { closures, modules }: CapturedJob,
  options: CaptureOptions,
): string[] {
  const handles = [...new Set([...closures.flatMap(({ shared }) => shared), ...(modules?.handles ?? [])])]
  const inBroadcasts = handles.flatMap(({ functions }) => functions)
  const copies = Map.groupBy(inBroadcasts.filter(isClass), type => type)
  if (copies.size === 0) return []
  // The code of packages and modules is not examined.
  const runsOtherCode = modules !== undefined || closures.some(({ packages }) => packages.length > 0)
  const functions = [...closures.flatMap(({ trace }) => trace.functions), ...inBroadcasts]
  if (!runsOtherCode && !functions.some(testsClass)) return []
  const all = runsOtherCode ? ownModules() : []
  return [...copies].flatMap(([type, { length }]) => {
    const own = runsOtherCode ? ownClass(type, all) : undefined
    const hasOther =
      length > 1 ||
      options.classes?.has(type) === true ||
      closures.some(({ trace }) => trace.ids.has(type)) ||
      modules?.workers.modules.some(({ url }) => url === own?.module.url) === true
    return hasOther ? ownCopyMessage(type.name) : []
  })
}

const classTests = new WeakMap<FunctionSource, boolean>()

/** Whether a function reads `.constructor`, or uses `instanceof` with anything but a built-in. */
function testsClass(fn: Function): boolean {
  const tests = (node: AnyNode): boolean =>
    memberName(node) === 'constructor' ||
    (node.type === 'BinaryExpression' &&
      node.operator === 'instanceof' &&
      !(node.right.type === 'Identifier' && isStandardGlobal(node.right.name))) ||
    childrenOf(node).some(tests)
  const source = functionSource(textOf(fn))
  return classTests.getOrInsertComputed(source, () => tests(functionProgram(source)))
}
