import type { TracedClosure } from '../capture/capture.ts'
import type { CaptureGroup } from '../modules/capture-group.ts'
import { propertyChanges } from '../modules/property-changes.ts'
import { withImports } from '../modules/top-level.ts'
import { inspector } from '../function-inspector.ts'
import { originOf } from '../program/origins.ts'
import { moduleOfScript, type OwnModule, type TopLevelVariable } from '../program/own-modules.ts'
import { constantOf } from '../program/scope-index.ts'
import { isClass } from './own-class.ts'

/**
 * A copied class shares its variables with the other functions of a stage, but one from its module uses the module's.
 * This file finds the state that would exist twice on a worker, or not at all.
 */

/** Takes the top-level functions from the module too that use a variable which its code changes. */
export function takeSharers(group: CaptureGroup, closures: readonly TracedClosure[]): void {
  for (const [fn] of sharers(group, closures)) {
    const variable = constantOf(fn)
    const running = withImports(...group.modules, ...group.classModules.keys())
    if (variable !== undefined && running.has(variable.module)) group.reach.use(variable)
  }
}

/** Describes the first state in which tasks would differ from those that use copies. */
export function splitState(
  group: CaptureGroup,
  closures: readonly TracedClosure[],
  modules: readonly OwnModule[],
): string | undefined {
  const [shared] = sharers(group, closures)
  if (shared !== undefined)
    return `its module changes the variable ${shared[1].name}, of which a function has a copy`
  const twice = [...group.copies].find(([, { trace }]) =>
    trace.functions.some(fn => isClass(fn) && closures.some(closure => closure.trace.functions.includes(fn))),
  )
  if (twice !== undefined)
    return `its module reads ${twice[0].name}, which holds a class that can only be copied`
  const running = withImports(...group.modules, ...group.classModules.keys())
  const late = [...group.reach.mentions.values()].filter(({ isEarly }) => !isEarly)
  const [change] = propertyChanges(
    modules,
    late,
    ({ module, mention }) =>
      (mention.depth === 0 && running.has(module)) || group.reach.mentions.has(mention),
  )
  return change?.split(';', 1)[0]
}

function sharers(
  { reach }: CaptureGroup,
  closures: readonly TracedClosure[],
): [Function, TopLevelVariable][] {
  const changed = new Set<TopLevelVariable>()
  for (const { module, mention, isEarly } of reach.mentions.values()) {
    const origin = mention.isAssigned && !isEarly ? originOf(module, mention) : undefined
    if (origin?.kind === 'variable' && !origin.variable.isConstant) changed.add(origin.variable)
  }
  if (changed.size === 0) return []
  return closures.flatMap(({ trace }) =>
    trace.variables.flatMap<[Function, TopLevelVariable]>(({ fn, name, isMember }) => {
      const location = inspector().locate(fn)
      const module = location && moduleOfScript(location)
      const origin = module && originOf(module, { name, members: [] })
      // The member of a namespace is known only by the name under which it is exported.
      const variable = changed
        .values()
        .find(each =>
          isMember
            ? each.name.split('.').at(-1) === name
            : origin?.kind === 'variable' && origin.variable === each,
        )
      return variable === undefined ? [] : [[fn, variable]]
    }),
  )
}
