import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { holdsDates, isDay, isUtcMidnight, mayHoldDays } from '../../duckdb/values/instants.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import { parameterNames } from '../../parser/statement.ts'
import { isSign, isWord, tokensOf, type Token } from '../../parser/text/tokens.ts'
import type { DateColumn } from './day-conversion.ts'
import type { ActionContext } from '../../planner/steps/step-runner.ts'
import type { TableSource } from '../../sources/table-source.ts'

/** Which columns of a table hold only days. A query is bound several times. */
const knownDays = new WeakMap<TableSource, Map<string, boolean>>()

interface DaySearch {
  /** Which columns hold only days, if the table shares that with others. */
  answers: Map<string, boolean> | undefined
  /** Runs a query on the table, which it names `t`. */
  textsIn: (purpose: string, sql: string) => Promise<string[]>
}

/** The columns of `Date` values in a table. @param table Its name in the tree. */
export async function dateColumnsOf(
  table: string,
  source: TableSource,
  { answers = knownDays.getOrInsertComputed(source, () => new Map<string, boolean>()), textsIn }: DaySearch,
  action: ActionContext,
): Promise<DateColumn[]> {
  const holdsDays = async ({ name, type }: TypedColumn): Promise<boolean> => {
    const sql = `SELECT '' AS value FROM t WHERE NOT ${isUtcMidnight(identifier(name))} LIMIT 1`
    if (!answers.has(name))
      answers.set(name, mayHoldDays(type) && (await textsIn(`the times in "${name}"`, sql)).length === 0)
    return answers.get(name)!
  }
  const columns = (await source.columns(action)).filter(({ type }) => holdsDates(type))
  return columns.map(column => ({ table, name: column.name, holdsDays: () => holdsDays(column) }))
}

/** What `refuseUnconvertedDays` needs to know of a query. */
interface WrittenQuery {
  text: string
  /** The columns of all its tables. */
  columns: readonly TypedColumn[]
  dates: readonly DateColumn[]
}

/**
 * A query that runs as written converts no `Date` to its day. Without a tree, it counts as comparing the two if it names a DATE,
 * and also a `Date` of days whose meaning it does not state.
 * @param reason Why it runs as written.
 * @throws SQL_INVALID
 */
export async function refuseUnconvertedDays(
  { text, columns, dates }: WrittenQuery,
  parameters: ReadonlyMap<string, unknown>,
  reason: string,
): Promise<void> {
  const tokens = tokensOf(text)
  const names = (token: Token, name: string): boolean =>
    isWord(token, 'natural') ||
    ((token.kind === 'word' || token.kind === 'name') && folded(token.value) === folded(name))
  const days = columns.filter(({ type }) => type.kind === 'date').map(({ name }) => name)
  if (![...days, 'date', 'current_date', 'today'].some(name => tokens.some(token => names(token, name))))
    return
  const unstated = tokens.filter(
    (_, at) =>
      !(isWord(tokens[at + 1], 'at') && isWord(tokens[at + 2], 'time')) &&
      !(isSign(tokens[at + 1], ':') && isWord(tokens[at + 3], 'timestamptz')),
  )
  const refusal = (value: string): Error =>
    sqlInvalid(
      `${value} has Dates at midnight UTC, which this query would compare with a DATE as instants in its timeZone, because ${reason}: ` +
        `wherever it is named, write (${value} AT TIME ZONE 'UTC')::DATE for the day, or ${value}::TIMESTAMPTZ for the instant`,
    )
  const bound = tokens.some(({ kind }) => kind === 'parameter')
    ? parameterNames(tokens, parameters)
    : undefined
  for (const token of unstated)
    if ([parameters.get(bound?.get(token) ?? '')].flat().some(isDay)) throw refusal(token.value)
  for (const column of dates)
    if (unstated.some(token => names(token, column.name)) && (await column.holdsDays()))
      throw refusal(identifier(column.name))
}
