import {
  FILE_WRITERS,
  MESH_OPENERS,
  PROCESS_STARTERS,
  forbiddenEffectMessage,
  type ForbiddenEffect,
} from '../forbidden-effects.ts'
import type { PackageReference } from '../packages/package-exports.ts'
import { originOf, type Origin } from '../program/origins.ts'
import type { OwnModule, TopLevelVariable } from '../program/own-modules.ts'
import type { Mention } from '../syntax/mentions.ts'
import type { ModuleMention } from './reachability.ts'

/** Static analysis of the side effects of top-level code. */

/** These modules, and the user modules that they import statically, transitively. */
export function withImports(...modules: OwnModule[]): Set<OwnModule> {
  const all = new Set(modules)
  for (const module of all) for (const next of module.imported()) all.add(next)
  return all
}

/** The packages that a module imports. */
export function packagesOf(module: OwnModule): PackageReference[] {
  return module.syntax.dependencies.flatMap(({ specifier }) => {
    const target = module.target(specifier)
    return target?.kind === 'package' ? [target.name] : []
  })
}

/** A call or an assignment, on a package or on a variable. */
export interface Effect extends ModuleMention {
  on: Origin
  isResultUsed: boolean
}

/** The calls and assignments of `callsOf` whose result is unused. */
export function effectsOf(module: OwnModule, mention: Mention): Effect[] {
  return callsOf(module, mention).filter(({ isResultUsed }) => !isResultUsed)
}

/** What evaluating a reference calls or assigns, also inside a user function that it calls. */
export function callsOf(
  module: OwnModule,
  mention: Mention,
  isResultUnused = false,
  seen = new Set<TopLevelVariable>(),
): Effect[] {
  const isUnused = mention.effect === 'statement' || (isResultUnused && mention.effect === 'result')
  const on = isUnused || mention.isCalled ? originOf(module, mention) : undefined
  if (on === undefined) return []
  if (on.kind !== 'variable' || on.variable.code !== 'function' || on.members.length > 0)
    return [{ module, mention, on, isResultUsed: !isUnused }]
  const { variable } = on
  if (seen.has(variable)) return []
  seen.add(variable)
  return variable.module.syntax
    .mentionsIn(variable)
    .flatMap(inner => (inner.depth === 1 ? callsOf(variable.module, inner, isUnused, seen) : []))
}

/**
 * Describes the first unconditional forbidden effect at a module's top level. Workers also check at run time, which
 * catches effects inside packages and functions.
 */
export function forbiddenIn(module: OwnModule, { mayConnect }: { mayConnect: boolean }): string | undefined {
  for (const mention of module.syntax.mentions) {
    if (mention.depth > 0 || mention.isConditional || !mention.isCalled) continue
    const effect = forbiddenEffectOf(module, mention)
    if (effect !== undefined && (!mayConnect || effect !== 'sends a request'))
      return forbiddenEffectMessage(module.placeOf(mention.start), effect)
  }
  return undefined
}

function forbiddenEffectOf(module: OwnModule, mention: Mention): ForbiddenEffect | undefined {
  const origin = originOf(module, mention)
  const name = origin?.members.at(-1) ?? ''
  if (origin?.kind === 'library') return MESH_OPENERS.includes(name) ? `calls ${name}()` : undefined
  if (origin?.kind === 'global') return origin.name === 'fetch' ? 'sends a request' : undefined
  if (origin?.kind === 'builtin' && origin.name.startsWith('fs') && FILE_WRITERS.includes(name))
    return 'changes a file'
  if (origin?.kind === 'builtin' && origin.name === 'child_process' && PROCESS_STARTERS.includes(name))
    return 'starts a process'
  if (!mention.calls.includes('listen')) return undefined
  const made = origin?.kind === 'variable' ? origin.variable : undefined
  const [first] = made?.module.syntax.mentionsIn(made) ?? []
  const maker = made && first ? originOf(made.module, first) : origin
  return maker?.kind === 'builtin' ? 'starts a server' : undefined
}

/** As in `if (import.meta.main)`, which is false on workers. */
const MAIN_CHECK = /import\.meta\.main|require\.main|argv\[1\]/

/** Whether a top level calls a function that opens a mesh, as an entry file does with `main()`. A worker could not stop that in time. */
export function startsProgram(module: OwnModule): boolean {
  if (MAIN_CHECK.test(module.text)) return false
  const seen = new Set<TopLevelVariable>()
  const opensMesh = (owner: OwnModule, mention: Mention): boolean => {
    const origin = mention.isCalled ? originOf(owner, mention) : undefined
    if (origin?.kind === 'library')
      return mention.functions.length > 0 && MESH_OPENERS.includes(origin.members.at(-1) ?? '')
    if (origin?.kind !== 'variable' || origin.variable.code !== 'function' || seen.has(origin.variable))
      return false
    const { variable } = origin
    seen.add(variable)
    return variable.module.syntax.mentionsIn(variable).some(inner => opensMesh(variable.module, inner))
  }
  return module.syntax.mentions.some(mention => mention.depth === 0 && opensMesh(module, mention))
}
