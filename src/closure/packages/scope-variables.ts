import { orUndefined } from '../../base/fallbacks.ts'
import type { ClosureScope } from '../function-inspector.ts'

/** The variables that a function sees, without globals. An uninitialized one has the value `undefined`. */
export function scopeVariables(scopes: readonly ClosureScope[]): Map<string, unknown> {
  const values = new Map<string, unknown>()
  for (const { type, variables } of scopes) {
    if (type === 'Global' || type === 'Script') continue
    for (const name of Object.getOwnPropertyNames(variables))
      values.getOrInsertComputed(name, () => orUndefined(() => Reflect.get(variables, name)))
  }
  return values
}
