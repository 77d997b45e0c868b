import { memberAt } from './packages/packages.ts'
import { isNamespace } from './value-shape.ts'
import type { ImportedName } from './worker-modules.ts'

/** In a worker: the variables of each module that has run, and the results of each `everywhere`. */
export const topLevels = new Map<string, object>()

/** In a worker: the copies that replace the values of a module that has failed to load. */
export const standIns = new Map<string, object>()

/**
 * In the program: the CommonJS `exports` objects that a captured function assigns to, which is how tsc compiles `export
 * let`. Each is copied whole, so that the functions of a stage share it.
 */
export const assignedExports = new Set<object>()

/** Whether a closure gets only the exports that it uses. */
export function isCopiedByMember(variable: string, value: unknown): value is object {
  return isNamespace(variable, value) && !assignedExports.has(value)
}

/** In the program: the values that closures refer to by name, so that local tasks need not rerun modules. */
const named = new Map<string, unknown>()

export function recordImportedValue({ from, path }: ImportedName, value: unknown): void {
  named.set(JSON.stringify([from, path]), value)
}

/** @throws TypeError when this thread has no such value */
export function importedValue({ from, path }: ImportedName): unknown {
  const key = JSON.stringify([from, path])
  const found = named.has(key)
    ? { value: named.get(key) }
    : memberAt(topLevels.get(from) ?? standIns.get(from), path)
  if (found === undefined) throw new TypeError(`this worker has no ${path.join('.')} of ${from}`)
  return found.value
}
