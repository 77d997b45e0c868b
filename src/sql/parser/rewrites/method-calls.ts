import { folded } from '../../duckdb/sql-text.ts'
import { argumentsOf, callQualifiers, columnPath, isCall, withArguments } from '../nodes.ts'
import { rewritten, type Expression } from '../tree.ts'

/** The schemas and catalogs other than `main`. Any other qualifier of a function is a column. */
const NAMESPACES = new Set(['memory', 'system', 'temp', 'pg_catalog', 'information_schema'])

/** `t.x.lower()` as `lower(t.x)`. */
export function withoutMethodCalls<Tree>(tree: Tree): Tree {
  return rewritten(tree, call => {
    const names = callQualifiers(call)
    if (call.class !== 'FUNCTION' || !isMethodCall(call) || names.some(name => NAMESPACES.has(folded(name))))
      return undefined
    const all = [columnPath(names), ...argumentsOf(call).map(withoutMethodCalls)]
    return { ...withArguments(call, all), catalog: '', schema: '' }
  })
}

/** In `x.lower()`, the parser stores the column as the schema. */
export function isMethodCall(expression: Expression): boolean {
  return isCall(expression) && expression.schema !== '' && expression.schema !== 'main'
}
