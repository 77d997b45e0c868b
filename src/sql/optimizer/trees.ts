/** Syntax tree builders for optimizer rules. */
import { fence } from '../planner/subqueries/inner-queries.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { argumentsOf, bareName, columnPath, derivedTable, operation } from '../parser/nodes.ts'
import {
  copied,
  isExpression,
  isFrom,
  isQuery,
  type Expression,
  type From,
  type Query,
  type Select,
} from '../parser/tree.ts'
import { NotDistributable } from '../parser/not-distributable.ts'

/** Substitutions for the unqualified columns and tables of a template. */
type Placeholders = Record<string, Expression | Expression[] | Query | From>

/** `(query OFFSET 0) alias`: a derived table that the planner always runs first. A LIMIT has that effect already. */
export function fenced(query: Query, alias: string, names: string[] = []): From {
  const hasLimit = query.modifiers.some(({ type }) => type.startsWith('LIMIT'))
  return derivedTable(hasLimit ? query : { ...query, modifiers: [...query.modifiers, fence()] }, alias, names)
}

/** `WITH name AS (shared) query`. If the query reads it twice, it runs once. */
export function withCte<Outer extends Query>(query: Outer, name: string, shared: Query): Outer {
  const value = { aliases: [], query: { node: shared }, materialized: 'CTE_MATERIALIZE_DEFAULT' }
  return { ...query, cte_map: { map: [{ key: name, value }, ...query.cte_map.map] } }
}

export function conjunction(conditions: readonly Expression[]): Expression | null {
  if (conditions.length < 2) return conditions[0] ?? null
  const operands = conditions.flatMap(each => (each.type === 'CONJUNCTION_AND' ? argumentsOf(each) : [each]))
  return operation('CONJUNCTION_AND', operands)
}

export function unionAll(left: Query, right: Query): Query {
  const parts = { modifiers: [], cte_map: { map: [] }, left, right }
  return { type: 'SET_OPERATION_NODE', setop_type: 'UNION', setop_all: true, ...parts }
}

export function qualified(table: string, name: string): Expression {
  return columnPath([table, name])
}

export function named(expression: Expression, alias: string): Expression {
  return { ...expression, alias }
}

/** As `selectOf`, for one expression. */
export async function expressionOf(
  binder: Binder,
  template: string,
  placeholders: Placeholders,
): Promise<Expression> {
  return (await selectOf(binder, `SELECT ${template}`, placeholders)).select_list[0]!
}

/**
 * Parses a template, replacing each unqualified column or table `x` by a copy of `placeholders.x` under the template's
 * alias. An array is spliced into the enclosing list and keeps its own aliases. Substitution is not recursive.
 *
 * `SELECT max(x) FROM source` with `a + 1` for `x` and a query for `source` gives `SELECT max(a + 1) FROM (query)`.
 */
export async function selectOf(
  binder: Binder,
  template: string,
  placeholders: Placeholders,
): Promise<Select> {
  const query = await binder.parse(template)
  if (query?.type !== 'SELECT_NODE') throw new NotDistributable(`${template} is not a SELECT`)
  const substituteFor = (name: string | undefined): Placeholders[string] | undefined =>
    name !== undefined && Object.hasOwn(placeholders, name) ? copied(placeholders[name]) : undefined
  const fill = (node: object): object | undefined => {
    if (isExpression(node)) {
      const substitute = substituteFor(bareName(node))
      if (substitute !== undefined)
        return Array.isArray(substitute) ? substitute : { ...substitute, alias: node.alias }
    }
    if (isFrom(node) && node.type === 'BASE_TABLE') {
      const substitute = substituteFor(node.table_name)
      const { alias, column_name_alias: names } = node
      if (substitute !== undefined && isQuery(substitute)) return derivedTable(substitute, alias, names)
      if (substitute !== undefined && !Array.isArray(substitute))
        return {
          ...substitute,
          ...(alias !== '' && { alias }),
          ...(names.length > 0 && { column_name_alias: names }),
        }
    }
    const fields = Object.entries(node).map(([key, value]: [string, unknown]) => {
      const filled = copied(value, fill)
      const isList = Array.isArray(value) && value.some(each => each?.class === 'COLUMN_REF')
      return [key, isList && Array.isArray(filled) ? filled.flat() : filled]
    })
    return Object.fromEntries(fields)
  }
  return copied(query, fill)
}
