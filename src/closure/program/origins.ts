import type { Imported, Local } from '../syntax/module-syntax.ts'
import { cellsSoFar, type OwnModule, type Target, type TopLevelVariable } from './own-modules.ts'

/** What a name resolves to, through all imports, re-exports and aliases. `members` is the remaining property path. */
export type Origin = { members: string[] } & (
  | { kind: 'variable'; variable: TopLevelVariable }
  | { kind: 'global'; name: string }
  /** For a user module, its namespace object. */
  | Target
)

/** Bounds the resolution of circular imports. */
const STEPS_MAX = 64

export function originOf(module: OwnModule, { name, members }: Local, steps = 0): Origin | undefined {
  if (steps > STEPS_MAX) return undefined
  const declares = ({ syntax }: OwnModule): boolean => syntax.imports.has(name) || syntax.variables.has(name)
  // Cells share their variables.
  const owner =
    module.format === 'cell' && !declares(module) ? (cellsSoFar().find(declares) ?? module) : module
  const imported = owner.syntax.imports.get(name)
  if (imported !== undefined) return importOrigin(owner, imported, members, steps + 1)
  const variable = owner.variable(name)
  if (variable === undefined) return { kind: 'global', name, members }
  const { alias, isConstant } = variable
  const other =
    alias && isConstant && originOf(owner, { ...alias, members: [...alias.members, ...members] }, steps + 1)
  // A property of a variable or of a global may have changed since the alias took it.
  const isSame =
    other &&
    other.kind !== 'global' &&
    (other.kind !== 'variable' || (other.variable.isConstant && other.members.length === members.length))
  return isSame ? other : { kind: 'variable', variable, members }
}

function importOrigin(
  module: OwnModule,
  { specifier, path }: Imported,
  rest: string[],
  steps: number,
): Origin | undefined {
  const target = module.target(specifier)
  return target && exportOrigin(target, [...path, ...rest], steps)
}

/** @param members A property path that starts at the module's exports. */
export function exportOrigin(target: Target, members: string[], steps = 0): Origin | undefined {
  const [name, ...rest] = members
  if (target.kind !== 'own' || name === undefined) return { ...target, members }
  if (steps > STEPS_MAX) return undefined
  const { module } = target
  const exported = module.syntax.exports.get(name)
  if (exported !== undefined) {
    return 'specifier' in exported
      ? importOrigin(module, exported, rest, steps + 1)
      : originOf(module, { name: exported.name, members: [...exported.members, ...rest] }, steps + 1)
  }
  if (name === 'default')
    return module.format === 'commonjs' ? exportOrigin(target, rest, steps + 1) : undefined
  // `export *` branches, so each counts as several steps. A package's exports are unknown, so it comes last.
  const found = module.syntax.stars.flatMap(
    specifier => importOrigin(module, { specifier, path: [] }, members, steps + 8) ?? [],
  )
  return found.find(({ kind }) => kind !== 'package') ?? found[0]
}
