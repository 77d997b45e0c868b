import { basename } from 'node:path'
import { hasCode } from '../../base/index.ts'
import type { CaptureOptions, TracedClosure } from '../capture/capture.ts'
import { registrationsMissing } from '../forbidden-effects.ts'
import { CaptureGroup, recordJobSources, type FunctionToCapture } from './capture-group.ts'
import { isInJob } from './settings.ts'
import { forbiddenIn, startsProgram, withImports } from './top-level.ts'
import { ownModules, type OwnModule } from '../program/own-modules.ts'
import { indexScopesOf, recordVariable, valueOf } from '../program/scope-index.ts'
import { textOf } from '../value-shape.ts'
import type { Registration } from '../classes/class-flow.ts'
import { isClass, ownClass, type OwnClass } from '../classes/own-class.ts'
import { usesPolyfill } from '../classes/polyfills.ts'
import { splitState, takeSharers, type Obstacle } from './split-state.ts'
import { addStandIns } from './stand-ins.ts'

/**
 * Registries know a class by its identity, so a copy has lost what decorators and calls registered for it. The functions
 * are therefore captured twice: with copies, which shows the classes that they use, and then with the registered classes
 * taken from their modules. Whenever the second is impossible, or might change a result, the first applies, with a warning.
 */

export interface CapturedGroup {
  group: CaptureGroup
  closures: TracedClosure[]
  warnings: string[]
}

const ENTRY_REMEDY =
  'move it to a module of its own; in a bundle, define it inside everywhere(() => …) and return it from there'

/** The classes that each class of `registerClass()` uses, itself included. */
const usedByDeclared = new WeakMap<Function, Function[]>()

/**
 * @param hasSetup Workers load packages or run code for other reasons than these functions.
 * @throws CLOSURE_REFUSED
 */
export function captureWithClasses(
  functions: readonly FunctionToCapture[],
  options: CaptureOptions,
  hasSetup: boolean,
): CapturedGroup {
  const group = new CaptureGroup()
  const closures = group.captureAll(functions)
  const all = [...closures, ...group.copies.values()]
  const types = [...classesIn(all), ...group.reach.classes.values()]
  const declared = [...(options.classes?.keys() ?? [])]
  if (types.length + declared.length === 0) return { group, closures, warnings: [] }

  const readsMetadata = usesPolyfill(all) || readsMetadataIn(group)
  // Otherwise tasks have no way to ask a registry, and a module such as that of a service need not run.
  const mayAsk =
    hasSetup || readsMetadata || group.modules.size > 0 || all.some(({ packages }) => packages.length > 0)
  if (!mayAsk) return { group, closures, warnings: [] }

  const modules = ownModules()
  const sources = new Set(closures.flatMap(({ trace }) => trace.functions.map(textOf)))
  const matters = ({ registry, module, mention }: Registration): boolean => {
    // A task that registers a class does so with its copy.
    if (
      options.operator !== 'everywhere' &&
      mention.depth > 0 &&
      mention.functions.some(({ start, end }) => sources.has(module.text.slice(start, end)))
    )
      return false
    if (typeof registry === 'string') return registry === 'package' || readsMetadata
    // A registry that can be copied has the copy of the class in it.
    return group.reach.variables.has(registry) || hasSetup
  }
  const isRegistered = (type: Function): boolean =>
    ownClass(type, modules)?.registrations.some(matters) === true
  const wanted = [
    ...types.filter(isRegistered),
    // Such a class has its own copies of the classes that it uses.
    ...declared.filter(type => classesUsedBy(type, options).some(isRegistered)),
  ].flatMap(type => ownClass(type, modules) ?? [])

  const warnings: string[] = []
  const imported = new Set(group.reach.byValue.keys())
  const taken = [...new Set(wanted)].filter(each => {
    const obstacle = imported.has(each.type) ? undefined : obstacleOf(each)
    const isLost = ({ registry }: Registration): boolean =>
      typeof registry === 'string' || group.reach.imported.has(registry)
    if (
      obstacle !== undefined &&
      (each.registrations.length === 0 || each.registrations.filter(matters).some(isLost))
    )
      warnings.push(warningOf([each], obstacle))
    return obstacle === undefined
  })
  if (taken.length === 0) return { group, closures, warnings }
  // V8 keeps no variable that only the top level uses, such as that of a base class.
  for (const { type, variable } of [...types, ...declared].flatMap(each => ownClass(each, modules) ?? []))
    if (variable !== undefined) recordVariable(variable, () => type)
  let second = captureTaking(taken, functions, modules)
  if (!('group' in second)) {
    // One class must not cost the others their registrations.
    const possible = taken.filter(each => {
      const alone = captureTaking([each], functions, modules)
      if (!('group' in alone) && !imported.has(each.type)) warnings.push(warningOf([each], alone))
      return 'group' in alone
    })
    if (possible.length === 0) return { group, closures, warnings }
    second = captureTaking(possible, functions, modules)
    if (!('group' in second)) return { group, closures, warnings: [...warnings, warningOf(possible, second)] }
  }
  addStandIns(second.group, second.closures, all, options)
  recordJobSources(second.closures)
  return { ...second, warnings: [...warnings, ...taken.flatMap(unrunMetadata)] }
}

/** Other calls that workers do not run get the warnings about settings and unsent changes. */
function unrunMetadata({ registrations }: OwnClass): string[] {
  return registrations.flatMap(({ module, mention }) =>
    mention.name === 'Reflect' &&
    mention.effect === 'statement' &&
    module.isEntry &&
    !isInJob({ module, mention })
      ? `${module.placeOf(mention.start)}: workers do not run this line, which defines metadata; put it into everywhere(() => …)`
      : [],
  )
}

function classesIn(closures: readonly TracedClosure[]): Function[] {
  return closures.flatMap(({ trace }) => trace.functions.filter(isClass))
}

function classesUsedBy(type: Function, options: CaptureOptions): Function[] {
  if (!usedByDeclared.has(type)) {
    const closure = new CaptureGroup().tryCopy(type, { ...options, classes: new Map() })
    usedByDeclared.set(type, closure === undefined ? [type] : classesIn([closure]))
  }
  return usedByDeclared.get(type)!
}

function readsMetadataIn({ reach }: CaptureGroup): boolean {
  return reach.mentions
    .values()
    .some(
      ({ mention: { name, members } }) => name === 'Reflect' && /^(get|has).*Metadata/.test(members[0] ?? ''),
    )
}

/** Why workers cannot take a class from its module. */
function obstacleOf({ module, variable }: OwnClass): Obstacle | undefined {
  if ((variable?.module ?? module).isEntry)
    return { reason: 'workers never run an entry file, a test file or a cell', remedy: ENTRY_REMEDY }
  if (variable === undefined) return { reason: 'no top-level constant holds it' }
  const reason = whyNotRunnable(variable.module)
  return reason === undefined ? undefined : { reason }
}

function whyNotRunnable(module: OwnModule): string | undefined {
  for (const each of withImports(module)) {
    if (each.isEntry)
      return `its module imports the entry file ${basename(each.file)}, which workers never run`
    if (startsProgram(each)) return `${basename(each.file)} opens a mesh while it loads`
    const forbidden = forbiddenIn(each, { mayConnect: false })
    if (forbidden !== undefined) return forbidden
  }
  return undefined
}

function warningOf(classes: readonly OwnClass[], { reason, remedy }: Obstacle): string {
  return registrationsMissing(classes.map(nameOf), reason, remedy)
}

function nameOf({ type, module, start }: OwnClass): string {
  // esbuild renames a class that refers to itself.
  const name = type.name.replace(/^_/, '')
  return `${name || 'a class'} (${module.placeOf(start)})`
}

/** @returns The obstacle, if the classes must be copied after all. */
function captureTaking(
  classes: readonly OwnClass[],
  functions: readonly FunctionToCapture[],
  modules: readonly OwnModule[],
): Omit<CapturedGroup, 'warnings'> | Obstacle {
  const group = new CaptureGroup()
  let closures = group.captureAll(functions)
  indexScopesOf([...closures.flatMap(({ trace }) => trace.functions), ...classes.map(({ type }) => type)])
  const taken = new Set<OwnClass>()
  try {
    // A class brings others: those of nested objects and injected dependencies, and the keys of a copied registry.
    for (let next = classes, before = -1; before !== group.reach.version;) {
      before = group.reach.version
      for (const each of next) take(group, each, taken)
      takeSharers(group, closures)
      closures = group.captureAll(functions.map(({ fn, options }) => ({ fn, options })))
      next = [...group.reach.classes.values(), ...classesIn([...group.copies.values()])]
        .flatMap(type => ownClass(type, modules) ?? [])
        .filter(each => !taken.has(each) && each.registrations.length > 0 && obstacleOf(each) === undefined)
    }
  } catch (error) {
    if (!hasCode(error, 'CLOSURE_REFUSED')) throw error
    return { reason: 'what its module reads cannot be sent', remedy: error.message }
  }
  return splitState(group, closures, modules) ?? { group, closures }
}

function take(group: CaptureGroup, own: OwnClass, taken: Set<OwnClass>): void {
  const { type, variable, registrations, decorations } = own
  if (variable === undefined || taken.has(own)) return
  taken.add(own)
  recordVariable(variable, () => type)
  group.runForClass(variable.module, nameOf(own))
  group.reach.use(variable)
  for (const alias of own.variables)
    if (alias.module === variable.module && valueOf(alias)?.is === type) group.reach.use(alias)
  for (const { module, mention } of [...decorations, ...registrations]) {
    if (whyNotRunnable(module) !== undefined || (mention.depth > 0 && module !== variable.module)) continue
    group.runForClass(module, nameOf(own))
    if (mention.depth === 0) group.reach.run(module, mention.statement)
  }
}
