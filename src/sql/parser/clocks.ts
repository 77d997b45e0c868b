import { folded } from '../duckdb/sql-text.ts'
import { argumentsOf, bareName, calledName } from './nodes.ts'
import type { Expression } from './tree.ts'

/** The functions that read the clock, each with the casts that derive its result from a TIMESTAMPTZ. */
const CLOCK_FUNCTIONS = new Map([
  ['now', ''],
  ['today', '::DATE'],
  ['current_date', '::DATE'],
  ['get_current_timestamp', ''],
  ['get_current_time', '::TIMETZ'],
  ['transaction_timestamp', ''],
  ['current_localtime', '::TIMESTAMP::TIME'],
  ['current_localtimestamp', '::TIMESTAMP'],
])
/** The parser treats these keywords as column references. */
const CLOCK_WORDS = new Map([
  ['current_date', '::DATE'],
  ['current_time', '::TIMETZ'],
  ['current_timestamp', ''],
  ['localtime', '::TIMESTAMP::TIME'],
  ['localtimestamp', '::TIMESTAMP'],
])

/** It reads the time of the statement, also in a transaction. */
export const STATEMENT_CLOCK = 'get_current_timestamp()'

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

/** The SQL of a clock's value in a transaction that began at this time. @param clock One that has a `clockText`. */
export function clockInTransaction(clock: Expression, startMs: number): string {
  if (clockText(clock) === STATEMENT_CLOCK) return STATEMENT_CLOCK
  const casts = (clock.class === 'COLUMN_REF' ? CLOCK_WORDS : CLOCK_FUNCTIONS).get(clockName(clock)!)
  return `'${new Date(startMs).toISOString()}'::TIMESTAMPTZ${casts}`
}
