import {
  isDateOrTimestamp,
  isNumeric,
  scaleOf,
  UHUGEINT,
  type DataType,
} from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { ignoreDuckError } from '../../duckdb/sql-errors.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { select, table } from '../../parser/nodes.ts'
import { keyType } from '../steps/step.ts'
import { isOrigin, type Term } from '../scope.ts'

/**
 * Equal values have equal hashes only in one type, so both sides of an equality are hashed in the type in which DuckDB
 * compares them. For `a.id = b.code` with an INTEGER and a VARCHAR, that is the integer, since 7 equals '07'.
 */

/** @throws NotDistributable where it does not bind over its table alone */
export async function typeOf(term: Term, binder: Binder): Promise<DataType> {
  if (isOrigin(term)) return term.column.type
  return (await binder.describe(select([term.overTable], table(term.occurrence.name))))[0]!.type
}

/** The type in which `=` compares values of two types. Undefined where that is not certain. */
export async function comparedType(a: DataType, b: DataType, binder: Binder): Promise<DataType | undefined> {
  if (isSameType(keyType(a), keyType(b))) return keyType(a)
  if (a.kind === 'text' || b.kind === 'text') {
    const other = a.kind === 'text' ? b : a
    const isParsed =
      isComparableNumber(other) ||
      isDateOrTimestamp(other) ||
      other.kind === 'uuid' ||
      other.kind === 'boolean'
    return isParsed ? other : undefined
  }
  // Only within these two families is `coalesce` trusted to choose the type that `=` does.
  if (![isComparableNumber, isDateOrTimestamp].some(test => test(a) && test(b))) return undefined
  const columns = await binder
    .describeText(`SELECT coalesce(NULL::${sqlName(a)}, NULL::${sqlName(b)})`)
    .catch(ignoreDuckError)
  const type = columns?.[0]?.type
  // Beyond 38 digits coalesce() gives up decimal places, which `=` keeps.
  return type?.kind === 'decimal' && scaleOf(type) < Math.max(scaleOf(a), scaleOf(b)) ? undefined : type
}

/** No type holds both a UHUGEINT and a signed number exactly. */
function isComparableNumber(type: DataType): boolean {
  return isNumeric(type) && !isSameType(type, UHUGEINT)
}
