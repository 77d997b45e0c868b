import type { SourceColumn } from '../../duckdb/instants.ts'
import { identifier, literal, renamed } from '../../duckdb/sql-text.ts'
import type { Step } from '../../planner/steps/step.ts'
import type { BoundQuery } from './query-run.ts'

/**
 * Marks the columns of a DataFrame, which INSERT and MERGE match by name.
 * @param numbers Those that it declares as numbers. As in Spark, an integer among them is at most a BIGINT.
 */
export function withFrameColumns(query: BoundQuery, numbers: readonly string[]): BoundQuery {
  const columns = query.columns.map(each =>
    numbers.includes(each.name) && /^U?(?:BIG|HUGE)INT$/.test(each.type)
      ? { ...each, isField: true, isNumber: true, type: 'BIGINT' }
      : { ...each, isField: true },
  )
  const plan: BoundQuery['plan'] = async rowsMax => {
    const planned = await query.plan(rowsMax)
    return { ...planned, last: converted({ ...planned.last, columns }, 'BIGINT', value => value) }
  }
  return { ...query, columns, plan }
}

/** The last step of a query, for rows that go to JavaScript. */
export function withNumbers(last: Step): Step {
  return converted(last, 'DOUBLE', value => {
    const text = `${literal(`column ${value} has `)} || ${value} || ', which no number holds exactly; cast it to BIGINT'`
    return `CASE WHEN abs(${value}::DOUBLE) > ${Number.MAX_SAFE_INTEGER} THEN error(${text}) ELSE ${value} END`
  })
}

function converted(step: Step, type: string, valueOf: (value: string) => string): Step {
  const all: SourceColumn[] = step.columns
  if (!all.some(({ isNumber }) => isNumber)) return step
  const items = all.map(({ name, isNumber }) =>
    isNumber ? `CAST(${valueOf(identifier(name))} AS ${type}) AS ${identifier(name)}` : identifier(name),
  )
  const columns = all.map(each => (each.isNumber ? { ...each, type } : each))
  return { ...step, sql: `SELECT ${items.join(', ')} FROM ${renamed(step.sql, all)}`, columns }
}
