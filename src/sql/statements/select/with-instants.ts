import { isInstant, TIMESTAMP, type TypedColumn } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { parseDeclaredType } from '../../../rows/types/declared-types.ts'
import { asDates, withZones } from '../../duckdb/instants.ts'
import { ignoreDuckError } from '../../duckdb/sql-errors.ts'
import { identifier, noRows } from '../../duckdb/sql-text.ts'
import type { Binder } from '../../parser/binder.ts'
import { copied, isExpression, type Query } from '../../parser/tree.ts'
import { calledName } from '../../parser/nodes.ts'

/**
 * Marks the columns of a query in UTC that would be TIMESTAMPTZ in another zone. It binds the query once more, with that
 * type for the instants that its tables and udfs give.
 * @param query Its tree, or else its text.
 * @param tables By their names in it.
 */
export async function withInstants(
  query: Query | string,
  columns: TypedColumn[],
  tables: ReadonlyMap<string, readonly TypedColumn[]>,
  binder: Binder,
): Promise<TypedColumn[]> {
  if (!columns.some(({ type }) => isSameType(type, TIMESTAMP))) return columns
  const udfs = binder.udfs.filter(({ name, returns }) => isInstant(parseDeclaredType(name, returns)))
  const zoned = [...tables]
    .filter(([, own]) => own.some(({ type }) => isInstant(type)))
    .map(([name, own]) => `${identifier(name)} AS (${noRows(withZones(own))})`)
  if (zoned.length === 0 && udfs.length === 0) return columns
  const sql =
    typeof query === 'string' ? query : await binder.print(await withZonedCalls(query, udfs, binder))
  const prefix = zoned.length === 0 ? '' : `WITH ${zoned.join(', ')} `
  // Some functions take only a TIMESTAMP.
  const described = await binder.describeText(`${prefix}FROM (${sql})`).catch(ignoreDuckError)
  if (described === undefined) return columns
  return columns.map((each, at) =>
    each.type.kind === 'timestamp' && described[at]?.type.kind === 'timestamptz' ? asDates(each) : each,
  )
}

/** The query with a cast to TIMESTAMPTZ around each call of these functions. */
async function withZonedCalls(
  query: Query,
  udfs: readonly { name: string }[],
  binder: Binder,
): Promise<Query> {
  if (udfs.length === 0) return query
  const cast = await binder.expression('NULL::TIMESTAMPTZ')
  return copied(query, node =>
    isExpression(node) && udfs.some(({ name }) => name === calledName(node))
      ? { ...cast, alias: node.alias, child: { ...node, alias: '' } }
      : undefined,
  )
}
