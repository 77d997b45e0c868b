import { queriesIn, type Query } from '../tree.ts'

/**
 * A view that was stored without `sqlVersion` keeps the meaning that it had. Inlining mixes its text with that of other
 * views and of the query, so each of its SELECTs carries a mark. A symbol survives copies, and is not printed.
 */
const FORMER = Symbol('of a view without sqlVersion')

/** Marks the text of such a view, before the views that it reads are inlined. */
export function markAsFormerView(text: Query): void {
  for (const query of queriesIn(text)) Object.assign(query, { [FORMER]: true })
}

/** Whether the expressions and joins of a query, apart from its subqueries, were written in such a view. */
export function isOfFormerView(query: Query): boolean {
  return FORMER in query
}
