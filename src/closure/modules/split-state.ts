import { isStandardGlobal } from '../builtin-references.ts'
import type { TracedClosure } from '../capture/capture.ts'
import type { CaptureGroup } from './capture-group.ts'
import { propertyChanges } from './property-changes.ts'
import { withImports } from './top-level.ts'
import { inspector } from '../function-inspector.ts'
import { originOf } from '../program/origins.ts'
import { moduleOfScript, type OwnModule, type TopLevelVariable } from '../program/own-modules.ts'
import { constantOf } from '../program/scope-index.ts'
import { isClass } from '../classes/own-class.ts'
import { makerOfGlobal } from '../classes/polyfills.ts'

/**
 * A copied class shares its variables with the other functions of a stage, but one from its module uses the module's.
 * This file finds the state that would exist twice on a worker, or not at all.
 */

/** Why a class is copied, and what the user can do about it. */
export interface Obstacle {
  reason: string
  remedy?: string
}

const CONSTANT_REMEDY = 'keep that value in a top-level constant, as a property of a plain object'

/** Each module has its own, but the REPL and `node -e` also define them as globals. */
const MODULE_NAMES = /^(require|module|exports|__filename|__dirname)$/

/** Takes the top-level functions from the module too that use a variable which its code changes. */
export function takeSharers(group: CaptureGroup, closures: readonly TracedClosure[]): void {
  for (const [fn] of sharers(group, closures)) {
    const variable = constantOf(fn)
    const running = withImports(...group.modules, ...group.classModules.keys())
    if (variable?.code === 'function' && running.has(variable.module)) group.reach.use(variable)
  }
}

/** Describes the first state in which tasks would differ from those that use copies. */
export function splitState(
  group: CaptureGroup,
  closures: readonly TracedClosure[],
  modules: readonly OwnModule[],
): Obstacle | undefined {
  const [shared] = sharers(group, [...closures, ...group.copies.values()])
  if (shared !== undefined)
    return {
      reason: `its module changes the variable ${shared[1].name}, of which a function has a copy`,
      remedy: CONSTANT_REMEDY,
    }
  const twice = [...group.copies].find(([, { trace }]) =>
    trace.functions.some(fn => isClass(fn) && closures.some(closure => closure.trace.functions.includes(fn))),
  )
  if (twice !== undefined)
    return {
      reason: `its module reads ${twice[0].name}, which holds a class that can only be copied`,
      remedy: 'define that class at the top level of a module, and import it',
    }
  const running = withImports(...group.modules, ...group.classModules.keys())
  const late = [...group.reach.mentions.values()].filter(({ isEarly }) => !isEarly)
  const [change] = propertyChanges(
    modules,
    late,
    ({ module, mention }) =>
      (mention.depth === 0 && running.has(module)) || group.reach.mentions.has(mention),
  ).warnings
  if (change !== undefined) return { reason: change.split(';', 1)[0]!, remedy: CONSTANT_REMEDY }
  const assigned = new Set(
    [...running].flatMap(({ syntax }) =>
      syntax.mentions.flatMap(({ name, members }) =>
        /^global(This)?$/.test(name) ? members.slice(0, 1) : [],
      ),
    ),
  )
  const missing = late.find(({ module, mention }) => {
    const { name } = mention
    const isAdded =
      originOf(module, mention)?.kind === 'global' &&
      name in globalThis &&
      !isStandardGlobal(name) &&
      !MODULE_NAMES.test(name)
    return isAdded && !assigned.has(name) && makerOfGlobal(name) === undefined
  })
  return (
    missing && {
      reason: `its module reads the global ${missing.mention.name}, which workers lack`,
      remedy: CONSTANT_REMEDY,
    }
  )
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
