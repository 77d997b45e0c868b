import { identifier } from '../../../sql/duckdb/sql-text.ts'
import type { Node, NodeOf } from '../tree/nodes.ts'
import { MARKER } from './columns.ts'
import type { Scope } from './scope.ts'

/**
 * A query that groups by a table's primary key may use its other columns. DuckDB needs them in GROUP BY, where they divide no
 * group. Call this after the select list and HAVING are printed.
 */
export function dependentColumns({ query, ranges, statement }: Scope): string[] {
  if (query.groupClause.length === 0) return []
  const columns = ungrouped([query.targetList, query.havingQual], 0).flatMap(({ varno, varattno }) => {
    const { relid } = query.rtable[varno - 1]!
    // A grouped column refers to an entry of its own, which is no table.
    if (relid === undefined) return []
    const { alias, needsMarker } = ranges.get(varno)!
    const names = statement.tables.get(relid)!.columns.map(({ name }) => identifier(name))
    const used = varattno > 0 ? [names[varattno - 1]!] : [...names, ...(needsMarker ? [MARKER] : [])]
    return used.map(name => `${alias}.${name}`)
  })
  return [...new Set(columns)]
}

/** The references to a query's columns outside its aggregates. @param depth The subqueries between it and this part. */
function ungrouped(part: unknown, depth: number): NodeOf<'VAR'>[] {
  if (Array.isArray(part)) return part.flatMap(each => ungrouped(each, depth))
  if (!isNode(part) || (part.node === 'AGGREF' && part.agglevelsup === depth)) return []
  if (part.node === 'VAR') return part.varlevelsup === depth ? [part] : []
  return ungrouped(Object.values(part), part.node === 'QUERY' ? depth + 1 : depth)
}

function isNode(part: unknown): part is Node {
  return part instanceof Object && 'node' in part
}
