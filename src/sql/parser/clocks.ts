import { folded } from '../duckdb/sql-text.ts'
import { argumentsOf, bareName, calledName } from './nodes.ts'
import type { Expression } from './tree.ts'

const CLOCK_FUNCTIONS = new Set([
  'now',
  'today',
  'current_date',
  'get_current_timestamp',
  'get_current_time',
  'transaction_timestamp',
  'current_localtime',
  'current_localtimestamp',
])
/** The parser treats these keywords as column references. */
const CLOCK_WORDS = new Set([
  'current_date',
  'current_time',
  'current_timestamp',
  'localtime',
  'localtimestamp',
])

/** The function or keyword by which an expression may read the clock. A column of such a name counts too. */
export function clockName(expression: Expression): string | undefined {
  const isColumn = expression.class === 'COLUMN_REF'
  const name = folded(isColumn ? expression.column_names.at(-1)! : calledName(expression))
  return (isColumn ? CLOCK_WORDS : CLOCK_FUNCTIONS).has(name) ? name : undefined
}

/** `now()` or `current_date`, if an expression is such a call or keyword. */
export function clockText(expression: Expression): string | undefined {
  const name = calledName(expression)
  if (CLOCK_FUNCTIONS.has(name) && argumentsOf(expression).length === 0) return `${name}()`
  const word = folded(bareName(expression) ?? '')
  return CLOCK_WORDS.has(word) ? word : undefined
}
