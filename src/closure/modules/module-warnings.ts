import { variableAt, withInferredNames } from '../capture/environment-reads.ts'
import { isClass } from '../classes/own-class.ts'
import type { EnvironmentRead } from '../closure-graph.ts'
import { inspector } from '../function-inspector.ts'
import { valueOf } from '../program/scope-index.ts'
import { originOf, type Origin } from '../program/origins.ts'
import type { OwnModule, TopLevelVariable } from '../program/own-modules.ts'
import { wasGiven } from '../syntax/given-fields.ts'
import type { Mention } from '../syntax/mentions.ts'
import { textOf } from '../value-shape.ts'
import { isHarmless } from './harmless-uses.ts'
import { propertyChanges } from './property-changes.ts'
import type { ModuleMention, Reachability } from './reachability.ts'
import { isInJob } from './settings.ts'
import { effectsOf } from './top-level.ts'
import { isInUnusedFunction } from './unused-functions.ts'

/** Warns where a value that workers import may differ from the program's. */

/** Expressions whose value differs between processes. */
const NONDETERMINISTIC = /^(process\.(argv|pid)|Math\.random|Date\.now|util\.parseArgs|crypto\.random\w+)$/

export interface Watched {
  /** What is reachable from the values that the job imports. */
  reaches: readonly Reachability[]
  /** What is reachable from the package settings that workers run. */
  settings: Reachability
  running: ReadonlySet<OwnModule>
  /** The functions passed to operators. Passing one does not count as a use. */
  roots: ReadonlySet<unknown>
}

/** A use of a constant that cannot be copied, in code that workers do not run. */
export interface PossibleChange {
  variable: TopLevelVariable
  place: string
  /** By the look of all such uses, they only read. */
  isHarmless: boolean
  /** The use is an assignment, or a call that is made for its effect. */
  isEvident: boolean
}

/** Finds code that workers do not run, and that may change a variable that they initialize themselves. */
export function unsentChanges(
  modules: readonly OwnModule[],
  { reaches, settings, running, roots }: Watched,
): { changes: PossibleChange[]; warnings: string[]; refusals: string[] } {
  const all = [...reaches, settings]
  // Most uses may change a value with hidden state. For other values, only visible mutations count.
  const hidden = new Set(
    reaches.flatMap(({ imported }) => [...imported].filter(({ code }) => code === undefined)),
  )
  const watched = new Set(all.flatMap(({ variables }) => [...variables]))
  const copied = new Set(reaches.flatMap(reach => [...reach.copied]))
  // Of a class, workers get only the public static fields.
  for (const variable of copied) if (!hasGivenField(variable)) watched.delete(variable)
  const runsOnWorkers = ({ module, mention }: ModuleMention): boolean =>
    (mention.depth === 0 && running.has(module)) ||
    all.some(({ mentions }) => mentions.has(mention)) ||
    isInJob({ module, mention })
  const reached = all.flatMap(({ mentions }) => [...mentions.values()])
  const ofProperties = propertyChanges(modules, reached, runsOnWorkers)
  if (watched.size === 0) return { changes: [], ...ofProperties }
  const mayChange = (variable: TopLevelVariable, members: readonly string[], mention: Mention): boolean => {
    if (!watched.has(variable)) return false
    if (hidden.has(variable)) return !(mention.isArgument && roots.has(valueOf(variable)?.is))
    return isMutation(members, mention) && (mention.isCalled || !copied.has(variable))
  }
  const changes = new Map<TopLevelVariable, PossibleChange>()
  for (const module of modules) {
    for (const mention of module.syntax.mentions) {
      const on = originOf(module, mention)
      if (on?.kind !== 'variable') continue
      const uses = [{ on, mention }, ...(mention.effect === 'statement' ? effectsOf(module, mention) : [])]
      for (const use of uses) {
        const variable = use.on.kind === 'variable' ? use.on.variable : undefined
        if (
          variable === undefined ||
          changes.get(variable)?.isEvident === true ||
          !mayChange(variable, use.on.members, use.mention)
        )
          continue
        const isReading =
          hidden.has(variable) && isHarmless(valueOf(variable)?.is, use.on.members, use.mention)
        const isEvident = !isReading && isMutation(use.on.members, use.mention)
        const known = changes.get(variable)
        if (known !== undefined && !isEvident && (isReading || !known.isHarmless)) continue
        if (runsOnWorkers({ module, mention }) || isInUnusedFunction({ module, mention }, modules)) continue
        changes.set(variable, {
          variable,
          place: module.placeOf(mention.start),
          isHarmless: isReading,
          isEvident,
        })
      }
    }
  }
  return { changes: [...changes.values()], ...ofProperties }
}

function hasGivenField(variable: TopLevelVariable): boolean {
  const type = valueOf(variable)?.is
  if (!isClass(type)) return false
  return inspector()
    .privateFields(type)
    .some(([name, value]) => wasGiven(textOf(type), name, value))
}

function isMutation(members: readonly string[], mention: Mention): boolean {
  return mention.isAssigned || mention.isChanged || (mention.effect === 'statement' && members.length > 0)
}

/** Whether a module's top level may change a constant that workers make themselves, as `container.bind(…)` does. */
export function changesWhileLoading(module: OwnModule, { imported }: Reachability): boolean {
  const { syntax } = module
  const isInStatement = ({ statement }: Mention): boolean =>
    syntax.mentionsIn(statement)[0]?.effect === 'statement'
  return syntax.mentions
    .filter(
      each =>
        each.depth === 0 &&
        (each.effect === 'statement' || each.isCalled || (each.isArgument && isInStatement(each))),
    )
    .flatMap(mention => [{ on: originOf(module, mention), mention }, ...effectsOf(module, mention)])
    .some(
      ({ on, mention }) =>
        on?.kind === 'variable' &&
        on.variable.code === undefined &&
        imported.has(on.variable) &&
        (mention.effect !== undefined || mention.isArgument) &&
        !isHarmless(valueOf(on.variable)?.is, on.members, mention),
    )
}

/** Warns about reachable top-level code whose result differs between processes. */
export function nondeterminismWarnings({ mentions }: Reachability): string[] {
  return [...mentions.values()].flatMap(({ module, mention, isEarly }) => {
    const origin = isEarly ? originOf(module, mention) : undefined
    const name = origin === undefined ? '' : dottedName(origin)
    if (!NONDETERMINISTIC.test(name)) return []
    return `${module.placeOf(mention.start)}: each worker evaluates ${name} again, and may get another value than the program`
  })
}

/** Warns about reachable code that mutates a copied variable. */
export function copyWarnings({ mentions, copied }: Reachability): string[] {
  return [...mentions.values()].flatMap(({ module, mention, isEarly }) => {
    const origin = originOf(module, mention)
    if (isEarly || origin?.kind !== 'variable' || !copied.has(origin.variable)) return []
    if (!mention.isAssigned && !mention.isChanged) return []
    return (
      `${module.placeOf(mention.start)}: ${mention.isAssigned ? 'assigning' : 'modifying'} ${origin.variable.name} changes a copy: ` +
      'changes stay on the executing peer; use reduce() or an accumulator'
    )
  })
}

function dottedName(origin: Origin): string {
  if (origin.kind !== 'global' && origin.kind !== 'builtin') return ''
  return `${origin.name}.${origin.members.find(member => member !== 'default')}`
}

/** @param texts Where to look for names that are computed. */
export function environmentReadsOf(code: readonly ModuleMention[], texts: () => string[]): EnvironmentRead[] {
  const reads = code.flatMap(({ module, mention }) => {
    const origin = originOf(module, mention)
    if (origin?.kind !== 'global' && origin?.kind !== 'builtin') return []
    if (origin.name !== 'process' && origin.name !== 'globalThis') return []
    const members = origin.members.filter((member, i) => i > 0 || member !== 'default')
    return variableAt(Reflect.get(globalThis, origin.name), { ...mention, members }).map(name => ({
      name,
      place: module.placeOf(mention.start),
    }))
  })
  return withInferredNames(reads, texts)
}
