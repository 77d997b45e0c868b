import { types } from 'node:util'
import { orUndefined } from '../../base/fallbacks.ts'
import { inspector, type ClosureScope } from '../function-inspector.ts'
import {
  memberIndex,
  requiredModule,
  type Index,
  type PackageReference,
} from '../packages/package-exports.ts'
import { EXPORT_PREFIX } from '../syntax/tsc-exports.ts'
import { isObject } from '../value-shape.ts'
import { exportOrigin, originOf, type Origin } from './origins.ts'
import {
  cellsSoFar,
  isOwnScript,
  moduleOfScript,
  ownModules,
  targetOf,
  type OwnModule,
  type TopLevelVariable,
} from './own-modules.ts'
import { viteModules } from './vitest-modules.ts'

/**
 * Maps runtime values to the top-level variables and package imports that hold them, so that capture can refer by name
 * to a value that it cannot copy. It learns them from the scope chains of functions, which expose their module's
 * variables. A variable that V8 has optimized away is not found.
 */

interface PackageImport {
  name: PackageReference
  index?: Index
}

const readers = new Map<TopLevelVariable, () => unknown>()
const constants = new Map<unknown, TopLevelVariable>()
const imports = new Map<object, PackageImport>()
/** One function of each indexed module, through which its scope can be read again. */
const witnesses = new Map<OwnModule, Function>()
const namespaces = new WeakSet<object>()
const cellImports: { cell: OwnModule; specifier: string; namespace: object }[] = []

/** Indexes the module scopes of these functions. */
export function indexScopesOf(functions: Iterable<Function>): void {
  const indexed = new Set<OwnModule>()
  for (const { cell, specifier, namespace } of cellImports.splice(0)) {
    if (indexed.size === 0) ownModules()
    indexed.add(cell)
    const target = cell.target(specifier)
    if (target !== undefined) record({ ...target, members: [] }, () => namespace)
  }
  for (const fn of functions) {
    const { scopes, location } = inspector().inspect(fn)
    const module = location && moduleOfScript(location)
    if (module === undefined || indexed.has(module)) continue
    indexed.add(module)
    witnesses.set(module, fn)
    indexScopes(module, scopes, fn)
  }
}

/** Indexes the scopes on the call stack. No captured function exposes a value that was passed as an argument. */
export function indexCallerScopes(): void {
  for (const module of ownModules())
    if (module.format === 'commonjs') recordNamespace(module, requiredModule(module.file)?.exports)
  for (const { url, exports } of viteModules()) {
    const target = targetOf(url)
    if (target !== undefined) record({ ...target, members: [] }, () => exports)
  }
  for (const caller of inspector().callers(isOwnScript))
    indexScopes(moduleOfScript(caller)!, caller.scopes, undefined)
}

/** Records an import of the running cell. A cell's variables are globals, so no scope exposes them. */
export function recordCellImport(specifier: string, namespace: object): void {
  const [cell] = cellsSoFar()
  if (cell !== undefined) cellImports.push({ cell, specifier, namespace })
}

/** @param witness Is inspected again to read the current values of mutable variables. */
function indexScopes(
  module: OwnModule,
  scopes: readonly ClosureScope[],
  witness: Function | undefined,
): void {
  const { imports: imported, variables } = module.syntax
  for (const name of [...imported.keys(), ...variables.keys()]) {
    const value = valueIn(module, scopes, name)
    if (value === undefined) continue
    const origin = originOf(module, { name, members: [] })
    if (origin === undefined) continue
    if (origin.kind !== 'variable' || origin.variable.isConstant) record(origin, () => value.is)
    else if (witness) record(origin, () => valueIn(module, inspector().inspect(witness).scopes, name)?.is)
  }
}

/** Undefined if the variable is optimized away or uninitialized. */
function valueIn(
  module: OwnModule,
  scopes: readonly ClosureScope[],
  name: string,
): { is: unknown } | undefined {
  if (name.startsWith(EXPORT_PREFIX))
    return { is: exportOf(Object(requiredModule(module.file)?.exports), name.slice(EXPORT_PREFIX.length)) }
  const isTopLevel = ({ type }: ClosureScope): boolean =>
    module.format === 'module'
      ? type === 'Module'
      : module.syntax.captured.has(name) && !/^(Global|Script)$/.test(type)
  const scope = scopes.findLast(each => isTopLevel(each) && Object.hasOwn(each.variables, name))
  return orUndefined(() => scope && { is: Reflect.get(scope.variables, name) })
}

function record(origin: Origin, read: () => unknown): void {
  if (origin.kind === 'package') recordPackage(origin.file, { ...origin.name, path: origin.members }, read())
  else if (origin.kind === 'own') recordNamespace(origin.module, read())
  else if (origin.kind === 'variable' && origin.members.length === 0) recordVariable(origin.variable, read)
}

export function recordVariable(variable: TopLevelVariable, read: () => unknown): void {
  if (readers.has(variable)) return
  const value = variable.isConstant ? read() : undefined
  // Its module may still be running.
  if (variable.isConstant && value === undefined) return
  readers.set(variable, read)
  if (!isObject(value) && typeof value !== 'symbol') return
  if (constants.get(value)?.module.isEntry !== false) constants.set(value, variable)
  if (typeof value === 'function' && !witnesses.has(variable.module)) indexNewModule(value)
}

function indexNewModule(fn: Function): void {
  const { scopes, location } = inspector().inspect(fn)
  const module = location && moduleOfScript(location)
  if (module === undefined || witnesses.has(module)) return
  witnesses.set(module, fn)
  indexScopes(module, scopes, fn)
}

function recordNamespace(module: OwnModule, namespace: unknown): void {
  if (!isObject(namespace) || namespaces.has(namespace)) return
  namespaces.add(namespace)
  for (const key of keysOf(namespace)) {
    const origin = exportOrigin({ kind: 'own', module }, [key])
    if (origin !== undefined) record(origin, () => exportOf(namespace, key))
  }
}

function recordPackage(file: string, name: PackageReference, value: unknown): void {
  // Loaders wrap CommonJS exports differently. Workers see what `require` returns.
  const required = requiredModule(file)
  if (required !== undefined) return addImport(required.exports, { ...name, path: [] })
  if (isObject(value) && name.path.length === 0 && !imports.has(value))
    for (const key of keysOf(value)) addImport(exportOf(value, key), { ...name, path: [key] })
  addImport(value, name)
}

function addImport(value: unknown, name: PackageReference): void {
  if (isObject(value) && !imports.has(value)) imports.set(value, { name })
}

function keysOf(namespace: object): string[] {
  return Object.getOwnPropertyNames(namespace).filter(key => key !== 'module.exports')
}

function exportOf(namespace: object, key: string): unknown {
  // It throws if the variable is uninitialized.
  return orUndefined(() => Reflect.get(namespace, key))
}

/** The top-level constant that holds a value. Constants of entry files are the last choice. */
export function constantOf(value: unknown): TopLevelVariable | undefined {
  return constants.get(value)
}

/** The current value of a variable; undefined if no indexed scope exposes it. */
export function valueOf(variable: TopLevelVariable): { is: unknown } | undefined {
  const witness = witnesses.get(variable.module)
  if (!readers.has(variable) && witness !== undefined) indexScopesOf([witness])
  const read = readers.get(variable)
  return read && { is: read() }
}

/**
 * Finds a value among the program's package imports.
 * @param root Restricts the search for nested members to this package.
 */
export function importedName(value: object, root?: string): PackageReference | undefined {
  const direct = imports.get(value)?.name
  if (direct !== undefined) return direct
  for (const [holder, each] of imports) {
    if ((root !== undefined && each.name.place?.root !== root) || types.isProxy(holder)) continue
    const path = (each.index ??= memberIndex(holder)).get(value)
    if (path !== undefined) return { ...each.name, path: [...each.name.path, ...path] }
  }
  return undefined
}
