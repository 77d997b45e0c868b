import type { Database } from '../duckdb/database.ts'
import type { TypedFragment } from '../duckdb/typed-plan.ts'
import { Binder } from '../parser/binding/binder.ts'
import { withAliasesInText } from '../parser/rewrites/aliases-in-text.ts'
import { edited } from '../parser/text/source-text.ts'
import { withFormerBuckets } from './former-buckets.ts'
import { isFormerFragment } from './former-plans.ts'

/**
 * Gives a fragment that DuckDB 1.5 has planned its meaning in this version. Its text may refer to columns without an alias
 * by 1.5's names, and a saved file takes those names. The database must have the fragment's parameters and functions.
 * @throws PACKAGE_MISSING
 */
export async function upgradeFragment(fragment: TypedFragment, database: Database): Promise<TypedFragment> {
  if (!isFormerFragment(fragment)) return fragment
  const binder = new Binder(database, fragment.settings.functions)
  const { sql } = await withAliasesInText(edited(fragment.sql, []), binder)
  // Their Dates had no remainders, which the readers and writers of such a plan do not expect.
  const { output: given } = fragment
  const output: typeof given =
    given.kind === 'rows' ? { ...given, options: { dates: 'date', ...given.options } } : given
  return await withFormerBuckets({ ...fragment, sql, output }, database)
}
