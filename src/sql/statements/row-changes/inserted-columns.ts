import type { Field } from '../../delta/log/schema.ts'
import type { StoredColumns } from '../../../rdd/plan/destination.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { isSign, isWord, tokensOf } from '../../parser/text/tokens.ts'
import type { Tokens } from '../script.ts'
import { assignmentsOf, type RowChange } from './change-queries.ts'

/**
 * The columns that a MERGE stores unchanged, under their own names, for every row of its source without a match.
 * @param change Parsed without the names of columns, so that `*` has no assignments.
 */
export function insertedColumns(
  { clauses }: RowChange,
  tokens: Tokens,
  fields: readonly Field[],
): StoredColumns {
  const clause = clauses.find(({ side }) => side === 'source')
  if (clause?.guard !== 'true' || (clause.unless ?? []).length > 0) return []
  const assignments = assignmentsOf(clause)
  if (assignments.length > 0)
    return assignments.flatMap(({ column, value }) => (isColumn(value, column) ? folded(column) : []))
  const by = tokens.find((_, at) => isWord(tokens[at - 2], 'insert') && isWord(tokens[at - 1], 'by'))
  if (by === undefined) return 'merge'
  return isWord(by, 'name') ? fields.map(({ name }) => folded(name)) : []
}

/** Whether an expression is only this column, with or without its table. */
function isColumn(expression: string, column: string): boolean {
  const tokens = tokensOf(expression).filter(token => !isSign(token, '(', ')'))
  const [name, ...others] = tokens.length === 3 && isSign(tokens[1], '.') ? tokens.slice(2) : tokens
  return (
    others.length === 0 && name !== undefined && name.kind !== 'text' && folded(name.value) === folded(column)
  )
}
