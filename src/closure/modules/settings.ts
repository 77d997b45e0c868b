import { originOf } from '../program/origins.ts'
import type { OwnModule } from '../program/own-modules.ts'
import { callAround, isAwaited, isInWaitingStatement } from '../program/progress.ts'
import type { PackageReference } from '../packages/package-exports.ts'
import { COMPILER_HELPERS } from '../syntax/decorator-helpers.ts'
import type { Mention } from '../syntax/mentions.ts'
import { jobSources } from './capture-group.ts'
import type { ModuleMention } from './reachability.ts'
import { callsOf, type Effect } from './top-level.ts'

/** A statement that may configure a package: `dayjs.extend(utc)`, or a call of a user function that contains one. */
export interface Setting {
  package: PackageReference
  /** In the module that has the setting. */
  mention: Mention
  /** Where the package is mentioned. */
  effect: Effect
  /** It is in a callback of the top level, so nothing shows whether it has run. */
  isInCallback: boolean
}

/** The conventional names of functions that change the state of their package, and do nothing else. */
const SETTERS =
  /^(set|config|configure|extend|use|register|locale|updateLocale|mixin|(set|configure|register)[A-Z_]\w*)$/
/** Their functions of these names change an argument or the environment. */
const WITHOUT_SETTERS = /^(lodash|underscore|dotenv|@dotenvx)\b/
/** The setters that often return their package, or its configuration. */
const RETURNING_SETTERS = /^(set|config|configure|extend|use|locale|updateLocale)$/
/** Their `set` and `extend` make a new value. */
const WITH_FACTORIES = /^(zod|valibot|date-fns|ramda|immutable|joi|ky|got)\b/
const ASYNCHRONOUS = /^(then|catch|finally|setTimeout|setImmediate|nextTick|queueMicrotask)$/

const known = new WeakMap<OwnModule, Setting[]>()

export function settingsOf(module: OwnModule): Setting[] {
  const settings = known.get(module) ?? findSettings(module)
  // Cells are not cached, because a later cell may redeclare a name.
  if (module.format !== 'cell') known.set(module, settings)
  return settings.filter(({ mention, effect }) => !isInJob({ module, mention }) && !isInJob(effect))
}

function findSettings(module: OwnModule): Setting[] {
  return module.syntax.mentions.flatMap(written => {
    const mention = asCallback(module, written)
    const isDirect = runsDirectly(module, mention)
    if (!isDirect && !mention.takers.every(name => callsBack(module, name))) return []
    const effects = callsOf(module, mention, !isDirect && ASYNCHRONOUS.test(mention.takers.at(-1)!))
    return effects.flatMap(effect => {
      if (effect.on.kind !== 'package' || COMPILER_HELPERS.test(effect.on.name.package)) return []
      const setting = { package: effect.on.name, mention, effect, isInCallback: !isDirect }
      if (effect.isResultUsed ? !returnsAndSets(setting) : !isDirect && !changesState(setting)) return []
      return setting
    })
  })
}

/**
 * Entry files often do their work in a callback or a default export. A chain of methods is rarely a setting,
 * but `IsInt()(Foo.prototype, 'x')` is one.
 */
function runsDirectly({ isEntry }: OwnModule, { depth, effect, calls }: Mention): boolean {
  return depth === 0 || (isEntry && effect === 'statement' && calls.slice(1).every(call => call === ''))
}

/** In an entry file, the callback of `map` may be the function of a later job. */
function callsBack({ isEntry }: OwnModule, name: string): boolean {
  return ASYNCHRONOUS.test(name) || (!isEntry && /^(map|flatMap|Promise)$/.test(name))
}

/** Reads `promise.then(setUp)` as `promise.then(() => setUp())`. */
function asCallback(module: OwnModule, mention: Mention): Mention {
  const { passedTo, depth, takers } = mention
  const origin = ASYNCHRONOUS.test(passedTo) ? originOf(module, mention) : undefined
  if (origin?.kind !== 'variable' || origin.variable.code !== 'function') return mention
  return { ...mention, isCalled: true, effect: 'result', depth: depth + 1, takers: [...takers, passedTo] }
}

/** Whether the setting may run after its module has loaded. */
export function isLate(module: OwnModule, { isInCallback, mention }: Setting): boolean {
  const isDeferred = isInCallback && mention.takers.some(name => ASYNCHRONOUS.test(name))
  return isDeferred && !isInWaitingStatement(module, mention)
}

/** Whether a call whose result is used may be a setting, as in `const day = dayjs.extend(utc)`. Without arguments, it only reads. */
function returnsAndSets({ package: { package: name }, effect: { module, mention, on } }: Setting): boolean {
  const method = on.members.at(-1) ?? ''
  if (!RETURNING_SETTERS.test(method) || WITHOUT_SETTERS.test(name)) return false
  if (/^(set|extend)$/.test(method) && WITH_FACTORIES.test(name)) return false
  return callAround(module, mention)?.arguments.length !== 0
}

/**
 * The modules with decorators that have a bare import, each with the packages that its top level uses. The only purpose
 * of such an import is to register the classes, so it counts as a setting.
 */
export function bareRegistrations(modules: readonly OwnModule[]): Map<OwnModule, PackageReference[]> {
  const imported = modules.flatMap(module =>
    module.syntax.dependencies.flatMap(({ specifier, isBare }) => {
      const target = isBare ? module.target(specifier) : undefined
      return target?.kind === 'own' && target.module.syntax.hasDecorators ? target.module : []
    }),
  )
  const packagesIn = (module: OwnModule): PackageReference[] =>
    module.syntax.mentions.flatMap(mention => {
      const origin = mention.depth === 0 ? originOf(module, mention) : undefined
      return origin?.kind === 'package' && !COMPILER_HELPERS.test(origin.name.package) ? origin.name : []
    })
  return new Map(imported.map(module => [module, packagesIn(module)]))
}

/** Whether the statement validates, iterates or logs, as `z.string().parse(name)` and `_.forEach(rows, print)` do. */
export function isOrdinaryCall({ effect: { mention, on } }: Setting): boolean {
  if (/^(parse|parseAsync|assert|forEach|each|forOwn|times)$/.test(mention.calls.at(-1) ?? '')) return true
  if (!mention.isCalled || mention.calls.length > 1) return false
  const [name = '', holder = ''] = on.members.toReversed()
  // Elsewhere, as in `sqlite3.verbose()`, these switch a mode on.
  if (/^(debug|verbose|trace)$/.test(name)) return /^logger$/i.test(holder)
  return /^(validate(Sync|OrReject)?|log|info|warn|error|fatal)$/.test(name)
}

/**
 * Whether the statement is an assignment or calls a setter. Any other call may as well send a request or delete a file,
 * so it can be neither repeated nor refused. What is awaited is taken for I/O, as in `await store.set(key, value)`.
 */
export function isCertain(setting: Setting): boolean {
  const { module, mention, isResultUsed } = setting.effect
  return !setting.isInCallback && !isResultUsed && changesState(setting) && !isAwaited(module, mention)
}

/** Whether workers may repeat the statement. If its result is used, it may just make a value, which does no harm. */
export function isRepeatable(setting: Setting): boolean {
  return isCertain({ ...setting, effect: { ...setting.effect, isResultUsed: false } })
}

function changesState({ package: name, effect: { mention, on } }: Setting): boolean {
  const isSetter = SETTERS.test(on.members.at(-1) ?? '') && !WITHOUT_SETTERS.test(name.package)
  return mention.calls.length === 0 || (mention.isCalled && mention.calls.length === 1 && isSetter)
}

/** The position that a module's top level must reach. A last statement that is not certain may be what stops it. */
export function endOfSettings(
  module: OwnModule,
  settings: readonly Setting[],
): [line: number, column: number] {
  const ends = settings.map(each => each.mention.statement[isCertain(each) ? 'end' : 'start'])
  const lines = module.text.slice(0, Math.max(...ends)).split('\n')
  return [lines.length, lines.at(-1)!.length + 1]
}

/** Whether the reference is inside a function that is sent to workers. */
export function isInJob({ module, mention }: ModuleMention): boolean {
  return mention.functions.some(({ start, end }) =>
    jobSources.has(module.text.slice(start, end).replace(/^static\s+/, '')),
  )
}

/** The reason to refuse a job whose workers lack a setting that is certain. */
export function settingRefusal(module: OwnModule, { mention, package: name }: Setting): string {
  return `${notRun(module, mention)} configures ${name.package}; put it into everywhere(() => …)`
}

/** The warning about a statement that workers do not run, and that may be a setting. */
export function settingWarning(module: OwnModule, { mention, package: name }: Setting): string {
  return `${notRun(module, mention)} may configure ${name.package}; if it does, put it into everywhere(() => …)`
}

function notRun(module: OwnModule, { start }: Mention): string {
  return `${module.placeOf(start)}: workers do not run this line, which`
}
