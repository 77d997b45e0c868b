import { folded } from '../../duckdb/sql-text.ts'
import { argumentsOf, bareName, calledName } from '../nodes.ts'
import { clockText } from '../clocks.ts'
import { expressionsIn, isExpression, isFrom, isQuery, ownExpressions, walk } from '../tree.ts'
import type { Expression, Query } from '../tree.ts'
import { ItemPrinter, type Spelling } from './item-printer.ts'
import type { WrittenText } from './written-text.ts'

/**
 * A column without an alias is named after its expression. Such names are keys of rows and columns of stored tables, and
 * stored views refer to them, so they must never change. DuckDB's names change with its version, and with each rewrite
 * of the planner. So Shoal prints them itself, as release 0.8 did with DuckDB 1.5, and makes them aliases when it parses
 * a user's query.
 */

/** The select items and PIVOT aggregates, at any depth, that would be named after their text. */
export function unnamedItems(query: Query): Expression[] {
  const items: Expression[][] = []
  // Nothing reads the names of a subquery that is a value.
  const values = new Set<object>()
  walk(query, node => {
    if (isExpression(node)) {
      if (node.class === 'SUBQUERY') values.add(node.subquery.node)
    } else if (isQuery(node)) {
      if (node.type === 'SELECT_NODE' && !values.has(node)) items.push(node.select_list)
    }
    // The columns of a single aggregate are named after the values alone.
    else if (isFrom(node) && node.type === 'PIVOT' && node.aggregates.length > 1) items.push(node.aggregates)
  })
  return items.flat().filter(item => item.alias === '' && !isNamedByColumns(item))
}

/** `price`, `#2`, `*` and `max(COLUMNS(*))` take the names of columns. `count(t.*)` does not. */
function isNamedByColumns(item: Expression): boolean {
  if (item.class === 'COLUMN_REF' || item.class === 'POSITIONAL_REFERENCE') return true
  const parts = ownExpressions(item)
  const counted = parts.flatMap(each => (calledName(each) === 'count' ? argumentsOf(each) : []))
  return parts.some(each => each.class === 'STAR' && (each.columns || !counted.includes(each)))
}

/** The name of each of the `unnamedItems`. @param query As it was written, with the locations of its nodes. */
export function columnNames(
  query: Query,
  written: WrittenText,
  callsUdf: (tree: Expression) => boolean,
): Map<Expression, string> {
  const names = new Map<Expression, string>()
  for (const item of unnamedItems(query))
    names.set(item, new ItemPrinter(written, spellingOf(item, callsUdf)).text(item))
  // In these clauses an alias hides a column, as in ORDER BY "count_star()". There DuckDB's own name has to do.
  walk(query, node => {
    if (!isQuery(node) || node.type !== 'SELECT_NODE') return
    const read = ownExpressions([node.modifiers, node.having, node.qualify]).flatMap(
      each => bareName(each) ?? [],
    )
    for (const item of node.select_list)
      if (read.some(name => folded(name) === folded(names.get(item) ?? ''))) names.delete(item)
  })
  return names
}

/** The stage of the query from which release 0.8 took an item's name: its text, the planner's tree, or that tree parsed again. */
function spellingOf(item: Expression, callsUdf: (tree: Expression) => boolean): Spelling {
  const parts = expressionsIn(item)
  if (parts.some(each => calledName(each) === 'getvariable')) return 'printed'
  const isLostInPrint = (each: Expression): boolean =>
    each.class === 'LAMBDA' ||
    (calledName(each).startsWith('to_') && isPrintedAsCast(argumentsOf(each)[0])) ||
    (each.class === 'COMPARISON' &&
      each.type.endsWith('DISTINCT_FROM') &&
      typeOfConstant(each.right) === 'BOOLEAN')
  if (parts.some(isLostInPrint)) return 'written'
  const isReplaced = (each: Expression): boolean =>
    each.class === 'SUBQUERY' ||
    clockText(each) !== undefined ||
    (each.type === 'OPERATOR_TRY' && callsUdf(each))
  return parts.some(isReplaced) ? 'printed' : 'reparsed'
}

function isPrintedAsCast(part: Expression | undefined): boolean {
  return part?.class === 'CAST' ? !part.try_cast : typeOfConstant(part) === 'DOUBLE'
}

function typeOfConstant(part: Expression | undefined): string | undefined {
  return part?.class === 'CONSTANT' ? part.value.type.id : undefined
}
