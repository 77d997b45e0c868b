import { folded } from '../../duckdb/sql-text.ts'
import type { FaultWith } from '../../duckdb/version/faults.ts'
import type { Binder } from '../binding/binder.ts'
import { argumentsOf, calledName, constantValue, nullLiteral, operation } from '../nodes.ts'
import { pinChangingNames } from '../rewrites/pinned-values.ts'
import { queriesIn, replaceNode, type Expression, type Query } from '../tree.ts'
import { QueryBlock } from './query-block.ts'

interface Rewrite {
  /** The nodes at or below an expression that must be replaced. */
  find(expression: Expression, block: QueryBlock): Expression[]
  replace(found: Expression): Expression
}

const WHOLE_DAYS = /^(?:day|week|month|quarter|year)s?$/

const REWRITES: Record<FaultWith<'rewrite'>, Rewrite> = {
  /**
   * Comparisons of whole days stay, because DuckDB gets them right, and their ranges skip row groups.
   *
   *   date_trunc('hour', due) = TIMESTAMP '2026-03-01'
   *   coalesce(date_trunc('hour', due), NULL) = TIMESTAMP '2026-03-01'
   */
  comparedTruncation: {
    find: (expression, block) =>
      block.comparedWithConstant(expression, value => {
        if (!['date_trunc', 'datetrunc'].includes(calledName(value))) return false
        return !WHOLE_DAYS.test(folded(String(constantValue(argumentsOf(value)[0]))))
      }),
    replace: opaque,
  },
}

/**
 * Gives the expressions that DuckDB would optimize wrongly an equivalent form. Mutates the tree, and keeps its column names.
 * @param faults By default, all that have a rewrite.
 * @returns whether the tree has changed
 * @throws NotDistributable
 */
export async function rewriteFaults(
  tree: Query,
  binder: Binder,
  faults?: readonly FaultWith<'rewrite'>[],
): Promise<boolean> {
  const rewrites = faults?.map(name => REWRITES[name]) ?? Object.values(REWRITES)
  let hasChanged = false
  for (const query of queriesIn(tree)) {
    let block = new QueryBlock(query)
    for (const rewrite of rewrites) {
      const found = new Set(block.expressions.flatMap(each => rewrite.find(each, block)))
      if (found.size === 0) continue
      await pinChangingNames(query, found, binder)
      for (const node of found)
        replaceNode(node, { ...rewrite.replace({ ...node, alias: '' }), alias: node.alias })
      block = new QueryBlock(query)
      hasChanged = true
    }
  }
  return hasChanged
}

/** The same value, in a form that DuckDB's rules do not look into. */
function opaque(expression: Expression): Expression {
  return operation('OPERATOR_COALESCE', [expression, nullLiteral()])
}
