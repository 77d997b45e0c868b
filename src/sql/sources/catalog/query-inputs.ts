import type { Database } from '../../duckdb/database.ts'
import { Binder } from '../../parser/binding/binder.ts'
import { volatilityOf } from '../../parser/traits/determinism.ts'
import { LISTINGS, type Statement } from '../../parser/statement.ts'
import type { InputListener } from '../connection-state.ts'
import { isValidName, tablePath } from './catalog.ts'
import type { TableGrant } from '../table-grant.ts'

/** Reports the inputs of a query or view. @param names Its tables, which must not have been looked up yet. */
export async function reportInputs(
  { tree, readers, versions }: Statement,
  names: readonly string[],
  grant: TableGrant | undefined,
  listener: InputListener | undefined,
  database: Database,
): Promise<void> {
  if (listener === undefined) return
  const mayBeStored = (name: string): boolean =>
    isValidName(name) && !LISTINGS.has(name) && grant?.(name) !== false
  // The arguments of readers and of AT clauses are not in the tree.
  const hasOnlyNames = readers.size === 0 && versions.size === 0 && names.every(mayBeStored)
  const volatility = tree && hasOnlyNames ? await volatilityOf(tree, new Binder(database)) : 'volatile'
  if (volatility === 'volatile') return await listener({ kind: 'untracked' })
  if (volatility === 'daily') await listener({ kind: 'date' })
  for (const name of names) await listener({ kind: 'directory', path: tablePath(name) })
}
