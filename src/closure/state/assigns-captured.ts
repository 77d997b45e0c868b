import { functionsOf } from '../syntax/closure-traits.ts'
import type { VariableUse } from '../syntax/free-variables.ts'
import { functionSource } from '../syntax/function-source.ts'
import { accessOf } from './access.ts'

/** Whether it assigns a captured variable, or a property of one, or clears a captured map or set. Caches do not count. */
export function assignsCaptured(closure: Uint8Array): boolean {
  const assigns = ({ assigned, mutations }: VariableUse): boolean =>
    assigned || mutations.some(({ method }) => method === undefined || method === 'clear')
  return functionsOf(closure)
    .map(({ source }) => functionSource(source))
    .some(source =>
      source.free.uses.entries().some(([name, use]) => assigns(use) && !accessOf(source, name).isCache),
    )
}
