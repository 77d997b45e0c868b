import type { DataType } from '../../../rows/types/data-type.ts'
import { parseSqlType } from '../../../rows/types/duckdb-types.ts'
import type { Binder } from './binder.ts'
import { column, derivedTable, select, star, withArguments } from '../nodes.ts'
import { copied, isExpression, isFrom, isQuery, type Expression, type From, type Query } from '../tree.ts'

export type QueryPart = Expression | From | Query

const REPORTED_TYPE = /argument types 'pi\((.*)\)'\. You might/s
const BOUND_FIRST = [
  'cte_map',
  'from_table',
  'left',
  'right',
  'where_clause',
  'group_expressions',
  'having',
  'qualify',
  'select_list',
]

/**
 * The type of an expression in its place in a query, or the row type of a table or inner query. DESCRIBE cannot bind a part
 * that refers to outer tables, CTEs or aliases. So the part is passed to `pi()`, whose error names the argument's type.
 * @returns undefined if the query fails to bind before it reaches the part
 */
export async function typeIn(query: Query, part: QueryPart, binder: Binder): Promise<DataType | undefined> {
  for (const probe of await probesOf(part, binder)) {
    const probed = copied(query, node => (node === part ? probe : undefined))
    const failure = await binder.failureOf(probed)
    const type = REPORTED_TYPE.exec(failure ?? '')?.[1]
    if (type !== undefined) return parseSqlType(type)
  }
  return undefined
}

async function probesOf(part: QueryPart, binder: Binder): Promise<QueryPart[]> {
  const call = async (name: string, argument: Expression): Promise<Expression> =>
    withArguments(await binder.expression(`${name}()`), [{ ...argument, alias: '' }])
  // A part of a GROUP BY key binds only inside an aggregate.
  if (isExpression(part)) return [await call('pi', part), await call('pi', await call('any_value', part))]
  const rows = derivedTable(isQuery(part) ? part : select([star()], part), '__row')
  const probe = select([await call('pi', column('__row'))], rows)
  return [isQuery(part) ? probe : derivedTable(probe, part.alias)]
}

/**
 * Each part with its innermost query, in the order in which DuckDB binds them, operands first. A pass that corrects
 * parts in this order can probe each one, because all that is bound before it is correct already.
 */
export function* inBindOrder(node: unknown, outer: Query): Generator<[QueryPart, Query]> {
  if (typeof node !== 'object' || node === null) return
  const keys = new Set([...(isQuery(node) ? BOUND_FIRST : []), ...Object.keys(node)])
  for (const key of keys) yield* inBindOrder(Reflect.get(node, key), isQuery(node) ? node : outer)
  if (isExpression(node) || isFrom(node) || isQuery(node)) yield [node, outer]
}

/** The table or inner query with other values in some of its columns. */
export function withReplaced(part: From | Query, list: { key: string; value: Expression }[]): From | Query {
  const rows = select([{ ...star(), replace_list: list }], isQuery(part) ? derivedTable(part) : part)
  return isQuery(part) ? rows : derivedTable(rows, part.alias)
}
