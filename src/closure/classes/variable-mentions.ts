import { originOf } from '../program/origins.ts'
import type { OwnModule, TopLevelVariable } from '../program/own-modules.ts'
import type { Mention } from '../syntax/mentions.ts'

export interface ModuleMention {
  module: OwnModule
  mention: Mention
}

interface VariableMention extends ModuleMention {
  /** The properties that it reads of the variable's value. */
  members: string[]
}

const known = new WeakMap<OwnModule, Map<TopLevelVariable, VariableMention[]>>()

/** The references to a top-level variable in these modules, under whatever name they import it. */
export function mentionsOf(variable: TopLevelVariable, modules: readonly OwnModule[]): VariableMention[] {
  return modules.flatMap(module => indexOf(module).get(variable) ?? [])
}

function indexOf(module: OwnModule): Map<TopLevelVariable, VariableMention[]> {
  const index = known.get(module) ?? new Map<TopLevelVariable, VariableMention[]>()
  if (known.has(module)) return index
  for (const mention of module.syntax.mentions) {
    const origin = originOf(module, mention)
    if (origin?.kind === 'variable')
      index.getOrInsertComputed(origin.variable, () => []).push({ module, mention, members: origin.members })
  }
  // A later cell may redeclare a name.
  if (module.format !== 'cell') known.set(module, index)
  return index
}
