import { folded } from '../duckdb/sql-text.ts'
import { fieldsOf, nameParts } from '../parser/nodes.ts'
import { ownExpressions, type Expression, type Pivot } from '../parser/tree.ts'
import type { ExpressionResolver } from './expressions.ts'
import { anyOf, type ValueLineage } from './flows.ts'
import { unknownColumns, valueNamed, valuesOf, type Column, type Scope } from './scope.ts'
import { columnsOfItem } from './select-list.ts'

/** The columns of a PIVOT or an UNPIVOT. @param scope That of its source. */
export function columnsOfPivot(pivot: Pivot, scope: Scope, resolver: ExpressionResolver): Column[] {
  return pivot.unpivot_names.length > 0 ? unpivoted(pivot, scope, resolver) : pivoted(pivot, scope, resolver)
}

/** The groups, and then each aggregate for each combination of values. */
function pivoted(
  { pivots, aggregates, groups }: Pivot,
  scope: Scope,
  resolver: ExpressionResolver,
): Column[] {
  const keys = pivots.flatMap(each => each.pivot_expressions)
  resolver.read(keys, scope)
  const mentioned = namesIn([...keys, ...aggregates])
  const grouped =
    groups.length > 0
      ? groups.map(name => ({ name: folded(name), value: valueNamed(scope.columns, name) }))
      : scope.columns.filter(({ name }) => !mentioned.includes(name))
  resolver.uses.addRead(valuesOf(grouped))

  let headings: string[][] = [[]]
  for (const { entries } of pivots) {
    const names = entries.map(({ alias, values }) => alias || textsOf(values).join('_'))
    headings = headings.flatMap(heading => names.map(name => [...heading, name]))
  }
  const values = resolver.read(aggregates, scope)
  const cells = headings.flatMap(heading =>
    aggregates.map(({ alias }, at) => {
      const parts = alias === '' && aggregates.length === 1 ? heading : [...heading, alias]
      return { name: parts.includes('') ? '' : folded(parts.join('_')), value: values[at]! }
    }),
  )
  return [...grouped.map(column => ({ ...column, expandedTable: undefined })), ...cells]
}

/** The columns that stay, then the one with the names, and then those with the values. */
function unpivoted(pivot: Pivot, scope: Scope, resolver: ExpressionResolver): Column[] {
  const entries = pivot.pivots.flatMap(each => each.entries)
  const rows = entries.flatMap(({ values, star_expr: expression }): Column[][] => {
    if (!expression)
      return [textsOf(values).map(name => ({ name: folded(name), value: valueNamed(scope.columns, name) }))]
    const columns = fieldsOf(expression).flatMap(field => columnsOfItem(field, scope, resolver))
    return pivot.unpivot_names.length > 1 ? [columns] : columns.map(column => [column])
  })
  const moved = rows.flat()
  resolver.uses.addRead(valuesOf(moved))
  const mentioned = namesIn(entries.flatMap(each => each.star_expr ?? []))
  const kept = scope.columns.flatMap((column): Column[] => {
    const own = moved.find(({ name }) => name === column.name)
    if (own?.isUncertain) return [{ ...column, isUncertain: true }]
    return own !== undefined || mentioned.includes(column.name) ? [] : [column]
  })
  const valueAt = (at: number): ValueLineage =>
    anyOf(rows.map(row => (row[at]?.isUncertain ? unknownColumns([row[at]]) : row[at])?.value ?? []))
  return [
    ...kept.map(column => ({ ...column, expandedTable: undefined })),
    ...pivot.pivots.flatMap(each => each.unpivot_names).map(name => ({ name: folded(name), value: [] })),
    ...pivot.unpivot_names.map((name, at) => ({ name: folded(name), value: valueAt(at) })),
  ]
}

/** Only DuckDB knows how it spells other values than texts. */
function textsOf(values: readonly { value?: unknown }[]): string[] {
  return values.map(({ value }) => (typeof value === 'string' ? value : ''))
}

function namesIn(expressions: readonly Expression[]): string[] {
  return ownExpressions(expressions).flatMap(nameParts).map(folded)
}
