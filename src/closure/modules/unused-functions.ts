import { mentionsOf, type ModuleMention } from '../classes/variable-mentions.ts'
import { originOf } from '../program/origins.ts'
import type { OwnModule } from '../program/own-modules.ts'
import { withImports } from './top-level.ts'

/** Whether a reference is in a top-level function that the program cannot have called, because nothing refers to it. */
export function isInUnusedFunction(
  { module, mention }: ModuleMention,
  modules: readonly OwnModule[],
): boolean {
  const holder = module.syntax.variables
    .values()
    .find(({ code, start, end }) => code === 'function' && start <= mention.start && mention.start < end)
  const variable = holder && module.variable(holder.name)
  if (variable === undefined || mention.depth === 0 || module.isEntry) return false
  if (mentionsOf(variable, modules).length > 0) return false
  // A framework calls the exports of the modules that it loads.
  const imported = new Set(modules.flatMap(each => each.imported()))
  const exporters = modules.filter(each => each === module || reexports(each, module))
  if (!exporters.every(each => imported.has(each))) return false
  return !modules.some(each => usesWhole(each, exporters))
}

function reexports(module: OwnModule, other: OwnModule): boolean {
  const { stars, exports } = module.syntax
  const mayLead =
    stars.length > 0 ||
    exports.values().some(each => {
      const origin = 'specifier' in each ? undefined : originOf(module, each)
      return origin?.kind !== 'variable' || origin.variable.module === other
    })
  return mayLead && withImports(module).has(other)
}

/** Whether a module may reach the exports of others without naming them. */
function usesWhole(module: OwnModule, others: readonly OwnModule[]): boolean {
  const { hasComputedImport, dependencies, imports, mentions } = module.syntax
  const isOther = (specifier: string | undefined): boolean => {
    const target = specifier === undefined ? undefined : module.target(specifier)
    return target?.kind === 'own' && others.includes(target.module)
  }
  return (
    hasComputedImport ||
    dependencies.some(({ specifier, isUntraced }) => isUntraced && isOther(specifier)) ||
    mentions.some(mention => {
      const origin = originOf(module, mention)
      if (origin === undefined) return isOther(imports.get(mention.name)?.specifier)
      return origin.kind === 'own' && others.includes(origin.module)
    })
  )
}
