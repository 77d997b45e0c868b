/**
 * Schema alignment: turns UNION BY NAME into a positional UNION, padding each side with typed NULLs.
 *
 * Before:
 *   SELECT a, b FROM t UNION ALL BY NAME SELECT c, a FROM u
 * After:
 *   SELECT a, b, NULL::DATE AS c FROM (SELECT a, b FROM t)
 *   UNION ALL SELECT a, NULL::INTEGER AS b, c FROM (SELECT c, a FROM u)
 */
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { column, derivedTable, select } from '../../parser/nodes.ts'
import type { Query, SetOperation } from '../../parser/tree.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'

export const unionByPosition: OptimizerRule = {
  name: 'union-by-position',
  stage: 'inlined',
  async apply(query, { binder, columns }) {
    if (query.type !== 'SET_OPERATION_NODE' || query.setop_type !== 'UNION_BY_NAME') return undefined
    const { setop_all: isAll } = query
    const chain = async (link: SetOperation): Promise<Query> => ({
      ...link,
      setop_type: 'UNION',
      left: await side(link.left),
      right: await side(link.right),
    })
    // A chain of equal unions is one operation, whose types come from all its sides.
    const side = (node: Query): Promise<Query> =>
      isLink(node, isAll) ? chain(node) : aligned(node, columns, binder)
    return await chain(query)
  },
}

/** Whether the query continues the chain: the same kind of union, with no clause of its own. */
function isLink(query: Query, isAll: boolean): query is SetOperation {
  if (query.type !== 'SET_OPERATION_NODE' || query.modifiers.length > 0 || query.cte_map.map.length > 0)
    return false
  return query.setop_type === 'UNION_BY_NAME' && query.setop_all === isAll
}

async function aligned(side: Query, columns: readonly TypedColumn[], binder: Binder): Promise<Query> {
  const present = new Set((await binder.describe(side)).map(({ name }) => folded(name)))
  const items = columns.map(async ({ name, type }) => ({
    ...(present.has(folded(name)) ? column(name) : await binder.expression(`NULL::${sqlName(type)}`)),
    alias: name,
  }))
  return select(await Promise.all(items), derivedTable(side))
}
