import { ignoreDuckError } from '../../duckdb/sql-errors.ts'
import type { Binder } from '../../parser/binder.ts'
import { select, table } from '../../parser/nodes.ts'
import { keyType } from '../steps/step.ts'
import { isOrigin, type Term } from '../scope.ts'

/** Equal values have equal hashes only in one type, so both sides of an equality are hashed in the type in which DuckDB compares them. */

const NUMBER = /^(?:U?(?:TINYINT|SMALLINT|INTEGER|BIGINT)|HUGEINT|FLOAT|DOUBLE|DECIMAL\(\d+,\d+\))$/
const MOMENT = /^(?:DATE|TIMESTAMP(?:_S|_MS|_NS| WITH TIME ZONE)?)$/

/** @throws NotDistributable where it does not bind over its table alone */
export async function typeOf(term: Term, binder: Binder): Promise<string> {
  if (isOrigin(term)) return term.column.type
  return (await binder.describe(select([term.own], table(term.occurrence.name))))[0]!.type
}

/** The type in which `=` compares values of two types. Undefined where that is not certain. */
export async function comparedType(a: string, b: string, binder: Binder): Promise<string | undefined> {
  if (keyType(a) === keyType(b)) return keyType(a)
  if (a === 'VARCHAR' || b === 'VARCHAR') {
    const other = a === 'VARCHAR' ? b : a
    return NUMBER.test(other) || MOMENT.test(other) || other === 'UUID' || other === 'BOOLEAN'
      ? other
      : undefined
  }
  if (![NUMBER, MOMENT].some(kind => kind.test(a) && kind.test(b))) return undefined
  const columns = await binder.describeText(`SELECT coalesce(NULL::${a}, NULL::${b})`).catch(ignoreDuckError)
  const type = columns?.[0]?.type
  // Beyond 38 digits coalesce() gives up decimal places, which `=` keeps.
  return type?.startsWith('DECIMAL') && scaleOf(type) < Math.max(scaleOf(a), scaleOf(b)) ? undefined : type
}

function scaleOf(type: string): number {
  return Number(/,(\d+)\)$/.exec(type)?.[1] ?? 0)
}
