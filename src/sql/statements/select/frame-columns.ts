import type { SourceColumn } from '../../duckdb/instants.ts'
import { identifier, literal, renamed } from '../../duckdb/sql-text.ts'
import { withoutPointZero } from '../../duckdb/value-text.ts'
import type { Step } from '../../planner/steps/step.ts'
import type { BoundQuery } from './query-run.ts'

/**
 * Marks the columns of a DataFrame's query, so that INSERT and MERGE match them by name.
 * @param numbers Those typed as numbers. Large integers among them are saved as BIGINT, as in Spark.
 */
export function withFrameColumns(query: BoundQuery, numbers: readonly { name: string }[]): BoundQuery {
  const columns = query.columns.map(each => {
    const isNumber = /^U?(?:BIG|HUGE)INT$/.test(each.type) && numbers.some(({ name }) => name === each.name)
    return { ...each, type: isNumber ? 'BIGINT' : each.type, isField: true, isNumber }
  })
  return { ...query, columns, plan: convertedPlan(query, columns, value => value) }
}

/** Converts the counts and sums of a DataFrame to numbers, for rows that go to JavaScript. */
export function withNumbers(last: Step): Step {
  const columns = last.columns.map((each: SourceColumn) =>
    each.isNumber ? { ...each, type: 'DOUBLE' } : each,
  )
  return converted(last, columns, value => {
    const text = `${literal(`column ${value} has `)} || ${value} || ', which no number holds exactly; cast it to BIGINT'`
    return `CASE WHEN abs(${value}::DOUBLE) > ${Number.MAX_SAFE_INTEGER} THEN error(${text}) ELSE ${value} END`
  })
}

/** For `show()`, which prints a whole number without `.0`. */
export function withNumbersAsText(query: BoundQuery): BoundQuery {
  const isFloat = ({ type }: SourceColumn): boolean => type === 'DOUBLE' || type === 'FLOAT'
  const columns = query.columns.map(each => (isFloat(each) ? { ...each, type: 'VARCHAR' } : each))
  return { ...query, plan: convertedPlan(query, columns, withoutPointZero) }
}

function convertedPlan(query: BoundQuery, columns: SourceColumn[], prepare: Preparation): BoundQuery['plan'] {
  return async rowsMax => {
    const planned = await query.plan(rowsMax)
    return { ...planned, last: converted(planned.last, columns, prepare) }
  }
}

/** SQL that is applied to a value before its cast. */
type Preparation = (value: string) => string

/** Casts those columns of a step that have another type in `columns`. */
function converted(step: Step, columns: SourceColumn[], prepare: Preparation): Step {
  const isKept = ({ type }: SourceColumn, at: number): boolean => type === step.columns[at]!.type
  if (columns.every(isKept)) return { ...step, columns }
  const items = columns.map((each, at) => {
    const value = identifier(each.name)
    return isKept(each, at) ? value : `CAST(${prepare(value)} AS ${each.type}) AS ${value}`
  })
  return { ...step, sql: `SELECT ${items.join(', ')} FROM ${renamed(step.sql, columns)}`, columns }
}
