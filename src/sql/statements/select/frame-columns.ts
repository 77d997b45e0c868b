import type { SourceColumn } from '../../duckdb/instants.ts'
import { identifier, literal, renamed } from '../../duckdb/sql-text.ts'
import type { Step } from '../../planner/steps/step.ts'
import type { BoundQuery } from './query-run.ts'

/** Decimals with more digits than a number holds. */
const LONG_DECIMAL = /^DECIMAL\((?:1[6-9]|[23]\d),\d+\)$/

/**
 * Gives a query the columns of a DataFrame: INSERT and MERGE match them by name, and a sum of integers is a BIGINT, as
 * in Spark. @param numbers The columns that it declares as numbers.
 */
export function withFrameColumns(query: BoundQuery, numbers: readonly string[]): BoundQuery {
  const columns = query.columns.map(each => ({
    ...each,
    type: each.type === 'HUGEINT' ? 'BIGINT' : each.type,
    isField: true,
    isNumber:
      LONG_DECIMAL.test(each.type) || (numbers.includes(each.name) && /^U?(?:BIG|HUGE)INT$/.test(each.type)),
  }))
  const plan: BoundQuery['plan'] = async rowsMax => {
    const planned = await query.plan(rowsMax)
    return { ...planned, last: converted(planned.last, columns, value => value) }
  }
  return { ...query, columns, plan }
}

/** The last step of a query, for rows that go to JavaScript. */
export function withNumbers(last: Step): Step {
  const columns = last.columns.map((each: SourceColumn) =>
    each.isNumber ? { ...each, type: 'DOUBLE' } : each,
  )
  return converted(last, columns, (value, type) => {
    // A direct cast may miss the nearest number.
    if (LONG_DECIMAL.test(type)) return `${value}::VARCHAR`
    const text = `${literal(`column ${value} has `)} || ${value} || ', which no number holds exactly; cast it to BIGINT'`
    return `CASE WHEN abs(${value}::DOUBLE) > ${Number.MAX_SAFE_INTEGER} THEN error(${text}) ELSE ${value} END`
  })
}

function converted(
  step: Step,
  columns: SourceColumn[],
  checked: (value: string, type: string) => string,
): Step {
  const isKept = ({ type }: SourceColumn, at: number): boolean => type === step.columns[at]!.type
  if (columns.every(isKept)) return { ...step, columns }
  const items = columns.map((each, at) => {
    const value = identifier(each.name)
    return isKept(each, at)
      ? value
      : `CAST(${checked(value, step.columns[at]!.type)} AS ${each.type}) AS ${value}`
  })
  return { ...step, sql: `SELECT ${items.join(', ')} FROM ${renamed(step.sql, columns)}`, columns }
}
