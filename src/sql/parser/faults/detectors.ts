import type { FaultWith } from '../../duckdb/version/faults.ts'
import { expressionsIn, type Expression, type Query } from '../tree.ts'
import { isConstant } from './query-block.ts'

/** Whether a query can meet each fault. A false alarm only costs an optimization. */
export const DETECTORS: Record<FaultWith<'detect'>, (tree: Query) => boolean> = {
  correlatedInequality(tree) {
    const subqueries = expressionsIn(tree).flatMap(each => (each.class === 'SUBQUERY' ? each.subquery : []))
    return expressionsIn(subqueries).some(isInequalityOfColumns)
  },
}

function isInequalityOfColumns(test: Expression): boolean {
  if (test.class !== 'COMPARISON') return false
  const isInequality = test.type === 'COMPARE_NOTEQUAL' || test.type === 'COMPARE_DISTINCT_FROM'
  return isInequality && !isConstant(test.left) && !isConstant(test.right)
}
