import { folded } from '../duckdb/sql-text.ts'
import { bareName } from '../parser/nodes.ts'
import { ownExpressions, type Expression } from '../parser/tree.ts'
import { termOf, type TableOccurrence, type Scope } from './scope.ts'

/** A table, or undefined for a column whose table is not known, such as one of `unnest`. */
type Vertex = TableOccurrence | undefined

/** Tables connected by any equality. Only a heuristic, to distinguish equi-joins from cross products. */
export class JoinGraph {
  readonly #neighbours = new Map<Vertex, Set<Vertex>>()

  add(a: Expression, scopeOfA: Scope, b: Expression, scopeOfB: Scope): void {
    for (const from of verticesOf(a, scopeOfA)) {
      for (const to of verticesOf(b, scopeOfB)) {
        if (from === to) continue
        this.#neighbours.set(from, new Set([...this.neighboursOf(from), to]))
        this.#neighbours.set(to, new Set([...this.neighboursOf(to), from]))
      }
    }
  }

  neighboursOf(table: Vertex): Vertex[] {
    return [...(this.#neighbours.get(table) ?? [])]
  }

  /** Whether an equality joins the table to any other. */
  isKeyed(table: TableOccurrence): boolean {
    return this.#neighbours.has(table)
  }

  /** These tables, and all that are joined to them through allowed ones. */
  reachedFrom(tables: readonly Vertex[], isAllowed: (table: Vertex) => boolean = () => true): Set<Vertex> {
    const reached = new Set(tables)
    for (const table of reached)
      for (const next of this.neighboursOf(table)) if (isAllowed(next)) reached.add(next)
    return reached
  }
}

function verticesOf(expression: Expression, scope: Scope): Vertex[] {
  return ownExpressions(expression)
    .filter(each => each.class === 'COLUMN_REF')
    .flatMap((reference): Vertex[] => {
      const term = termOf(reference, scope)
      if (term !== undefined) return [term.occurrence]
      // A FULL join may have merged it.
      const name = folded(bareName(reference) ?? '')
      const merged = scope.leaves.flatMap(leaf => leaf.columns.get(name)?.occurrence ?? [])
      return merged.length > 0 ? merged : [undefined]
    })
}
