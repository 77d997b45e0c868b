import type { TypedColumn } from '../../rows/types/data-type.ts'
import { holdsDates, isDay, isUtcMidnight, mayHoldDays } from '../duckdb/instants.ts'
import { identifier } from '../duckdb/sql-text.ts'
import type { DateColumn } from './day-conversion.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { TableSource } from '../sources/table-source.ts'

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

/** A query that runs as written converts no `Date` to its day. @param reason Why it runs as written. */
export async function warnOfUnconvertedDays(
  sources: readonly TableSource[],
  reason: string,
  spec: {
    isZoned: boolean
    parameters: ReadonlyMap<string, unknown>
    environment: { onWarning: (text: string) => void }
  },
  action: ActionContext,
): Promise<void> {
  const columns = (await Promise.all(sources.map(source => source.columns(action)))).flat()
  const hasDays =
    [...spec.parameters.values()].flat().some(isDay) || columns.some(({ type }) => mayHoldDays(type))
  if (spec.isZoned && hasDays && columns.some(({ type }) => type.kind === 'date'))
    spec.environment.onWarning(
      `this query compares a Date at midnight UTC with a DATE as an instant in its timeZone, because ${reason}: ` +
        `write (x AT TIME ZONE 'UTC')::DATE to compare days`,
    )
}
