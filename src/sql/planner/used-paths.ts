import { folded } from '../duckdb/sql-text.ts'
import { argumentsOf, callQualifiers, isCall, operationName } from '../parser/nodes.ts'
import { isExpression, walk, type Expression, type Query } from '../parser/tree.ts'

/** Operators and functions that take a part of their first argument. `->` is parsed as a lambda. */
const EXTRACTION = /^(?:LAMBDA|->>|(?:struct|array|list|json)_extract(?:_string)?)$/i
/** Those whose result is the same whichever fields a struct has. */
const SHAPELESS = /^(?:OPERATOR_IS_(?:NOT_)?NULL|len|length|array_length|count)$/i
const JSON_PATH = /^\$(?:\.\w+|\[[\d*]+\])+$/

/**
 * The values that a query uses with all that is nested in them, each as folded names without list indexes. For
 * `t.items[1]->>'price'`, that is ['t', 'items', 'price'].
 */
export function usedPaths(query: Query): string[][] {
  const paths: string[][] = []
  walk(query, node => {
    if (!isExpression(node)) return true
    const [operand] = argumentsOf(node)
    const picksRows = isCall(node) && (node.distinct || (node.class === 'FUNCTION' && node.filter !== null))
    if (SHAPELESS.test(operationName(node)) && !picksRows && operand && pathOf(operand))
      return node.class === 'WINDOW'
    // `p.to_json()` is parsed as a function in the schema `p`.
    if (isCall(node) && node.schema) paths.push(callQualifiers(node).map(folded))
    const path = pathOf(node)
    if (path !== undefined) paths.push(path.map(folded))
    return path === undefined
  })
  return paths
}

/** Undefined unless the expression is a column, or a part of one that constants select. */
function pathOf(node: Expression): string[] | undefined {
  if (node.class === 'COLUMN_REF') return node.column_names
  const [whole, selector] = node.class === 'LAMBDA' ? [node.lhs, node.expr] : argumentsOf(node)
  if (!EXTRACTION.test(operationName(node)) || whole === undefined || selector?.class !== 'CONSTANT')
    return undefined
  const above = pathOf(whole)
  const key = selector.value.value
  if (above === undefined || typeof key !== 'string') return above
  if (JSON_PATH.test(key)) return [...above, ...(key.match(/(?<=\.)\w+/g) ?? [])]
  return /^[$/]/.test(key) ? undefined : [...above, key]
}
