import type { ShoalError } from '../../../base/errors.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { TableLookup } from '../files-source.ts'
import { tablePath } from './catalog.ts'
import type { ListedName } from './listing.ts'

/** The errors for a name that is no table. */

/** The maximum number of names that an error suggests. */
const SUGGESTED_MAX = 20

/** Undefined unless the table is in the trash. */
export async function trashedTable(
  name: string,
  { resolver, connection, signal }: TableLookup,
): Promise<ShoalError | undefined> {
  if (connection.user.isReader) return undefined
  const removals = await resolver.store.trash?.({ signal })
  if (!removals?.some(({ path }) => path === tablePath(name))) return undefined
  return sqlInvalid(
    `there is no table ${name}; ${tablePath(name)} is in the trash, from which \`shoal fs undelete\` restores it`,
  )
}

export function noTable(name: string, known: readonly ListedName[], isReader = false): ShoalError {
  const names = known.slice(0, SUGGESTED_MAX).map(each => each.name)
  const others =
    known.length === 0 ? '' : `; there are ${names.join(', ')}${known.length > names.length ? ', …' : ''}`
  if (isReader) return sqlInvalid(`there is no table ${name}${others}`)
  return sqlInvalid(
    `there is no table ${name}${others}. Write a path in quotes, as in FROM '/sales/*.csv', or give the name with CREATE TABLE or registerTable()`,
  )
}
