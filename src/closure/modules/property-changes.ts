import { basename } from 'node:path'
import { isStandardGlobal } from '../builtin-references.ts'
import { originOf } from '../program/origins.ts'
import type { OwnModule } from '../program/own-modules.ts'
import type { ModuleMention } from './reachability.ts'

/** Warns about changes to state that is never copied to workers: globals, JSON imports and CommonJS exports. */

interface Property {
  /** A file, or `globalThis`. */
  holder: string
  /** Undefined for the holder as a whole. */
  key: string | undefined
}

/**
 * Finds code that workers do not run, and that changes such state.
 * @param reached The code that workers run from modules.
 */
export function propertyChanges(
  modules: readonly OwnModule[],
  reached: readonly ModuleMention[],
  runsOnWorkers: (code: ModuleMention) => boolean,
): string[] {
  const read = Map.groupBy(
    reached.flatMap(code => propertyOf(code) ?? []),
    ({ holder }) => holder,
  )
  if (read.size === 0) return []
  const warnings = new Map<string, string>()
  for (const module of modules) {
    for (const mention of module.syntax.mentions) {
      const changed = mention.isAssigned || mention.isChanged ? propertyOf({ module, mention }) : undefined
      if (changed === undefined) continue
      const { holder, key } = changed
      const isRead = read.get(holder)?.some(each => [each.key, key].includes(undefined) || each.key === key)
      const name = key === undefined ? basename(holder) : `${key} of ${basename(holder)}`
      if (isRead !== true || warnings.has(name) || runsOnWorkers({ module, mention })) continue
      warnings.set(
        name,
        `${module.placeOf(mention.start)}: workers do not run this line, which changes ${name}, and a module that runs there ` +
          'reads that; keep the value in a top-level variable, or pass it as an argument',
      )
    }
  }
  return [...warnings.values()]
}

function propertyOf({ module, mention }: ModuleMention): Property | undefined {
  const origin = originOf(module, mention)
  const { name, members } = mention
  if (origin?.kind === 'file')
    return { holder: origin.file, key: origin.members.find(member => member !== 'default') }
  if (origin?.kind === 'global') {
    if (name === 'exports') return { holder: module.file, key: members[0] }
    if (name === 'module')
      return members[0] === 'exports' ? { holder: module.file, key: members[1] } : undefined
    const key = name === 'globalThis' || name === 'global' ? members[0] : name
    return key === undefined || isStandardGlobal(key) ? undefined : { holder: 'globalThis', key }
  }
  // A mutation inside an exported variable is reported for that variable. TypeScript forbids assigning to an import.
  const isInside = origin?.kind === 'variable' && (origin.members.length > 0 || members.length === 0)
  if ((isInside && mention.isChanged) || module.syntax.isTscOutput) return undefined
  const imported = module.syntax.imports.get(name)
  const target = imported && module.target(imported.specifier)
  if (imported === undefined || target?.kind !== 'own' || target.module.format !== 'commonjs')
    return undefined
  const key = [...imported.path, ...members].find(member => member !== 'default')
  return { holder: target.module.file, key }
}
