import { containsKind } from '../../rows/types/data-type.ts'
import { argumentsOf, calledName, functionCall, isCall, statesKind } from '../parser/nodes.ts'
import { expressionsIn, ownExpressions, queriesIn, replaceNode, type Expression } from '../parser/tree.ts'
import type { CheckedQuery } from './loss-warnings.ts'
import { OperandTypes } from './operand-types.ts'

/** DuckDB binds a larger integer as a BIGNUM. */
const HUGEINT_LIMIT = 2n ** 127n

/**
 * DuckDB can lose a carry when it merges partial sums of BIGNUMs, as in a window. A list is summed in one part.
 *
 *   sum(n) OVER w  →  list_sum(list(n) OVER w)
 */
export async function sumBignumsAsLists(query: CheckedQuery): Promise<void> {
  if (!mayHaveBignums(query)) return
  const types = new OperandTypes(query)
  const sums = []
  for (const scope of queriesIn(query.tree))
    for (const call of ownExpressions(Object.values(scope)).filter(isCall)) {
      const [part] = call.function_name === 'sum' ? argumentsOf(call) : []
      if (part !== undefined && !isBiased(part) && (await types.of({ part }, scope))?.kind === 'bignum')
        sums.push(call)
    }
  for (const sum of sums)
    replaceNode(sum, {
      ...functionCall('list_sum', [{ ...sum, function_name: 'list', alias: '' }]),
      alias: sum.alias,
    })
}

function mayHaveBignums({ tree, tables, spec }: CheckedQuery): boolean {
  const isLong = (value: unknown): boolean =>
    typeof value === 'bigint' && (value >= HUGEINT_LIMIT || value < -HUGEINT_LIMIT)
  return (
    [...tables.values()].flat().some(({ type }) => containsKind(type, 'bignum')) ||
    [...spec.parameters.values()].flat().some(isLong) ||
    expressionsIn(tree).some(each => statesKind(each, 'bignum'))
  )
}

/** PostgreSQL's dialect knows the size of its terms, so it avoids the fault by adding `'1' || repeat('0', n)`, which needs no list. */
function isBiased(term: Expression): boolean {
  const bias = calledName(term) === '+' ? argumentsOf(term)[1] : undefined
  return bias?.class === 'CAST' && calledName(argumentsOf(bias.child)[1]) === 'repeat'
}
