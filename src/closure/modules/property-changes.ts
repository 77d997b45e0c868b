import { basename } from 'node:path'
import { isStandardGlobal } from '../builtin-references.ts'
import { originOf } from '../program/origins.ts'
import type { OwnModule } from '../program/own-modules.ts'
import { isPassed } from '../program/progress.ts'
import type { ModuleMention } from './reachability.ts'

/** Finds changes to state that is never copied to workers: globals, JSON imports and CommonJS exports. */

interface Property {
  /** A file, or `globalThis`. */
  holder: string
  /** Undefined for the holder as a whole. */
  key: string | undefined
}

/**
 * Finds code that workers do not run, and that changes such state.
 * @param reached The code that workers run from modules.
 * @returns A warning for each property, and the refusals of workers for those that are known to differ.
 */
export function propertyChanges(
  modules: readonly OwnModule[],
  reached: readonly ModuleMention[],
  runsOnWorkers: (code: ModuleMention) => boolean,
): { warnings: string[]; refusals: string[] } {
  const read = Map.groupBy(
    reached.flatMap(code => propertyOf(code) ?? []),
    ({ holder }) => holder,
  )
  if (read.size === 0) return { warnings: [], refusals: [] }
  const changes = modules.flatMap(module =>
    module.syntax.mentions.flatMap(mention => {
      const changed = mention.isAssigned || mention.isChanged ? propertyOf({ module, mention }) : undefined
      const reads = read.get(changed?.holder ?? '') ?? []
      const isRead = reads.some(({ key }) => [key, changed?.key].includes(undefined) || key === changed?.key)
      return changed && isRead ? { ...changed, module, mention, reads } : []
    }),
  )
  const [warnings, refusals]: [string[], string[]] = [[], []]
  for (const [name, all] of Map.groupBy(changes, nameOf)) {
    const unsent = all.filter(change => !runsOnWorkers(change))
    // Workers that change it themselves may fill it on demand.
    const certain = unsent.length < all.length ? undefined : unsent.find(each => isCertain(each, each.reads))
    const change = certain ?? unsent[0]
    if (change === undefined) continue
    const text =
      `${change.module.placeOf(change.mention.start)}: workers do not run this line, which changes ${name}, and a module that ` +
      'runs there reads that; keep the value in a top-level variable, or pass it as an argument'
    warnings.push(text)
    if (certain !== undefined) refusals.push(text)
  }
  return { warnings, refusals }
}

function nameOf({ holder, key }: Property): string {
  return key === undefined ? basename(holder) : `${key} of ${basename(holder)}`
}

/** Whether the program has made the change, to the very property that workers read. A cell cannot be taken back. */
function isCertain({ module, mention, key }: ModuleMention & Property, reads: readonly Property[]): boolean {
  if (key === undefined || !reads.some(each => each.key === key) || module.format === 'cell') return false
  return mention.depth === 0 && !mention.isConditional && isPassed(module, mention) === true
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
